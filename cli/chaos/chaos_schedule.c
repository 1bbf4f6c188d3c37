#include "cli/chaos/chaos_schedule.h"

#include <inttypes.h>
#include <math.h>

#include "base/rng.h"
#include "clients/c/memory.h"

enum {
    FIRST_MS = 500,     /* before the first fault */
    GAP_LEAST_MS = 100, /* between two steps */
    GAP_MOST_MS = 600,
    CALM_MS = 2000, /* is added to one gap in CALM_ONE_IN */
    CALM_ONE_IN = 25,
    RECOVERY_MS = 300,    /* a node counts as taken for this long after its fault */
    MAJORITY_ONE_IN = 20, /* steps that would leave no majority are kept */
    AT_ONCE_MAX = 4,
    ATTEMPTS = 2, /* to draw a step that suits those in force */
    LINE_BYTES_MAX = 200,
    WORDS_MAX = 7,
    COUNT_MAX = 1000000,
};

static const char *const roles[] = {
    [-CHAOS_LEADER] = "leader", [-CHAOS_FOLLOWER] = "follower", [-CHAOS_ALL] = "all"};

void chaos_schedule_append(struct chaos_schedule *s, struct chaos_step step)
{
    done_or_end(array_grow(&s->steps, s->count, &s->cap, sizeof step));
    s->steps[s->count++] = step;
}

void chaos_schedule_close(struct chaos_schedule *s)
{
    free(s->steps);
    *s = (struct chaos_schedule){};
}

/* ---- drawing ---- */

static bool one_in(struct rng *rng, unsigned n)
{
    return rng_between(rng, 1, n) == 1;
}

/* Each doubling of the range is about as likely as the next, so most values are small. */
static uint64_t draw_mostly_small(struct rng *rng, uint64_t least, uint64_t most)
{
    uint64_t low = least > 0 ? least : 1;
    unsigned doublings = 0;

    if (least == most) {
        return least;
    }
    while (low << (doublings + 1) < most) {
        doublings++;
    }
    low <<= rng_between(rng, 0, doublings);
    return rng_between(rng, low, 2 * low < most ? 2 * low : most);
}

static const struct chaos_kind *draw_kind(struct rng *rng, const struct chaos_kinds *kinds)
{
    const struct chaos_kind *const *kind = kinds->kind;
    uint64_t total = 0;

    for (unsigned i = 0; i < kinds->count; i++) {
        total += kinds->kind[i]->weight;
    }
    for (uint64_t at = rng_between(rng, 0, total - 1); at >= (*kind)->weight; kind++) {
        at -= (*kind)->weight;
    }
    return *kind;
}

static int draw_node(struct rng *rng, const struct chaos_kind *kind, unsigned nodes)
{
    if (kind->aim == CHAOS_AIM_LEADER) {
        return CHAOS_LEADER;
    }
    if (kind->aim == CHAOS_AIM_ALL || (kind->takes == CHAOS_TAKES_NOTHING && one_in(rng, 6))) {
        return CHAOS_ALL;
    }
    return nodes > 1 && one_in(rng, 4) ? CHAOS_FOLLOWER : CHAOS_LEADER;
}

static struct chaos_step draw_step(struct rng *rng, const struct chaos_kinds *kinds, unsigned nodes,
                                   uint64_t at_ms)
{
    const struct chaos_kind *kind = draw_kind(rng, kinds);
    struct chaos_step step = {.at_ms = at_ms, .kind = kind, .node = draw_node(rng, kind, nodes)};

    if (kind->aim == CHAOS_AIM_LINKS && step.node != CHAOS_ALL && one_in(rng, 4)) {
        step.peer = step.node == CHAOS_LEADER ? CHAOS_FOLLOWER : CHAOS_LEADER;
    }
    step.for_ms = draw_mostly_small(rng, kind->least_ms, kind->most_ms);
    step.amount = (int64_t)draw_mostly_small(rng, kind->least, kind->most);
    if (kind->amount == CHAOS_AMOUNT_OFFSET && one_in(rng, 2)) {
        step.amount = -step.amount;
    }
    return step;
}

static unsigned count_taken(const struct chaos_step *step, unsigned nodes)
{
    if (step->kind->takes == CHAOS_TAKES_NOTHING) {
        return 0;
    }
    return step->node == CHAOS_ALL ? nodes : 1;
}

/* Mostly a majority remains: only a cluster that commits can commit something wrong. IN_FORCE has the latest
 * steps; RET_PLACE gets one of them that is over. */
static bool suits(struct rng *rng, struct chaos_step in_force[AT_ONCE_MAX], const struct chaos_step *step,
                  unsigned nodes, struct chaos_step **ret_place)
{
    unsigned taken = 0, more = count_taken(step, nodes);

    *ret_place = NULL;
    for (struct chaos_step *s = in_force; s < in_force + AT_ONCE_MAX; s++) {
        if (s->kind == NULL || s->at_ms + s->for_ms + RECOVERY_MS <= step->at_ms) {
            *ret_place = s;
        } else {
            taken += count_taken(s, nodes);
        }
    }
    if (*ret_place == NULL || taken >= nodes) {
        return false;
    }
    return more == 0 || taken == 0 || 2 * (taken + more) < nodes ||
           (more == 1 && one_in(rng, MAJORITY_ONE_IN));
}

void chaos_schedule_draw(const struct chaos_kinds *kinds, unsigned nodes, uint64_t seed, uint64_t end_ms,
                         struct chaos_schedule *ret_schedule)
{
    struct chaos_step in_force[AT_ONCE_MAX] = {}, *place;
    struct rng rng;

    *ret_schedule = (struct chaos_schedule){.end_ms = end_ms};
    rng_init(&rng, seed);
    for (uint64_t at_ms = FIRST_MS; at_ms < end_ms;) {
        for (unsigned i = 0; i < ATTEMPTS; i++) {
            struct chaos_step step = draw_step(&rng, kinds, nodes, at_ms);

            if (suits(&rng, in_force, &step, nodes, &place)) {
                *place = step;
                chaos_schedule_append(ret_schedule, step);
                break;
            }
        }
        at_ms += rng_between(&rng, GAP_LEAST_MS, GAP_MOST_MS);
        at_ms += one_in(&rng, CALM_ONE_IN) ? CALM_MS : 0;
    }
}

/* ---- writing ---- */

static void put_node(int node, struct buf *out)
{
    if (node < 0) {
        buf_printf(out, " %s", roles[-node]);
    } else if (node != CHAOS_NONE) {
        buf_printf(out, " %d", node);
    }
}

void chaos_step_put_amount(const struct chaos_step *step, struct buf *out)
{
    switch (step->kind->amount) {
    case CHAOS_AMOUNT_NONE: break;
    case CHAOS_AMOUNT_COUNT: buf_printf(out, " %" PRId64, step->amount); break;
    case CHAOS_AMOUNT_TIME: buf_printf(out, " %" PRId64 "ms", step->amount); break;
    case CHAOS_AMOUNT_OFFSET: buf_printf(out, " %+" PRId64 "ms", step->amount); break;
    }
}

void chaos_step_put(const struct chaos_step *step, struct buf *out)
{
    buf_put_text(out, step->kind->name);
    put_node(step->kind->aim == CHAOS_AIM_ALL ? CHAOS_NONE : step->node, out);
    put_node(step->peer, out);
    chaos_step_put_amount(step, out);
    if (step->kind->most_ms > 0) {
        buf_printf(out, " for %" PRIu64 "ms", step->for_ms);
    }
}

void chaos_schedule_put(const struct chaos_schedule *s, struct buf *out)
{
    for (size_t i = 0; i < s->count; i++) {
        buf_printf(out, "%.3fs ", (double)s->steps[i].at_ms / 1000);
        chaos_step_put(&s->steps[i], out);
        buf_put_u8(out, '\n');
    }
    buf_printf(out, "%.3fs end\n", (double)s->end_ms / 1000);
}

/* ---- reading ---- */

static int parse_time(const char *word, uint64_t *ret_ms, struct error *e)
{
    static const struct {
        const char *name;
        double ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}};
    size_t digits = strspn(word, "0123456789.");
    char *end;
    double number = strtod(word, &end), ms = INFINITY;

    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        ms = strcmp(end, units[i].name) == 0 ? number * units[i].ms : ms;
    }
    if (digits == 0 || end != word + digits || ms > CHAOS_SECONDS_MAX * 1000.0) {
        return error_set(e, Q_INVALID, "\"%s\" is not a time of at most %d s, such as 1.5s or 300ms", word,
                         CHAOS_SECONDS_MAX);
    }
    *ret_ms = (uint64_t)llround(ms);
    return 0;
}

/* Returns 0 unless WORD is a number from 1 to MOST. */
static int parse_count(const char *word, long most)
{
    char *end;
    long n = strtol(word, &end, 10);

    return *end == 0 && n >= 1 && n <= most ? (int)n : 0;
}

static int parse_node(const char *word, unsigned nodes, int *ret_node, struct error *e)
{
    *ret_node = parse_count(word, nodes);
    for (int role = CHAOS_ALL; role <= CHAOS_LEADER; role++) {
        *ret_node = strcmp(word, roles[-role]) == 0 ? role : *ret_node;
    }
    return *ret_node != CHAOS_NONE
               ? 0
               : error_set(e, Q_INVALID, "\"%s\" is not leader, follower, all or a node from 1 to %u", word,
                           nodes);
}

static int parse_amount(const char *word, struct chaos_step *step, struct error *e)
{
    bool has_sign = step->kind->amount == CHAOS_AMOUNT_OFFSET && (word[0] == '+' || word[0] == '-');
    uint64_t ms = 0;

    if (step->kind->amount == CHAOS_AMOUNT_COUNT) {
        step->amount = parse_count(word, COUNT_MAX);
        return step->amount > 0
                   ? 0
                   : error_set(e, Q_INVALID, "\"%s\" is not a number from 1 to %d", word, COUNT_MAX);
    }
    TRY(parse_time(word + has_sign, &ms, e));
    step->amount = word[0] == '-' ? -(int64_t)ms : (int64_t)ms;
    return 0;
}

/* Reads the COUNT WORDS that follow the kind of STEP. */
static int parse_arguments(char **words, unsigned count, unsigned nodes, struct chaos_step *step,
                           struct error *e)
{
    static const char *const amounts[] = {[CHAOS_AMOUNT_NONE] = "",
                                          [CHAOS_AMOUNT_COUNT] = " COUNT",
                                          [CHAOS_AMOUNT_TIME] = " TIME",
                                          [CHAOS_AMOUNT_OFFSET] = " +TIME|-TIME"};
    const struct chaos_kind *kind = step->kind;
    bool has_node = kind->aim != CHAOS_AIM_ALL, has_amount = kind->amount != CHAOS_AMOUNT_NONE;
    bool lasts = kind->most_ms > 0;
    unsigned needed = has_node + has_amount + 2U * lasts;
    bool has_peer = kind->aim == CHAOS_AIM_LINKS && count == needed + 1;

    if (count != needed + has_peer || (lasts && strcmp(words[count - 2], "for") != 0)) {
        return error_set(e, Q_INVALID, "write TIME %s%s%s%s%s", kind->name, has_node ? " NODE" : "",
                         kind->aim == CHAOS_AIM_LINKS ? " [PEER]" : "", amounts[kind->amount],
                         lasts ? " for TIME" : "");
    }
    step->node = CHAOS_ALL;
    TRY(has_node ? parse_node(*words++, nodes, &step->node, e) : 0);
    TRY(has_peer ? parse_node(*words++, nodes, &step->peer, e) : 0);
    if (has_peer && (step->node == CHAOS_ALL || step->peer == CHAOS_ALL ||
                     (step->node == step->peer && step->node != CHAOS_FOLLOWER))) {
        return error_set(e, Q_INVALID, "a link needs two different nodes; leave out the peer for all links");
    }
    TRY(has_amount ? parse_amount(*words++, step, e) : 0);
    return lasts ? parse_time(words[1], &step->for_ms, e) : 0;
}

/* Adds LINE to S, whose end_ms is the time of the last line. */
static int parse_line(const struct chaos_kinds *kinds, unsigned nodes, struct cursor line,
                      struct chaos_schedule *s, bool *has_ended, struct error *e)
{
    const uint8_t *comment = memchr(line.p, '#', cursor_left(&line));
    size_t n = (size_t)((comment != NULL ? comment : line.end) - line.p);
    char text[LINE_BYTES_MAX + 1], *words[WORDS_MAX + 1], *rest;
    struct chaos_step step = {};
    unsigned count = 0;

    if (n > LINE_BYTES_MAX || memchr(line.p, 0, n) != NULL) {
        return error_set(e, Q_INVALID, "not a text of at most %d bytes", LINE_BYTES_MAX);
    }
    snprintf(text, sizeof text, "%.*s", (int)n, (const char *)line.p);
    for (char *word = strtok_r(text, " \t\r", &rest); word != NULL && count <= WORDS_MAX;
         word = strtok_r(NULL, " \t\r", &rest)) {
        words[count++] = word;
    }
    if (count == 0) {
        return 0;
    }
    TRY(parse_time(words[0], &step.at_ms, e));
    if (*has_ended || step.at_ms < s->end_ms) {
        return error_set(e, Q_INVALID, "the lines must be in the order of time, with \"end\" last");
    }
    s->end_ms = step.at_ms;
    *has_ended = count == 2 && strcmp(words[1], "end") == 0;
    if (!*has_ended) {
        TRY(chaos_kinds_find(kinds, count > 1 ? words[1] : "", nodes, &step.kind, e));
        TRY(parse_arguments(words + 2, count - 2, nodes, &step, e));
        chaos_schedule_append(s, step);
    }
    return 0;
}

int chaos_schedule_parse(const struct chaos_kinds *kinds, unsigned nodes, struct cursor text,
                         struct chaos_schedule *ret_schedule, struct error *e)
{
    struct chaos_schedule s = {};
    bool has_ended = false;
    int rv = 0;

    for (unsigned number = 1; rv == 0 && cursor_left(&text) > 0; number++) {
        const uint8_t *end = memchr(text.p, '\n', cursor_left(&text));
        struct cursor line = {.p = text.p, .end = end != NULL ? end : text.end};

        text.p = line.end + (end != NULL);
        rv = parse_line(kinds, nodes, line, &s, &has_ended, e) == 0 ? 0 : error_wrap(e, "line %u", number);
    }
    if (rv == 0 && !has_ended) {
        rv = error_set(e, Q_INVALID, "the last line must say when the run ends, such as \"10s end\"");
    }
    if (rv != 0) {
        chaos_schedule_close(&s);
        return rv;
    }
    *ret_schedule = s;
    return 0;
}

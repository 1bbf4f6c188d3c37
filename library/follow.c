/* The change feed of quorate.h. A struct quorate_follower holds one batch of changes (stores/follow_page.h),
 * and reads the next one when it has returned all changes of that batch. */
#include <stdio.h>
#include <stdlib.h>

#include "env/clock.h"
#include "library/call_options.h"
#include "library/library.h"
#include "library/repeat.h"
#include "library/table_wait.h"
#include "stores/follow_page.h"

struct quorate_follower {
    struct quorate *node; /* The follower holds a reference to the node (node_hold()). */
    struct call_limits limits;
    struct follow_source source;
    struct follow_page page;
    /* Index of the next change to examine in the batch that was last fetched from the change feed. */
    size_t event;
    uint64_t from;  /* the position in the change feed from which the next change is returned */
    uint64_t index; /* The last batch of changes was fetched from the database as of this Raft log index. */
    struct quorate_change change;
    struct buf json; /* the JSON text of the change that was last returned to the program */
    char prefix[];   /* Only changes of keys with this prefix are returned. It is stored in hexadecimal. */
};

/* Reads the next page of changes. The read is linearizable, because a node that has not reached the requested
 * position yet would wrongly report that changes are missing. */
static int read_page(struct quorate_follower *f, struct error *e)
{
    struct buf command = {.max = SIZE_MAX};
    struct follow_page page = {.event = NULL};
    struct call_result result;

    follow_page_put_command(&f->source, f->from, &command);
    int rv = repeat_command(f->node, &f->limits, &command, READ_LINEARIZABLE, &result, e);

    if (rv == 0) {
        rv = follow_page_read(&page, &f->source, f->from, clock_wall_ms(), result.bytes, result.len, e);
    }
    free(result.bytes);
    if (rv != 0) {
        follow_page_close(&page);
        return rv;
    }
    follow_page_close(&f->page);
    f->page = page;
    f->event = 0;
    f->index = result.index;
    f->from = page.events == 0 ? page.next : f->from;
    return 0;
}

/* Sets RET_CHANGE to the next change in the fetched batch that matches the follower's key prefix. RET_CHANGE
 * stays NULL if there is none. */
static int take_change(struct quorate_follower *f, const struct quorate_change **ret_change, struct error *e)
{
    while (f->event < f->page.events && !follow_page_selects(&f->page, f->event, f->page.from, f->prefix)) {
        f->event++;
    }
    if (f->event == f->page.events) {
        f->from = f->page.next;
        return 0;
    }
    const struct follow_event *event = &f->page.event[f->event];
    buf_clear(&f->json);
    buf_put_bytes(&f->json, f->page.text.data + event->json, event->json_len);
    buf_put_u8(&f->json, 0);
    TRY(buf_check(&f->json, "a change", e));
    f->change = (struct quorate_change){
        .position = event->position, .reset = event->reset, .json = (const char *)f->json.data};
    f->event++;
    f->from = event->position + 1;
    *ret_change = &f->change;
    return 0;
}

static int next_change(struct quorate_follower *f, uint64_t timeout_ms,
                       const struct quorate_change **ret_change, struct error *e)
{
    struct table_wait wait = {.until_ms = repeat_deadline_ms(timeout_ms)};

    TRY(take_change(f, ret_change, e));
    follow_page_tables(&f->source, &wait.tables);
    for (bool again = true; *ret_change == NULL && again;) {
        uint64_t began_ms = clock_ms();

        TRY(read_page(f, e));
        TRY(take_change(f, ret_change, e));
        if (*ret_change == NULL && !f->page.more) {
            wait.index = f->index;
            wait.read_ms = clock_ms() - began_ms;
            TRY(table_wait(f->node, &f->limits, &wait, &again, e));
        }
    }
    return 0;
}

int quorate_follow_next(struct quorate_follower *f, uint64_t timeout_ms,
                        const struct quorate_change **ret_change, struct quorate_error *error)
{
    struct error e;

    if (ret_change != NULL) {
        *ret_change = NULL;
    }
    int rv = f != NULL && ret_change != NULL
                 ? next_change(f, timeout_ms, ret_change, &e)
                 : error_set(&e, Q_INVALID, "there is no follower, or no place for its change");

    return library_report(error, rv, &e);
}

static int check_source(enum quorate_source source, const char *name, const char *prefix, uint64_t from,
                        struct error *e)
{
    if ((unsigned)source > QUORATE_SOURCE_LOG) {
        return error_set(e, Q_INVALID, "unknown source %d of changes", (int)source);
    }
    if (name == NULL || name[0] == '\0' || strlen(name) > FOLLOW_NAME_MAX) {
        return error_set(e, Q_INVALID, "the name of a table, namespace or log has 1 to %d bytes",
                         FOLLOW_NAME_MAX);
    }
    if (prefix != NULL && (source != QUORATE_SOURCE_KEYS || strlen(prefix) > KV_KEY_MAX)) {
        return error_set(e, Q_INVALID, "a prefix is only for keys, and has at most %d bytes", KV_KEY_MAX);
    }
    return from <= INT64_MAX || from == FOLLOW_LATEST
               ? 0
               : error_set(e, Q_INVALID, "invalid position %llu: must be below 2^63",
                           (unsigned long long)from);
}

/* Allocates a reader of the change feed, with a reference to NODE. Returns NULL if out of memory. */
static struct quorate_follower *follower_new(struct quorate *node, enum quorate_source source,
                                             const char *name, const char *prefix)
{
    static const enum follow_source_kind kinds[] = {[QUORATE_SOURCE_TABLE] = SOURCE_TABLE,
                                                    [QUORATE_SOURCE_KEYS] = SOURCE_KEYS,
                                                    [QUORATE_SOURCE_LOG] = SOURCE_LOG};
    size_t n = prefix != NULL ? strlen(prefix) : 0;
    struct quorate_follower *f = calloc(1, sizeof *f + 2 * n + 1);

    if (f == NULL) {
        return NULL;
    }
    node_hold(node);
    f->node = node;
    f->source.kind = kinds[source];
    snprintf(f->source.name, sizeof f->source.name, "%s", name);
    for (size_t i = 0; i < n; i++) {
        snprintf(f->prefix + 2 * i, 3, "%02X", (unsigned char)prefix[i]);
    }
    buf_init(&f->json, SIZE_MAX);
    return f;
}

int quorate_follow(struct quorate *node, const struct quorate_call_options *options,
                   enum quorate_source source, const char *name, const char *prefix, uint64_t from,
                   struct quorate_follower **ret_follower, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct error e;

    if (ret_follower != NULL) {
        *ret_follower = NULL;
    }
    if (node == NULL || ret_follower == NULL) {
        return library_report(error,
                              error_set(&e, Q_INVALID, "there is no node, or no place for the follower"), &e);
    }
    if (check_source(source, name, prefix, from, &e) != 0) {
        return library_report(error, Q_INVALID, &e);
    }
    struct quorate_follower *f = follower_new(node, source, name, prefix);
    if (f == NULL) {
        return library_report(error, error_set(&e, Q_NOMEM, "out of memory for a follower"), &e);
    }
    call_options_read(options, &f->limits);
    f->from = from;
    int rv = read_page(f, &e);
    if (rv == 0) {
        *ret_follower = f;
    } else {
        quorate_follow_close(f);
    }
    return library_report(error, rv, &e);
}

uint64_t quorate_follow_position(const struct quorate_follower *f)
{
    return f != NULL ? f->from : 0;
}

void quorate_follow_close(struct quorate_follower *f)
{
    if (f != NULL) {
        follow_page_close(&f->page);
        buf_close(&f->json);
        node_release(f->node);
        free(f);
    }
}

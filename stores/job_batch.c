#include "stores/job_batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/result.h"
#include "storage/statement/token.h"
#include "storage/stores/procedures.h"

/* These limit the time spent on the event loop. A job that exceeds a limit is not a batch. */
enum {
    WRITES_MAX = 200,
    COLUMNS_MAX = 200,
    BRACKETS_MAX = 64, /* nesting depth */
    SQL_BYTES_MAX = 256 * 1024,
};

enum effect { READS, DELETES, UPDATES, INSERTS, INSERTS_VALUES };

struct write {
    const char *from, *to;
    enum effect verb;
    struct token table;
};

struct job_text {
    struct cursor rows;
    uint64_t changed;
    size_t bytes; /* of SQL, so far */
    bool too_large;
    struct write write[WRITES_MAX];
    unsigned writes;
    struct token column[COLUMNS_MAX]; /* the columns that the job sets */
    unsigned columns;
};

/* ---- the words of a statement, and where they are ---- */

enum clause { OTHER, CONDITION, ORDER, SET };

struct place {
    enum clause clause;
    bool in_condition, in_value, in_not_in; /* true if an enclosing bracket is in such a position */
};

struct walk {
    const char *at, *end;
    struct token word, before, before_that;
    struct place place[BRACKETS_MAX];
    unsigned depth; /* brackets deeper than BRACKETS_MAX share the last place */
};

static struct place *place_of(struct walk *w)
{
    return &w->place[w->depth < BRACKETS_MAX ? w->depth : BRACKETS_MAX - 1];
}

static void open_bracket(struct walk *w)
{
    const struct place outer = *place_of(w);

    w->depth++;
    *place_of(w) = (struct place){
        .clause = outer.clause == ORDER ? ORDER : OTHER,
        .in_condition = outer.in_condition || outer.clause == CONDITION,
        .in_value = outer.in_value || (outer.clause == SET && !token_is_one_of(&w->before, "set") &&
                                       !token_is_byte(&w->before, ',')),
        .in_not_in = outer.in_not_in || (token_is(&w->before, "in") && token_is(&w->before_that, "not")),
    };
}

static bool next_word(struct walk *w)
{
    w->before_that = w->before;
    w->before = w->word;
    if (!token_read(&w->at, w->end, TOKEN_AS_SQLITE, &w->word)) {
        return false;
    }
    if (token_is_byte(&w->word, '(')) {
        open_bracket(w);
    } else if (token_is_byte(&w->word, ')')) {
        w->depth -= w->depth > 0;
    } else if (token_is_one_of(&w->word, "where on having limit except")) {
        place_of(w)->clause = CONDITION;
    } else if (token_is(&w->word, "order")) {
        place_of(w)->clause = ORDER;
    } else if (token_is(&w->word, "set")) {
        place_of(w)->clause = SET;
    } else if (token_is_one_of(&w->word, "select conflict returning") ||
               (token_is(&w->word, "from") && !token_is(&w->before, "distinct"))) {
        place_of(w)->clause = OTHER;
    }
    return true;
}

static struct walk walk_of(const char *from, const char *to)
{
    const struct token none = {.kind = TOKEN_OTHER, .p = ""};

    return (struct walk){.at = from, .end = to, .word = none, .before = none};
}

static bool is_name(const struct token *t)
{
    return t->kind == TOKEN_WORD || (t->kind == TOKEN_QUOTED && *t->p != '\'');
}

static bool same_name(const struct token *a, const struct token *b)
{
    const struct token x = token_unquoted(*a), y = token_unquoted(*b);

    return x.n == y.n && sqlite3_strnicmp(x.p, y.p, (int)x.n) == 0;
}

/* ---- what the job writes ---- */

static void add_column(struct job_text *job, const struct token *name)
{
    job->too_large = job->too_large || job->columns == COLUMNS_MAX;
    if (!job->too_large) {
        job->column[job->columns++] = *name;
    }
}

/* True if the word is the name of a column before the = of SET, or in a list of columns there. */
static bool is_assigned(struct walk *w)
{
    bool in_list = w->depth == 1 && w->place[0].clause == SET && !w->place[1].in_value;

    return is_name(&w->word) &&
           (in_list || (w->depth == 0 && w->place[0].clause == SET &&
                        (token_is(&w->before, "set") || token_is_byte(&w->before, ','))));
}

static void add_statement(struct job_text *job, struct sql_text statement)
{
    const struct sql_text change = sql_text_after_with(statement);
    const struct cursor table = sql_text_table(change);
    struct write write = {.from = statement.at,
                          .to = statement.end,
                          .table = {TOKEN_WORD, (const char *)table.p, cursor_left(&table)}};
    struct walk w = walk_of(change.at, change.end);

    switch (sql_text_verb(change)) {
    case VERB_DELETE: write.verb = DELETES; break;
    case VERB_UPDATE: write.verb = UPDATES; break;
    case VERB_INSERT: write.verb = INSERTS_VALUES; break;
    default: return;
    }
    while (next_word(&w)) {
        if (write.verb == INSERTS_VALUES && w.depth == 0 && token_is(&w.word, "select")) {
            write.verb = INSERTS;
        } else if (is_assigned(&w)) {
            add_column(job, &w.word);
        }
    }
    job->too_large = job->too_large || job->writes == WRITES_MAX;
    if (!job->too_large) {
        job->write[job->writes++] = write;
    }
}

/* Returns the SQL of a procedure, or no bytes if the procedure does not exist. */
static struct cursor find_body(const struct job_text *job, const char *name, size_t n)
{
    struct stores_procedure one;

    for (struct cursor rows = job->rows; result_next_row(&rows);) {
        struct value its_name = value_get(&rows), body = value_get(&rows);

        if (its_name.type == VALUE_TEXT && body.type == VALUE_TEXT && cursor_left(&its_name.bytes) == n &&
            memcmp(its_name.bytes.p, name, n) == 0) {
            return body.bytes;
        }
    }
    return stores_find(name, n, &one) ? cursor_of(one.body.p, one.body.n) : cursor_of("", 0);
}

static void add_procedure(struct job_text *job, const char *name, size_t n, unsigned depth)
{
    const struct cursor body = find_body(job, name, n);
    struct sql_text script = sql_text_in(body), s;
    struct call_statement call;

    job->bytes += cursor_left(&body);
    job->too_large = job->too_large || job->bytes > SQL_BYTES_MAX || depth > PROCEDURES_DEPTH_MAX;
    while (!job->too_large && sql_text_next(&script, &s)) {
        if (!sql_text_is(s, VERBS_CALL)) {
            add_statement(job, s);
        } else if (call_statement_read_nested(s, &call)) {
            add_procedure(job, call.name, call.name_len, depth + 1);
        }
    }
}

static bool has_write(const struct job_text *job, enum effect verb, const struct token *table)
{
    for (unsigned i = 0; i < job->writes; i++) {
        if (job->write[i].verb == verb && same_name(&job->write[i].table, table)) {
            return true;
        }
    }
    return false;
}

static bool shrinks(const struct job_text *job, const struct token *table)
{
    return has_write(job, DELETES, table) && !has_write(job, INSERTS, table);
}

static bool grows(const struct job_text *job, const struct token *table)
{
    return has_write(job, INSERTS, table) && !has_write(job, DELETES, table);
}

static bool is_refilled(const struct job_text *job, const struct token *table)
{
    return has_write(job, INSERTS, table) && has_write(job, DELETES, table);
}

static bool sets_column(const struct job_text *job, const struct token *column)
{
    for (unsigned i = 0; i < job->columns; i++) {
        if (same_name(&job->column[i], column)) {
            return true;
        }
    }
    return false;
}

static bool is_view(const struct job_text *job, const struct token *name)
{
    for (struct cursor rows = job->rows; result_next_row(&rows);) {
        struct value its_name = value_get(&rows), body = value_get(&rows);
        const struct token view = {TOKEN_WORD, (const char *)its_name.bytes.p, cursor_left(&its_name.bytes)};

        if (its_name.type == VALUE_TEXT && body.type == VALUE_NULL && same_name(&view, name)) {
            return true;
        }
    }
    return false;
}

/* ---- how a statement chooses its rows ---- */

struct choice {
    bool has_limit;
    bool is_reached; /* true if the call changed as many rows as the LIMIT, or the LIMIT is not a constant */
    bool advances;
    bool has_parameter, has_subquery;
};

/* Reads the next word as a number. Returns false if it is not a number, or is part of an expression. */
static bool take_number(struct walk *w, uint64_t *ret_number)
{
    char digits[20];

    if (!next_word(w) || w->word.n >= sizeof digits) {
        return false;
    }
    snprintf(digits, sizeof digits, "%.*s", (int)w->word.n, w->word.p);
    *ret_number = strtoull(digits, NULL, 10);
    return strspn(digits, "0123456789") == w->word.n &&
           (!next_word(w) || w->word.kind == TOKEN_WORD || strchr(",);", *w->word.p) != NULL);
}

/* W is at LIMIT. "LIMIT 1 OFFSET 999" finds the end of 1,000 rows. */
static void read_limit(struct walk w, uint64_t changed, struct choice *choice)
{
    uint64_t rows = 0, offset = 0;
    bool is_known = take_number(&w, &rows);

    if (!is_known && token_is_byte(&w.word, '-') && token_is(&w.before, "limit")) {
        return;
    }
    if (is_known && rows == 1 && token_is(&w.word, "offset")) {
        is_known = take_number(&w, &offset);
        rows += offset + 1 >= JOB_BATCH ? offset : 0;
    }
    if (!is_known || rows > 1) {
        choice->has_limit = true;
        choice->is_reached = choice->is_reached || !is_known || rows <= changed + 1;
    }
}

static bool follows_from(const struct walk *w)
{
    return token_is_one_of(&w->before, "from join in") || token_is_byte(&w->before, '.') ||
           token_is_byte(&w->before, ',');
}

/* True if the next call finds other rows because of the name at W. */
static bool advances_by(const struct job_text *job, struct walk *w)
{
    const struct place *place = place_of(w);
    bool in_condition = place->clause == CONDITION || place->in_condition;
    bool is_main_table = w->depth == 0 && !in_condition && !token_is(&w->before, "join");

    if (in_condition && sets_column(job, &w->word)) {
        return true;
    }
    return follows_from(w) && ((!place->in_not_in && shrinks(job, &w->word)) ||
                               (!is_main_table && grows(job, &w->word)) || is_view(job, &w->word));
}

static struct choice choice_of(const struct job_text *job, const struct write *s)
{
    struct choice choice = {.has_limit = false};
    struct walk w = walk_of(s->from, s->to);

    while (next_word(&w)) {
        const struct place *place = place_of(&w);

        if (place->clause == SET || place->in_value || place->clause == ORDER ||
            token_unquoted(w.word).p == s->table.p) {
            continue;
        }
        if (token_is(&w.word, "limit") && !place->in_not_in) {
            read_limit(w, job->changed, &choice);
        } else if (token_is(&w.word, "select")) {
            choice.has_subquery = true;
        } else if (w.word.kind == TOKEN_OTHER && w.word.n > 1) {
            choice.has_parameter = true;
        } else if (is_name(&w.word) && !choice.advances) {
            choice.advances = advances_by(job, &w);
        }
    }
    return choice;
}

static bool takes_batch(const struct choice *choice)
{
    return choice->is_reached && choice->advances;
}

static bool uses_table(const struct write *s, const struct token *table)
{
    for (struct walk w = walk_of(s->from, s->to); next_word(&w);) {
        if (is_name(&w.word) && same_name(&w.word, table)) {
            return true;
        }
    }
    return false;
}

/* ---- the job ---- */

/* True if S uses a table that holds the rows of one batch. */
static bool uses_work_table(const struct job_text *job, const struct write *s)
{
    for (unsigned i = 0; i < job->writes; i++) {
        const struct write *fill = &job->write[i];

        if (fill->verb == INSERTS && is_refilled(job, &fill->table) && uses_table(s, &fill->table)) {
            const struct choice choice = choice_of(job, fill);

            if (takes_batch(&choice)) {
                return true;
            }
        }
    }
    return false;
}

static struct choice choice_of_ready(const struct job_text *job, const char *name)
{
    char ready[PROCEDURES_NAME_MAX + sizeof ".ready"];

    snprintf(ready, sizeof ready, "%s.ready", name);
    const struct cursor body = find_body(job, ready, strlen(ready));
    const struct write all = {.from = (const char *)body.p, .to = (const char *)body.end};
    return cursor_left(&body) <= SQL_BYTES_MAX ? choice_of(job, &all) : (struct choice){.has_limit = false};
}

static bool is_batch(const struct job_text *job, const struct write *last, const char *name)
{
    const struct choice own = choice_of(job, last);
    const struct choice ready = own.has_parameter ? choice_of_ready(job, name) : (struct choice){0};

    if (last->verb == DELETES && shrinks(job, &last->table) &&
        (own.has_limit || (own.has_subquery && own.advances) || ready.advances)) {
        return true;
    }
    return takes_batch(&own) || takes_batch(&ready) || uses_work_table(job, last);
}

/* True if S does the same in each call, whichever batch LAST processes. */
static bool is_other_work(const struct job_text *job, const struct write *s, const struct write *last)
{
    if (s == last || s->verb == DELETES || s->verb == INSERTS_VALUES) {
        return false;
    }
    const struct choice choice = choice_of(job, s);
    bool copies_batch = uses_table(s, &last->table) && !same_name(&s->table, &last->table);

    return !takes_batch(&choice) && !copies_batch && !uses_work_table(job, s);
}

static bool repeats_other_work(const struct job_text *job, const struct write *last, uint64_t total)
{
    uint64_t of_batch = 0;
    bool has_other = false;

    for (unsigned i = 0; i < job->writes; i++) {
        bool is_other = is_other_work(job, &job->write[i], last);

        has_other = has_other || is_other;
        of_batch += is_other || job->write[i].verb == INSERTS_VALUES ? 0 : job->changed;
    }
    return has_other && total >= of_batch + JOB_BATCH;
}

bool job_batch_detect(const struct job_batch_call *call, struct cursor rows)
{
    struct job_text job = {.rows = rows, .changed = call->changed};

    add_procedure(&job, call->name, strlen(call->name), 1);
    if (job.too_large || job.writes == 0) {
        return false;
    }
    const struct write *last = &job.write[job.writes - 1];
    return is_batch(&job, last, call->name) && !repeats_other_work(&job, last, call->total);
}

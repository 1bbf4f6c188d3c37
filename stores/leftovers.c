#include "stores/leftovers.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/percent.h"
#include "base/quote.h"
#include "base/text.h"
#include "storage/command/result.h"
#include "storage/command/statement_error.h"
#include "stores/call_sql.h"

/* A place has these statements, of which all but FIND may be empty:
 *   CHECK   a read before the subject is erased, with one row. It fails if the place cannot be purged
 *   FIND    a read. Its row has the value of :keys for CLEAN, or NULL if there is nothing to clean; and the
 *           :position of the next FIND, or NULL if it was the last
 *   VERIFY  a write that changes nothing. If it succeeds, CLEAN is needless
 *   CLEAN   a write
 *   FINISH  a write after the last FIND
 * Their parameters are those of put_leftovers_sql(). */
struct leftovers_place {
    struct cursor name, check, find, verify, clean, finish;
    bool is_index, has_spellings;
};

/* ---- tables of the stores ---- */

/* A short subject, such as 42, counts only as a whole word. */
#define HAS(text)                                                                                            \
    "(instr(" text ", :subject) > 0 AND (length(:subject) >= 8 OR ' ' || replace(" text                      \
    ", '%2F', '/') || ' ' GLOB :word))"
/* The position of the subject in TEXT if CONDITION holds, or 0. */
#define CUT(text, condition) "iif(" condition " AND " HAS(text) ", instr(" text ", :subject), 0)"
#define STATISTICS(table)                                                                                    \
    {"statistics", table, "SELECT (SELECT 1 FROM " table "), NULL", "DELETE FROM " table, false}

/* These take their large table in parts. */
/* clang-format off */
static const char find_changes_sql[] =
    "WITH seen(last) AS (SELECT max(id)"
    "  FROM (SELECT rowid AS id FROM log_records WHERE rowid > :position ORDER BY rowid LIMIT 5000))"
    " SELECT nullif(json_group_array(json_array(id, log, position)), '[]'), (SELECT last FROM seen)"
    " FROM (SELECT rowid AS id, log, position,"
    "   CAST(body AS TEXT) || ' ' || ifnull(CAST(unhex(key) AS TEXT), '') AS text"
    "  FROM log_records WHERE rowid > :position AND rowid <= (SELECT last FROM seen)"
    "   AND +log GLOB 'changes.*' AND body <> '{\"op\":\"reset\"}')"
    " WHERE " HAS("text") " OR (length(:subject) >= 8 AND instr(upper(text), hex(:subject)))";
/* A row that a cascade has deleted need not contain the subject. */
static const char find_cascaded_sql[] =
    "WITH feed(log) AS MATERIALIZED (SELECT DISTINCT 'changes.' || lower(s.name) FROM sqlite_schema s,"
    "  temp.pragma_foreign_key_list(s.name) k WHERE s.type = 'table' AND k.on_delete = 'CASCADE'),"
    " record AS (SELECT rowid AS id, position, body ->> '$.row' IS NOT NULL AS has_row,"
    "  max(iif(body ->> '$.op' = 'delete', position, 0)) OVER (PARTITION BY log, body ->> '$.key') AS deleted"
    "  FROM log_records WHERE log GLOB 'changes.*' AND lower(log) IN feed)"
    " SELECT nullif(json_group_array(id), '[]'), iif(count(*) = 5000, 0, NULL)"
    " FROM (SELECT id FROM record WHERE has_row AND position < deleted LIMIT 5000)";
/* Only parts that a client has chosen count: not its address, or the number of changed rows. */
static const char find_audit_sql[] =
    "SELECT nullif(json_group_array(json_array(number, a, b, c, d)) FILTER (WHERE a + b + c + d > 0), '[]'),"
    "  max(number)"
    " FROM (SELECT number,"
    "   " CUT("client", "instr(' ' || client || ' ', ' ' || :subject || ' ')") " AS a,"
    "   " CUT("request", "request <> 'POST /v1/forget'") " AS b,"
    "   " CUT("statement", "request <> 'POST /v1/forget'") " AS c,"
    "   " CUT("result", "result NOT GLOB '*done*'") " AS d"
    "  FROM quorate_audit WHERE number > :position ORDER BY number LIMIT 5000)";
/* clang-format on */

static const struct {
    const char *name, *table, *find, *clean;
    bool has_spellings;
} store_places[] = {
    /* They have sample rows of indexes. This SQLite writes none, but a loaded file may have them. */
    STATISTICS("sqlite_stat2"),
    STATISTICS("sqlite_stat3"),
    STATISTICS("sqlite_stat4"),
    {"expired keys", "quorate_kv_expiry",
     "SELECT due, due FROM (SELECT (SELECT 1 FROM quorate_kv_expiry WHERE until < :began) AS due)",
     "CALL kv.sweep()", false},
    {"deleted blobs", "blob_unnamed",
     "SELECT due, due FROM (SELECT (SELECT 1 FROM blob_unnamed WHERE ended AND since <= :began) AS due)",
     "UPDATE blob_unnamed SET since = 0 WHERE ended AND since BETWEEN 1 AND :began; CALL blob.sweep()",
     false},
    {"dedup values", "queue_dedup",
     "SELECT nullif(json_group_array(id), '[]'), NULL FROM queue_dedup WHERE " HAS("dedup"),
     "DELETE FROM queue_dedup WHERE id IN (SELECT value FROM json_each(:keys))", true},
    {"earlier versions of procedures", "stored_procedure_versions",
     "SELECT nullif(json_group_array(rowid), '[]'), NULL FROM stored_procedure_versions v WHERE "
     "length(:subject) >= 8 AND instr(body, :subject)"
     " AND NOT EXISTS(SELECT 1 FROM stored_procedures p WHERE p.name = v.name AND p.body = v.body)",
     "DELETE FROM stored_procedure_versions WHERE rowid IN (SELECT value FROM json_each(:keys))", false},
    {"recorded changes", "log_changes", find_changes_sql, "CALL rule.forget_changed_keys(:keys)", true},
    {"recorded changes of child rows", "log_changes", find_cascaded_sql, "CALL changes.forget(:keys)", false},
    {"audit", "quorate_audit", find_audit_sql, "CALL rule.forget_audit(:keys)", true},
};
enum { STORE_PLACES = sizeof store_places / sizeof store_places[0] };

static const char tables_sql[] = "SELECT 1 FROM pragma_table_info(?1)";

/* ---- indexes ---- */

static const char indexes_sql[] = {
#embed "stores/leftover_indexes.sql" suffix(, 0)
};

static const char masks_sql[] =
    "SELECT json_group_array(json_array(r.source, c.value ->> 0, c.value ->> 1, c.value ->> 2))"
    " FROM stored_rules r LEFT JOIN json_each(r.changes) c";

#define INDEX_ADVICE "remove the subject's rows from that index, and name it with --checked-index"
/* The error by which the CLEAN of an index undoes its comparison. */
#define IS_CLEAN "unchanged: the index has no word to remove"

/* ---- the sequence ---- */

enum leftovers_step {
    STEP_LIST,
    STEP_LIST_INDEXES,
    STEP_CHECK,
    STEP_FIND,
    STEP_VERIFY,
    STEP_CLEAN,
    STEP_FINISH,
    STEP_DONE
};
enum spelling { AS_GIVEN, IN_URL, IN_JSON, SPELLINGS };
enum full_text_query { PHRASE, WORDS, TRIGRAMS, QUERIES };

struct leftovers {
    struct buf spelling[SPELLINGS], query[QUERIES];
    int64_t began_ms;
    bool has_table[STORE_PLACES];
    bool cleans;               /* false during the checks */
    struct buf checked, masks; /* the parameters of INDEXES_SQL */
    struct buf indexes;        /* the rows of INDEXES_SQL */
    size_t next_index;         /* in INDEXES */
    unsigned next_store_place;

    enum leftovers_step step;
    struct leftovers_place place;
    unsigned spelled; /* enum spelling */
    bool has_more;
    int64_t position;
    struct buf keys, failures;
};

/* An index without positions refuses a phrase, so it is asked for each token. */
static void put_phrase(struct buf *query, const uint8_t *p, size_t n)
{
    buf_put_text(query, query->len > 0 ? " " : "");
    quote_put(query, '"', p, n);
}

static void put_queries(struct buf query[QUERIES], const uint8_t *p, size_t n)
{
    put_phrase(&query[PHRASE], p, n);
    for (size_t from = 0, to = 0; to <= n; to++) {
        if (to == n || (p[to] < 0x80 && !isalnum(p[to]))) {
            put_phrase(&query[WORDS], p + from, to - from);
            from = to + 1;
        }
    }
    for (size_t from = 0; from < n; from++) {
        size_t to = from;
        unsigned characters = 0;

        for (; (p[from] & 0xc0) != 0x80 && to < n && (characters < 3 || (p[to] & 0xc0) == 0x80); to++) {
            characters += (p[to] & 0xc0) != 0x80;
        }
        if (characters == 3 || from == 0) {
            put_phrase(&query[TRIGRAMS], p + from, to - from);
        }
    }
}

static void put_spellings(struct buf spelling[SPELLINGS], const uint8_t *p, size_t n)
{
    buf_put_bytes(&spelling[AS_GIVEN], p, n);
    percent_put(&spelling[IN_URL], p, n);
    for (size_t i = 0; i < n; i++) {
        buf_printf(&spelling[IN_JSON], p[i] == '"' || p[i] == '\\' ? "\\%c" : "%c", p[i]);
    }
}

struct leftovers *leftovers_new(struct cursor subject, const char *checked)
{
    struct leftovers *l = calloc(1, sizeof *l);
    bool has_memory = true;

    if (l == NULL) {
        return NULL;
    }
    static_assert((int)SPELLINGS == (int)QUERIES);
    for (unsigned i = 0; i < SPELLINGS; i++) {
        l->spelling[i].max = l->query[i].max = SIZE_MAX;
    }
    l->checked.max = l->masks.max = l->indexes.max = l->keys.max = l->failures.max = SIZE_MAX;
    buf_put_text(&l->checked, checked);
    put_spellings(l->spelling, subject.p, cursor_left(&subject));
    put_queries(l->query, subject.p, cursor_left(&subject));
    for (unsigned i = 0; i < SPELLINGS; i++) {
        has_memory = has_memory && l->spelling[i].failed == Q_OK && l->query[i].failed == Q_OK;
    }
    if (!has_memory || l->checked.failed != Q_OK) {
        leftovers_free(l);
        return NULL;
    }
    return l;
}

void leftovers_free(struct leftovers *l)
{
    if (l == NULL) {
        return;
    }
    for (unsigned i = 0; i < SPELLINGS; i++) {
        buf_close(&l->spelling[i]);
        buf_close(&l->query[i]);
    }
    buf_close(&l->checked);
    buf_close(&l->masks);
    buf_close(&l->indexes);
    buf_close(&l->keys);
    buf_close(&l->failures);
    free(l);
}

struct cursor leftovers_failures(const struct leftovers *l)
{
    return cursor_of(l->failures.data, l->failures.len);
}

static struct cursor whole_text(const char *text)
{
    return cursor_of(text, strlen(text));
}

static struct value text_in(const struct buf *b)
{
    return (struct value){.type = VALUE_TEXT, .bytes = cursor_of(b->data, b->len)};
}

/* The pattern of GLOB for TEXT as a whole word. */
static void put_word(struct buf *pattern, const struct buf *text)
{
    buf_put_text(pattern, "*[^A-Za-z0-9]");
    for (size_t i = 0; i < text->len; i++) {
        buf_printf(pattern, strchr("*?[", text->data[i]) != NULL ? "[%c]" : "%c", text->data[i]);
    }
    buf_put_text(pattern, "[^A-Za-z0-9]*");
}

static void put_leftovers_sql(const struct leftovers *l, enum command_op op, struct cursor sql,
                              struct buf *command)
{
    bool reads = op == COMMAND_SQL_QUERY;
    struct buf word = {.max = SIZE_MAX};
    char *text = strndup((const char *)sql.p, cursor_left(&sql));

    put_word(&word, &l->spelling[l->spelled]);
    const struct call_argument arguments[] = {
        {"began", {.type = VALUE_INTEGER, .integer = l->began_ms}},
        {l->step == STEP_LIST_INDEXES ? "checked" : NULL, text_in(&l->checked)},
        {l->step == STEP_LIST_INDEXES ? "masks" : NULL,
         l->masks.len > 0 ? text_in(&l->masks) : call_sql_text("[]")},
        {l->step == STEP_CLEAN ? "keys" : NULL, text_in(&l->keys)},
        {reads ? "position" : NULL, {.type = VALUE_INTEGER, .integer = l->position}},
        {reads ? "subject" : NULL, text_in(&l->spelling[l->spelled])},
        {reads ? "word" : NULL, text_in(&word)},
        {reads ? "phrase" : NULL, text_in(&l->query[PHRASE])},
        {reads ? "words" : NULL, text_in(&l->query[WORDS])},
        {reads ? "trigrams" : NULL, text_in(&l->query[TRIGRAMS])},
    };
    command_put_sql(command, op, COMMAND_TRANSACTION, 1);
    if (text != NULL && word.failed == Q_OK) {
        call_sql_put_named(command, text, arguments, sizeof arguments / sizeof arguments[0]);
    } else {
        command->failed = Q_NOMEM;
    }
    free(text);
    buf_close(&word);
}

const struct rights *leftovers_next(struct leftovers *l, struct buf *command)
{
    /* A client's index may name a table that only some accounts may read. */
    static const struct rights all = {.bits = RIGHT_ALL}, of_client = {.bits = RIGHT_QUERY | RIGHT_EXECUTE};

    switch (l->step) {
    case STEP_LIST:
        command_put_sql(command, COMMAND_SQL_QUERY, 0, 2 + STORE_PLACES);
        call_sql_put_statement(command, "SELECT now_ms()", NULL, 0);
        for (unsigned i = 0; i < STORE_PLACES; i++) {
            const struct value table = call_sql_text(store_places[i].table);

            call_sql_put_statement(command, tables_sql, &table, 1);
        }
        call_sql_put_statement(command, masks_sql, NULL, 0);
        return &all;
    case STEP_LIST_INDEXES:
        put_leftovers_sql(l, COMMAND_SQL_QUERY, whole_text(indexes_sql), command);
        return &all;
    case STEP_CHECK: put_leftovers_sql(l, COMMAND_SQL_QUERY, l->place.check, command); break;
    case STEP_VERIFY: put_leftovers_sql(l, COMMAND_SQL_EXECUTE, l->place.verify, command); break;
    case STEP_FIND: put_leftovers_sql(l, COMMAND_SQL_QUERY, l->place.find, command); break;
    case STEP_CLEAN: put_leftovers_sql(l, COMMAND_SQL_EXECUTE, l->place.clean, command); break;
    case STEP_FINISH: put_leftovers_sql(l, COMMAND_SQL_EXECUTE, l->place.finish, command); break;
    case STEP_DONE: return NULL;
    }
    return l->place.is_index ? &of_client : &all;
}

/* The indexes come first, because the audit records their statements. */
static void begin_next_place(struct leftovers *l)
{
    struct cursor rows = cursor_of(l->indexes.data, l->indexes.len);

    l->step = l->cleans ? STEP_FIND : STEP_CHECK;
    l->spelled = AS_GIVEN;
    l->position = 0;
    cursor_bytes(&rows, l->next_index);
    while (cursor_left(&rows) > 0 && result_next_row(&rows)) {
        l->place = (struct leftovers_place){.name = value_get(&rows).bytes, .is_index = true};
        l->place.check = value_get(&rows).bytes;
        l->place.find = value_get(&rows).bytes;
        l->place.verify = value_get(&rows).bytes;
        l->place.clean = value_get(&rows).bytes;
        l->place.finish = value_get(&rows).bytes;
        l->next_index = l->indexes.len - cursor_left(&rows);
        if (l->cleans || cursor_left(&l->place.check) > 0) {
            return;
        }
    }
    while (l->cleans && l->next_store_place < STORE_PLACES) {
        unsigned i = l->next_store_place++;

        if (l->has_table[i]) {
            l->place = (struct leftovers_place){.name = whole_text(store_places[i].name),
                                                .find = whole_text(store_places[i].find),
                                                .clean = whole_text(store_places[i].clean),
                                                .has_spellings = store_places[i].has_spellings};
            return;
        }
    }
    l->step = STEP_DONE;
}

void leftovers_begin_cleaning(struct leftovers *l)
{
    l->cleans = true;
    l->step = STEP_LIST;
    l->next_index = 0;
    buf_clear(&l->masks);
    buf_clear(&l->indexes);
}

static void note_failure(struct leftovers *l, struct cursor why)
{
    buf_printf(&l->failures, "%.*s: %.*s; ", (int)cursor_left(&l->place.name), (const char *)l->place.name.p,
               (int)cursor_left(&why), (const char *)why.p);
}

static bool begin_next_spelling(struct leftovers *l)
{
    while (l->place.has_spellings && l->spelled + 1 < SPELLINGS) {
        if (l->spelling[++l->spelled].len != l->spelling[AS_GIVEN].len) {
            l->position = 0;
            return true;
        }
    }
    return false;
}

static void continue_place(struct leftovers *l)
{
    if (l->has_more || begin_next_spelling(l)) {
        l->step = STEP_FIND;
    } else if (cursor_left(&l->place.finish) > 0) {
        l->step = STEP_FINISH;
    } else {
        begin_next_place(l);
    }
}

static void take_listing(struct leftovers *l, struct cursor body)
{
    struct result_sql item;

    l->place.name = whole_text("the list of tables");
    for (unsigned i = 0; result_next_item(&body, &item); i++) {
        struct cursor rows = body;
        bool has_rows = result_skip_rows(&body, &item) > 0;

        if (item.item == RESULT_STATEMENT_ERROR) {
            struct error why;

            statement_error(&why, item.text);
            if (why.reason != REASON_NO_SUCH_TABLE) { /* stored_rules is missing before the first rule */
                note_failure(l, item.text);
            }
        } else if (i == 0 && result_next_row(&rows)) {
            l->began_ms = value_get(&rows).integer;
        } else if (i > 0 && i <= STORE_PLACES) {
            l->has_table[i - 1] = has_rows;
        } else if (has_rows && result_next_row(&rows)) {
            const struct cursor masks = value_get(&rows).bytes;

            buf_put_bytes(&l->masks, masks.p, cursor_left(&masks));
        }
    }
    l->step = STEP_LIST_INDEXES;
}

/* BODY begins with the rows of ITEM. */
static void take_indexes(struct leftovers *l, struct cursor body, const struct result_sql *item)
{
    const struct cursor rows = body;

    result_skip_rows(&body, item);
    buf_put_bytes(&l->indexes, rows.p, (size_t)(body.p - rows.p));
    begin_next_place(l);
}

static bool compares_index(const struct leftovers *l)
{
    return l->place.is_index && (l->step == STEP_VERIFY || l->step == STEP_CLEAN);
}

void leftovers_explain(const struct leftovers *l, struct error *e)
{
    if (compares_index(l) && !error_lacks_leader(e->code)) {
        error_append(e, "; or " INDEX_ADVICE);
    }
    if (l->place.is_index) {
        error_wrap(e, "not purged: %.*s", (int)cursor_left(&l->place.name), (const char *)l->place.name.p);
    }
}

static void take_error(struct leftovers *l, struct cursor why)
{
    const uint8_t *line = memmem(why.p, cursor_left(&why), " (line ", strlen(" (line "));

    why.end = line != NULL ? line : why.end; /* the user has not written that script */
    if (l->step == STEP_VERIFY) {
        l->step = STEP_CLEAN;
    } else if (l->step == STEP_CLEAN && cursor_is(&why, IS_CLEAN)) {
        continue_place(l);
    } else {
        note_failure(l, why);
        if (compares_index(l) && !text_holds(why, "--checked-index")) {
            buf_put_text(&l->failures, INDEX_ADVICE "; ");
        }
        begin_next_place(l);
    }
}

static void take_finding(struct leftovers *l, struct cursor row)
{
    struct value keys = value_get(&row), position = value_get(&row);

    l->has_more = position.type == VALUE_INTEGER;
    l->position = position.integer;
    buf_clear(&l->keys);
    if (keys.type == VALUE_TEXT) {
        buf_put_bytes(&l->keys, keys.bytes.p, cursor_left(&keys.bytes));
    }
    if (keys.type == VALUE_NULL) {
        continue_place(l);
    } else {
        l->step = cursor_left(&l->place.verify) > 0 ? STEP_VERIFY : STEP_CLEAN;
    }
}

int leftovers_take(struct leftovers *l, const uint8_t *result, size_t n, struct error *e)
{
    struct result_sql item = {.item = RESULT_WRITE};
    struct cursor body;

    TRY(result_open(result, n, RESULT_SQL, &body, e));
    if (l->step == STEP_LIST) {
        take_listing(l, body);
    } else if (result_next_item(&body, &item) && item.item == RESULT_STATEMENT_ERROR) {
        take_error(l, item.text);
    } else if (l->step == STEP_LIST_INDEXES) {
        take_indexes(l, body, &item);
    } else if (l->step == STEP_FIND && item.item == RESULT_ROWS && result_next_row(&body)) {
        take_finding(l, body);
    } else if (l->step == STEP_VERIFY || l->step == STEP_CLEAN) {
        continue_place(l);
    } else {
        begin_next_place(l);
    }
    TRY(buf_check(&l->masks, "the list of masked columns", e));
    TRY(buf_check(&l->indexes, "the list of indexes", e));
    TRY(buf_check(&l->keys, "the rows to purge", e));
    return buf_check(&l->failures, "the failures of a purge", e);
}

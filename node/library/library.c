/* The functions of quorate.h: commands out of arguments, and results taken apart. */
#include "node/library/library.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/vacuum/vacuum.h"
#include "env/address.h"
#include "http/data/call_sql.h"
#include "node/node.h"
#include "node/public_error.h"
#include "node/version.h"
#include "storage/command/command.h"
#include "storage/command/result.h"
#include "storage/command/token.h"
#include "storage/command/transaction_control.h"
#include "storage/functions/determinism.h"
#include "storage/sql/authorizer.h"
#include "storage/stores/kv.h"

enum { LIBRARY_COMMAND_MAX = 65 * 1024 * 1024 }; /* a value of 64 MiB, and what stands around it */

/* What the store says of a statement that was stopped (storage/engine/store.h). */

#define SAME_CODE(a, b) _Static_assert((int)(a) == (int)(b), "the public codes are the internal ones")
SAME_CODE(QUORATE_INVALID, Q_INVALID);
SAME_CODE(QUORATE_TOO_BIG, Q_TOO_BIG);
SAME_CODE(QUORATE_NO_SPACE, Q_NO_SPACE);
SAME_CODE(QUORATE_CORRUPT, Q_CORRUPT);
SAME_CODE(QUORATE_NOT_FOUND, Q_NOT_FOUND);
SAME_CODE(QUORATE_CONFLICT, Q_CONFLICT);
SAME_CODE(QUORATE_NO_LEADER, Q_NO_LEADER);
SAME_CODE(QUORATE_NOT_LEADER, Q_NOT_LEADER);
SAME_CODE(QUORATE_BUSY, Q_BUSY);
SAME_CODE(QUORATE_TIMEOUT, Q_TIMEOUT);
SAME_CODE(QUORATE_UNKNOWN, Q_UNKNOWN);
SAME_CODE(QUORATE_CLOSED, Q_CLOSED);
SAME_CODE(QUORATE_SQL, Q_SQL);
SAME_CODE(QUORATE_NONE, READ_NONE);
SAME_CODE(QUORATE_WEAK, READ_WEAK);
SAME_CODE(QUORATE_LINEARIZABLE, READ_LINEARIZABLE);
SAME_CODE(QUORATE_STRONG, READ_STRONG);
SAME_CODE(QUORATE_BLOB, VALUE_BLOB);
SAME_CODE(QUORATE_MEMBER_ADD, REPLICA_ADD);
SAME_CODE(QUORATE_MEMBER_REMOVE, REPLICA_REMOVE);
SAME_CODE(QUORATE_MEMBER_PROMOTE, REPLICA_PROMOTE);
SAME_CODE(QUORATE_MEMBER_DEMOTE, REPLICA_DEMOTE);
SAME_CODE(QUORATE_MEMBER_MOVE, REPLICA_MOVE);
SAME_CODE(QUORATE_MEMBER_REPLACE, REPLICA_REPLACE);
_Static_assert(sizeof((struct quorate_error *)0)->text == ERROR_TEXT_MAX,
               "the public text is the internal one");

int library_report(struct quorate_error *to, int rv, const struct error *e)
{
    if (rv != 0 && to != NULL) {
        public_error_put(to, e);
    }
    return rv;
}

/* The end of a call that takes an idempotency key, which was for this call also if that was refused. */
static int end_keyed(int rv)
{
    call_limits()->key[0] = '\0';
    return rv;
}

const char *quorate_version(void)
{
    return QUORATE_VERSION;
}

void quorate_free(void *memory)
{
    free(memory);
}

const char *quorate_errstr(int code)
{
    return error_name((enum error_code)code);
}

const char *quorate_type_name(int type)
{
    static const char *const names[] = {"null", "integer", "real", "text", "blob"};

    return type >= QUORATE_NULL && type <= QUORATE_BLOB ? names[type] : "unheard_of";
}

int quorate_may_retry(int code)
{
    switch (code) {
    case QUORATE_NO_SPACE:
    case QUORATE_NO_LEADER:
    case QUORATE_NOT_LEADER:
    case QUORATE_BUSY:
    case QUORATE_TIMEOUT: return 1;
    default: return 0;
    }
}

int quorate_sqlite_code(const struct quorate_error *error)
{
    struct error e;

    if (error->code != QUORATE_SQL) {
        return 0;
    }
    statement_error_of(&e, error->text);
    switch (e.reason) { /* sqlite.org/rescode.html */
    case REASON_UNIQUE: return 2067;
    case REASON_NOT_NULL: return 1299;
    case REASON_CHECK: return 275;
    case REASON_FOREIGN_KEY: return 787;
    case REASON_WRONG_TYPE: return 3091;
    case REASON_CONSTRAINT: return 19;
    case REASON_WRONG_ROWID: return 20;
    case Q_TOO_BIG: return 18;
    default: return 1;
    }
}

int quorate_reason(const struct quorate_error *error)
{
    return public_error_reason(error);
}

uint64_t quorate_reason_number(const struct quorate_error *error)
{
    return public_error_number(error);
}

/* ---- a node ---- */

struct quorate_options {
    struct options options;
    struct log_lines_config log;
};

struct quorate_options *quorate_options_new(void)
{
    struct quorate_options *o = calloc(1, sizeof *o);
    if (o != NULL) {
        options_init(&o->options);
    }
    return o;
}

void quorate_options_free(struct quorate_options *options)
{
    if (options != NULL) {
        options_close(&options->options);
        free(options);
    }
}

int quorate_options_set(struct quorate_options *options, const char *name, const char *value,
                        struct quorate_error *error)
{
    struct error e;
    int rv;

    if (name == NULL || value == NULL) {
        return library_report(error, error_set(&e, Q_INVALID, "an option needs a name and a value"), &e);
    }
    rv = options_set(&options->options, name, value, FROM_FLAG, &e);
    if (rv == 0 && strcmp(name, "config") == 0 && value[0] != '\0') {
        rv = options_file(&options->options, value, &e); /* as quorated does */
    }
    return library_report(error, rv, &e);
}

int quorate_options_file(struct quorate_options *options, const char *path, struct quorate_error *error)
{
    struct error e;
    return library_report(error, options_file(&options->options, path, &e), &e);
}

void quorate_options_on_log(struct quorate_options *options, void (*log)(void *ctx, const char *line),
                            void *ctx)
{
    options->log.line = log;
    options->log.line_ctx = ctx;
}

void quorate_options_on_end(struct quorate_options *options,
                            void (*ended)(void *ctx, const struct quorate_error *reason), void *ctx)
{
    options->log.ended = ended;
    options->log.ended_ctx = ctx;
}

int quorate_start(const struct quorate_options *options, struct quorate **ret_node,
                  struct quorate_error *error)
{
    const struct node_hooks hooks = {.log = options->log, .cancel_fd = -1};
    struct error e;

    *ret_node = NULL;
    return library_report(error, node_start(&options->options, &hooks, ret_node, &e), &e);
}

void quorate_stop(struct quorate *node)
{
    if (node != NULL) {
        node_stop(node);
    }
}

int quorate_wait_ready(struct quorate *node, uint64_t timeout_ms, struct quorate_error *error)
{
    struct error e;
    return library_report(error, call_wait_ready(node, timeout_ms, &e), &e);
}

int quorate_wait_end(struct quorate *node, uint64_t timeout_ms, struct quorate_error *ret_reason)
{
    struct error why = {.code = Q_OK}, e;
    int rv = node_wait_end(node, timeout_ms, &why, &e);

    if (rv == 0 && ret_reason != NULL) {
        ret_reason->code = (enum quorate_code)why.code;
        memcpy(ret_reason->text, why.text, sizeof ret_reason->text);
    }
    return library_report(ret_reason, rv, &e);
}

void quorate_limit_calls(uint64_t timeout_ms, const volatile int *cancel)
{
    const uint64_t most = UINT64_C(1) << 40; /* 34 years: a time may be added to it */

    call_limits()->timeout_ms = timeout_ms < most ? timeout_ms : most;
    call_limits()->cancel = cancel;
}

int quorate_idempotency_key(const char *key, struct quorate_error *error)
{
    size_t n = key != NULL ? strlen(key) : 0;
    struct error e;

    if (n > IDEMPOTENCY_KEY_MAX || (key != NULL && n == 0)) {
        call_limits()->key[0] = '\0';
        error_set(&e, Q_INVALID, "an idempotency key has 1 to %d bytes, this one has %zu",
                  IDEMPOTENCY_KEY_MAX, n);
        return library_report(error, Q_INVALID, &e);
    }
    memcpy(call_limits()->key, n > 0 ? key : "", n + 1);
    return 0;
}

int quorate_http_port(struct quorate *node)
{
    return node_http_port(node);
}

/* The status and all that it points to, in one piece. */
struct told {
    struct quorate_status status;
    struct node_status from;
    const struct quorate_member *pointers[PEERS_MAX];
    struct quorate_member members[PEERS_MAX];
};

static void library_tell(struct told *t)
{
    const struct replica_status *from = &t->from.replica;

    t->status = (struct quorate_status){
        .id = from->id,
        .leader = from->leader,
        .term = from->term,
        .applied = from->applied,
        .committed = from->commit,
        .state = from->state,
        .cluster = from->cluster_name,
        .ready = from->ready,
        .fenced = from->fenced,
        .disk_full = from->disk_full,
        .disk_free = from->disk_free,
        .disk_needed = from->disk_needed,
        .count = from->count,
        .members = t->pointers,
        .disputed = from->dispute.open,
        .start_ready_ms = t->from.start.ready_ms,
        .start_replayed_entries = t->from.start.replayed,
        .start_after_crash = t->from.start.after_crash,
    };
    for (unsigned i = 0; i < from->count; i++) {
        const struct replica_member *m = &from->members[i];

        t->members[i] = (struct quorate_member){
            .id = m->id,
            .address = m->address,
            .http = m->api_address,
            .votes = m->voter,
            .leads = m->id == from->leader,
            .reachable = m->reachable || m->id == from->id,
            .disk_full = m->disk_full,
        };
        t->pointers[i] = &t->members[i];
    }
}

int quorate_get_status(struct quorate *node, struct quorate_status **ret_status, struct quorate_error *error)
{
    struct told *t = calloc(1, sizeof *t);
    struct error e;
    int rv =
        t != NULL ? call_status(node, &t->from, &e) : error_set(&e, Q_NOMEM, "out of memory for the status");

    *ret_status = NULL;
    if (rv == 0) {
        library_tell(t);
        *ret_status = &t->status;
    } else {
        free(t);
    }
    return library_report(error, rv, &e);
}

void quorate_status_free(struct quorate_status *status)
{
    free(status); /* the first member of what library_tell() made */
}

/* Takes CHANGE apart, and refuses what has no meaning. */
static int read_change(const struct quorate_member_change *change, struct replica_change *ret,
                       struct error *e)
{
    bool needs_address = change->verb == QUORATE_MEMBER_ADD || change->verb == QUORATE_MEMBER_MOVE;
    const char *address = change->address != NULL ? change->address : "";

    if ((unsigned)change->verb > QUORATE_MEMBER_REPLACE) {
        return error_set(e, Q_INVALID, "unknown member action %d", (int)change->verb);
    }
    if (change->id == 0 || change->id > INT64_MAX) {
        return error_set(e, Q_INVALID, "invalid member id %llu: must be between 1 and 9223372036854775807",
                         (unsigned long long)change->id);
    }
    if (!needs_address && address[0] != 0) {
        return error_set(e, Q_INVALID, "this member action takes no address");
    }
    if (strlen(address) > PEERS_ADDRESS_MAX) {
        return error_set(e, Q_TOO_BIG, "the address is longer than %d bytes", PEERS_ADDRESS_MAX);
    }
    if (change->verb == QUORATE_MEMBER_REPLACE ? change->with == change->id : change->with != 0) {
        return error_set(e, Q_INVALID, "member %llu cannot be the one that takes a place here",
                         (unsigned long long)change->with);
    }
    *ret = (struct replica_change){
        .verb = (enum replica_verb)change->verb, .id = change->id, .with = change->with};
    memcpy(ret->address, address, strlen(address) + 1);
    return needs_address ? address_dialable(address, e) : 0;
}

int quorate_member_change(struct quorate *node, const struct quorate_member_change *change, uint64_t wait_ms,
                          struct quorate_error *error)
{
    struct replica_change asked;
    struct error e;
    int rv = read_change(change, &asked, &e);

    rv = rv == 0 ? call_change(node, &asked, wait_ms, &e) : rv;
    return library_report(error, rv, &e);
}

int quorate_transfer(struct quorate *node, uint64_t to, struct quorate_error *error)
{
    struct error e;
    return library_report(error, call_transfer(node, to, &e), &e);
}

/* ---- results ---- */

static int check_level(enum quorate_level level, struct error *e)
{
    return (unsigned)level <= QUORATE_STRONG ? 0
                                             : error_set(e, Q_INVALID, "%d is not a read level", (int)level);
}

static int check_bytes(const char *what, const void *bytes, size_t len, struct error *e)
{
    return bytes != NULL || len == 0
               ? 0
               : error_set(e, Q_INVALID, "the %s has %zu bytes and no address", what, len);
}

struct quorate_result {
    struct call_result raw;
    int64_t last_insert_id;
    uint64_t rows_affected;
    size_t columns, rows;
    const char **names;
    struct quorate_value *values; /* rows * columns; bytes point into raw */
};

static void forget_rows(struct quorate_result *r)
{
    free(r->names);
    free(r->values);
    r->names = NULL;
    r->values = NULL;
    r->rows = r->columns = 0;
}

void quorate_result_free(struct quorate_result *result)
{
    if (result == NULL) {
        return;
    }
    forget_rows(result);
    free(result->raw.bytes);
    free(result);
}

size_t quorate_result_columns(const struct quorate_result *result)
{
    return result->columns;
}

size_t quorate_result_rows(const struct quorate_result *result)
{
    return result->rows;
}

const char *quorate_result_name(const struct quorate_result *result, size_t column)
{
    assert(column < result->columns);
    return result->names[column];
}

struct quorate_value quorate_result_value(const struct quorate_result *result, size_t row, size_t column)
{
    assert(row < result->rows && column < result->columns);
    return result->values[row * result->columns + column];
}

int64_t quorate_result_last_insert_id(const struct quorate_result *result)
{
    return result->last_insert_id;
}

uint64_t quorate_result_rows_affected(const struct quorate_result *result)
{
    return result->rows_affected;
}

uint64_t quorate_result_index(const struct quorate_result *result)
{
    return result->raw.index;
}

int library_check_sql(const char *sql, const struct quorate_value *parameters, size_t count, struct error *e)
{
    if (sql == NULL || (parameters == NULL && count > 0)) {
        return error_set(e, Q_INVALID, "there is no %s", sql == NULL ? "SQL" : "list of parameters");
    }
    size_t wanted = count > 0 ? token_parameters(sql, strlen(sql)) : 0;

    if (count > COMMAND_PARAMETERS_MAX) {
        return error_set(e, Q_TOO_BIG, "%zu parameters are over the limit of %d", count,
                         COMMAND_PARAMETERS_MAX);
    }
    for (size_t i = 0; i < count; i++) {
        const struct quorate_value *v = &parameters[i];
        if ((unsigned)v->type > QUORATE_BLOB) {
            return error_set(e, Q_INVALID, "parameter %zu has the unknown type %d", i + 1, (int)v->type);
        }
        if ((v->type == QUORATE_TEXT || v->type == QUORATE_BLOB) && v->bytes == NULL && v->len > 0) {
            return error_set(e, Q_INVALID, "parameter %zu has %zu bytes and no address", i + 1, v->len);
        }
        if ((v->type == QUORATE_TEXT || v->type == QUORATE_BLOB) && v->len >= DETERMINISM_LENGTH_MAX) {
            return error_set(e, Q_TOO_BIG,
                             "parameter %zu has %zu bytes: a row cannot be larger than %d bytes", i + 1,
                             v->len, DETERMINISM_LENGTH_MAX);
        }
    }
    if (count > wanted) {
        return error_set(e, Q_INVALID, "too many parameters: the SQL takes %zu, and %zu were given", wanted,
                         count);
    }
    return 0;
}

void library_put_parameter(struct buf *b, const struct quorate_value *v)
{
    struct value value = {
        .type = (enum value_type)v->type,
        .integer = v->integer,
        .real = v->real,
        .bytes = cursor_of(v->bytes, v->type == QUORATE_TEXT || v->type == QUORATE_BLOB ? v->len : 0),
    };
    command_put_parameter(b, "", 0, &value);
}

/* What R's raw bytes have behind the N at P is read by now: a zero takes its place. Returns P. */
static const char *terminate(struct quorate_result *r, const void *p, size_t n)
{
    char *text = (char *)r->raw.bytes + ((const uint8_t *)p - r->raw.bytes);

    text[n] = '\0';
    return text;
}

/* Ends the parsing of R from C. */
static int finish_table(struct quorate_result *r, const struct cursor *c, struct error *e)
{
    for (size_t i = 0; !c->bad && i < r->rows * r->columns; i++) {
        if (r->values[i].bytes != NULL) {
            terminate(r, r->values[i].bytes, r->values[i].len);
        }
    }
    return c->bad ? error_set(e, Q_CORRUPT, "the result does not follow its format") : 0;
}

/* result_next_item() has found them whole. */
static bool parse_names(struct quorate_result *r, struct cursor column)
{
    r->names = calloc(r->columns + 1, sizeof *r->names);
    for (size_t i = 0; r->names != NULL && i < r->columns; i++) {
        struct cursor name = cursor_blob(&column);
        cursor_blob(&column); /* the declared type */
        r->names[i] = terminate(r, name.p, cursor_left(&name));
    }
    return r->names != NULL;
}

static bool parse_rows(struct quorate_result *r, struct cursor *c)
{
    size_t capacity = 0;
    while (result_next_row(c)) {
        if ((r->rows + 1) * r->columns > capacity) {
            size_t more = capacity ? capacity * 2 : 16 * r->columns;
            struct quorate_value *values = reallocarray(r->values, more, sizeof *values);
            if (values == NULL) {
                return false;
            }
            r->values = values;
            capacity = more;
        }
        for (size_t i = 0; i < r->columns; i++) {
            struct value v = value_get(c);
            r->values[r->rows * r->columns + i] = (struct quorate_value){
                (enum quorate_type)v.type, v.integer, v.real, v.bytes.p, cursor_left(&v.bytes)};
        }
        r->rows++;
    }
    return true;
}

/* Fills R from the items at C, in its raw bytes. Of several statements the last one that answered counts. */
static int parse_items(struct quorate_result *r, struct cursor c, struct error *e)
{
    struct result_sql item;

    while (result_next_item(&c, &item)) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            statement_error(e, item.text);
            return (int)(e->code = e->reason == Q_TIMEOUT ? Q_TIMEOUT : Q_SQL);
        }
        if (item.item == RESULT_WRITE) {
            r->last_insert_id = item.last_insert_id;
            r->rows_affected = item.rows_affected;
        } else if (item.item == RESULT_ROWS) {
            forget_rows(r);
            r->columns = item.columns;
            if (!parse_names(r, item.column) || !parse_rows(r, &c)) {
                return error_set(e, Q_NOMEM, "out of memory for the result; the command was done");
            }
        }
    }
    return finish_table(r, &c, e);
}

static int parse_sql(struct quorate_result *r, struct error *e)
{
    struct cursor c;
    int rv = result_open(r->raw.bytes, r->raw.len, RESULT_SQL, &c, e);

    if (rv == Q_TOO_BIG) {
        return error_append(e, ": read it in parts (WHERE id > ? ORDER BY id LIMIT n), or over HTTP");
    }
    return rv == 0 ? parse_items(r, c, e) : rv;
}

int library_result_of(struct call_result *raw, const struct outcome *outcome,
                      struct quorate_result **ret_result, struct error *e)
{
    struct quorate_result *r = malloc(sizeof *r);

    if (r == NULL) {
        free(raw->bytes);
        return error_set(e, Q_NOMEM, "out of memory for the result; the statement was done");
    }
    *r = (struct quorate_result){
        .raw = *raw, .last_insert_id = outcome->last_rowid, .rows_affected = outcome->rows_affected};
    int rv = parse_items(r, outcome->items, e);
    if (rv != 0) {
        quorate_result_free(r);
        return rv;
    }
    *ret_result = r;
    return 0;
}

/* Begins a call whose result is R, to be given to RET_RESULT, which may be NULL. */
static int library_begin(struct quorate_result **r, struct quorate_result **ret_result, struct buf *command,
                         struct error *e)
{
    if (ret_result != NULL) {
        *ret_result = NULL;
    }
    buf_init(command, LIBRARY_COMMAND_MAX);
    *r = calloc(1, sizeof **r);
    return *r != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for a result");
}

/* Ends it: the caller gets R, or learns of the error. */
static int library_end(struct quorate_result *r, struct quorate_result **ret_result, struct buf *command,
                       int rv, const struct error *e, struct quorate_error *error)
{
    buf_close(command);
    if (rv == 0 && ret_result != NULL) {
        *ret_result = r;
    } else {
        quorate_result_free(r);
    }
    return library_report(error, rv, e);
}

/* A table for as many as ROWS rows, which the caller fills. */
static int make_table(struct quorate_result *r, const char *const *names, size_t columns, size_t rows,
                      struct error *e)
{
    r->names = calloc(columns, sizeof *r->names);
    r->values = calloc(rows * columns, sizeof *r->values);
    if (r->names == NULL || r->values == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the result");
    }
    memcpy(r->names, names, columns * sizeof *names);
    r->columns = columns;
    return 0;
}

static struct quorate_value integer(uint64_t n)
{
    return (struct quorate_value){.type = QUORATE_INTEGER, .integer = (int64_t)n};
}

static struct quorate_value blob(const struct cursor *c)
{
    return (struct quorate_value){.type = QUORATE_BLOB, .bytes = c->p, .len = cursor_left(c)};
}

static bool is_local_pragma(const struct token *name)
{
    const struct token word = token_unquoted(*name);
    char text[32];

    snprintf(text, sizeof text, "%.*s", (int)word.n, word.p);
    return authorizer_pragma_is_local(text);
}

/* COMMAND_SQL_EXECUTE drops the rows of a statement that reads, so SQL that ends with one is a request. All
 * other SQL stays the command that earlier releases made of it, which its idempotency key is compared with.
 */
static enum command_op op_of_write(const char *sql)
{
    const char *end = sql + strlen(sql);
    struct token_statement s;
    bool reads = false;

    while (token_next_statement(&sql, end, &s)) {
        if (token_is(&s.word[0], "pragma")) {
            unsigned at = s.words > 3 && token_is_byte(&s.word[2], '.') ? 3 : 1; /* of its name */

            if (s.words == at + 1 && is_local_pragma(&s.word[at])) {
                return COMMAND_SQL_EXECUTE; /* which ignores it, where a request would fail */
            }
            reads = s.words == at + 1 || (s.words > at + 1 && token_is_byte(&s.word[at + 1], '('));
        } else if (!token_is_one_of(&s.word[0], "commit end rollback")) {
            reads = token_is_one_of(&s.word[0], "select values with");
        }
    }
    return reads ? COMMAND_SQL_REQUEST : COMMAND_SQL_EXECUTE;
}

/* Takes BEGIN and COMMIT out of COMMAND, as each call is a transaction. */
static int library_settle(struct buf *command, struct error *e)
{
    int rv = transaction_control_settle(command, e);

    return rv != Q_SQL ? rv
                       : error_set(e, Q_SQL,
                                   "BEGIN, COMMIT and ROLLBACK are not allowed here, and nothing was done: "
                                   "this call is a whole transaction. quorate_begin() opens one that stays "
                                   "open between calls");
}

int library_explain_sql(const char *sql, size_t count, struct error *e)
{
    const struct call_refusal *refusal = call_sql_refusal(e);

    if (refusal != NULL) {
        e->code = refusal->code;
    } else if (count < token_parameters(sql, strlen(sql))) {
        e->code = Q_INVALID;
    }
    return (int)e->code;
}

static int run_sql(struct quorate *node, bool writes, enum quorate_level level, const char *sql,
                   const struct quorate_value *parameters, size_t count, struct quorate_result **ret_result,
                   struct quorate_error *error)
{
    struct quorate_result *r;
    struct error e;
    struct buf command;
    int rv = library_begin(&r, ret_result, &command, &e);

    rv = rv == 0 ? check_level(level, &e) : rv;
    rv = rv == 0 ? library_check_sql(sql, parameters, count, &e) : rv;
    if (rv == 0) {
        command_put_sql(&command, writes ? op_of_write(sql) : COMMAND_SQL_QUERY, COMMAND_TRANSACTION, 1);
        command_put_statement(&command, sql, strlen(sql), (uint32_t)count);
        for (size_t i = 0; i < count; i++) {
            library_put_parameter(&command, &parameters[i]);
        }
        rv = library_settle(&command, &e);
    }
    rv = rv == 0 ? call_run(node, &command, (enum read_level)level, &r->raw, &e) : rv;
    if (rv == 0) {
        rv = parse_sql(r, &e);
        rv = rv == Q_SQL ? library_explain_sql(sql, count, &e) : rv;
    }
    return library_end(r, ret_result, &command, rv, &e, error);
}

int quorate_execute(struct quorate *node, const char *sql, const struct quorate_value *parameters,
                    size_t count, struct quorate_result **ret_result, struct quorate_error *error)
{
    return end_keyed(run_sql(node, true, QUORATE_STRONG, sql, parameters, count, ret_result, error));
}

int quorate_query(struct quorate *node, enum quorate_level level, const char *sql,
                  const struct quorate_value *parameters, size_t count, struct quorate_result **ret_result,
                  struct quorate_error *error)
{
    return run_sql(node, false, level, sql, parameters, count, ret_result, error);
}

struct procedure_call {
    const char *name, *parameters;
    struct buf *command;
    struct error *e;
    int rv;
};

static void *put_procedure_call(void *arg)
{
    struct procedure_call *c = arg;
    bool several;

    c->rv = call_sql_put_json(c->name, c->parameters, strlen(c->parameters), c->command, &several, c->e);
    return NULL;
}

/* The most stack that the parsers need: they recurse for each object and array, up to their limit. */
static size_t stack_for_json(const char *json)
{
    enum { LEVEL_BYTES = 512, LEVELS_MAX = 2048 };
    size_t levels = 0;

    while (levels < LEVELS_MAX && (json = strpbrk(json, "[{")) != NULL) {
        json++;
        levels++;
    }
    return levels * LEVEL_BYTES;
}

int quorate_call(struct quorate *node, const char *procedure, const char *parameters,
                 struct quorate_result **ret_result, struct quorate_error *error)
{
    struct quorate_result *r;
    struct error e;
    struct buf command;
    struct procedure_call c = {procedure, parameters != NULL ? parameters : "", &command, &e, 0};
    int rv = library_begin(&r, ret_result, &command, &e);

    if (rv == 0 && procedure == NULL) {
        rv = error_set(&e, Q_INVALID, "there is no name of a procedure");
    }
    rv = rv == 0 ? call_compute(stack_for_json(c.parameters), put_procedure_call, &c, &e) : rv;
    rv = rv == 0 ? c.rv : rv;
    rv = rv == 0 ? call_run(node, &command, READ_LINEARIZABLE, &r->raw, &e) : rv;
    rv = rv == 0 ? parse_sql(r, &e) : rv;
    rv = rv == Q_SQL ? call_sql_explain(&e, "procedures") : rv;
    return end_keyed(library_end(r, ret_result, &command, rv, &e, error));
}

int quorate_vacuum(struct quorate *node, uint64_t wait_ms, struct quorate_result **ret_result,
                   struct quorate_error *error)
{
    static const char *const names[] = {"node", "bytes_before", "bytes_after", "error"};
    struct vacuum_view *view = calloc(1, sizeof *view);
    struct quorate_result *r;
    struct error e;
    struct buf none;
    int rv = library_begin(&r, ret_result, &none, &e);

    rv = rv == 0 && view == NULL ? error_set(&e, Q_NOMEM, "out of memory for a result") : rv;
    rv = rv == 0 ? call_vacuum(node, wait_ms, view, &e) : rv;
    rv = rv == 0 ? make_table(r, names, sizeof names / sizeof names[0], view->count, &e) : rv;
    for (; rv == 0 && r->rows < view->count; r->rows++) {
        const struct vacuum_node *n = &view->nodes[r->rows];
        struct quorate_value *row = &r->values[r->rows * r->columns];

        row[0] = integer(n->id);
        row[1] = integer(n->before);
        row[2] = integer(n->after);
        row[3] = (struct quorate_value){.type = QUORATE_TEXT, .bytes = n->why, .len = strlen(n->why)};
    }
    if (r != NULL) {
        r->raw.bytes = (uint8_t *)view; /* the texts are in there */
    } else {
        free(view);
    }
    return library_end(r, ret_result, &none, rv, &e, error);
}

/* ---- keys ---- */

/* Those of a key: its namespace, too. */
static int check_key(const char *ns, const void *key, size_t len, struct error *e)
{
    return ns != NULL ? check_bytes("key", key, len, e) : error_set(e, Q_INVALID, "there is no namespace");
}

/* Runs a KV command and leaves the cursor at the body of its result. RAW is to be freed in any case. */
static int run_kv(struct quorate *node, struct buf *command, enum read_level level, enum result_kind kind,
                  struct call_result *raw, struct cursor *ret_body, struct error *e)
{
    int rv = call_run(node, command, level, raw, e);

    buf_close(command);
    return rv == 0 ? result_open(raw->bytes, raw->len, kind, ret_body, e) : rv;
}

static int library_put(struct quorate *node, const char *ns, const void *key, size_t key_len,
                       const void *value, size_t len, enum kv_condition condition, uint64_t version,
                       uint64_t *ret_version, struct quorate_error *error)
{
    struct call_result raw = {.bytes = NULL};
    struct cursor body;
    struct error e;
    struct buf command;
    int rv = check_key(ns, key, key_len, &e);

    if (ret_version != NULL) {
        *ret_version = 0;
    }
    rv = rv == 0 ? check_bytes("value", value, len, &e) : rv;
    if (rv == 0) {
        buf_init(&command, LIBRARY_COMMAND_MAX);
        command_put_kv_put(&command, cursor_of(ns, strlen(ns)), cursor_of(key, key_len),
                           cursor_of(value, len), condition, version);
        rv = run_kv(node, &command, READ_STRONG, RESULT_KV_PUT, &raw, &body, &e);
    }
    if (rv == 0) {
        bool done = cursor_u8(&body) != 0;
        uint64_t now = cursor_u64(&body);
        if (ret_version != NULL) {
            *ret_version = now;
        }
        if (!done) {
            rv = error_set(&e, Q_CONFLICT, now ? "the key has version %llu" : "there is no such key",
                           (unsigned long long)now);
        }
    }
    free(raw.bytes);
    return end_keyed(library_report(error, rv, &e));
}

int quorate_kv_put(struct quorate *node, const char *ns, const void *key, size_t key_len, const void *value,
                   size_t len, uint64_t if_version, uint64_t *ret_version, struct quorate_error *error)
{
    return library_put(node, ns, key, key_len, value, len,
                       if_version == QUORATE_ANY_VERSION ? KV_ALWAYS : KV_IF_VERSION, if_version, ret_version,
                       error);
}

int quorate_kv_create(struct quorate *node, const char *ns, const void *key, size_t key_len,
                      const void *value, size_t len, uint64_t *ret_version, struct quorate_error *error)
{
    return library_put(node, ns, key, key_len, value, len, KV_IF_ABSENT, 0, ret_version, error);
}

int quorate_kv_get(struct quorate *node, enum quorate_level level, const char *ns, const void *key,
                   size_t key_len, void **ret_value, size_t *ret_len, uint64_t *ret_version,
                   struct quorate_error *error)
{
    struct call_result raw = {.bytes = NULL};
    struct cursor body;
    struct error e;
    struct buf command;
    int rv = check_level(level, &e);

    *ret_value = NULL;
    *ret_len = 0;
    if (ret_version != NULL) {
        *ret_version = 0;
    }
    rv = rv == 0 ? check_key(ns, key, key_len, &e) : rv;
    if (rv == 0) {
        buf_init(&command, LIBRARY_COMMAND_MAX);
        command_put_kv_get(&command, cursor_of(ns, strlen(ns)), cursor_of(key, key_len));
        rv = run_kv(node, &command, (enum read_level)level, RESULT_KV_GET, &raw, &body, &e);
    }
    if (rv == 0 && cursor_u8(&body) == 0) {
        rv = error_set(&e, Q_NOT_FOUND, "there is no such key");
    }
    if (rv == 0) {
        uint64_t version = cursor_u64(&body);
        struct cursor value = cursor_blob(&body);
        void *copy = malloc(cursor_left(&value) + 1);
        if (copy == NULL) {
            rv = error_set(&e, Q_NOMEM, "out of memory for the value");
        } else {
            memcpy(copy, value.p, cursor_left(&value));
            ((char *)copy)[cursor_left(&value)] = '\0';
            *ret_value = copy;
            *ret_len = cursor_left(&value);
            if (ret_version != NULL) {
                *ret_version = version;
            }
        }
    }
    free(raw.bytes);
    return library_report(error, rv, &e);
}

/* The row of kv.touch has the time of expiry and the version, and that of kv.get_and_touch the value, too. */
static int read_touched(const struct quorate_result *r, void **ret_value, size_t *ret_len,
                        uint64_t *ret_version, struct error *e)
{
    if (quorate_result_rows(r) != 1 || quorate_result_columns(r) != (ret_value != NULL ? 3 : 2)) {
        return error_set(e, Q_CORRUPT, "the result is not one of this command");
    }
    if (ret_value != NULL) {
        struct quorate_value value = quorate_result_value(r, 0, 2);

        if ((*ret_value = calloc(1, value.len + 1)) == NULL) {
            return error_set(e, Q_NOMEM, "out of memory for the value");
        }
        memcpy(*ret_value, value.len > 0 ? value.bytes : "", value.len);
        *ret_len = value.len;
    }
    if (ret_version != NULL) {
        *ret_version = (uint64_t)quorate_result_value(r, 0, 1).integer;
    }
    return 0;
}

int quorate_kv_touch(struct quorate *node, const char *ns, const void *key, size_t key_len, uint64_t ttl_ms,
                     uint64_t if_version, void **ret_value, size_t *ret_len, uint64_t *ret_version,
                     struct quorate_error *error)
{
    struct quorate_result *r = NULL;
    struct error e;

    if (ret_value != NULL) {
        *ret_value = NULL;
        *ret_len = 0;
    }
    if (ret_version != NULL) {
        *ret_version = 0;
    }
    if (check_key(ns, key, key_len, &e) != 0) {
        return end_keyed(library_report(error, (int)e.code, &e));
    }
    const struct quorate_value values[] = {
        {.type = QUORATE_TEXT, .bytes = ns, .len = strlen(ns)},
        {.type = QUORATE_BLOB, .bytes = key, .len = key_len},
        {.type = QUORATE_REAL, .real = (double)ttl_ms},
        {.type = if_version == QUORATE_ANY_VERSION ? QUORATE_NULL : QUORATE_INTEGER,
         .integer = (int64_t)if_version},
    };
    int rv = quorate_execute(
        node, ret_value != NULL ? "CALL kv.get_and_touch(?, ?, ?, ?)" : "CALL kv.touch(?, ?, ?, ?)", values,
        4, &r, error);
    rv = rv == 0 ? library_report(error, read_touched(r, ret_value, ret_len, ret_version, &e), &e) : rv;
    quorate_result_free(r);
    return rv;
}

int quorate_kv_delete(struct quorate *node, const char *ns, const void *key, size_t key_len,
                      uint64_t if_version, struct quorate_error *error)
{
    struct call_result raw = {.bytes = NULL};
    struct cursor body;
    struct error e;
    struct buf command;
    int rv = check_key(ns, key, key_len, &e);

    if (rv == 0) {
        buf_init(&command, LIBRARY_COMMAND_MAX);
        command_put_kv_delete(&command, cursor_of(ns, strlen(ns)), cursor_of(key, key_len),
                              if_version == QUORATE_ANY_VERSION ? KV_IF_PRESENT : KV_IF_VERSION, if_version);
        rv = run_kv(node, &command, READ_STRONG, RESULT_KV_DELETE, &raw, &body, &e);
    }
    if (rv == 0 && cursor_u8(&body) == 0) {
        uint64_t now = cursor_u64(&body);
        rv = now == 0 ? error_set(&e, Q_NOT_FOUND, "there is no such key")
                      : error_set(&e, Q_CONFLICT, "the key has version %llu", (unsigned long long)now);
    }
    free(raw.bytes);
    return end_keyed(library_report(error, rv, &e));
}

static int parse_list(struct quorate_result *r, size_t limit, struct error *e)
{
    static const char *const names[] = {"key", "version", "value"};
    struct cursor c;
    int rv = result_open(r->raw.bytes, r->raw.len, RESULT_KV_LIST, &c, e);

    if (rv == Q_TOO_BIG) {
        return error_append(e, ": use a smaller limit, and go on behind the last key");
    }
    rv = rv == 0 ? make_table(r, names, sizeof names / sizeof names[0], limit, e) : rv;
    if (rv != 0) {
        return rv;
    }
    for (struct result_key key; r->rows < limit && result_next_key(&c, &key); r->rows++) {
        struct quorate_value *row = &r->values[r->rows * r->columns];

        row[0] = blob(&key.key);
        row[1] = integer(key.version);
        row[2] = blob(&key.value);
    }
    return finish_table(r, &c, e);
}

int quorate_kv_list(struct quorate *node, enum quorate_level level, const char *ns, const void *prefix,
                    size_t prefix_len, const void *after, size_t after_len, size_t limit,
                    struct quorate_result **ret_result, struct quorate_error *error)
{
    struct cursor behind = cursor_of(after, after_len);
    struct quorate_result *r;
    struct error e;
    struct buf command;
    int rv = library_begin(&r, ret_result, &command, &e);

    if (rv == 0 && (ns == NULL || limit == 0 || limit > KV_LIST_MAX)) {
        rv = error_set(&e, Q_INVALID, "a list needs a namespace, and a limit from 1 to %d", KV_LIST_MAX);
    }
    rv = rv == 0 ? check_level(level, &e) : rv;
    rv = rv == 0 ? check_bytes("prefix", prefix, prefix_len, &e) : rv;
    rv = rv == 0 ? check_bytes("key to begin after", after, after_len, &e) : rv;
    if (rv == 0) {
        command_put_kv_list(&command, cursor_of(ns, strlen(ns)), cursor_of(prefix, prefix_len),
                            after_len > 0 ? &behind : NULL, (uint32_t)limit, true);
        rv = call_run(node, &command, (enum read_level)level, &r->raw, &e);
    }
    rv = rv == 0 ? parse_list(r, limit, &e) : rv;
    return library_end(r, ret_result, &command, rv, &e, error);
}

int quorate_kv_namespaces(struct quorate *node, enum quorate_level level, struct quorate_result **ret_result,
                          struct quorate_error *error)
{
    return quorate_query(node, level, kv_namespaces_sql, NULL, 0, ret_result, error);
}

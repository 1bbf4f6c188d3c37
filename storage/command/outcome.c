#include "storage/command/outcome.h"

#include <sqlite3.h>

#include "storage/command/statement_error.h"

void outcome_put(struct buf *b, const struct outcome *outcome)
{
    buf_put_u8(b, outcome->end);
    buf_put_u8(b, outcome->autocommit);
    if (outcome->end == OUTCOME_DONE) {
        buf_put_u8(b, outcome->writes);
        buf_put_u64(b, outcome->elapsed_ns);
        buf_put_u64(b, outcome->rows_affected);
        buf_put_u64(b, (uint64_t)outcome->last_rowid);
        buf_put_blob(b, outcome->items.p, cursor_left(&outcome->items));
    } else if (outcome->end == OUTCOME_FAILED) {
        buf_put_u32(b, outcome->code);
        buf_put_blob(b, outcome->text.p, cursor_left(&outcome->text));
    }
}

bool outcome_next(struct cursor *c, struct outcome *ret_outcome)
{
    if (cursor_left(c) == 0) {
        return false;
    }
    uint8_t end = cursor_u8(c);
    struct outcome outcome = {.autocommit = cursor_u8(c) != 0};
    if (end == OUTCOME_DONE) {
        outcome.writes = cursor_u8(c) != 0;
        outcome.elapsed_ns = cursor_u64(c);
        outcome.rows_affected = cursor_u64(c);
        outcome.last_rowid = (int64_t)cursor_u64(c);
        outcome.items = cursor_blob(c);
    } else if (end == OUTCOME_FAILED) {
        outcome.code = cursor_u32(c);
        outcome.text = cursor_blob(c);
    }
    c->bad = c->bad || end > OUTCOME_FAILED;
    if (c->bad) {
        return false;
    }
    outcome.end = end;
    *ret_outcome = outcome;
    return true;
}

static int reason_of_code(uint32_t code)
{
    switch (code & OUTCOME_PRIMARY) {
    case SQLITE_AUTH:
    case SQLITE_READONLY: return Q_DENIED;
    case SQLITE_BUSY: return Q_BUSY;
    case SQLITE_FULL: return Q_NO_SPACE;
    case SQLITE_INTERRUPT: return Q_TIMEOUT;
    case SQLITE_MISUSE: return Q_INVALID;
    case SQLITE_TOOBIG: return Q_TOO_BIG;
    default: return 0;
    }
}

int outcome_error(const struct outcome *outcome, struct error *e)
{
    int rv = statement_error(e, outcome->text);

    if (e != NULL && e->reason == 0) {
        error_because(e, reason_of_code(outcome->code), 0);
    }
    if (e != NULL && e->reason == REASON_DEPOSED) {
        rv = e->code = Q_CONFLICT;
    }
    return rv;
}

bool outcome_is_plain_error(const struct outcome *outcome)
{
    return outcome->end == OUTCOME_FAILED && outcome->code == SQLITE_ERROR;
}

/* Returns NULL if CODE is not listed. The other extended codes are about files and locks, and do not concern
 * clients. */
static const char *find_name(uint32_t code)
{
#define CODE(name)                                                                                           \
    {                                                                                                        \
        SQLITE_##name, "SQLITE_" #name                                                                       \
    }
    static const struct {
        uint32_t code;
        const char *name;
    } names[] = {
        CODE(ERROR),
        CODE(INTERNAL),
        CODE(PERM),
        CODE(ABORT),
        CODE(BUSY),
        CODE(LOCKED),
        CODE(NOMEM),
        CODE(READONLY),
        CODE(INTERRUPT),
        CODE(IOERR),
        CODE(CORRUPT),
        CODE(FULL),
        CODE(CANTOPEN),
        CODE(PROTOCOL),
        CODE(SCHEMA),
        CODE(TOOBIG),
        CODE(CONSTRAINT),
        CODE(MISMATCH),
        CODE(MISUSE),
        CODE(AUTH),
        CODE(RANGE),
        CODE(NOTADB),
        CODE(BUSY_SNAPSHOT),
        CODE(CONSTRAINT_CHECK),
        CODE(CONSTRAINT_DATATYPE),
        CODE(CONSTRAINT_FOREIGNKEY),
        CODE(CONSTRAINT_FUNCTION),
        CODE(CONSTRAINT_NOTNULL),
        CODE(CONSTRAINT_PRIMARYKEY),
        CODE(CONSTRAINT_ROWID),
        CODE(CONSTRAINT_TRIGGER),
        CODE(CONSTRAINT_UNIQUE),
        CODE(CONSTRAINT_VTAB),
        CODE(CORRUPT_VTAB),
        CODE(ERROR_MISSING_COLLSEQ),
    };
#undef CODE

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (names[i].code == code) {
            return names[i].name;
        }
    }
    return NULL;
}

const char *outcome_code_name(uint32_t code)
{
    const char *name = find_name(code);

    name = name != NULL ? name : find_name(code & OUTCOME_PRIMARY);
    return name != NULL ? name : "SQLITE_ERROR";
}

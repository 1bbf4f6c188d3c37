#include "storage/transfer/script_parts.h"

#include "storage/command/batch.h"
#include "storage/command/parts.h"
#include "storage/execute/sql.h"

enum { MARK = 0, LENGTH_BYTES = 4 };

void script_parts_put_head(struct buf *b, const struct rights *rights)
{
    struct buf command = {.max = SIZE_MAX};

    command_put_sql(&command, COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, 1);
    command_put_statement(&command, ";", 1, 0);
    if (rights != NULL) {
        command_set_rights(&command, rights);
    }
    buf_put_u8(b, MARK);
    buf_put_blob(b, command.data, command.len);
    b->failed = command.failed != Q_OK ? command.failed : b->failed;
    buf_close(&command);
}

struct source {
    sqlite3 *db;
    const struct load_command *step;
    uint64_t parts;   /* the number of parts read */
    struct buf bytes; /* their bytes; those before AT are consumed */
    size_t at;
};

static int malformed(struct error *e)
{
    return error_set(e, Q_INVALID, "the parts are not those of a script");
}

/* Reads parts until N bytes are available. */
static int read_at_least(struct source *r, size_t n, struct error *e)
{
    if (r->at > 0 && r->bytes.len - r->at < n) {
        r->bytes.len -= r->at;
        memmove(r->bytes.data, r->bytes.data + r->at, r->bytes.len);
        r->at = 0;
    }
    while (r->bytes.len - r->at < n) {
        if (r->parts >= r->step->number) {
            return malformed(e);
        }
        TRY(parts_read(r->db, r->step, ++r->parts, &r->bytes, e));
    }
    return 0;
}

static int next_blob(void *ctx, struct cursor *ret_blob, struct error *e)
{
    struct source *r = ctx;

    TRY(read_at_least(r, LENGTH_BYTES, e));
    size_t n = get_le32(r->bytes.data + r->at);
    r->at += LENGTH_BYTES;
    if (n > DETERMINISM_LENGTH_MAX) {
        return malformed(e);
    }
    TRY(read_at_least(r, n, e));
    *ret_blob = cursor_of(r->bytes.data + r->at, n);
    r->at += n;
    return 0;
}

/* RET_COMMAND points into KEPT. */
static int read_command(struct source *r, struct buf *kept, struct command *ret_command, struct error *e)
{
    struct cursor bytes = {.p = NULL};

    TRY(next_blob(r, &bytes, e));
    buf_put_bytes(kept, bytes.p, cursor_left(&bytes));
    TRY(buf_check(kept, "a command", e));
    bool fits = command_decode(kept->data, kept->len, ret_command, NULL) == 0 &&
                ret_command->op == COMMAND_SQL_EXECUTE && ret_command->statements == 1 &&
                (ret_command->flags & ~(unsigned)COMMAND_RIGHTS) == COMMAND_TRANSACTION;
    return fits ? 0 : malformed(e);
}

int script_parts_run(struct sql *w, const struct load_command *step, bool *ret_is_script, struct buf *result,
                     struct error *e)
{
    struct source r = {.db = w->db, .step = step, .bytes = {.max = SIZE_MAX}};
    const struct sql_script script = {.next = next_blob, .ctx = &r};
    struct buf kept = {.max = SIZE_MAX};
    struct command command;
    int rv = step->number > 0 ? read_at_least(&r, 1, e) : 0;

    *ret_is_script = rv == 0 && r.bytes.len > 0 && r.bytes.data[r.at++] == MARK;
    if (*ret_is_script) {
        rv = read_command(&r, &kept, &command, e);
        if (rv == 0) {
            rv = sql_run_script(w, &command, &script, result, e);
        }
    }
    buf_close(&kept);
    buf_close(&r.bytes);
    return rv;
}

#include "storage/statement/program.h"

#include <string.h>

#include "base/text.h"

enum { OPCODE = 1, P1, P2 }; /* columns of EXPLAIN */

struct program program_open(sqlite3 *db, struct cursor sql)
{
    struct program p = {.rows = NULL};
    char *explain = sqlite3_mprintf("EXPLAIN %.*s", (int)cursor_left(&sql), sql.p);

    p.rc = explain != NULL ? sqlite3_prepare_v2(db, explain, -1, &p.rows, NULL) : SQLITE_NOMEM;
    p.rc = p.rc == SQLITE_OK ? SQLITE_ROW : p.rc;
    sqlite3_free(explain);
    return p;
}

bool program_next(struct program *p)
{
    if (p->rc != SQLITE_ROW || (p->rc = sqlite3_step(p->rows)) != SQLITE_ROW) {
        return false;
    }
    p->opcode = (const char *)sqlite3_column_text(p->rows, OPCODE);
    p->p1 = sqlite3_column_int(p->rows, P1);
    p->p2 = sqlite3_column_int(p->rows, P2);
    p->rc = p->opcode != NULL ? SQLITE_ROW : SQLITE_NOMEM;
    return p->opcode != NULL;
}

bool program_is(const struct program *p, const char *opcodes)
{
    return text_is_one_of(cursor_of(p->opcode, strlen(p->opcode)), opcodes);
}

int program_close(struct program *p)
{
    sqlite3_finalize(p->rows);
    return p->rc;
}

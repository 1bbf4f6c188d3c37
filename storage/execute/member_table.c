#include "storage/execute/member_table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/result.h"
#include "storage/sqlite/statement.h"

static const char exists_sql[] = "SELECT count(*) FROM sqlite_schema WHERE name = 'quorate_members'";
static const char create_sql[] =
    "CREATE TABLE IF NOT EXISTS quorate_members (id INTEGER PRIMARY KEY, incarnation INTEGER NOT NULL,"
    " address TEXT NOT NULL, state INTEGER NOT NULL, changed INTEGER NOT NULL)";
static const char list_sql[] =
    "SELECT id, incarnation, address, state, changed FROM quorate_members ORDER BY id";
static const char write_sql[] = "REPLACE INTO quorate_members (id, incarnation, address, state, changed)"
                                " VALUES (?1, ?2, ?3, ?4, ?5)";

static int read_row(sqlite3_stmt *row, struct member *ret_member, struct error *e)
{
    int64_t state = sqlite3_column_int64(row, 3);
    struct member m = {
        .id = (uint64_t)sqlite3_column_int64(row, 0),
        .incarnation = (uint64_t)sqlite3_column_int64(row, 1),
        .state = (enum member_state)state,
        .changed = (uint64_t)sqlite3_column_int64(row, 4),
    };
    struct cursor address = cursor_of(sqlite3_column_text(row, 2), (size_t)sqlite3_column_bytes(row, 2));

    if (!member_address_ok(&address) || state < MEMBER_AUTO || state > MEMBER_REMOVED) {
        return error_set(e, Q_CORRUPT, "the row of member %llu in quorate_members is none",
                         (unsigned long long)m.id);
    }
    memcpy(m.address, address.p, cursor_left(&address));
    *ret_member = m;
    return 0;
}

int member_table_list(sqlite3 *db, struct member *ret_members, unsigned max, unsigned *ret_count,
                      struct error *e)
{
    sqlite3_stmt *rows = NULL;
    unsigned count = 0;
    int64_t tables = 0;

    TRY(statement_ask(db, exists_sql, "looking for quorate_members", &tables, e));
    int rv = tables > 0 ? statement_new(db, list_sql, &rows, e) : 0;
    while (rows != NULL && statement_next(rows, "reading quorate_members", &rv, e)) {
        rv = count < max ? read_row(rows, &ret_members[count++], e)
                         : error_set(e, Q_TOO_BIG, "quorate_members has more than %u rows", max);
    }
    sqlite3_finalize(rows);
    if (rv == 0) {
        *ret_count = count;
    }
    return rv;
}

/* A copy of the rows, to which the changes of a command are applied before anything is written. */
struct draft {
    struct member members[STORE_MEMBERS_MAX];
    unsigned count;
    bool touched[STORE_MEMBERS_MAX];
};

static struct member *find_member(struct draft *d, uint64_t id)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (d->members[i].id == id) {
            return &d->members[i];
        }
    }
    return NULL;
}

static bool is_staying(const struct member *m)
{
    return m->state != MEMBER_LEAVING && m->state != MEMBER_REMOVED;
}

static bool same_address(const struct member *m, const struct cursor *address)
{
    return strlen(m->address) == cursor_left(address) &&
           memcmp(m->address, address->p, cursor_left(address)) == 0;
}

static int check_address(struct draft *d, const struct member_change *change, struct error *e)
{
    for (unsigned i = 0; i < d->count; i++) {
        const struct member *m = &d->members[i];

        if (m->id != change->id && is_staying(m) && same_address(m, &change->address)) {
            return error_set(e, Q_CONFLICT, "address %s is that of member %llu", m->address,
                             (unsigned long long)m->id);
        }
    }
    return 0;
}

static void set_address(struct member *m, const struct cursor *address)
{
    memset(m->address, 0, sizeof m->address);
    memcpy(m->address, address->p, cursor_left(address));
}

static int move(struct draft *d, struct member *m, const struct member_change *change, struct error *e)
{
    assert(m->id == change->id);
    if (same_address(m, &change->address)) {
        return 0;
    }
    TRY(check_address(d, change, e));
    set_address(m, &change->address);
    d->touched[m - d->members] = true;
    return 0;
}

static int insert(struct draft *d, const struct member_change *change, struct error *e)
{
    assert(d->count <= STORE_MEMBERS_MAX);
    if (change->state == MEMBER_REMOVED) {
        return error_set(e, Q_CONFLICT, "node %llu is not leaving", (unsigned long long)change->id);
    }
    if (d->count == STORE_MEMBERS_MAX) {
        return error_set(e, Q_CONFLICT, "the cluster has had %d members, which is the limit",
                         STORE_MEMBERS_MAX);
    }
    if (change->state != MEMBER_LEAVING) {
        TRY(check_address(d, change, e));
    }
    struct member *m = &d->members[d->count];
    *m = (struct member){.id = change->id, .incarnation = change->incarnation, .state = change->state};
    set_address(m, &change->address);
    d->touched[d->count++] = true;
    return 0;
}

/* Checks that CHANGE is allowed for M, a member that has a row. */
static int check_change(const struct member *m, const struct member_change *change, struct error *e)
{
    unsigned long long id = m->id, changed = m->changed;
    bool keeps_member = change->kind != MEMBER_STATE || change->state != MEMBER_REMOVED;

    if (m->incarnation != 0 && change->incarnation != 0 && m->incarnation != change->incarnation) {
        return error_set(e, Q_CONFLICT,
                         "id %llu belongs to another node, which joined with entry %llu: give this "
                         "one an id of its own",
                         id, changed);
    }
    if (m->state == MEMBER_REMOVED && keeps_member) {
        return error_set(
            e, Q_CONFLICT,
            "node %llu was removed with entry %llu: an id is not used again, give the node a new one "
            "and an empty directory",
            id, changed);
    }
    if (!keeps_member && is_staying(m)) {
        return error_set(e, Q_CONFLICT, "node %llu is not leaving", id);
    }
    if (m->state == MEMBER_LEAVING && keeps_member && change->state != MEMBER_LEAVING) {
        return error_set(e, Q_CONFLICT,
                         "node %llu is leaving since entry %llu: wait until it is removed, and join "
                         "with a new id and an empty directory",
                         id, changed);
    }
    return 0;
}

static int admit(struct draft *d, struct member *m, const struct member_change *change, struct error *e)
{
    bool has_incarnations = m->incarnation != 0 && change->incarnation != 0;

    assert(change->kind == MEMBER_ADMIT);
    assert(m->id == change->id);
    if (!has_incarnations && !same_address(m, &change->address)) {
        return error_set(e, Q_CONFLICT, "id %llu is that of the member at %s", (unsigned long long)m->id,
                         m->address);
    }
    TRY(move(d, m, change, e));
    if (m->incarnation == 0 && change->incarnation != 0) {
        m->incarnation = change->incarnation;
        d->touched[m - d->members] = true;
    }
    return 0;
}

static int apply_change(struct draft *d, const struct member_change *change, struct error *e)
{
    struct member *m = find_member(d, change->id);

    if (m == NULL) {
        return insert(d, change, e);
    }
    TRY(check_change(m, change, e));
    switch (change->kind) {
    case MEMBER_ADMIT: return admit(d, m, change, e);
    case MEMBER_STATE:
        d->touched[m - d->members] |= m->state != change->state;
        m->state = change->state;
        return 0;
    case MEMBER_MOVE: return move(d, m, change, e);
    }
    return error_set(e, Q_MISMATCH, "unknown change of a member");
}

/* Writes the changed rows. Creates the table first, unless HAS_TABLE is true. */
static int write_rows(struct sql *w, const struct draft *d, bool has_table, bool *ret_changed,
                      struct error *e)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (!d->touched[i]) {
            continue;
        }
        if (!has_table) {
            TRY(statement_once(w->db, create_sql, e));
            TRY(digest_follow(w->digest, e));
        }
        has_table = true;
        const struct member *m = &d->members[i];
        const struct cursor address = cursor_of(m->address, strlen(m->address));
        TRY(statement_run_with(w->db, write_sql, "writing quorate_members", e, "iitii", (int64_t)m->id,
                               (int64_t)m->incarnation, &address, (int64_t)m->state, (int64_t)w->index));
        *ret_changed = true;
    }
    return digest_follow(w->digest, e);
}

static int run_member_table(struct sql *w, const struct command *command, struct draft *d, struct buf *result,
                            struct error *e)
{
    struct error why;
    bool changed = false;

    assert(command->op == COMMAND_MEMBER);
    assert(d->count == 0);
    TRY(member_table_list(w->db, d->members, STORE_MEMBERS_MAX, &d->count, e));
    bool has_table = d->count > 0;
    for (unsigned i = 0; i < command->changes; i++) {
        if (apply_change(d, &command->change[i], &why)) {
            result_put_error(result, &why);
            return 0;
        }
    }
    TRY(write_rows(w, d, has_table, &changed, e));
    result_put_header(result, RESULT_MEMBER);
    buf_put_u8(result, changed);
    return 0;
}

int member_table_run(struct sql *w, const struct command *command, struct buf *result, struct error *e)
{
    struct draft *d = calloc(1, sizeof *d);
    int rv = d != NULL ? run_member_table(w, command, d, result, e)
                       : error_set(e, Q_NOMEM, "out of memory for the members");

    free(d);
    return rv;
}

/* stores: the stores that come with the program (stores/NAME.sql): tables and procedures, made in the
 * database when one of their procedures is first called. It does not run SQL.
 *
 * A file begins with the tables. A line "-- procedure NAME(PARAMETERS)" begins a procedure, as procedures.h
 * has it. These words may follow, in this order:
 *
 * - "reads": it only reads, as each NAME.ready does. All others surely take little, whatever the tables hold.
 * - "new": rules 1 had no such procedure, and clients could choose the name: theirs is called in its place.
 * - "every 10s": the leader calls it at that interval (in s, m or h), if NAME.ready, which it must have,
 *   names a time that has come: see stores/jobs.h.
 *
 * A statement behind the line "-- only with NAME ..." is skipped if all these parameters have their default,
 * and one behind "-- only without NAME ..." if one has not: a call pays for no option that it does not use.
 *
 * Every node must make the same of them, so a change of a procedure needs new rules (batch.h), and its old
 * text stays for entries of the older ones: stores/rules_2/ has the texts that rules 3 changed, and
 * stores/rules_1/ those that rules 2 changed. A heading without a body there: those rules have no such
 * procedure. The SQL of the tables never changes. additions.h describes later tables. */
#ifndef QUORATE_STORAGE_STORES_STORES_H
#define QUORATE_STORAGE_STORES_STORES_H

#include "base/buf.h"

enum { STORES_NAME_MAX = 64 };

struct stores_text {
    const char *p; /* NULL: there is none */
    size_t n;
};

struct stores_procedure {
    struct stores_text name, parameters, body;
    struct stores_text every; /* such as 10s; NULL: only clients call it */
    uint64_t every_ms;
    bool reads, is_new;
    const char *store; /* the whole file that has its tables */
};

/* Procedure I of all stores, as their files have it. False: there are no more. */
bool stores_procedure(unsigned i, struct stores_procedure *ret_procedure);
/* The one of this name. False: no store has it. */
bool stores_find(const char *name, size_t n, struct stores_procedure *ret_procedure);
/* The same for an entry of the log, which may have older RULES (batch.h). */
bool stores_find_by_version(const char *name, size_t n, uint8_t command_version,
                            struct stores_procedure *ret_procedure);
/* Whether NAME is that of a procedure that says when to call another one: NAME.ready. */
bool stores_asks(const char *name, size_t n);
/* Whether the procedure NAME is rule.add, whose call also tries the rule with rows of a client's table. */
bool stores_adds_rule(const char *name, size_t n);

/* Whether the store of this table, the first one of it, is part of the database's own tables (quorate_*): its
 * procedures may write them, and those that only read work before it is made. */
bool stores_owns(const char *table);

/* The names of the first and the last table of the procedure's store: if both are there, it was made. */
void stores_ends(const struct stores_procedure *p, char ret_names[2][STORES_NAME_MAX]);
/* The SQL that makes the tables of its store. */
struct stores_text stores_tables(const struct stores_procedure *p);
/* The SQL behind the line "-- additions" of its store; NULL: there is none. */
struct stores_text stores_additions(const struct stores_procedure *p);
/* The SQL of the tables and additions of file I; empty if it has only procedures. False: there are no more.
 */
bool stores_schema(unsigned i, struct stores_text *ret_sql);
/* Whether a store has a table of this name. ANALYZE leaves them out: with statistics of a short queue, SQLite
 * would read all of a long one for each message. */
bool stores_has_table(const char *name);
/* Whether NAME is that of a table or view of a store, or one of the database's own. */
bool stores_has_name(const char *name);

#endif

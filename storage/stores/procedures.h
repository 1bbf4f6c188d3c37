/* procedures: SQL that has a name and parameters: those of the stores (stores.h), and those that clients keep
 * in the table stored_procedures: content like any other, which every copy and dump of the database has. It
 * does not run them (sql.h).
 *
 *     stored_procedures(name, parameters, body)
 *
 * PARAMETERS is a list such as "queue, max=1, delay=5m, note='a, b', id number, key=null": one without a
 * value must be given, to a store's procedure also not as NULL; for the others of a store's procedure NULL is
 * their value, from COMMAND_VERSION_2 on. One that is a number, or has a number as its
 * value, takes numbers, also as text, and NULL. PARAMETERS NULL: those that BODY uses, all of them required.
 * BODY is statements, which use them as :queue, :max, ...; :call stands for a number that is drawn for each
 * call (call_functions.h). The statements are compiled when they first run, and kept as long as the table
 * says the same. From ABILITY_NESTED_CALLS on a statement may be "CALL NAME(ARGUMENT, ...) INTO :NAME, ...":
 * the statements behind it have the first row of the answer under these names. */
#ifndef QUORATE_STORAGE_STORES_PROCEDURES_H
#define QUORATE_STORAGE_STORES_PROCEDURES_H

#include <sqlite3.h>
#include <stdbool.h>

#include "storage/command/command.h"
#include "storage/command/token.h"
#include "storage/stores/stores.h"

#define PROCEDURES_TABLE "stored_procedures"
/* Makes the table if there is none. */
#define PROCEDURES_TABLE_SQL                                                                                 \
    "CREATE TABLE IF NOT EXISTS " PROCEDURES_TABLE "(name TEXT PRIMARY KEY, parameters TEXT,"                \
    " body TEXT NOT NULL) WITHOUT ROWID"
#define PROCEDURES_CALL "call" /* no parameter may have this name */

enum {
    PROCEDURES_KEPT = 64,
    PROCEDURES_PARAMETERS_MAX = 64,
    PROCEDURES_NAME_MAX = 128,
    PROCEDURES_DEPTH_MAX = 8,     /* that run inside of each other */
    PROCEDURES_NESTED_MAX = 1000, /* calls that one call of a client makes, at all depths */
};

/* All is borrowed from the SQL. */
struct call_statement {
    const char *name;
    size_t name_len;
    const char *arguments; /* between the brackets; NULL: none, and the parameters are the request's */
    size_t arguments_len;
    bool explains;      /* EXPLAIN CALL: it is to be compiled only */
    struct cursor into; /* behind INTO; for call_statement_next_into() */
};

struct procedure_statement {
    sqlite3_stmt *compiled; /* NULL: it is CALL */
    struct call_statement call;
    /* Of a store (stores.h): a bit for each parameter. procedures_keep() sets them. */
    uint64_t only_with, only_without;
};

struct procedure_parameter {
    const char *name;
    bool required, is_number;
    struct value otherwise;
};

struct procedure {
    char *name, *source; /* the two texts, each with a NUL behind it */
    size_t source_len;
    bool infers;                 /* the table has no list of parameters */
    const char *body, *body_end; /* in SOURCE */
    struct procedure_parameter parameter[PROCEDURES_PARAMETERS_MAX];
    unsigned parameters;
    char *words; /* what PARAMETER points to */
    struct procedure_statement *statement;
    unsigned statements;
    size_t cap;
    const char *next; /* in BODY: behind the last statement that was compiled */
    uint64_t used;
    char tables[2][STORES_NAME_MAX]; /* of a store: it is made if both are there; "" for others */
    char added[STORES_NAME_MAX];     /* its additions are made if this table is there; "": it needs none */
    bool reads, is_new;              /* of a store (stores.h) */
    bool lacks_additions;            /* BODY sees their tables as empty */
    bool null_is_default;            /* of a parameter that has one */
    bool made;                       /* it was when the statements were compiled */
    bool guarded;                    /* they were compiled with a look at permissions */
    bool runs;                       /* set by the user of procedures_find(): it stays kept */
    struct procedure *caller;        /* while it runs; NULL: a client */
};

/* Those of one connection; memory of the caller, its fields are private. Zeroed until init. */
struct procedures {
    sqlite3 *db;
    sqlite3_stmt *find;      /* NULL: there was no table yet */
    uint8_t command_version; /* of the stores' procedures */
    uint64_t calls;
    struct procedure *kept[PROCEDURES_KEPT];
};

/* DB is kept until close, which comes before sqlite3_close(). */
void procedures_init(struct procedures *p, sqlite3 *db);
/* The stores' procedures are from now on those of these RULES (batch.h); at first of the newest. Not during a
 * call. */
void procedures_use_version(struct procedures *p, uint8_t command_version);
/* A zeroed struct may be closed. */
void procedures_close(struct procedures *p);

/* The procedure of this name, as the table has it now; borrowed until the next call, or while it runs. None
 * of this name may be running. The authorizer must trust the caller. Errors: Q_NOT_FOUND, with the nearest
 * name, or the tables of its store or their additions are still to be made; Q_SQL its parameters are wrong;
 * SQLite's. */
int procedures_find(struct procedures *p, const char *name, size_t n, struct procedure **ret_procedure,
                    struct error *e);
/* The SQL that makes what the database lacks for a store's procedure: its tables with their additions, or
 * only those. */
struct stores_text procedures_lack(const struct procedures *p, const struct stores_procedure *one);
/* The statements of P are to be compiled with a look at permissions, or without. */
void procedures_guard(struct procedure *p, bool guarded);
/* The statements of P are to be compiled again. */
void procedures_forget_statements(struct procedure *p);
/* Keeps STATEMENT, the next one of BODY, which ends at NEXT. Errors: Q_NOMEM; then it is finalized. */
int procedures_keep(struct procedure *p, const struct procedure_statement *statement, const char *next,
                    struct error *e);

/* COMPILED is statement I of P, or the SELECT of its arguments. Q_INVALID: it uses a parameter that no call
 * can give it; the text names it. */
int procedures_check_parameters(const struct procedure *p, unsigned i, sqlite3_stmt *compiled,
                                struct error *e);

/* The parameters of one call. */
struct procedure_arguments {
    uint32_t count;
    uint64_t chosen;      /* a bit for each that has another value than its default */
    const char *fraction; /* the name of a number that is no integer, borrowed from the procedure; or NULL */
};

/* Whether a call whose parameters are CHOSEN runs STATEMENT. */
static inline bool procedures_runs(const struct procedure_statement *statement, uint64_t chosen)
{
    return (statement->only_with == 0 || (statement->only_with & chosen) != 0) &&
           (statement->only_without & chosen) == 0;
}

/* Appends the parameters of a call to VALUES (command_put_parameter()): those GIVEN, COUNT of them, by name
 * or in their order, and what the others are without. Errors: Q_INVALID: one is missing, unknown, no number
 * or too many; the text names it. */
int procedures_arguments(const struct procedure *p, struct cursor given, uint32_t count, struct buf *values,
                         struct procedure_arguments *ret_arguments, struct error *e);

/* ---- "CALL NAME(ARGUMENT, ...)", which SQLite does not know ---- */

/* Whether the statement begins with CALL or EXPLAIN CALL. */
bool call_statement_is(const struct token_statement *s);
/* Only of such a statement. False: the rest is wrong. */
bool call_statement_read(const struct token_statement *s, struct call_statement *ret_call);
/* The same in a procedure: INTO may follow, EXPLAIN is wrong, and a call without brackets has no arguments.
 */
bool call_statement_read_nested(const struct token_statement *s, struct call_statement *ret_call);
/* The next name of INTO, without its colon. False: there is none. */
bool call_statement_next_into(struct cursor *into, struct cursor *ret_name);
/* The SELECT of its arguments, to be freed; NULL: no memory. NAMES has PROCEDURES_PARAMETERS_MAX places: that
 * of an argument "NAME => VALUE" gets the name, borrowed from CALL. NAMES NULL: no argument has one. */
char *call_statement_select(const struct call_statement *call, struct cursor *names);

#endif

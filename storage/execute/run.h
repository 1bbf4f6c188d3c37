/* run: the state of one SQL command while it runs, and the failure of its statements.
 *
 * Functions that take a struct run return 0, RUN_FAILED, or an error of this node. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_H
#define QUORATE_STORAGE_EXECUTE_RUN_H

#include "storage/command/result.h"
#include "storage/execute/sql_connection.h"
#include "storage/sql/sql_bind.h"

enum { RUN_FAILED = -1 }; /* the client's statement failed, and run.why says why */

/* One command that is being run. */
struct run {
    struct sql *s;
    struct transaction *t; /* NULL: nothing may be written */
    enum command_op op;
    struct buf *result;
    struct result_spill *spill;  /* of RESULT; NULL: none */
    uint64_t started_ns;         /* the string that is run */
    uint64_t timeout_ns;         /* of that string; 0: none */
    unsigned statement;          /* of the string, from 1 */
    bool together;               /* all statements or none */
    bool qualified;              /* columns have the name of their table before theirs */
    bool last;                   /* no further string follows */
    bool undone;                 /* it ended with ROLLBACK */
    bool enforces;               /* foreign keys, before and after the command */
    bool unenforced;             /* and not during a part of it, which must be checked */
    bool defers;                 /* defer_foreign_keys was set */
    bool flagged;                /* a PRAGMA of AUTHORIZER_FLAGS_OFF was turned on */
    bool closed;                 /* a statement was stopped because the node stops */
    bool lists_schema;           /* what is run may list the schema or keys: own_tables.h */
    struct procedure *called;    /* its statements are run; NULL: those of the command */
    unsigned nested_calls;       /* so far, of the outermost procedure */
    const struct rights *rights; /* of the command's sender; NULL: all */
    bool may_only_read;          /* what is called */
    bool may_only_follow;        /* the call's first argument must be a table that the sender may follow */
    bool skips_vacuum;           /* a dry run: VACUUM would work, and is not done */
    char *why;                   /* of RUN_FAILED; ours */
    bool has_advice;             /* WHY has it from a string inside the one that is run */

    bool streams, describes;     /* COMMAND_STREAM or COMMAND_RECORDED; STREAM_DESCRIBES */
    int code;                    /* of RUN_FAILED: SQLite's */
    bool writes;                 /* the string is no read */
    uint64_t changes_of_many;    /* by the string, if it has COMMAND_MANY_PARAMETER; else 0 */
    struct result_status status; /* of the last string */
    bool has_called;             /* a COMMIT has come to its calls */
    struct clients_mark before_calls;

    const struct sql_script *script; /* in place of the command's string; NULL: none */
    uint64_t lines;                  /* of its pieces before the one that is run */

    /* run_string_statements(), for a CALL that creates a store or tries a rule. */
    int (*run_text)(struct run *run, struct cursor sql, struct sql_bind *given, struct error *e);
};

/* Since the string began. */
uint64_t run_elapsed_ns(const struct run *run);
/* Takes back what the result got since it had AT bytes. */
void run_cut_result(const struct run *run, size_t at);
/* Appends a WRITE item with the connection's counters. */
void run_put_write(const struct run *run);

/* Notes why the statement failed. Returns RUN_FAILED, or Q_NOMEM. */
__attribute__((format(printf, 3, 4))) int run_fail(struct run *run, struct error *e, const char *format, ...);
/* For run_fail(), if the failure has another CODE than SQLITE_ERROR. */
struct run *run_coded(struct run *run, int code);
/* run_fail(): the statement writes, and must not. */
int run_refuse_write(struct run *run, struct error *e);
/* run_fail() with the text of E. */
int run_fail_with(struct run *run, struct error *e);
/* run_fail(): the command has used up its instructions. */
int run_fail_budget(struct run *run, struct error *e);
/* After SQLite returned RC for a client's statement: RUN_FAILED, or this node's error. */
int run_fail_sqlite(struct run *run, int rc, struct error *e);
/* Immediate constraints fail their statement; deferred ones would fail the COMMIT of the whole entry. */
int run_check_foreign_keys(struct run *run, struct error *e);

#endif

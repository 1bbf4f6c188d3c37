/* authorizer: decides, while SQLite compiles a statement, if a client may run it. It refuses statements that
 * depend on the machine, the connection or the file, and changes to the store's own tables. That applies to
 * all clients; authorizer_guard() adds the restrictions of one account.
 *
 * SQLite's only message is "not authorized". The authorizer keeps the real reason, for the caller to
 * report. */
#ifndef QUORATE_STORAGE_SQL_AUTHORIZER_H
#define QUORATE_STORAGE_SQL_AUTHORIZER_H

#include <sqlite3.h>

#include "base/error.h"
#include "storage/command/foreign_keys_default.h"
#include "storage/command/rights.h"

enum { AUTHORIZER_REASON_MAX = 200 };

/* A permission beside those of enum right, for the body of a procedure: to write the stored files. */
enum { AUTHORIZER_WRITES_FILES = 1 << 30 };
static_assert(RIGHTS_COUNT < 30);

/* Tables with this prefix, in upper or lower case, are the store's own. */
#define AUTHORIZER_OWN_PREFIX "quorate_"

#define AUTHORIZER_WRITE_REFUSED "attempt to change database via query operation"

/* Turns off the PRAGMAs that last until the end of a request. */
#define AUTHORIZER_FLAGS_OFF "PRAGMA legacy_alter_table = OFF; PRAGMA recursive_triggers = OFF"

enum { AUTHORIZER_OPTIMIZE_LISTS = 1, AUTHORIZER_OPTIMIZE_ANALYZE = 2 }; /* of the mask of PRAGMA optimize */

enum authorizer_setting { SETTING_NONE, SETTING_KEYS, SETTING_LIMIT, SETTING_ZONE, SETTING_TABLE_REBUILDS };

/* The effects of a PRAGMA statement that the caller must apply or refuse, because SQLite does not. */
struct authorizer_pragma {
    bool local;         /* True if its answer may differ between nodes. */
    int foreign_keys;   /* 1: turns them on; 0: off; -1: does not set them */
    bool defers;        /* True if SQLite has set defer_foreign_keys while compiling an older entry. */
    bool sets_deferral; /* True if it sets defer_foreign_keys to FLAG_ON. */
    const char *flag;   /* the flag that it sets until the request ends; static, or NULL */
    bool flag_on;
    enum authorizer_setting setting; /* the setting of the cluster that it changes */
    enum foreign_keys_default keys;  /* the value, also of table rebuilds; KEYS_AS_OPTION: it is invalid */
    uint64_t limit;                  /* the value for instruction_limit.h; 0: it is invalid */
    char *zone;     /* the value for the time zone, which the caller frees; NULL: out of memory */
    bool changes;   /* True if it changes the content. */
    bool optimizes; /* True for PRAGMA optimize with MASK, which SQLite does not run. */
    int mask;
};

/* True if the answer of PRAGMA NAME may differ between nodes. */
bool authorizer_pragma_is_local(const char *name);

/* What a lack of stack means while SQLite compiles. The stack that is left differs between nodes. */
enum stack_rule {
    STACK_DECIDES,    /* the statement fails: in reads, open transactions and older entries */
    STACK_BEFORE_LOG, /* the command must stay out of the log. This rule leaves a margin for other nodes */
    STACK_IN_LOG,     /* this node cannot apply the command. This rule allows almost the whole stack */
};

/* The caller owns the memory. Zeroed until attached. */
struct authorizer {
    /* Public. */
    /* True if a writer may use only what is known to be the same on all nodes. Under the command version of
     * the first release (batch.h), it may use everything that is not known to differ. */
    bool permits;
    /* True from COMMAND_VERSION_2 on: a request may turn on the PRAGMAs of AUTHORIZER_FLAGS_OFF and call the
     * functions of FUNCTION_CLIENTS, and REINDEX skips the store's own indexes. */
    bool sets_flags;
    bool sets_keys;           /* ABILITY_KEYS_DEFAULT */
    bool sets_limit;          /* ABILITY_CHANGING_LIMIT */
    bool sets_rebuilds;       /* ABILITY_TABLE_REBUILDS */
    bool sets_zone;           /* ABILITY_TIME_ZONE */
    bool sets_deferral;       /* ABILITY_KNOWN_STATE */
    bool is_wider;            /* ABILITY_WIDER_GUARDS */
    bool knows_unicode_17;    /* ABILITY_UNICODE_17 */
    bool has_later_functions; /* True if the functions of FUNCTION_LATER exist. */
    bool guards_files; /* True if the database has stored files, and writing them needs a permission. */
    bool gives_ids;    /* True if the statement may call INSERT_ID_FUNCTION (insert_form.h). */
    bool planner;      /* True if a compiled statement changes the schema or the planner's statistics. */
    bool statistics;   /* True if a compiled statement changes the statistics. */
    /* On the writer, while a client's PRAGMA statement is compiled: receives its effects. Otherwise NULL. The
     * pragma_... tables in other statements are checked as usual. */
    struct authorizer_pragma *pragma;
    /* True if the entry's leader has allowed the statements (refusals.h). Only those that SQLite compiles for
     * itself while RUNNING runs are checked then, because SQLite may ignore their refusal. */
    bool follows_leader;
    sqlite3_stmt *running; /* the client's statement during its sqlite3_step(); otherwise NULL */
    /* True if sqlite3_step() has compiled RUNNING again, and it was refused then: nothing of it has run.
     * authorizer_take_reason() clears it. */
    bool has_refused_again;

    /* Private. */
    unsigned magic;
    sqlite3 *db;
    bool writer;  /* True to also refuse what depends on the connection, the file or the build. */
    bool trusted; /* True to allow everything. */
    bool owns;    /* True to allow the store's own names. */
    bool refused;
    bool checks_rights;      /* True to check the client's permissions. */
    uint32_t held;           /* of enum right */
    bool (*ends)(void *ctx); /* NULL: compiling is never interrupted */
    void *ctx;
    const char *(*bars)(void *ctx, int action, const char *table); /* may be NULL */
    void *bars_ctx;
    bool (*analyzes)(const void *ctx, const char *table); /* may be NULL */
    const void *analyzes_ctx;
    enum stack_rule stack_rule;
    const char *stack_refusal;
    char reason[AUTHORIZER_REASON_MAX];
};

/* A is kept until DB is closed. Errors: SQLite's. */
[[nodiscard]] int authorizer_attach(struct authorizer *a, sqlite3 *db, bool writer, struct error *e);
/* From now on, refuses what needs a permission that is not in HELD (rights.h). It also refuses any use of a
 * protected table inside a view or a trigger, because other accounts would run that with their own
 * permissions. HELD NULL ends the checks. */
void authorizer_guard(struct authorizer *a, const uint32_t *held);
/* Checks the reads of *STATEMENT that SQLite has not reported while compiling it (unreported_reads.h).
 * Returns SQLITE_OK, or SQLITE_AUTH: *STATEMENT is then finalized, and NULL. Needs ABILITY_WIDER_GUARDS. */
int authorizer_check_compiled(struct authorizer *a, sqlite3_stmt **statement);
/* SQLite cannot be interrupted while it compiles, but it calls the authorizer often. The authorizer then
 * calls ENDS, and refuses the statement if ENDS returns true. NULL removes the callback. */
void authorizer_watch(struct authorizer *a, bool (*ends)(void *ctx), void *ctx);
/* Also refuses each ACTION of SQLite's authorizer for which BARS returns a reason. NULL removes the callback.
 */
void authorizer_bar(struct authorizer *a, const char *(*bars)(void *ctx, int action, const char *table),
                    void *ctx);
/* Makes ANALYZE skip each table for which ANALYZES returns false. NULL removes the callback. */
void authorizer_limit_analyze(struct authorizer *a, bool (*analyzes)(const void *ctx, const char *table),
                              const void *ctx);
/* Calls ENDS. For a slow SQL function, which SQLite cannot interrupt either. */
bool authorizer_must_stop(const struct authorizer *a);
/* Call these two around a command; STACK_DECIDES holds at other times. Under another rule, the second returns
 * a static reason if a statement lacked stack, and the command's result must not be used. Else NULL. */
void authorizer_begin_stack_rule(struct authorizer *a, enum stack_rule rule);
const char *authorizer_end_stack_rule(struct authorizer *a);
/* True if the running statement must give the same result on every node: on the writer, and in the store's
 * own statements. */
bool authorizer_replicates(const struct authorizer *a);
/* While TRUSTED, the authorizer allows everything. That is for the store's own statements. Step them while
 * trusted too, because sqlite3_step() recompiles them after a change of the schema. */
void authorizer_trust(struct authorizer *a, bool trusted);
/* While READS is true, a writer's authorizer behaves like a reader's. From COMMAND_VERSION_1 on. */
void authorizer_as_reader(struct authorizer *a, bool reads);
/* While OWNS is true, statements are checked as a client's, but may use the store's own names. When OWNS is
 * false, the authorizer trusts the caller. */
void authorizer_allow_own_names(struct authorizer *a, bool owns);
/* Returns the reason for the last refusal, and clears it. NULL if nothing was refused since the last call.
 * Call it when a statement has failed: with SQLITE_AUTH while compiling, or with SQLITE_ERROR for a function
 * or inside a virtual table. Borrowed until the next statement is compiled. */
const char *authorizer_take_reason(struct authorizer *a);

#endif

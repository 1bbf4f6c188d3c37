/* authorizer: decides, while SQLite compiles a statement, whether a client may do what it asks. It knows what
 * depends on the machine, the connection or the file, and which tables are the store's own. That is refused
 * to all clients; authorizer_guard() adds what the account of this one may not do.
 *
 * SQLite can only say "not authorized"; the reason is kept here for the caller to say instead. */
#ifndef QUORATE_STORAGE_SQL_AUTHORIZER_H
#define QUORATE_STORAGE_SQL_AUTHORIZER_H

#include <sqlite3.h>
#include <stdbool.h>

#include "base/error.h"
#include "storage/command/foreign_keys_default.h"
#include "storage/command/rights.h"
#include "storage/command/touched.h"

enum { AUTHORIZER_REASON_MAX = 200 };

/* Tables of such names are the store's own, in any case of letters. */
#define AUTHORIZER_OWN_PREFIX "quorate_"

#define AUTHORIZER_WRITE_REFUSED "attempt to change database via query operation"

/* Ends the PRAGMAs that last to the end of a request. */
#define AUTHORIZER_FLAGS_OFF "PRAGMA legacy_alter_table = OFF; PRAGMA recursive_triggers = OFF"

enum { AUTHORIZER_OPTIMIZE_LISTS = 1, AUTHORIZER_OPTIMIZE_ANALYZE = 2 }; /* of the mask of PRAGMA optimize */

/* What a PRAGMA statement asks for that SQLite does not do for it: the caller does, or refuses it. */
struct authorizer_pragma {
    bool local;       /* its answer may differ between nodes */
    int foreign_keys; /* it sets them: 1 on, 0 off; -1 if not */
    bool defers;      /* it sets defer_foreign_keys, which SQLite has done when the statement is compiled */
    const char *flag; /* it sets this one, which lasts to the end of the request; static, or NULL */
    bool flag_on;
    bool sets_keys; /* it makes KEYS the cluster's default; KEYS_AS_OPTION: its value is unknown */
    enum foreign_keys_default keys;
    bool changes;   /* it changes the content */
    bool optimizes; /* it is PRAGMA optimize with this MASK, of which SQLite does nothing */
    int mask;
};

/* Whether the answer of PRAGMA NAME may differ between nodes. */
bool authorizer_pragma_is_local(const char *name);

/* Memory of the caller. Zeroed until attached. */
struct authorizer {
    /* For others to set. */
    /* True if a writer may use only what is known to be the same on all nodes. Under the command version of
     * the first release (batch.h), it may use all that is not known to differ. */
    bool permits;
    bool sets_flags; /* COMMAND_VERSION_2: a request may turn on the PRAGMAs of AUTHORIZER_FLAGS_OFF, and call
                        the functions of FUNCTION_CLIENTS; REINDEX leaves out the store's own indexes */
    bool sets_keys;  /* ABILITY_KEYS_DEFAULT */
    bool gives_ids;  /* the statement may call INSERT_ID_FUNCTION (insert_form.h) */
    bool planner;    /* saw a statement that changes the schema or the statistics of the query planner */
    bool statistics; /* saw one that changes the statistics */
    struct touched_tables *reads; /* gets the tables that the statements read which are compiled; or NULL */
    /* On the writer: what is compiled is a PRAGMA statement of a client, and this gets what it asks for.
     * NULL: it is none. Those that other statements use (pragma_...) are judged as ever. */
    struct authorizer_pragma *pragma;

    /* Private. */
    unsigned magic;
    sqlite3 *db;
    bool writer;  /* refuses too what reads the connection, the file or the build */
    bool trusted; /* refuses nothing */
    bool owns;    /* the store's own names are no reason to refuse */
    bool refused;
    bool checks_rights;      /* looks at what the client may do */
    uint32_t held;           /* of enum right */
    bool (*ends)(void *ctx); /* NULL: it is never stopped */
    void *ctx;
    char reason[AUTHORIZER_REASON_MAX];
};

/* A is kept until DB is closed. Errors: SQLite's. */
int authorizer_attach(struct authorizer *a, sqlite3 *db, bool writer, struct error *e);
/* From now on refuses what needs a permission that is not among HELD (rights.h), and to all what a view or a
 * trigger reads or writes of that kind: others would run it with their rights. HELD NULL: no longer. */
void authorizer_guard(struct authorizer *a, const uint32_t *held);
/* SQLite cannot be interrupted while it compiles, but it asks the authorizer time and again: ENDS is asked
 * then, and when it says so the statement is refused. NULL: no longer. */
void authorizer_watch(struct authorizer *a, bool (*ends)(void *ctx), void *ctx);
/* Asks ENDS: for an SQL function that takes long, which SQLite cannot interrupt either. */
bool authorizer_ends(const struct authorizer *a);
/* Whether what runs now must give the same on every node: on the writer, and in the store's own statements.
 */
bool authorizer_replicates(const struct authorizer *a);
/* While trusted, everything passes: for the store's own statements. They must be compiled again after a
 * change of the schema, and step does that by itself: so step them in trust too. */
void authorizer_trust(struct authorizer *a, bool trusted);
/* A writer's, from COMMAND_VERSION_1 on: while READS, it judges as that of a reader. */
void authorizer_as_reader(struct authorizer *a, bool reads);
/* While OWNS, judges what clients wrote as ever, but under names of the store's own; afterwards it trusts. */
void authorizer_make_own(struct authorizer *a, bool owns);
/* Why the last refusal, as a sentence, and forgets it; NULL if there was none since the last call. Ask it
 * when a statement failed (with SQLITE_AUTH while compiling, with SQLITE_ERROR for a function or inside a
 * virtual table). Borrowed until the next statement is compiled. */
const char *authorizer_reason(struct authorizer *a);

#endif

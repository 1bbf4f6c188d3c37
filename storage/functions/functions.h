/* functions: gives a connection the same SQL functions, collations and time zone on every node, whatever the
 * machine, the build of SQLite and the host program. determinism.h combines these parts.
 *
 * Each function replaces the existing definitions. Call it on every connection to the same database, because
 * indexes may hold the results. Errors: SQLite's. */
#ifndef QUORATE_STORAGE_FUNCTIONS_FUNCTIONS_H
#define QUORATE_STORAGE_FUNCTIONS_FUNCTIONS_H

#include "storage/sql/function_list.h"

struct authorizer;
struct rng;

/* Transcendental functions (sin, exp, log, pow, ...). */
[[nodiscard]] int math_functions_attach(sqlite3 *db, struct error *e);
/* Restores the functions that SQLite computes exactly (ceil, sqrt, abs, ...), which extensions may have
 * replaced. */
[[nodiscard]] int math_functions_restore(sqlite3 *db, struct error *e);

/* Functions on text: instr(), replace(), trim(), upper(), lower(), and the next two. */
[[nodiscard]] int text_functions_attach(sqlite3 *db, struct error *e);
/* Makes LIKE and GLOB match with text_pattern, while SQLite still uses an index for them
 * (docs/internals/decisions/0015-like.md). An unknown release of SQLite keeps its own functions. */
[[nodiscard]] int like_attach(sqlite3 *db, struct error *e);
bool like_is_replaced(void);
/* As PRAGMA case_sensitive_like, if like_is_replaced(). SQLite's own PRAGMA cannot be undone: afterwards this
 * node alone would refuse LIKE in an index. Compiled statements keep their plans, which may depend on the
 * setting. The authorizer must trust the caller, and no statement may be running. */
[[nodiscard]] int like_set_case_sensitive(sqlite3 *db, bool heeds, struct error *e);
/* json_patch(), which is an error if it would take more than a few seconds. UNESCAPES: keys that differ only
 * in their escapes are the same key, and the result has no more escapes in its keys than they need. */
[[nodiscard]] int json_patch_attach(sqlite3 *db, bool unescapes, struct error *e);
/* unistr(), concat() and others that SQLite 3.40 lacks. */
[[nodiscard]] int newer_functions_attach(sqlite3 *db, struct error *e);
/* On SQLite 3.40: the modifier 'subsec', and errors in place of NULL for other arguments of dates that later
 * releases know; JSON paths that they know. Indexes, CHECKs and generated columns keep SQLite's own results,
 * because stored rows may have them. */
[[nodiscard]] int newer_dates_attach(sqlite3 *db, struct error *e);
[[nodiscard]] int newer_paths_attach(sqlite3 *db, struct error *e);
/* Returns Q_INVALID if the table or index that SQL defines uses such a date argument outside of a DEFAULT. */
[[nodiscard]] int newer_dates_check_definition(const char *sql, const char *end, struct error *e);
/* unix_ms(): a time in ISO 8601 as ms since 1970. Numbers, also as text, and NULL stay as they are. */
[[nodiscard]] int unix_ms_attach(sqlite3 *db, struct error *e);
/* next_time(): the next occurrence of a time of day, or of a crontab line. COMMAND_VERSION is kept, and is
 * read at each call; NULL means the newest version. */
[[nodiscard]] int next_time_attach(sqlite3 *db, const int *command_version, struct error *e);

/* The functions that Django and SQLAlchemy register in their own process. A is kept, and decides at each call
 * if the result is replicated. A replicated result that depends on the machine's tzdata or Unicode tables is
 * an error. */
[[nodiscard]] int django_dates_attach(sqlite3 *db, const struct authorizer *a, struct error *e);
[[nodiscard]] int regexp_attach(sqlite3 *db, const struct authorizer *a, struct error *e);
/* RNG, from which the function rand draws, is kept; NULL: the machine's random numbers. */
[[nodiscard]] int django_functions_attach(sqlite3 *db, struct rng *rng, struct error *e);
struct uuid_source {
    struct rng *rng;
    uint64_t counter; /* of uuidv7(); the owner sets it to 0 whenever it seeds RNG */
};
/* Adds the functions of FUNCTION_LATER, or removes them unless EXIST. SOURCE is kept; NULL: the machine's
 * random numbers. */
[[nodiscard]] int django_functions_set_later(sqlite3 *db, bool exist, struct uuid_source *source,
                                             struct error *e);

/* bm25(), also for the column rank, and the next two. Without FTS5 it does nothing. */
[[nodiscard]] int rank_attach(sqlite3 *db, struct error *e);
void excerpt_highlight(const Fts5ExtensionApi *api, Fts5Context *fts, sqlite3_context *context, int n,
                       sqlite3_value **arguments);
void excerpt_snippet(const Fts5ExtensionApi *api, Fts5Context *fts, sqlite3_context *context, int n,
                     sqlite3_value **arguments);

/* Makes UTC the local time of SQLite's date functions, unless another zone is selected (time_zone.h). It
 * takes over DB's trace callback. Any thread. Errors: Q_MISMATCH if this build of SQLite has no such hook. */
[[nodiscard]] int time_zone_attach(sqlite3 *db, struct error *e);

/* Replaces the functions of extensions, including those that override SQLite's, with functions that fail, so
 * that column defaults and an older schema cannot call them. It also removes the collations and virtual
 * tables of extensions. If FOR_READS, functions with new names stay. No statement may be running. */
[[nodiscard]] int extensions_hide(sqlite3 *db, bool for_reads, struct error *e);
/* Loads FILES, a comma-separated list or NULL. Call it before all other functions of this header. Errors:
 * Q_INVALID, with the file and the cause; Q_NOMEM. */
[[nodiscard]] int extensions_load(sqlite3 *db, const char *files, struct error *e);
/* Restores SQLite's NOCASE and RTRIM, which an extension may have replaced. */
[[nodiscard]] int extensions_restore_collations(sqlite3 *db, struct error *e);

#endif

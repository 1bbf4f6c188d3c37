/* functions: what gives a connection the same SQL functions, collations and time zone on every node, whatever
 * the machine, the build of SQLite and the program around the node are. determinism.h puts it together.
 *
 * Each replaces what is there, on each connection to the same database, as indexes may hold the results.
 * Errors: SQLite's. */
#ifndef QUORATE_STORAGE_FUNCTIONS_FUNCTIONS_H
#define QUORATE_STORAGE_FUNCTIONS_FUNCTIONS_H

#include "storage/sql/function_list.h"

struct authorizer;
struct rng;

/* Transcendental functions (sin, exp, log, pow, ...). */
int math_functions_attach(sqlite3 *db, struct error *e);
/* Those that SQLite computes exactly (ceil, sqrt, abs, ...): extensions may replace them. */
int math_functions_restore(sqlite3 *db, struct error *e);

/* Functions on text: instr(), replace(), trim(), upper(), lower(), and the next two. */
int text_functions_attach(sqlite3 *db, struct error *e);
/* LIKE and GLOB match by text_pattern, and SQLite still uses an index for them
 * (docs/internals/decisions/0015-like.md); one that is not known keeps its own. */
int like_attach(sqlite3 *db, struct error *e);
bool like_is_replaced(void);
/* As PRAGMA case_sensitive_like, if like_is_replaced(). SQLite's own PRAGMA cannot be undone: afterwards this
 * node alone would refuse LIKE in an index. The authorizer must trust the caller, and no statement may be
 * running. */
int like_heed_case(sqlite3 *db, bool heeds, struct error *e);
/* json_patch(), which is an error if it would take more than a few seconds. UNESCAPES: keys that differ only
 * in their escapes are the same key, and the result has no more escapes in its keys than they need. */
int json_patch_attach(sqlite3 *db, bool unescapes, struct error *e);
/* unistr(), concat() and others that SQLite 3.40 lacks. */
int newer_functions_attach(sqlite3 *db, struct error *e);
/* On SQLite 3.40: the modifier 'subsec', and errors in place of NULL for other arguments of dates that later
 * releases know; JSON paths that they know. Indexes, CHECKs and generated columns keep SQLite's own results,
 * because stored rows may have them. */
int newer_dates_attach(sqlite3 *db, struct error *e);
int newer_paths_attach(sqlite3 *db, struct error *e);
/* Q_INVALID: the table or index that SQL defines has such an argument of a date, outside of a DEFAULT. */
int newer_dates_check_definition(const char *sql, const char *end, struct error *e);
/* unix_ms(): a time in ISO 8601 as ms since 1970. Numbers, also as text, and NULL stay as they are. */
int unix_ms_attach(sqlite3 *db, struct error *e);
/* next_time(): when a time of the day, or a line of a crontab, comes next. COMMAND_VERSION is kept, and is
 * read at each call; NULL means the newest version. */
int next_time_attach(sqlite3 *db, const int *command_version, struct error *e);

/* What Django and SQLAlchemy register in their own process. A, which is kept, says at each call whether the
 * result is replicated: then what depends on the machine's tzdata or Unicode tables is an error. */
int django_dates_attach(sqlite3 *db, const struct authorizer *a, struct error *e);
int regexp_attach(sqlite3 *db, const struct authorizer *a, struct error *e);
/* RNG, from which the function rand draws, is kept; NULL: the machine's random numbers. */
int django_functions_attach(sqlite3 *db, struct rng *rng, struct error *e);

/* bm25(), also for the column rank, and the next two. Without FTS5 it does nothing. */
int rank_attach(sqlite3 *db, struct error *e);
void excerpt_highlight(const Fts5ExtensionApi *api, Fts5Context *fts, sqlite3_context *context, int n,
                       sqlite3_value **arguments);
void excerpt_snippet(const Fts5ExtensionApi *api, Fts5Context *fts, sqlite3_context *context, int n,
                     sqlite3_value **arguments);

/* UTC for SQLite's date functions ('localtime', 'utc'). DB's trace callback is taken. Any thread. Errors:
 * Q_MISMATCH this build of SQLite has no such hook. */
int time_zone_attach(sqlite3 *db, struct error *e);

/* Replaces functions of extensions, also those that took the place of one of SQLite's, by ones that fail, so
 * that columns' defaults and an older schema cannot call them, and removes collations and virtual tables of
 * extensions. FOR_READS: the functions with names of their own stay. No statement may be running. */
int extensions_hide(sqlite3 *db, bool for_reads, struct error *e);
/* Loads FILES, which have commas between them, or are NULL. It comes before all other functions of this
 * header. Errors: Q_INVALID, with the file and the cause; Q_NOMEM. */
int extensions_load(sqlite3 *db, const char *files, struct error *e);
/* NOCASE and RTRIM as SQLite has them, whatever an extension made of them. */
int extensions_restore_collations(sqlite3 *db, struct error *e);
/* Q_DENIED: the N bytes of SQL make a full text table with a tokenizer that is not FTS5's own. SQLite asks
 * nobody. */
int extensions_check_tokenizers(const char *sql, size_t n, struct error *e);

#endif

/* build: identifies the build of SQLite, as far as it affects the results of statements.
 *
 * Format: words separated by single spaces. First comes the version without its last part ("3.40"). Then come
 * the compile-time options that add or remove functions, modules and syntax, or set limits, in SQLite's
 * order. Last is the processor's architecture ("ARCHITECTURE=x86_64"), because SQLite parses and prints some
 * decimals differently on other architectures.
 *
 * Two builds with equal text give equal results; patch releases are assumed to do so too. The first release
 * neither writes nor knows the architecture, so it is omitted while that release's command version is in
 * force (batch.h).
 *
 * "This build" is the SQLite that the thread has selected (dispatch.h). */
#ifndef QUORATE_STORAGE_SQL_BUILD_H
#define QUORATE_STORAGE_SQL_BUILD_H

#include "base/buf.h"
#include "storage/sqlite/dispatch.h"

enum { BUILD_TEXT_MAX = 4096 };

/* The architecture of this program, as a word of the text. */
extern const char build_architecture[];
/* True if TEXT names any architecture. */
bool build_names_architecture(const char *text);
/* Writes the text of this build under COMMAND_VERSION. Errors: Q_NOMEM; Q_TOO_BIG if it has BUILD_TEXT_MAX
 * bytes or more. */
[[nodiscard]] int build_text(char ret_text[BUILD_TEXT_MAX], uint8_t command_version, struct error *e);
/* Compares two such texts. Q_MISMATCH names the first word that only one of them has. Architectures are
 * compared only if both texts name one. */
[[nodiscard]] int build_compare(const char *recorded, const char *mine, struct error *e);
/* Returns how this program can get the SQLite whose text is RECORDED, for the end of a sentence, or "". */
const char *build_advice(const char *recorded);
/* Checks that this program has the SQLite whose text is TEXT. An empty text always passes. *RET_WHICH, if not
 * NULL, is that SQLite; after Q_MISMATCH, the oldest one that is not older. Errors: Q_MISMATCH, Q_NOMEM. */
[[nodiscard]] int build_check(const char *text, enum which_sqlite *ret_which, struct error *e);
/* Loads the system's SQLite beside the pinned one. Errors: those of dispatch_load(); Q_MISMATCH storage
 * cannot work with it. */
[[nodiscard]] int build_load(struct error *e);
/* Returns the minor version of the built-in SQLite: 53 for 3.53. */
uint8_t build_pinned(void);

/* A compact form of the text. Builds with equal ids give equal results. */
struct build_id {
    uint32_t number;  /* 3040 for 3.40 */
    uint64_t options; /* a hash of the other words */
};

/* A text without an architecture is taken to have this program's. */
struct build_id build_id_of(const char *text);
/* Gets the id of this build. Errors: as build_text(). */
[[nodiscard]] int build_id_own(struct build_id *ret_id, struct error *e);
/* Returns a name such as "x86_64". */
const char *build_own_architecture(void);
/* Returns the architecture of OTHER if its options differ only in that from OWN, which is this program's id.
 * Otherwise NULL. */
const char *build_other_architecture(struct build_id other, struct build_id own);

/* Returns SQLite's version, such as "3.40.1". */
const char *build_sqlite(enum which_sqlite which);

#endif

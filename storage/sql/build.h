/* build: which SQLite this is, as far as it decides what rows a statement gives.
 *
 * Format: words separated by single blanks: the version without its last part ("3.40"), then those
 * compile-time options that add or take away functions, modules and syntax, or set limits, in SQLite's order,
 * then the processor's architecture ("ARCHITECTURE=x86_64"): SQLite reads and prints some decimals otherwise
 * on another one. Two builds with equal text give equal results; patch releases are trusted to. The first
 * release neither writes nor knows the architecture, so it is left out as long as its command version is
 * in force (batch.h). */
#ifndef QUORATE_STORAGE_SQL_BUILD_H
#define QUORATE_STORAGE_SQL_BUILD_H

#include <stdbool.h>

#include "base/buf.h"

enum { BUILD_TEXT_MAX = 4096 };

/* Of this program, as a word of the text. */
extern const char build_architecture[];
/* Whether TEXT has such a word, of any architecture. */
bool build_names_architecture(const char *text);
/* The text under COMMAND_VERSION. Errors: Q_NOMEM; Q_TOO_BIG it has BUILD_TEXT_MAX bytes or more. */
int build_text(char ret_text[BUILD_TEXT_MAX], uint8_t command_version, struct error *e);
/* Compares two such texts. Q_MISMATCH names the first word that only one of them has. An architecture is
 * compared if both have one. */
int build_compare(const char *recorded, const char *mine, struct error *e);
/* Whether a database whose recorded text is TEXT can be opened here; an empty text always can. Errors:
 * Q_MISMATCH, Q_NOMEM. */
int build_check(const char *text, struct error *e);

/* Such a text in a few bytes. Builds with equal ids give equal results. */
struct build_id {
    uint32_t number;  /* 3040 for 3.40 */
    uint64_t options; /* a hash of the other words */
};

/* A text without an architecture counts as one of this program's. */
struct build_id build_id_of(const char *text);
/* As strcmp(): the older version comes first. */
int build_id_compare(struct build_id a, struct build_id b);

/* Whether the SQLite that this process has is one that storage can work with. A program that has a copy of
 * its own gives that to the libraries it uses, function by function, and those that the copy lacks come from
 * another one: each then takes the other's objects for its own. Q_MISMATCH says what is wrong and how to
 * build it. */
int build_check_linked(struct error *e);
/* Whether the program lets several threads use SQLite, as a node does. Q_MISMATCH. */
int build_check_threads(struct error *e);

/* Its version, such as "3.40.1". */
const char *build_sqlite(void);

/* Whether SQLite VERSION, as sqlite3_libversion_number() gives it, can lose commits in a checkpoint
 * (https://www.sqlite.org/wal.html#walresetbug). checkpoint.h avoids it. */
bool build_has_wal_reset_bug(int version);
enum { BUILD_NOTICE_MAX = 300 };
/* True if this SQLite has it; then RET_LINE tells the operator, as `event key=value ...`. */
bool build_notice(char ret_line[BUILD_NOTICE_MAX]);

#endif

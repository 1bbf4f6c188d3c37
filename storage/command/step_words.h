/* step_words: what the words of a step's SQL say (steps.h): its kind, the savepoint that it names, the PRAGMA
 * that it reads or sets. */
#ifndef QUORATE_STORAGE_COMMAND_STEP_WORDS_H
#define QUORATE_STORAGE_COMMAND_STEP_WORDS_H

#include "storage/command/stream.h"

/* What a step's SQL is, as far as its words tell. */
enum step_kind {
    STEP_READ,  /* it cannot write */
    STEP_WRITE, /* it cannot be a read */
    STEP_OTHER, /* SQLite knows */
    STEP_CALL,
    STEP_BEGIN,
    STEP_BEGIN_READONLY,
    STEP_COMMIT,
    STEP_ROLLBACK,
    STEP_SAVEPOINT,
    STEP_RELEASE,
    STEP_ROLLBACK_TO,
    STEP_SETTING, /* a PRAGMA that belongs to the stream */
    STEP_NOTHING, /* blanks and comments */
    STEP_SEVERAL, /* more than one statement: it fails */
    STEP_KINDS
};

/* Whether SQLite runs it as it is. */
static inline bool step_is_statement(enum step_kind kind)
{
    return kind <= STEP_CALL;
}

enum step_kind step_kind_of(struct cursor sql);

/* Of a STEP_OTHER: whether it begins as BEGIN, COMMIT and the like do, and has a syntax error. RET_NEAR is
 * borrowed from the SQL; empty: the statement ends too early. */
bool step_is_wrong_control(struct cursor sql, struct cursor *ret_near);
/* Whether it is a SAVEPOINT, or a BEGIN that takes no lock in SQLite. These never fail there, so programs do
 * not check them. */
bool step_opens_without_lock(struct cursor sql);
/* What a STEP_BEGIN or STEP_SAVEPOINT opens by its own words. */
enum stream_begins step_begins(struct cursor sql);
/* Whether it sets changes(), also if it fails. */
bool step_counts_changes(enum step_kind kind, struct cursor sql);

struct step_savepoint {
    struct cursor name; /* without quotes; borrowed from the SQL */
    uint64_t hash;      /* equal for names that SQLite takes for equal */
};

/* Of a STEP_SAVEPOINT, STEP_RELEASE or STEP_ROLLBACK_TO. */
struct step_savepoint step_savepoint_of(struct cursor sql);

struct step_setting {
    const char *name;       /* static */
    enum stream_flags flag; /* for foreign_keys STREAM_FOREIGN_KEYS_ON; for transactions 0 */
    bool sets, on;
    enum stream_begins begins; /* what transactions is set to; STREAM_BEGINS: an unknown value */
};

/* False: it is no STEP_SETTING. */
bool step_setting_of(struct cursor sql, struct step_setting *ret_setting);

#endif

/* step_words: parses the SQL of a step (steps.h) for its kind, the savepoint that it names, and the PRAGMA
 * that it reads or sets. */
#ifndef QUORATE_STORAGE_COMMAND_STEP_WORDS_H
#define QUORATE_STORAGE_COMMAND_STEP_WORDS_H

#include "storage/command/stream.h"

/* The kind of a step's SQL, as far as its keywords show. */
enum step_kind : uint8_t {
    STEP_READ,  /* it cannot write */
    STEP_WRITE, /* it cannot be a read */
    STEP_OTHER, /* only SQLite can decide */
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

/* True if SQLite runs a step of this kind as it is. */
static inline bool step_is_statement(enum step_kind kind)
{
    return kind <= STEP_CALL;
}

enum step_kind step_kind_of(struct cursor sql);

/* For a STEP_OTHER: true if it begins like BEGIN, COMMIT or a similar statement, and has a syntax error.
 * RET_NEAR is borrowed from the SQL, and is empty if the statement ends too early. */
bool step_is_wrong_control(struct cursor sql, struct cursor *ret_near);
/* True if it is a SAVEPOINT, or a BEGIN that takes no lock in SQLite. These never fail there, so programs do
 * not check them. */
bool step_opens_without_lock(struct cursor sql);
/* Returns the kind of transaction that a STEP_BEGIN or STEP_SAVEPOINT explicitly asks for. */
enum stream_begins step_begins(struct cursor sql);
/* True if it is a PRAGMA that tunes a connection, and so depends on no setting of the stream. */
bool step_only_tunes(struct cursor sql);
/* True if it sets changes(), also if it fails. */
bool step_counts_changes(enum step_kind kind, struct cursor sql);

struct step_savepoint {
    struct cursor name; /* without quotes; borrowed from the SQL */
    uint64_t hash;      /* equal for names that SQLite treats as equal */
};

/* Returns the savepoint of a STEP_SAVEPOINT, STEP_RELEASE or STEP_ROLLBACK_TO. */
struct step_savepoint step_savepoint_of(struct cursor sql);

struct step_setting {
    const char *name;       /* static */
    enum stream_flags flag; /* for foreign_keys STREAM_FOREIGN_KEYS_ON; for transactions 0 */
    bool sets, on;
    enum stream_begins begins; /* what transactions is set to; STREAM_BEGINS: an unknown value */
};

/* Returns false if SQL is not a STEP_SETTING. */
bool step_setting_of(struct cursor sql, struct step_setting *ret_setting);

#endif

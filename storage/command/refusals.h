/* refusals: what has failed in the leader's run of a log entry. The leader appends it to the entry (batch.h).
 * Other nodes copy it, and do not check the statements themselves. So a later release may correct a check or
 * a message, and still replays the entry with the same result.
 *
 * A *string* is one text of SQL in a command. A *step* is a piece of its work that changes the database or
 * the connection (storage/execute/run.h). Another node takes the same steps as the leader, and then fails the
 * string with the leader's message.
 *
 * Format, little-endian: records in the order of their commands and strings. Each begins with u8 kind.
 *   1, a command has failed as a whole. It is the only command of its entry, and no other node runs it:
 *     blob result         a RESULT_ERROR (result.h)
 *   2, a string has failed:
 *     u32 string          its position in the command; after the last: the checks at the command's end
 *     u16 command         its position in the entry
 *     u64 steps           that it took
 *     u32 code, u8 writes as in a RESULT_STATUS
 *     blob text
 *   3, another string of that command has failed in the same way as the previous one:
 *     u32 string
 *
 * Threads: one at a time per object. */
#ifndef QUORATE_STORAGE_COMMAND_REFUSALS_H
#define QUORATE_STORAGE_COMMAND_REFUSALS_H

#include "base/buf.h"

enum { REFUSALS_BYTES_MAX = 8 * 1024 * 1024 }; /* of one entry */

/* A string that has failed. */
struct refusal {
    uint32_t command, string;
    uint64_t steps;
    uint32_t code;
    bool writes;
    struct cursor text; /* borrowed */
};

/* The caller owns the memory, and initializes and closes BYTES. A failure is sticky there. */
struct refusals_writer {
    struct buf bytes;
    size_t last_at; /* private: where the last record of kind 2 begins */
};

void refusals_put_string(struct refusals_writer *w, const struct refusal *refusal);
/* Replaces all records. */
void refusals_put_command(struct refusals_writer *w, struct cursor result);

/* True if RECORDS follow the format, in an entry with that many COMMANDS. The functions below need that. */
bool refusals_are_valid(struct cursor records, uint32_t commands);
/* True if the entry's command has failed as a whole. *RET_RESULT is borrowed from RECORDS. */
bool refusals_get_command(struct cursor records, struct cursor *ret_result);

/* The fields are private. */
struct refusals_reader {
    struct cursor left;
    struct refusal next;
    bool has_next;
};

/* RECORDS are kept. */
struct refusals_reader refusals_reader_of(struct cursor records);
/* Returns the record of a string, or NULL if it has succeeded. Ask in the order of the strings. The record is
 * borrowed until the next call. */
const struct refusal *refusals_find(struct refusals_reader *r, uint32_t command, uint32_t string);

#endif

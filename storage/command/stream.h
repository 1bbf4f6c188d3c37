/* stream: the state that SQLite would keep for a client's connection: its settings, its counters, and whether
 * a transaction is open. The client keeps it and sends it with each request, so a stream works at every node
 * and never expires. Only an open transaction has state at the leader.
 *
 *     AUTOCOMMIT -- BEGIN, SAVEPOINT --> OPEN -- COMMIT, ROLLBACK, OR ROLLBACK --> AUTOCOMMIT
 *                                         `-- the server ends it --> FAILED -- ROLLBACK, COMMIT --^
 *
 * FAILED refuses every statement. Without it the rest of a transaction would run as single statements. A
 * BEGIN that fails can lead there, too (steps_trust_begin()), and may then be repeated.
 *
 * Format, versions 1 and 2, little-endian:
 *     u8  version, 16 bytes id, u64 request, u8 phase, u8 failure, u64 term, u64 transaction,
 *     the settings (command.h)
 *     u8  enum stream_begins      only in version 2, which is used if this byte is not 0. A reader ignores
 *                                 its two highest bits, which 0.6.0 may set */
#ifndef QUORATE_STORAGE_COMMAND_STREAM_H
#define QUORATE_STORAGE_COMMAND_STREAM_H

#include "storage/command/command.h"

enum { STREAM_ID_BYTES = 16 };

/* The result of a stream's command in an entry of a version without streams. */

enum stream_phase : uint8_t { STREAM_AUTOCOMMIT, STREAM_OPEN, STREAM_FAILED, STREAM_PHASES };

/* Why the server ended a transaction. */
enum stream_failure : uint8_t {
    STREAM_LOST,         /* its state is gone, or a request of it had no answer */
    STREAM_OTHER_LEADER, /* the node that had it is no longer the leader */
    STREAM_LOCK_OVERDUE,
    STREAM_TIME_OVER,
    STREAM_TOO_LARGE,
    STREAM_TOO_MUCH_MEMORY,
    STREAM_TOO_MANY_INSTRUCTIONS,
    STREAM_NO_ROOM,
    STREAM_CHANGED,   /* tables of clients have changed since its snapshot */
    STREAM_NOT_BEGUN, /* its BEGIN or SAVEPOINT has failed */
    /* Only of concurrent and deferred transactions. */
    STREAM_CONFLICT,     /* a statement has another answer now */
    STREAM_LOCK_TIMEOUT, /* it needed the write lock, and has waited for too long */
    STREAM_ENDED,        /* by an operator */
    STREAM_ORPHANED,     /* its predecessor has failed */
    /* Of all kinds, from COMMAND_VERSION_7 on. */
    STREAM_ROLLED_BACK, /* by one of its statements, and the client is one of libSQL */
    STREAM_DEPOSED,     /* the request demands another leader term */
    STREAM_FAILURES
};

/* The first words of each refusal with REASON_DEPOSED. */
#define STREAM_DEPOSED_WORDS "the demanded leader term "

/* PRAGMA transactions: what a plain BEGIN or a SAVEPOINT opens. */
enum stream_begins {
    STREAM_BEGINS_AS_CLUSTER,
    STREAM_BEGINS_EXCLUSIVE,
    STREAM_BEGINS_CONCURRENT,
    STREAM_BEGINS_DEFERRED,
    STREAM_BEGINS
};

/* The values of PRAGMA transactions, and NULL. The option transactions has all but the first. */
extern const char *const stream_begins_names[STREAM_BEGINS + 1];

/* A new stream is zeros but for its ID, which is random. */
struct stream {
    uint8_t id[STREAM_ID_BYTES];
    uint64_t request; /* requests answered so far; equal requests with the same number run once */
    enum stream_phase phase;
    enum stream_failure failure; /* FAILED */
    uint64_t term;               /* OPEN: in which the leader began the transaction */
    uint64_t transaction;        /* OPEN: its number at that leader. STREAM_NOT_BEGUN: see stream_run.c */
    struct command_stream settings;
    enum stream_begins begins;
};

void stream_put(struct buf *b, const struct stream *stream);
/* Returns false if the bytes do not follow the format. */
bool stream_get(struct cursor *c, struct stream *ret_stream);

void stream_fail(struct stream *stream, enum stream_failure failure);
/* For a client that continues after a request without an answer, and does not repeat it: the stream gets the
 * next number, and its open transaction is FAILED. */
void stream_skip_request(struct stream *stream);

/* Returns a static message with the cause and its remedy. */
const char *stream_failure_text(enum stream_failure failure);
/* SQLite's code for it. */
int stream_failure_code(enum stream_failure failure);

#endif

/* baton: the whole state of a Hrana stream, encoded as a text that the client sends with its next request. No
 * node keeps any state for a baton, so it works on every node and never expires.
 *
 * The checksum detects damage, but is not a signature. A client that forges a baton chooses only its own
 * settings: the account of each request decides its permissions and which transactions it can reach.
 *
 * Format, version 1, little-endian, as base64 without padding:
 *     u8  version, u64 account, the stream (storage/command/stream.h)
 *     for each stored SQL text: u32 id, blob text
 *     u64 XXH3-64 of the bytes before it
 *
 * Any thread. */
#ifndef QUORATE_HTTP_HRANA_BATON_H
#define QUORATE_HTTP_HRANA_BATON_H

#include "storage/command/stream.h"

/* Limits of the SQL texts that a client stores in a Hrana stream for reuse. @libsql/client stores up to 30
 * texts of 5,000 characters. */
enum { BATON_TEXTS_MAX = 4096, BATON_SQL_BYTES_MAX = 512 * 1024 };

struct baton_text;

/* The state of a Hrana stream between two requests. To start a stream, zero the struct, and set `account` and
 * `stream.id`. */
struct baton {
    struct stream stream;
    uint64_t account; /* identifies the user account that owns the Hrana stream */
    /* The remaining fields are private to baton.c. */
    struct baton_text *texts;
    size_t count, cap, sql_bytes;
};

void baton_close(struct baton *b);

/* Decodes TEXT into the new baton B. Errors: Q_INVALID if TEXT is not a baton, or belongs to another account
 * than B's; Q_NOMEM. */
[[nodiscard]] int baton_read(struct baton *b, struct cursor text, struct error *e);
/* Appends the encoded baton to OUT. An error is recorded in OUT. */
void baton_write(const struct baton *b, struct buf *out);

/* Stores a copy of SQL under ID. Errors: Q_CONFLICT if ID is in use; Q_TOO_BIG at a limit; Q_NOMEM. */
int baton_store_sql(struct baton *b, int32_t id, struct cursor sql);
/* Finds the SQL stored under ID; returns false if there is none. RET_SQL is borrowed until baton_forget_sql()
 * removes it. */
bool baton_find_sql(const struct baton *b, int32_t id, struct cursor *ret_sql);
void baton_forget_sql(struct baton *b, int32_t id);

#endif

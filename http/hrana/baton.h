/* baton: all that belongs to a stream of Hrana, as the text that its client sends with the next request. No
 * node keeps anything for it, so it works at every node and never expires.
 *
 * The checksum finds damage, and is no signature: a client that makes its own baton chooses only its own
 * settings, because the account of each request decides what it may do and which transactions it reaches.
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

/* Of the stored SQL. @libsql/client stores up to 30 texts of 5,000 characters. */
enum { BATON_TEXTS_MAX = 4096, BATON_SQL_BYTES_MAX = 512 * 1024 };

struct baton_text;

/* A new one is zeros but for ACCOUNT and the id of STREAM. */
struct baton {
    struct stream stream;
    uint64_t account; /* as in struct stream_request_body */
    /* Private. */
    struct baton_text *texts;
    size_t count, cap, sql_bytes;
};

void baton_close(struct baton *b);

/* Fills B, which is new, from TEXT. Errors: Q_INVALID: it is no baton, or not of B's account; Q_NOMEM. */
int baton_read(struct baton *b, struct cursor text, struct error *e);
/* Appends the text. Failures are the sticky ones of OUT. */
void baton_write(const struct baton *b, struct buf *out);

/* SQL is copied. Errors: Q_CONFLICT: ID is in use; Q_TOO_BIG: it would pass a limit; Q_NOMEM. */
int baton_store_sql(struct baton *b, int32_t id, struct cursor sql);
/* RET_SQL is borrowed until it is forgotten. False: no text has this ID. */
bool baton_find_sql(const struct baton *b, int32_t id, struct cursor *ret_sql);
void baton_forget_sql(struct baton *b, int32_t id);

#endif

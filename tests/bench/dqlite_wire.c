#include "tests/bench/dqlite_wire.h"

#include <err.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PROTOCOL = 1, FAILURE = 0, TYPE_AT = 4 };

static void send_bytes(const struct dqlite_wire *w, const void *bytes, size_t n)
{
    if (write(w->fd, bytes, n) != (ssize_t)n) {
        err(EXIT_FAILURE, "cannot send to dqlite");
    }
}

static void begin_request(struct dqlite_wire *w, enum dqlite_request kind)
{
    buf_clear(&w->request);
    buf_put_u64(&w->request, (uint64_t)kind << 32);
}

void dqlite_wire_put_text(struct dqlite_wire *w, const char *text, size_t n)
{
    buf_put_bytes(&w->request, text, n);
    buf_put_zeros(&w->request, DQLITE_WORD - n % DQLITE_WORD);
}

/* Reads until the input has N unused bytes. */
static void await_bytes(struct dqlite_wire *w, size_t n)
{
    while (w->received - w->used < n) {
        w->received -= w->used;
        memmove(w->input, w->input + w->used, w->received);
        w->used = 0;
        ssize_t more = read(w->fd, w->input + w->received, sizeof w->input - w->received);

        if (more <= 0) {
            errx(EXIT_FAILURE, "dqlite has closed the connection");
        }
        w->received += (size_t)more;
    }
}

uint64_t dqlite_wire_receive(struct dqlite_wire *w)
{
    await_bytes(w, DQLITE_WORD);
    size_t len = (size_t)get_le32(w->input + w->used) * DQLITE_WORD;

    await_bytes(w, DQLITE_WORD + len);
    const uint8_t *header = w->input + w->used, *body = header + DQLITE_WORD;
    uint64_t code = header[TYPE_AT] == FAILURE ? get_le64(body) : SQLITE_OK;

    if (code != SQLITE_OK && code != SQLITE_BUSY && code != SQLITE_BUSY_SNAPSHOT) {
        errx(EXIT_FAILURE, "dqlite: %s", (const char *)body + DQLITE_WORD);
    }
    w->response = cursor_of(body, len);
    w->used += DQLITE_WORD + len;
    return code;
}

uint64_t dqlite_wire_exchange(struct dqlite_wire *w)
{
    buf_set_u32(&w->request, 0, (uint32_t)(w->request.len / DQLITE_WORD - 1));
    send_bytes(w, w->request.data, w->request.len);
    return dqlite_wire_receive(w);
}

void dqlite_wire_open(struct dqlite_wire *w, int fd)
{
    static const uint8_t protocol[DQLITE_WORD] = {PROTOCOL};

    w->fd = fd;
    w->used = w->received = 0;
    buf_init(&w->request, SIZE_MAX);
    send_bytes(w, protocol, sizeof protocol);
    begin_request(w, DQLITE_OPEN);
    dqlite_wire_put_text(w, "bench", strlen("bench"));
    buf_put_u64(&w->request, 0);
    dqlite_wire_put_text(w, "volatile", strlen("volatile"));
    dqlite_wire_exchange(w);
}

uint64_t dqlite_wire_prepare(struct dqlite_wire *w, const char *sql, size_t n)
{
    begin_request(w, DQLITE_PREPARE);
    buf_put_u64(&w->request, 0);
    dqlite_wire_put_text(w, sql, n);
    dqlite_wire_exchange(w);
    return cursor_u64(&w->response);
}

void dqlite_wire_begin(struct dqlite_wire *w, enum dqlite_request kind, uint64_t statement,
                       const uint8_t *types, unsigned count)
{
    begin_request(w, kind);
    buf_put_u64(&w->request, statement);
    if (count > 0) {
        buf_put_u8(&w->request, (uint8_t)count);
        buf_put_bytes(&w->request, types, count);
        buf_put_zeros(&w->request, DQLITE_WORD - 1 - count % DQLITE_WORD);
    }
}

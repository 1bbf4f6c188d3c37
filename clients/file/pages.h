/* pages: a file of the cluster as bytes, for one connection. A transaction reads one state of it, through a
 * cache that outlasts the commits of others. What it writes goes to the cluster in parts of 1 MiB, and
 * becomes visible at once. Of SQLite it knows only the counters in the header.
 *
 * After an error of a transaction that writes, all calls fail until pages_begin(). One thread at a time. */
#ifndef QUORATE_CLIENTS_FILE_PAGES_H
#define QUORATE_CLIENTS_FILE_PAGES_H

#include "clients/file/lease.h"

enum { PAGES_FORMAT = 1, PAGES_BYTES = 4096, PAGES_PART = 256 /* pages in one request */ };

struct pages_state {
    int64_t version, tag, size, cookie, cookie_tag; /* as in store.sql; TAG 0: none was read yet */
};

struct pages {
    /* To be read. */
    struct calls calls;
    struct lease lease;
    struct pages_state state;
    int64_t size; /* in bytes, with what the transaction has written */
    /* Private. */
    uint64_t checked_ms; /* when STATE was known to be the newest; 0: never */
    bool is_in_use;      /* the connection has seen STATE */
    unsigned writer;     /* the generation of the process whose transaction writes; 0: none */
    bool is_cut;         /* that transaction has truncated the file */
    bool holds;          /* the lease has outlasted the last transaction */
    struct error failed;
    struct cached_page **cache; /* each page has one slot that it can be in */
    size_t slots;
    int64_t excess;             /* old pages that the cluster wants to delete */
    int64_t parts;              /* that the transaction has sent */
    int64_t number[PAGES_PART]; /* of the pages in WRITTEN, which are not sent yet */
    struct buf written;
};

/* HEADER: 16 bytes. False: the file is encrypted, or no database, and no byte has a known meaning. */
bool pages_is_plain(const uint8_t *header);

/* Sends no request. Errors: Q_INVALID the name, Q_NOMEM. */
int pages_new(const char *name, uint64_t cache_bytes, struct pages **ret_pages, struct error *e);
void pages_free(struct pages *p); /* NULL is fine */
/* The connection is closed: another one may go on with the cache, also after a restore. */
void pages_disown(struct pages *p);

/* Begins a transaction on a state that was the newest at most MAX_AGE_MS ago. Errors: Q_MISMATCH the file was
 * restored or replaced since the connection's last transaction, or has another format; those of calls.h. */
int pages_begin(struct pages *p, uint64_t max_age_ms, struct error *e);
/* Bytes behind the end are zeros. */
int pages_read(struct pages *p, void *to, size_t n, int64_t at, struct error *e);

/* Makes it a transaction that writes, as pages_write() and pages_truncate() do. Errors: as lease_take(). */
int pages_reserve(struct pages *p, struct error *e);
int pages_write(struct pages *p, const void *bytes, size_t n, int64_t at, struct error *e);
int pages_truncate(struct pages *p, int64_t size, struct error *e);
/* With HOLDS, the next transaction that writes has begun. Errors: Q_UNKNOWN it may have been done. */
int pages_commit(struct pages *p, bool holds, struct error *e);
/* Drops what is not committed. The state can still be read. Its lease ends, too, unless it HOLDS and has not
 * failed. */
void pages_roll_back(struct pages *p, bool holds);

#endif

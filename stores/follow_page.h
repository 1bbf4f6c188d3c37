/* follow_page: one read of a table, namespace, log or queue that clients follow. Builds the command, and
 * turns its rows into events. The procedures changes.follow and queue.take.ready define the rows. Threads:
 * any thread. */
#ifndef QUORATE_STORES_FOLLOW_PAGE_H
#define QUORATE_STORES_FOLLOW_PAGE_H

#include "base/buf.h"
#include "storage/command/touched.h"

enum {
    FOLLOW_NAME_MAX = 1024,
    FOLLOW_PAGE_RECORDS = 1000,
    FOLLOW_PAGE_BYTES = 64 * 1024, /* of the records; a larger record is a page of its own */
};

/* Special positions. */
constexpr uint64_t FOLLOW_FIRST = 0;
constexpr uint64_t FOLLOW_LATEST = UINT64_MAX;

enum follow_source_kind { SOURCE_TABLE, SOURCE_KEYS, SOURCE_LOG, SOURCE_QUEUE };

struct follow_source {
    enum follow_source_kind kind;
    char name[FOLLOW_NAME_MAX + 1];
    bool has_group; /* if true, FOLLOW_FIRST is the position after GROUP's committed position */
    char group[FOLLOW_NAME_MAX + 1];
};

/* The offsets are in the TEXT of the page. */
struct follow_event {
    uint64_t position; /* 0 for a queue */
    bool reset;
    size_t json, json_len;
    size_t key, key_len; /* for SOURCE_KEYS, in hexadecimal; if empty, the event matches every prefix */
};

/* Initialize with zeros. */
struct follow_page {
    uint64_t from, next; /* the requested position; the position to request next */
    bool lost;           /* true if FROM is not in the log: the first event is a reset, only for FROM */
    bool more;           /* true if the log continues at NEXT */
    uint64_t ready_ms;   /* for a queue: Unix time at which a message is ready; UINT64_MAX: none */
    struct follow_event *event;
    size_t events, cap;
    struct buf text;
};

/* Appends the command that reads SOURCE from position FROM on. */
void follow_page_put_command(const struct follow_source *source, uint64_t from, struct buf *command);
/* Returns the tables that change when the result of that command changes. */
void follow_page_tables(const struct follow_source *source, struct touched_tables *ret_tables);

/* Fills PAGE from the N bytes of that command's result. NOW_MS is the Unix time. Errors: Q_NOT_FOUND the
 * table or namespace is not followed, or the table was dropped; Q_INVALID its name is wrong. Other errors may
 * be temporary. */
[[nodiscard]] int follow_page_read(struct follow_page *page, const struct follow_source *source,
                                   uint64_t from, uint64_t now_ms, const uint8_t *result, size_t n,
                                   struct error *e);
/* Leaves PAGE zeroed. */
void follow_page_close(struct follow_page *page);

/* True if PAGE can serve a client whose next position is FROM. */
bool follow_page_covers(const struct follow_page *page, uint64_t from);
/* True if such a client gets event I. The client follows the keys that begin with PREFIX, which is in upper
 * case hexadecimal. */
bool follow_page_selects(const struct follow_page *page, size_t i, uint64_t from, const char *prefix);

#endif

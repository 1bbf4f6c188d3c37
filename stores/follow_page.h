/* follow_page: one read of something that clients follow: its command, and its rows as events. The procedures
 * changes.follow and queue.take.ready decide what the rows are. Any thread. */
#ifndef QUORATE_STORES_FOLLOW_PAGE_H
#define QUORATE_STORES_FOLLOW_PAGE_H

#include "base/buf.h"
#include "storage/command/touched.h"

enum {
    FOLLOW_NAME_MAX = 1024,
    FOLLOW_PAGE_RECORDS = 1000,
    FOLLOW_PAGE_BYTES = 64 * 1024, /* of the records; a larger record is a page of its own */
};

/* In place of a position. */
#define FOLLOW_FIRST  UINT64_C(0)
#define FOLLOW_LATEST UINT64_MAX

enum follow_source_kind { SOURCE_TABLE, SOURCE_KEYS, SOURCE_LOG, SOURCE_QUEUE };

struct follow_source {
    enum follow_source_kind kind;
    char name[FOLLOW_NAME_MAX + 1];
    bool has_group; /* FOLLOW_FIRST is the position behind what GROUP has committed */
    char group[FOLLOW_NAME_MAX + 1];
};

/* The offsets are in the TEXT of the page. */
struct follow_event {
    uint64_t position; /* 0 for a queue */
    bool reset;
    size_t json, json_len;
    size_t key, key_len; /* of SOURCE_KEYS, in hexadecimal digits; no bytes: the event is for each prefix */
};

/* Zeroed at first. */
struct follow_page {
    uint64_t from, next; /* what was asked for; what to ask for next */
    bool lost;           /* FROM is not in the log: the first event is a reset, for this position alone */
    bool more;           /* the log goes on at NEXT */
    uint64_t ready_ms;   /* of a queue: the Unix time from which it has a message to take; UINT64_MAX: none */
    struct follow_event *event;
    size_t events, cap;
    struct buf text;
};

/* Appends the command that reads SOURCE from position FROM on. */
void follow_page_put_command(const struct follow_source *source, uint64_t from, struct buf *command);
/* The tables that change when that command gets another result. */
void follow_page_tables(const struct follow_source *source, struct touched_tables *ret_tables);

/* Fills PAGE from the N bytes of that command's result. NOW_MS is the Unix time. Errors: Q_NOT_FOUND: the
 * table or namespace is not followed, or the table is gone; Q_INVALID: its name is wrong; others may pass. */
int follow_page_read(struct follow_page *page, const struct follow_source *source, uint64_t from,
                     uint64_t now_ms, const uint8_t *result, size_t n, struct error *e);
/* Leaves it zeroed. */
void follow_page_close(struct follow_page *page);

/* Whether PAGE has all that a client needs which wants position FROM next. */
bool follow_page_covers(const struct follow_page *page, uint64_t from);
/* Whether such a client gets event I. PREFIX, in upper case hexadecimal digits, begins the keys that it
 * follows. */
bool follow_page_selects(const struct follow_page *page, size_t i, uint64_t from, const char *prefix);

#endif

/* s3_listing: lists the names below a prefix of a bucket, page by page, or only a range of them.
 *
 * A range needs a store that sorts names as strcmp() does, and that can start a listing after any name. Not
 * all stores do: some sort by encrypted names. A range from such a store would silently lack names. So the
 * first listing of a range tests the store:
 *
 * 1. It lists from the beginning, until it has crossed the end of a page and has enough names to rule out
 *    chance. They must ascend.
 * 2. It asks for the names after one that does not exist, in the middle of those. It must get the next one.
 *
 * If the listing ends during step 1, or the store fails a step, the caller gets all names.
 *
 * A store may also cut a listing, and yet call it complete. With CHECKS_END, one more request asks for the
 * names after the last one.
 *
 * Threads: those of the client; calls block. */
#ifndef QUORATE_BACKUP_S3_S3_LISTING_H
#define QUORATE_BACKUP_S3_S3_LISTING_H

#include "backup/s3/s3_client.h"

/* The result of that test. The caller keeps it between the listings of one store. */
enum s3_order { S3_ORDER_UNTESTED, S3_ORDER_SORTED, S3_ORDER_OTHER };

struct s3_listing {
    struct s3_client *client;
    const char *prefix;         /* empty, or with a slash at its end */
    const char *after, *before; /* the range lies between these names; "": no bound */
    void (*each)(void *ctx, const char *name);
    void *ctx;
    bool checks_end;
    /* Results. */
    bool is_whole; /* true if EACH got all names, also those outside of the range */
    size_t names;  /* that the store has listed */
};

/* Errors: Q_IO, also if a store that has passed the test lists a range out of order, or if the check of the
 * end fails; Q_NOMEM. */
[[nodiscard]] int s3_listing_run(struct s3_listing *l, enum s3_order *order, struct error *e);

#endif

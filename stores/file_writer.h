/* file_writer: the times on which a node (http/data/writer_api.c) and the library of `quorate run`
 * (clients/file/watch.h) agree. They belong to the protocol, because both can be of different releases. */
#ifndef QUORATE_STORES_FILE_WRITER_H
#define QUORATE_STORES_FILE_WRITER_H

enum {
    FILE_WRITER_ID_MAX = (1 << 30) - 1,
    FILE_WRITER_WAIT_MS = 10000,  /* a node responds to the writer's request after this time */
    FILE_WRITER_GRACE_MS = 500,   /* what remains of a lease after that request's connection has closed */
    FILE_WRITER_ROUNDS_MS = 4000, /* for this long after the close, the node may shorten the lease again */
};

#endif

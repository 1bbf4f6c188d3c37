/* watch: lets the cluster notice at once that this process has exited, however it exits.
 *
 * A *watch* is a thread that keeps a request waiting on a node (http/data/writer_api.c). If its connection
 * closes, the node shortens each lease whose owner has the watch's *id* as its upper half. All connections to
 * a file share a watch. It ends when they have not written for a minute.
 *
 * The thread has its own table of descriptors. So no child of fork() keeps the connection open, and the
 * program cannot close it. That needs Linux 5.9. Without it, and on nodes of 0.6.0, the lease of a process
 * that has exited expires as if the process hung.
 *
 * Threads: any. */
#ifndef QUORATE_CLIENTS_FILE_WATCH_H
#define QUORATE_CLIENTS_FILE_WATCH_H

#include "clients/file/calls.h"

/* Returns the id of a watch for the file and the current node of C, and starts the watch if necessary. C must
 * have sent a request. If no watch can start, the id belongs to none. */
int64_t watch_begin(const struct calls *c);
/* Waits until the watch ID has sent its first request or has failed, but at most for a second. */
void watch_await(int64_t id);
/* Keeps the watch ID running. Returns true if its connection has failed recently: a node may then shorten the
 * lease at any moment, so the caller must renew it more often than FILE_WRITER_GRACE_MS. */
bool watch_touch(int64_t id);

#endif

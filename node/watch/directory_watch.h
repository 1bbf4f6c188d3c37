/* directory_watch: reports at once that a file of a directory was deleted or renamed. The watch is an
 * optimization: without inotify it reports nothing, so the owner also polls.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_WATCH_DIRECTORY_WATCH_H
#define QUORATE_NODE_WATCH_DIRECTORY_WATCH_H

#include <uv.h>

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct directory_watch {
    void (*changed)(void *ctx);
    void *ctx;

    /* Private. */
    uv_poll_t poll;
    int fd;
    bool is_open;
};

void directory_watch_start(struct directory_watch *w, uv_loop_t *loop, const char *dir);
/* W must stay valid until the loop has closed its handles. Does nothing if W was not started. */
void directory_watch_stop(struct directory_watch *w);

#endif

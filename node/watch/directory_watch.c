#include "node/watch/directory_watch.h"

#include <limits.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "base/object.h"
#include "env/descriptors.h"

/* If more events are queued, the loop calls again. */
static void on_readable(uv_poll_t *poll, UNUSED int status, UNUSED int events)
{
    struct directory_watch *w = CONTAINER_OF(poll, struct directory_watch, poll);
    char ignored[4 * (sizeof(struct inotify_event) + NAME_MAX + 1)];

    if (read(w->fd, ignored, sizeof ignored) > 0) {
        w->changed(w->ctx);
    }
}

/* uv_fs_event_t would also report each write to a file. */
void directory_watch_start(struct directory_watch *w, uv_loop_t *loop, const char *dir)
{
    w->fd = descriptor_above(inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
    if (w->fd < 0) {
        return;
    }
    if (inotify_add_watch(w->fd, dir, IN_DELETE | IN_MOVE) < 0 || uv_poll_init(loop, &w->poll, w->fd) != 0) {
        close(w->fd);
        return;
    }
    w->is_open = true;
    uv_poll_start(&w->poll, UV_READABLE, on_readable);
    uv_unref((uv_handle_t *)&w->poll);
}

void directory_watch_stop(struct directory_watch *w)
{
    if (w->is_open) {
        w->is_open = false;
        uv_close((uv_handle_t *)&w->poll, NULL);
        close(w->fd);
    }
}

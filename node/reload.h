/* reload: reloads files while the node runs, such as accounts and certificates: when a file has changed, and
 * when reload_now() is called. If a file cannot be read, the previous content stays in use. Callbacks parse
 * the content.
 *
 *     each RELOAD_LOOK_MS --> has a file changed? --> read (both on another thread) --> take (loop)
 *
 * Threads: loop only, unless the comment of a callback says otherwise. */
#ifndef QUORATE_NODE_RELOAD_H
#define QUORATE_NODE_RELOAD_H

#include "base/env.h"
#include "storage/command/json.h"

struct reload;

enum { RELOAD_LOOK_MS = 5000, RELOAD_FILES_MAX = 4, RELOAD_SETS_MAX = 6 };

/* Files that belong together: they are read, checked and replaced together. */
struct reload_set {
    const char *name;                   /* for the log, such as "accounts"; kept */
    const char *path[RELOAD_FILES_MAX]; /* kept; NULL ends them early */
    /* On another thread: what the files hold now. The error names file and cause. */
    int (*read)(void *ctx, void **ret_content, struct error *e);
    /* On the loop: CONTENT, which is given, counts from now on. */
    void (*take)(void *ctx, void *content);
    /* On the loop: the old content stays, and WHY. May be NULL. */
    void (*refused)(void *ctx, const struct error *why);
    /* Any thread: CONTENT is not wanted, as the node stops. */
    void (*drop)(void *content);
    void *ctx;
};

/* LOG gets a line for the operator's log. NULL: out of memory. */
struct reload *reload_new(struct env *env, void (*log)(void *ctx, const char *line), void *ctx);
/* The callbacks of its sets, but DROP and a READ that is running, are not called any more. NULL is fine. */
void reload_free(struct reload *r);
/* Watches the files of SET for what changes from now on, so that the caller reads them after it. At most
 * RELOAD_SETS_MAX times. */
void reload_add(struct reload *r, const struct reload_set *set);
/* Sets without REFUSED that could not be read last, as "files_refused": {"accounts": "why"}. */
void reload_put_status(const struct reload *r, struct json *j);
/* Reads all files again soon, whether they have changed or not. */
void reload_now(struct reload *r);

#endif

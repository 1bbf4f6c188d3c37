/* reload: reloads files while the node runs, such as accounts and certificates: when a file has changed, and
 * when reload_now() is called. If a file cannot be read, the previous content stays in use, and the file is
 * read again at each check. Callbacks parse the content.
 *
 *     each RELOAD_LOOK_MS --> has a file changed? --> read (both on another thread) --> take (loop)
 *
 * Threads: loop only, unless the comment of a callback says otherwise. */
#ifndef QUORATE_NODE_CREDENTIALS_RELOAD_H
#define QUORATE_NODE_CREDENTIALS_RELOAD_H

#include "base/env.h"
#include "base/json.h"

struct reload;

enum { RELOAD_LOOK_MS = 5000, RELOAD_FILES_MAX = 4, RELOAD_SETS_MAX = 6 };

/* A group of files that are read, checked and put into use together, such as a certificate and its key. */
struct reload_set {
    /* The log calls the files by this name, such as "accounts". The string is not copied. */
    const char *name;
    /* PATH lists the files to watch, up to the first NULL. The strings are not copied. */
    const char *path[RELOAD_FILES_MAX];
    /* Reads and parses the files, on another thread. An error names the file and the cause. */
    int (*read)(void *ctx, void **ret_content, struct error *e);
    /* This callback puts CONTENT, the newly parsed files, into use, and takes ownership of it. It runs on the
     * event loop. May be NULL. */
    void (*take)(void *ctx, void *content);
    /* This callback frees CONTENT, the newly parsed files, if the node stops before using it. Any thread. May
     * be NULL. */
    void (*drop)(void *content);
    void *ctx;
    /* If not NULL, this text of ERROR_TEXT_MAX bytes says why the files are refused, or is "". The owner sets
     * it at the start, and each reload replaces it. */
    char *refusal;
};

/* Creates a file watcher. The callback LOG gets its log lines. Returns NULL if out of memory. */
struct reload *reload_new(struct env *env, void (*log)(void *ctx, const char *line), void *ctx);
/* Stops watching the files, and frees R, which may be NULL. A READ callback that is running continues; no
 * other callback is called afterwards except DROP. */
void reload_free(struct reload *r);
/* Watches the files of SET for changes from now on, so read them only after this call. At most
 * RELOAD_SETS_MAX sets can be added. */
void reload_add(struct reload *r, const struct reload_set *set);
/* Appends the errors of the file sets whose last reload failed to J, as in "files_refused": {"accounts":
 * "why"}. Omits the sets that have a REFUSAL, whose owner reports it. */
void reload_put_status(const struct reload *r, struct json *j);
/* Reads all files again soon, whether they have changed or not. */
void reload_now(struct reload *r);

#endif

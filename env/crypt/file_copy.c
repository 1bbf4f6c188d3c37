#include "env/crypt/file_copy.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "env/crypt/crypt_env.h"
#include "env/crypt/node_files.h"

enum {
    /* A file is copied and synced in pieces of this size, because one large sync would delay writes to the
     * Raft log. */
    PIECE_BYTES = 1024 * 1024,
    /* If a file changes while it is copied, the event loop copies the changed range again. If that range
     * exceeds this many bytes, the copy fails with Q_BUSY. */
    CATCH_UP_MAX = 4 * 1024 * 1024,
};

/* The file name suffix of an unfinished copy. It differs from ".new", because an atomic rewrite of the same
 * file (whole_file.h) may be using that name. */
static const char fresh_end[] = ".new.new";

static int copy_piece(struct file_copy *c, uint64_t offset, uint8_t *buffer, size_t wanted, struct error *e)
{
    size_t n = 0;

    if (c->is_cancelled != NULL && atomic_load(c->is_cancelled)) {
        return error_set(e, Q_CLOSED, "this node is stopping");
    }
    TRY(env_read(c->env, c->source, offset, buffer, wanted, &n, e));
    TRY(env_write(c->env, c->target, offset, buffer, n, e));
    return env_sync(c->env, c->target, e);
}

static int copy_range(struct file_copy *c, uint64_t from, uint64_t to, size_t piece, struct error *e)
{
    uint8_t *p = malloc(piece);
    int rv = p != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory to copy %s", c->path);

    for (uint64_t at = from; rv == 0 && at < to; at += piece) {
        rv = copy_piece(c, at, p, to - at < piece ? (size_t)(to - at) : piece, e);
    }
    free(p);
    return rv;
}

static int check_space(const struct file_copy *c, uint64_t size, struct error *e)
{
    uint64_t free_bytes = 0;

    TRY(env_space(c->env, c->path, &free_bytes, e));
    if (size <= free_bytes / 2) {
        return 0;
    }
    return error_set(e, Q_NO_SPACE, "a copy of %s needs %" PRIu64 " free bytes, and the disk has %" PRIu64,
                     c->path, 2 * size, free_bytes);
}

int file_copy_write(struct file_copy *c, const char *path, struct error *e)
{
    uint64_t size = 0;

    snprintf(c->path, sizeof c->path, "%s", path);
    if ((size_t)snprintf(c->fresh, sizeof c->fresh, "%s%s", path, fresh_end) >= sizeof c->fresh) {
        return error_set(e, Q_TOO_BIG, "the path %s is too long", path);
    }
    TRY(env_open(c->env, path, 0, &c->source, e));
    crypt_env_watch(c->env, c->source);
    (void)env_unlink(c->env, c->fresh, NULL);
    TRY(env_size(c->env, c->source, &size, e));
    TRY(check_space(c, size, e));
    TRY(env_open(c->env, c->fresh, ENV_CREATE | ENV_WRITE, &c->target, e));
    if (size == 0) {
        return env_sync(c->env, c->target, e);
    }
    /* A write-once file (FILE_SEALED) must be copied with a single write. */
    return copy_range(c, 0, size, node_files_find(path)->shape == FILE_SEALED ? (size_t)size : PIECE_BYTES,
                      e);
}

static int catch_up(void *ctx, uint64_t from, uint64_t to, struct error *e)
{
    struct file_copy *c = ctx;

    if (to - from > CATCH_UP_MAX) {
        return error_set(e, Q_BUSY, "%s changes too fast", c->path);
    }
    return from < to ? copy_range(c, from, to, (size_t)(to - from), e) : 0;
}

int file_copy_finish(struct file_copy *c, struct error *e)
{
    char dir[WHOLE_FILE_PATH_MAX];

    memcpy(dir, c->path, sizeof dir);
    const struct crypt_replacement replacement = {
        .source = c->source,
        .path = c->path,
        .dir = dirname(dir),
        .copy = c->fresh,
        .catch_up = catch_up,
        .ctx = c,
    };
    int rv = crypt_env_replace(c->env, &replacement, e);
    c->finished = rv == 0;
    return rv;
}

void file_copy_close(struct file_copy *c)
{
    if (c->target != NULL && !c->finished) {
        /* Delete the unfinished copy. If that fails, the node deletes it at its next start. */
        (void)env_unlink(c->env, c->fresh, NULL);
    }
    env_close(c->env, c->target);
    env_close(c->env, c->source);
    c->source = c->target = NULL;
    c->finished = false;
}

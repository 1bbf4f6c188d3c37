#include "base/whole_file.h"

#include <libgen.h>
#include <stdio.h>
#include <string.h>

enum { NAMES_MAX = 256 * 1024 * 1024 };

static const char temporary_suffix[] = ".new";

int whole_file_path(const char *dir, const char *name, char ret_path[WHOLE_FILE_PATH_MAX], struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    int n = snprintf(path, sizeof path, "%s/%s", dir, name);
    if (n < 0 || n >= WHOLE_FILE_PATH_MAX) {
        return error_set(e, Q_TOO_BIG, "the path of %s is too long", name);
    }
    memcpy(ret_path, path, (size_t)n + 1);
    return 0;
}

int whole_file_find(struct env *env, const char *dir, const char *name, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct env_file *file;
    TRY(whole_file_path(dir, name, path, e));
    TRY(env_open(env, path, 0, &file, e));
    env_close(env, file);
    return 0;
}

bool whole_file_is_there(struct env *env, const char *dir, const char *name)
{
    return whole_file_find(env, dir, name, NULL) == 0;
}

int whole_file_size(struct env *env, const char *path, unsigned flags, uint64_t *ret_size, struct error *e)
{
    struct env_file *file;
    *ret_size = 0;
    int rv = env_open(env, path, flags, &file, e);
    if (rv == 0) {
        rv = env_size(env, file, ret_size, e);
        env_close(env, file);
    }
    return rv == Q_NOT_FOUND ? 0 : rv;
}

static int read_open_file(struct env *env, struct env_file *file, const char *path, struct buf *ret_bytes,
                          struct error *e)
{
    uint64_t size;
    size_t n = 0;
    TRY(env_size(env, file, &size, e));
    if (size > ret_bytes->max - ret_bytes->len) {
        return error_set(e, Q_TOO_BIG, "%s has %llu bytes", path, (unsigned long long)size);
    }
    if (size == 0) {
        return 0;
    }
    uint8_t *p = buf_reserve(ret_bytes, (size_t)size);
    if (p == NULL) {
        return buf_check(ret_bytes, path, e);
    }
    TRY(env_read(env, file, 0, p, (size_t)size, &n, e));
    ret_bytes->len += n;
    return 0;
}

int whole_file_read(struct env *env, const char *path, struct buf *ret_bytes, struct error *e)
{
    struct env_file *file;
    TRY(env_open(env, path, 0, &file, e));
    int rv = read_open_file(env, file, path, ret_bytes, e);
    env_close(env, file);
    return rv;
}

/* Creates PATH. Replaces a file of that name that a crash left. */
static int whole_file_create(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    int rv = env_open(env, path, ENV_CREATE | ENV_WRITE | ENV_WHOLE, ret_file, e);
    if (rv != Q_CONFLICT) {
        return rv;
    }
    TRY(env_unlink(env, path, e));
    return env_open(env, path, ENV_CREATE | ENV_WRITE | ENV_WHOLE, ret_file, e);
}

/* The path of DIR/NAME while it is being written. */
static int temporary_path(const char *dir, const char *name, char ret_path[WHOLE_FILE_PATH_MAX],
                          struct error *e)
{
    char temporary[WHOLE_FILE_PATH_MAX];
    snprintf(temporary, sizeof temporary, "%.*s%s", WHOLE_FILE_PATH_MAX - (int)sizeof temporary_suffix, name,
             temporary_suffix);
    return whole_file_path(dir, temporary, ret_path, e);
}

void whole_file_drop(struct env *env, const char *dir, const char *name, struct env_file *file)
{
    char temporary[WHOLE_FILE_PATH_MAX];
    env_close(env, file);
    if (temporary_path(dir, name, temporary, NULL) == 0) {
        (void)env_unlink(env, temporary, NULL); /* after a failure, the next start finds the file */
    }
}

int whole_file_begin(struct env *env, const char *dir, const char *name, const void *p, size_t n,
                     struct env_file **ret_file, struct error *e)
{
    char temporary[WHOLE_FILE_PATH_MAX];
    struct env_file *file;
    TRY(temporary_path(dir, name, temporary, e));
    TRY(whole_file_create(env, temporary, &file, e));
    int rv = n > 0 ? env_write(env, file, 0, p, n, e) : 0;
    if (rv != 0) {
        whole_file_drop(env, dir, name, file);
        return rv;
    }
    *ret_file = file;
    return 0;
}

/* The content is durable before the rename. Otherwise:
 * 1. The rename reaches the disk, and the machine loses power before the content does.
 * 2. The file is incomplete, and its old content is gone. */
static int sync_and_rename(struct env *env, const char *dir, const char *name, struct env_file *file,
                           struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX], temporary[WHOLE_FILE_PATH_MAX];
    TRY(whole_file_path(dir, name, path, e));
    TRY(temporary_path(dir, name, temporary, e));
    TRY(env_sync(env, file, e));
    return env_rename(env, temporary, path, e);
}

int whole_file_end(struct env *env, const char *dir, const char *name, struct env_file *file, struct error *e)
{
    int rv = sync_and_rename(env, dir, name, file, e);
    if (rv == 0) {
        env_close(env, file);
    } else {
        whole_file_drop(env, dir, name, file);
    }
    return rv;
}

int whole_file_write(struct env *env, const char *dir, const char *name, const void *p, size_t n,
                     struct error *e)
{
    struct env_file *file;
    TRY(whole_file_begin(env, dir, name, p, n, &file, e));
    return whole_file_end(env, dir, name, file, e);
}

int whole_file_remove(struct env *env, const char *dir, const char *name, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    TRY(whole_file_path(dir, name, path, e));
    int rv = env_unlink(env, path, e);
    return rv == Q_NOT_FOUND ? 0 : rv;
}

int dir_make(struct env *env, const char *path, struct error *e)
{
    char parent[WHOLE_FILE_PATH_MAX];
    if ((size_t)snprintf(parent, sizeof parent, "%s", path) >= sizeof parent) {
        return error_set(e, Q_INVALID, "the directory's name is longer than %d bytes", WHOLE_FILE_PATH_MAX);
    }
    TRY(env_make_dir(env, path, e));
    return env_sync_dir(env, dirname(parent), e);
}

int dir_rename(struct env *env, const char *dir, const char *from, const char *to, struct error *e)
{
    char source[WHOLE_FILE_PATH_MAX], target[WHOLE_FILE_PATH_MAX];
    TRY(whole_file_path(dir, from, source, e));
    TRY(whole_file_path(dir, to, target, e));
    TRY(env_rename(env, source, target, e));
    return env_sync_dir(env, dir, e);
}

struct listing {
    bool (*keep)(void *ctx, const char *name);
    void *ctx;
    struct buf unwanted; /* names with their NULs; the files are unlinked after the listing */
};

static void note_unwanted(void *ctx, const char *name)
{
    struct listing *l = ctx;
    size_t n = strlen(name), end = sizeof temporary_suffix - 1;
    bool is_temporary = n > end && strcmp(name + n - end, temporary_suffix) == 0;
    if (is_temporary || l->keep == NULL || !l->keep(l->ctx, name)) {
        buf_put_bytes(&l->unwanted, name, n + 1);
    }
}

static int list_and_unlink(struct env *env, const char *dir, bool reads, struct listing *l, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    TRY(env_list_dir(env, dir, note_unwanted, l, e));
    TRY(buf_check(&l->unwanted, "the list of files that a crash left", e));
    for (size_t at = 0; !reads && at < l->unwanted.len;) {
        const char *name = (const char *)l->unwanted.data + at;
        TRY(whole_file_path(dir, name, path, e));
        TRY(env_unlink(env, path, e));
        at += strlen(name) + 1;
    }
    return 0;
}

int dir_list(struct env *env, const char *dir, bool reads, bool (*keep)(void *ctx, const char *name),
             void *ctx, struct error *e)
{
    struct listing l = {.keep = keep, .ctx = ctx};
    buf_init(&l.unwanted, NAMES_MAX);
    int rv = list_and_unlink(env, dir, reads, &l, e);
    buf_close(&l.unwanted);
    return rv;
}

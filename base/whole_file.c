#include "base/whole_file.h"

#include <libgen.h>
#include <stdio.h>
#include <string.h>

enum { NAMES_MAX = 256 * 1024 * 1024 };

static const char fresh_end[] = ".new";

int whole_file_path(const char *dir, const char *name, char ret_path[WHOLE_FILE_PATH_MAX], struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    int n = snprintf(path, sizeof path, "%s/%s", dir, name);
    if (n < 0 || n >= WHOLE_FILE_PATH_MAX) {
        return error_set(e, Q_TOO_BIG, "the path of %.100s is too long", name);
    }
    memcpy(ret_path, path, (size_t)n + 1);
    return 0;
}

bool whole_file_is_there(struct env *env, const char *dir, const char *name)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct env_file *file;
    if (whole_file_path(dir, name, path, NULL) != 0 || env_open(env, path, 0, &file, NULL) != 0) {
        return false;
    }
    env_close(env, file);
    return true;
}

int whole_file_read(struct env *env, const char *path, struct buf *ret_bytes, struct error *e)
{
    struct env_file *file;
    uint64_t size;
    int rc = env_open(env, path, 0, &file, e);
    if (rc != 0) {
        return rc;
    }
    rc = env_size(env, file, &size, e);
    if (rc == 0 && size > ret_bytes->max - ret_bytes->len) {
        rc = error_set(e, Q_TOO_BIG, "%s has %llu bytes", path, (unsigned long long)size);
    } else if (rc == 0 && size > 0) {
        uint8_t *p = buf_reserve(ret_bytes, (size_t)size);
        size_t n = 0;
        rc = p == NULL ? buf_check(ret_bytes, path, e) : env_read(env, file, 0, p, (size_t)size, &n, e);
        ret_bytes->len += rc == 0 ? n : 0;
    }
    env_close(env, file);
    return rc;
}

/* One that a crash left is in the way. */
static int whole_file_create(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    int rc = env_open(env, path, ENV_CREATE | ENV_WRITE | ENV_WHOLE, ret_file, e);
    if (rc == Q_CONFLICT && (rc = env_unlink(env, path, e)) == 0) {
        rc = env_open(env, path, ENV_CREATE | ENV_WRITE | ENV_WHOLE, ret_file, e);
    }
    return rc;
}

/* What DIR/NAME is called while it is being written. */
static int fresh_path(const char *dir, const char *name, char ret_path[WHOLE_FILE_PATH_MAX], struct error *e)
{
    char fresh[WHOLE_FILE_PATH_MAX];
    snprintf(fresh, sizeof fresh, "%.*s%s", WHOLE_FILE_PATH_MAX - (int)sizeof fresh_end, name, fresh_end);
    return whole_file_path(dir, fresh, ret_path, e);
}

void whole_file_drop(struct env *env, const char *dir, const char *name, struct env_file *file)
{
    char fresh[WHOLE_FILE_PATH_MAX];
    env_close(env, file);
    if (fresh_path(dir, name, fresh, NULL) == 0) {
        env_unlink(env, fresh, NULL); /* a start finds what is left */
    }
}

int whole_file_begin(struct env *env, const char *dir, const char *name, const void *p, size_t n,
                     struct env_file **ret_file, struct error *e)
{
    char fresh[WHOLE_FILE_PATH_MAX];
    struct env_file *file;
    int rc = fresh_path(dir, name, fresh, e);
    if (rc != 0 || (rc = whole_file_create(env, fresh, &file, e)) != 0) {
        return rc;
    }
    if (n > 0 && (rc = env_write(env, file, 0, p, n, e)) != 0) {
        whole_file_drop(env, dir, name, file);
        return rc;
    }
    *ret_file = file;
    return 0;
}

int whole_file_end(struct env *env, const char *dir, const char *name, struct env_file *file, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX], fresh[WHOLE_FILE_PATH_MAX];
    int rc = whole_file_path(dir, name, path, e);
    rc = rc == 0 ? fresh_path(dir, name, fresh, e) : rc;
    rc = rc == 0 ? env_sync(env, file, e) : rc;
    rc = rc == 0 ? env_rename(env, fresh, path, e) : rc;
    if (rc == 0) {
        env_close(env, file);
    } else {
        whole_file_drop(env, dir, name, file);
    }
    return rc;
}

int whole_file_write(struct env *env, const char *dir, const char *name, const void *p, size_t n,
                     struct error *e)
{
    struct env_file *file;
    TRY(whole_file_begin(env, dir, name, p, n, &file, e));
    return whole_file_end(env, dir, name, file, e);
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
    struct buf unwanted; /* names, each with its end: files that go are not listed at the same time */
};

static void whole_file_look(void *ctx, const char *name)
{
    struct listing *l = ctx;
    size_t n = strlen(name), end = sizeof fresh_end - 1;
    bool left = n > end && strcmp(name + n - end, fresh_end) == 0;
    if (left || l->keep == NULL || !l->keep(l->ctx, name)) {
        buf_put_bytes(&l->unwanted, name, n + 1);
    }
}

int dir_list(struct env *env, const char *dir, bool reads, bool (*keep)(void *ctx, const char *name),
             void *ctx, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct listing l = {.keep = keep, .ctx = ctx};
    buf_init(&l.unwanted, NAMES_MAX);
    int rc = env_list_dir(env, dir, whole_file_look, &l, e);
    rc = rc == 0 ? buf_check(&l.unwanted, "the list of files that a crash left", e) : rc;
    for (size_t at = 0; rc == 0 && !reads && at < l.unwanted.len;) {
        const char *name = (const char *)l.unwanted.data + at;
        rc = whole_file_path(dir, name, path, e);
        rc = rc == 0 ? env_unlink(env, path, e) : rc;
        at += strlen(name) + 1;
    }
    buf_close(&l.unwanted);
    return rc;
}

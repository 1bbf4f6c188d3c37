#include "backup/place/owner_env.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "backup/place/history_folder.h"
#include "backup/s3/bucket.h"
#include "base/env_layer.h"
#include "base/whole_file.h"

struct owner_env {
    struct env_layer layer;
    uid_t user;
    gid_t group;
};

/* ---- finding the owner ---- */

/* Takes DIR, or the nearest directory above it for which stat() does not fail with the errno SKIPPED. */
static bool find_nearest(const char *dir, int skipped, struct stat *ret_st)
{
    char path[WHOLE_FILE_PATH_MAX];
    char *nearest = path;

    snprintf(path, sizeof path, "%s", dir);
    while (stat(nearest, ret_st) != 0) {
        if (errno != skipped || strcmp(nearest, ".") == 0) {
            return false;
        }
        nearest = dirname(nearest);
    }
    return true;
}

enum backups_found { FOUND_NONE, FOUND_OF_ROOT, FOUND_OF_USER };

/* The owner of DIR itself does not count, because root may keep its own backups in another user's directory.
 * Only if root may not list DIR, it tries the owner of the nearest directory that it can see. */
static enum backups_found find_owner(const char *dir, struct stat *ret_st)
{
    DIR *listing = opendir(dir);

    if (listing == NULL) {
        return errno == EACCES && find_nearest(dir, EACCES, ret_st) ? FOUND_OF_USER : FOUND_NONE;
    }
    int fd = dirfd(listing);
    assert(fd >= 0);
    bool found = fstatat(fd, "chunks", ret_st, 0) == 0;
    for (const struct dirent *entry; !found && (entry = readdir(listing)) != NULL;) {
        found = history_folder_is_name(entry->d_name) && fstatat(fd, entry->d_name, ret_st, 0) == 0;
    }
    closedir(listing);
    if (!found) {
        return FOUND_NONE;
    }
    return ret_st->st_uid == 0 ? FOUND_OF_ROOT : FOUND_OF_USER;
}

int owner_env_check_first_backup(const char *dir, struct error *e)
{
    struct stat st;

    if (geteuid() != 0 || bucket_is_named(dir) || find_owner(dir, &st) != FOUND_NONE ||
        !find_nearest(dir, ENOENT, &st) || st.st_uid == 0) {
        return 0;
    }
    return error_set(
        e, Q_DENIED,
        "the first backup in %s would belong to root, in a directory of user %u, whose nodes could not "
        "back up there afterwards: run it as that user, or give the backups a directory that root owns",
        dir, (unsigned)st.st_uid);
}

/* ---- the layer ---- */

/* One call of a function, which is attempted as the owner and then with the rights of root. */
struct call {
    const struct owner_env *owner;
    struct env *below;
    bool creates; /* true if it may create a file or a directory */
    unsigned attempts;
    int rv;
    struct error why;
};

static struct call call_of(struct env *env)
{
    const struct owner_env *owner = (struct owner_env *)(void *)env;

    return (struct call){.owner = owner, .below = owner->layer.below};
}

/* Gives the thread back the access to all files that setfsuid() has taken, if the process has that right. */
static void override_permissions(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};

    if (syscall(SYS_capget, &header, sets) == 0) {
        sets[0].effective |= sets[0].permitted & (1U << CAP_DAC_OVERRIDE);
        syscall(SYS_capset, &header, sets);
    }
}

static bool is_denied(const struct call *c)
{
    return c->rv != 0 && c->why.reason == REASON_ERRNO && c->why.number == EACCES;
}

/* Switches to the user of the next attempt. Returns false after the last one, and the thread is root again.
 */
static bool next_attempt(struct call *c)
{
    if (c->attempts++ == 0) {
        setfsgid(c->owner->group);
        setfsuid(c->owner->user);
        return true;
    }
    bool retries = c->attempts == 2 && is_denied(c);
    if (retries && c->creates) {
        override_permissions();
        return true;
    }
    setfsuid(geteuid());
    setfsgid(getegid());
    return retries;
}

static int result_of(const struct call *c, struct error *e)
{
    if (c->rv == 0) {
        return 0;
    }
    error_copy(e, &c->why);
    if (is_denied(c)) {
        error_append(e, " for root and for user %u: run it as the owner of the backups",
                     (unsigned)c->owner->user);
    }
    return c->rv;
}

static int owner_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                      struct error *e)
{
    struct call c = call_of(env);

    c.creates = (flags & ENV_CREATE) != 0;
    while (next_attempt(&c)) {
        c.rv = env_open(c.below, path, flags, ret_file, &c.why);
    }
    return result_of(&c, e);
}

static int owner_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    struct call c = call_of(env);

    while (next_attempt(&c)) {
        c.rv = env_rename(c.below, from, to, &c.why);
    }
    return result_of(&c, e);
}

static int change_path(struct env *env, int (*change)(struct env *, const char *, struct error *),
                       const char *path, struct error *e)
{
    struct call c = call_of(env);

    while (next_attempt(&c)) {
        c.rv = change(c.below, path, &c.why);
    }
    return result_of(&c, e);
}

static int owner_unlink(struct env *env, const char *path, struct error *e)
{
    return change_path(env, env_unlink, path, e);
}

static int owner_make_dir(struct env *env, const char *path, struct error *e)
{
    struct call c = call_of(env);

    c.creates = true;
    while (next_attempt(&c)) {
        c.rv = env_make_dir(c.below, path, &c.why);
    }
    return result_of(&c, e);
}

static int owner_sync_dir(struct env *env, const char *path, struct error *e)
{
    return change_path(env, env_sync_dir, path, e);
}

static int owner_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name),
                          void *ctx, struct error *e)
{
    struct call c = call_of(env);

    while (next_attempt(&c)) {
        c.rv = env_list_dir(c.below, path, each, ctx, &c.why);
    }
    return result_of(&c, e);
}

static int owner_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    struct call c = call_of(env);

    c.creates = true;
    while (next_attempt(&c)) {
        c.rv = env_lock(c.below, path, ret_file, &c.why);
    }
    return result_of(&c, e);
}

static int owner_space(struct env *env, const char *path, uint64_t *ret_free, struct error *e)
{
    struct call c = call_of(env);

    while (next_attempt(&c)) {
        c.rv = env_space(c.below, path, ret_free, &c.why);
    }
    return result_of(&c, e);
}

int owner_env_new(struct env *below, const char *dir, struct env **ret_env, struct error *e)
{
    struct stat st;

    if (geteuid() != 0 || find_owner(dir, &st) != FOUND_OF_USER) {
        *ret_env = NULL;
        return 0;
    }
    struct owner_env *owner = calloc(1, sizeof *owner);
    if (owner == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a backup directory");
    }
    env_layer_init(&owner->layer, below);
    owner->layer.ops.open = owner_open;
    owner->layer.ops.rename = owner_rename;
    owner->layer.ops.unlink = owner_unlink;
    owner->layer.ops.make_dir = owner_make_dir;
    owner->layer.ops.sync_dir = owner_sync_dir;
    owner->layer.ops.list_dir = owner_list_dir;
    owner->layer.ops.lock = owner_lock;
    owner->layer.ops.space = owner_space;
    owner->user = st.st_uid;
    owner->group = st.st_gid;
    *ret_env = &owner->layer.env;
    return 0;
}

void owner_env_free(struct env *env)
{
    free(env);
}

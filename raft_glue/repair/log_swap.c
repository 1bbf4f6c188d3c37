#include "raft_glue/repair/log_swap.h"

#include <string.h>

#include "base/object.h"
#include "base/whole_file.h"

static const char log_name[] = "log", new_name[] = LOG_SWAP_NEW, repaired_name[] = LOG_SWAP_REPAIRED,
                  damaged_name[] = "log.damaged";

struct presence {
    bool log, made, repaired, damaged;
};

static void see(void *ctx, const char *name)
{
    struct presence *p = ctx;
    p->log |= strcmp(name, log_name) == 0;
    p->made |= strcmp(name, new_name) == 0;
    p->repaired |= strcmp(name, repaired_name) == 0;
    p->damaged |= strcmp(name, damaged_name) == 0;
}

static bool log_swap_drop(void *any, UNUSED const char *name)
{
    *(bool *)any = true;
    return false;
}

static int empty(struct env *env, const char *dir, const char *name, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    bool any = false;
    int rc = whole_file_path(dir, name, path, e);
    rc = rc == 0 ? dir_list(env, path, false, log_swap_drop, &any, e) : rc;
    return rc == 0 && any ? env_sync_dir(env, path, e) : rc;
}

int log_swap_recover(struct env *env, const char *dir, struct error *e)
{
    struct presence p = {0};
    int rc = env_list_dir(env, dir, see, &p, e);
    if (rc != 0) {
        return rc;
    }
    if (!p.log && p.repaired) {
        return dir_rename(env, dir, repaired_name, log_name, e);
    }
    if (!p.log && (p.made || p.damaged)) {
        return error_set(e, Q_CORRUPT, "%s: there is a %s, but no %s: it is lost", dir,
                         p.damaged ? damaged_name : new_name, log_name);
    }
    rc = p.made ? empty(env, dir, new_name, e) : 0;
    return rc == 0 && p.repaired ? empty(env, dir, repaired_name, e) : rc;
}

int log_swap_under_way(struct env *env, const char *dir, bool *ret_under_way, struct error *e)
{
    struct presence p = {0};
    int rc = env_list_dir(env, dir, see, &p, e);
    if (rc == 0) {
        *ret_under_way = !p.log && p.repaired;
    }
    return rc;
}

int log_swap_prepare(struct env *env, const char *dir, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    int rc = whole_file_path(dir, new_name, path, e);
    rc = rc == 0 ? dir_make(env, path, e) : rc;
    return rc == 0 ? empty(env, dir, new_name, e) : rc;
}

int log_swap_finish(struct env *env, const char *dir, struct error *e)
{
    int rc = log_swap_forget(env, dir, e);
    rc = rc == 0 ? dir_rename(env, dir, new_name, repaired_name, e) : rc;
    rc = rc == 0 ? dir_rename(env, dir, log_name, damaged_name, e) : rc;
    return rc != 0 ? rc : dir_rename(env, dir, repaired_name, log_name, e);
}

int log_swap_clear(struct env *env, const char *dir, struct error *e)
{
    return empty(env, dir, log_name, e);
}

int log_swap_forget(struct env *env, const char *dir, struct error *e)
{
    struct presence p = {0};
    int rc = env_list_dir(env, dir, see, &p, e);
    return rc == 0 && p.damaged ? empty(env, dir, damaged_name, e) : rc;
}

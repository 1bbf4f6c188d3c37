#include "raft_glue/repair/log_swap.h"

#include <string.h>

#include "base/object.h"
#include "base/whole_file.h"

static const char log_name[] = "log", new_name[] = LOG_SWAP_NEW, repaired_name[] = LOG_SWAP_REPAIRED,
                  damaged_name[] = "log.damaged";

struct presence {
    bool log, new_log, repaired, damaged;
};

static void note_name(void *ctx, const char *name)
{
    struct presence *p = ctx;
    p->log |= strcmp(name, log_name) == 0;
    p->new_log |= strcmp(name, new_name) == 0;
    p->repaired |= strcmp(name, repaired_name) == 0;
    p->damaged |= strcmp(name, damaged_name) == 0;
}

static bool keep_no_file(void *any, UNUSED const char *name)
{
    *(bool *)any = true;
    return false;
}

static int empty_dir(struct env *env, const char *dir, const char *name, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    bool any = false;
    TRY(whole_file_path(dir, name, path, e));
    TRY(dir_list(env, path, false, keep_no_file, &any, e));
    if (any) {
        return env_sync_dir(env, path, e);
    }
    return 0;
}

int log_swap_recover(struct env *env, const char *dir, struct error *e)
{
    struct presence p = {0};
    TRY(env_list_dir(env, dir, note_name, &p, e));
    if (!p.log && p.repaired) {
        return dir_rename(env, dir, repaired_name, log_name, e);
    }
    if (!p.log && (p.new_log || p.damaged)) {
        return error_set(e, Q_CORRUPT, "%s: there is a %s, but no %s: it is lost", dir,
                         p.damaged ? damaged_name : new_name, log_name);
    }
    if (p.new_log) {
        TRY(empty_dir(env, dir, new_name, e));
    }
    if (p.repaired) {
        return empty_dir(env, dir, repaired_name, e);
    }
    return 0;
}

int log_swap_under_way(struct env *env, const char *dir, bool *ret_under_way, struct error *e)
{
    struct presence p = {0};
    TRY(env_list_dir(env, dir, note_name, &p, e));
    *ret_under_way = !p.log && p.repaired;
    return 0;
}

int log_swap_prepare(struct env *env, const char *dir, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    TRY(whole_file_path(dir, new_name, path, e));
    TRY(dir_make(env, path, e));
    return empty_dir(env, dir, new_name, e);
}

int log_swap_finish(struct env *env, const char *dir, struct error *e)
{
    TRY(log_swap_forget(env, dir, e));
    TRY(dir_rename(env, dir, new_name, repaired_name, e));
    TRY(dir_rename(env, dir, log_name, damaged_name, e));
    return dir_rename(env, dir, repaired_name, log_name, e);
}

int log_swap_clear(struct env *env, const char *dir, struct error *e)
{
    int rv = empty_dir(env, dir, log_name, e);
    return rv == Q_NOT_FOUND ? 0 : rv; /* another program has deleted it */
}

int log_swap_forget(struct env *env, const char *dir, struct error *e)
{
    struct presence p = {0};
    TRY(env_list_dir(env, dir, note_name, &p, e));
    if (p.damaged) {
        return empty_dir(env, dir, damaged_name, e);
    }
    return 0;
}

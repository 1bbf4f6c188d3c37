#include "cluster/directory/restoring.h"

#include <string.h>

#include "base/whole_file.h"

int restoring_begin(struct env *env, const char *dir, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct env_file *f;
    TRY(whole_file_path(dir, RESTORING_NAME, path, e));
    TRY(env_open(env, path, ENV_CREATE | ENV_WRITE, &f, e));
    env_close(env, f);
    return env_sync_dir(env, dir, e);
}

int restoring_end(struct env *env, const char *dir, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    int rv = whole_file_path(dir, RESTORING_NAME, path, e);

    rv = rv == 0 ? env_unlink(env, path, e) : rv;
    return rv == 0 || rv == Q_NOT_FOUND ? env_sync_dir(env, dir, e) : rv;
}

static void restoring_look(void *ctx, const char *name)
{
    bool *found = ctx;

    *found = *found || strcmp(name, RESTORING_NAME) == 0;
}

/* Not by opening it: it may be another user's. */
int restoring_check(struct env *env, const char *dir, struct error *e)
{
    struct error ignored; /* opening or making the directory says what is wrong with it */
    bool found = false;

    env_list_dir(env, dir, restoring_look, &found, &ignored);
    return found ? error_set(e, Q_CONFLICT,
                             "%s/" RESTORING_NAME
                             " is there: a restore works in this directory, or was broken off in it. If none "
                             "runs, remove the directory and restore again",
                             dir)
                 : 0;
}

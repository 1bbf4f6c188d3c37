#include "backup/place/own_folders.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/whole_file.h"
#include "base/word.h"
#include "cluster/directory/recovery.h"

const char *const own_folders[] = {"chunks",       "log",         "log.new",
                                   "log.mended",   "log.damaged", "manifests",
                                   "spool",        "stage",       "restore-test/stage",
                                   "restore-test", RECOVERY_NEW,  RECOVERY_DONE,
                                   RECOVERY_OLD,   NULL};

bool own_folders_include(const char *name, size_t n)
{
    return word_is_any(name, n, own_folders);
}

/* Checks the directory named by the first N bytes of PATH. Opens no file that is locked: closing it would
 * drop the locks of a node in this process. */
static bool is_node_directory(struct env *env, const char *path, size_t n)
{
    char dir[WHOLE_FILE_PATH_MAX];

    snprintf(dir, sizeof dir, "%.*s.", (int)n, path);
    return whole_file_is_there(env, dir, "meta") && whole_file_is_there(env, dir, "members");
}

static int check_names(struct env *env, const char *path, enum error_code code, struct error *e)
{
    for (size_t at = 0, n; path[at] != '\0'; at += n + strspn(path + at + n, "/")) {
        n = strcspn(path + at, "/");
        if (own_folders_include(path + at, n) && is_node_directory(env, path, at)) {
            return error_set(e, code, "%.*s is a folder that a node uses itself: choose another place",
                             (int)(at + n), path);
        }
    }
    return 0;
}

/* Resolves the symbolic links in the part of PATH that exists. Returns false if it cannot. */
static bool resolve(const char *path, char ret_path[PATH_MAX])
{
    char head[PATH_MAX], real[PATH_MAX];

    snprintf(head, sizeof head, "%s", path);
    while (realpath(head, real) == NULL) {
        char *slash = strrchr(head, '/');

        if (slash == NULL) { /* a new name in the working directory, which may be such a folder */
            return realpath(".", real) != NULL &&
                   snprintf(ret_path, PATH_MAX, "%s/%s", real, path) < PATH_MAX;
        }
        *slash = '\0';
        if (slash == head) {
            return false;
        }
    }
    return snprintf(ret_path, PATH_MAX, "%s%s", real, path + strlen(head)) < PATH_MAX;
}

int own_folders_refuse(struct env *env, const char *path, enum error_code code, struct error *e)
{
    char real[PATH_MAX];

    TRY(check_names(env, path, code, e));
    return resolve(path, real) ? check_names(env, real, code, e) : 0;
}

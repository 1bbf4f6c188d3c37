#include "cli/backup/restore_file.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/common/files.h"
#include "node/host/output_path.h"

int restore_file_check(const char *path, struct error *e)
{
    struct output_path output;
    struct stat st;

    if (path[0] == '\0' || strcmp(path, "-") == 0 || path[strlen(path) - 1] == '/') {
        return error_set(e, Q_INVALID, "--file needs the name of a new file, not \"%s\"", path);
    }
    if (lstat(path, &st) == 0) {
        return error_set(e, Q_CONFLICT, "%s exists, and a restore replaces no file: choose another name",
                         path);
    }
    TRY(output_path_find(path, &output, e));
    return output_path_check_journals(&output, true, e);
}

int restore_file(struct restore_database *d, struct env *env, const char *path, uint64_t *ret_bytes,
                 struct error *e)
{
    struct files_draft draft;
    struct stat st = {.st_size = 0};

    TRY(restore_file_check(path, e));
    TRY(files_begin_database(&draft, path, RESTORE_DATABASE_NAME, e));
    int rv = restore_database_make(d, env, NULL, draft.folder, e);
    if (rv == 0 && stat(draft.part, &st) != 0) {
        rv = error_errno(e, errno, "cannot write %s", path);
    }
    TRY(files_end(&draft, rv, e));
    *ret_bytes = (uint64_t)st.st_size;
    return 0;
}

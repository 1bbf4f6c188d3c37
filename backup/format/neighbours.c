#include "backup/format/neighbours.h"

#include <string.h>

enum { NEIGHBOURS_BYTES_MAX = 1024 * 1024 };

void neighbours_add(struct buf *lines, const char *folder)
{
    buf_printf(lines, "%s\n", folder);
}

/* No name is a part of another. */
bool neighbours_has(const struct buf *lines, const char *folder)
{
    return lines->len > 0 && memmem(lines->data, lines->len, folder, strlen(folder)) != NULL;
}

int neighbours_read(struct env *env, const char *dir, struct buf *ret_lines, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];

    buf_init(ret_lines, NEIGHBOURS_BYTES_MAX);
    TRY(whole_file_path(dir, NEIGHBOURS_FILE, path, e));
    int rv = whole_file_read(env, path, ret_lines, e);
    return rv == Q_NOT_FOUND ? 0 : rv;
}

int neighbours_write(struct env *env, const char *dir, const struct buf *lines, struct error *e)
{
    struct buf old;
    int rv = neighbours_read(env, dir, &old, e);
    bool is_same = old.len == lines->len && (old.len == 0 || memcmp(old.data, lines->data, old.len) == 0);

    buf_close(&old);
    if (rv != 0 || is_same) {
        return rv;
    }
    rv = lines->len > 0 ? whole_file_write(env, dir, NEIGHBOURS_FILE, lines->data, lines->len, e)
                        : whole_file_remove(env, dir, NEIGHBOURS_FILE, e);
    if (rv == Q_NOT_FOUND || rv == Q_CONFLICT) { /* also if another writer has the same temporary name */
        return 0;
    }
    return rv != 0 ? rv : env_sync_dir(env, dir, e);
}

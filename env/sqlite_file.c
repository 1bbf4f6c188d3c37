#include "env/sqlite_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { HEAD_BYTES = 32 };

struct head {
    uint8_t bytes[HEAD_BYTES];
    ssize_t n;
    struct stat st;
};

static enum sqlite_file_kind read_head(const char *path, struct head *ret_head)
{
    static const char magic[] = "SQLite format 3";
    int fd = -1;

    *ret_head = (struct head){};
    if (stat(path, &ret_head->st) == 0 && S_ISREG(ret_head->st.st_mode) &&
        (fd = open(path, O_RDONLY | O_CLOEXEC)) >= 0) {
        ret_head->n = read(fd, ret_head->bytes, HEAD_BYTES);
        close(fd);
    }
    if (ret_head->n <= 0) {
        return SQLITE_FILE_UNKNOWN;
    }
    return memcmp(ret_head->bytes, magic, sizeof magic) == 0 ? SQLITE_FILE_PLAIN : SQLITE_FILE_OTHER;
}

enum sqlite_file_kind sqlite_file_kind(const char *path)
{
    return read_head(path, &(struct head){});
}

/* True if the WAL or journal PATH may hold data. A finished one is missing, empty, or begins with a zero. */
static bool counts(const char *path)
{
    FILE *f = fopen(path, "rbe");
    bool yes = f != NULL ? fgetc(f) > 0 : errno != ENOENT;

    if (f != NULL) {
        fclose(f);
    }
    return yes;
}

int sqlite_file_check_whole(const char *path, struct error *e)
{
    struct head h;
    const uint8_t *head = h.bytes;

    if (read_head(path, &h) != SQLITE_FILE_PLAIN || h.n < HEAD_BYTES) {
        return 0;
    }
    /* In an SQLite file's header, a page size of 1 stands for 65,536. */
    int64_t page_bytes = head[16] << 8 | head[17] << 16;
    /* In an SQLite file's header, a page count of 0 means that the count is unknown. */
    int64_t pages = (int64_t)head[28] << 24 | head[29] << 16 | head[30] << 8 | head[31];
    bool is_cut =
        page_bytes > 0 && h.st.st_size % page_bytes != 0 && (pages == 0 || h.st.st_size < pages * page_bytes);
    return is_cut ? error_set(e, Q_INVALID, "%s is truncated: it ends inside a page", path) : 0;
}

int sqlite_file_check_alone(const char *path, struct error *e)
{
    static const char *const endings[] = {"-wal", "-journal"};
    char real[PATH_MAX], beside[PATH_MAX + 16];
    struct stat st;

    /* Resolve symbolic links, because SQLite puts its journals beside the real database file. */
    if (realpath(path, real) == NULL) {
        return error_errno(e, errno, "cannot read %s", path);
    }
    for (unsigned i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        snprintf(beside, sizeof beside, "%s%s", real, endings[i]);
        if (counts(beside)) {
            return error_set(
                e, Q_CONFLICT,
                "%s holds a part of the database: close the program that uses it, or copy it (sqlite3 FILE "
                "\".backup copy.db\"); for a node's file, start the node and stop it",
                beside);
        }
    }
    if (stat(real, &st) != 0) {
        return error_errno(e, errno, "cannot read %s", path);
    }
    return st.st_size > 0 ? sqlite_file_check_whole(path, e) : error_set(e, Q_INVALID, "%s is empty", path);
}

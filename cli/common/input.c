#include "cli/common/input.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "env/text_file.h"

enum { PART = 64 * 1024 };

int input_read_file(const char *path, struct buf *to, struct error *e)
{
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "rbe");

    if (file == NULL) {
        return error_errno(e, errno, "%s", path);
    }
    int failed = text_file_rest(file, to);
    if (!is_stdin) {
        fclose(file);
    }
    if (failed != 0) {
        return error_errno(e, failed, "reading %s", is_stdin ? "standard input" : path);
    }
    return 0;
}

bool input_copy(FILE *from, FILE *to, uint64_t *ret_bytes)
{
    static char part[PART];
    uint64_t bytes = 0;
    size_t n;

    while ((n = fread(part, 1, sizeof part, from)) > 0 && fwrite(part, 1, n, to) == n) {
        bytes += n;
    }
    if (ret_bytes != NULL) {
        *ret_bytes = bytes;
    }
    return !ferror(from) && !ferror(to);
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

int input_check_whole(const char *path, struct error *e)
{
    static const char magic[] = "SQLite format 3";
    uint8_t head[32];
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_database = fd >= 0 && fstat(fd, &st) == 0 && pread(fd, head, sizeof head, 0) == sizeof head &&
                       memcmp(head, magic, sizeof magic) == 0;

    if (fd >= 0) {
        close(fd);
    }
    /* Ignore an unreadable or non-SQLite file here: the code that opens it later reports the error. */
    if (!is_database) {
        return 0;
    }
    /* In an SQLite file's header, a page size of 1 stands for 65,536. */
    int64_t page_bytes = head[16] << 8 | head[17] << 16;
    /* In an SQLite file's header, a page count of 0 means that the count is unknown. */
    int64_t pages = (int64_t)head[28] << 24 | head[29] << 16 | head[30] << 8 | head[31];
    bool is_cut =
        page_bytes > 0 && st.st_size % page_bytes != 0 && (pages == 0 || st.st_size < pages * page_bytes);
    return is_cut ? error_set(e, Q_INVALID, "%s is truncated: it ends inside a page", path) : 0;
}

int input_check_alone(const char *path, struct error *e)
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
    return st.st_size > 0 ? input_check_whole(path, e) : error_set(e, Q_INVALID, "%s is empty", path);
}

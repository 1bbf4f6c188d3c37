#include "cli/common/input.h"

#include <errno.h>
#include <string.h>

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

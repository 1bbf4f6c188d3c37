#include "cli/common/input.h"

#include <errno.h>
#include <string.h>

#include "env/temporary_file.h"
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

int input_keep(FILE *from, const char *name, FILE **ret_kept, struct error *e)
{
    FILE *kept = temporary_file();

    if (kept != NULL && input_copy(from, kept, NULL) && fseeko(kept, 0, SEEK_SET) == 0) {
        *ret_kept = kept;
        return 0;
    }
    int rv = error_errno(e, errno, "copying %s to a temporary file", name);
    if (kept != NULL) {
        fclose(kept);
    }
    return rv;
}

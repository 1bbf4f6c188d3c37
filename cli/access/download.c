#include "cli/access/download.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/common/files.h"

int transfer_get(const struct transfer_config *config, uint64_t *ret_bytes, struct error *e)
{
    FILE *to = fdopen(fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0), "w");

    if (to == NULL) {
        return error_errno(e, errno, "standard output");
    }
    int rv = transfer_receive(config, to, false, ret_bytes, e);
    if (fclose(to) != 0 && rv == 0) {
        return error_errno(e, errno, "writing standard output");
    }
    return rv;
}

bool transfer_names_stdout(const char *path)
{
    return strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0 || strcmp(path, "/dev/fd/1") == 0 ||
           strcmp(path, "/proc/self/fd/1") == 0;
}

int transfer_get_file(const struct transfer_config *config, const char *path, uint64_t *ret_bytes,
                      struct error *e)
{
    struct files_draft draft;

    /* The file is readable only by its owner, as a node's database is. */
    TRY(files_begin(&draft, path, FILES_OUTPUT, FILES_PRIVATE, e));
    return files_end(&draft, transfer_receive(config, draft.to, !draft.is_stream, ret_bytes, e), e);
}

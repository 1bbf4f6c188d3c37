#include "env/temporary_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "env/variable.h"

static FILE *stream_of(int fd)
{
    FILE *file = fd >= 0 ? fdopen(fd, "w+b") : NULL;

    if (file == NULL && fd >= 0) {
        close(fd);
    }
    return file;
}

FILE *temporary_file_in(const char *dir)
{
    char path[PATH_MAX];
    int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, S_IRUSR | S_IWUSR);

    /* Some file systems, such as NFS, have no O_TMPFILE. */
    if (fd < 0 && snprintf(path, sizeof path, "%s/quorate-XXXXXX", dir) < (int)sizeof path &&
        (fd = mkostemp(path, O_CLOEXEC)) >= 0) {
        unlink(path);
    }
    return stream_of(fd);
}

FILE *temporary_file(void)
{
    const char *const dirs[] = {variable_get("TMPDIR"), "/var/tmp", "/tmp"};
    FILE *file = NULL;

    for (size_t i = 0; i < sizeof dirs / sizeof dirs[0] && file == NULL; i++) {
        file = dirs[i] != NULL ? temporary_file_in(dirs[i]) : NULL;
    }
    return file != NULL ? file : stream_of(memfd_create("quorate", MFD_CLOEXEC));
}

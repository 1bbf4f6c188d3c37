/* bad_disk: a library for LD_PRELOAD that delays calls to some files while the file $BAD_DISK exists. That
 * file has a line "CALLS PART MS": any of r, w and s for reads, writes and syncs; a part of the files' paths;
 * and the delay. A delay ends early when the file is removed. Writes by io_uring are not delayed. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { STEP_MS = 10 };

static void delay(char call, int fd)
{
    const char *control = getenv("BAD_DISK");
    int file = control != NULL ? open(control, O_RDONLY | O_CLOEXEC) : -1, end = 0;
    char line[128] = "", calls[4], part[64], link[40], path[4096] = "";

    if (file < 0) {
        return;
    }
    ssize_t n = read(file, line, sizeof line - 1);
    close(file);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (n <= 0 || sscanf(line, "%3s %63s%n", calls, part, &end) != 2 || strchr(calls, call) == NULL ||
        readlink(link, path, sizeof path - 1) < 0 || strstr(path, part) == NULL) {
        return;
    }
    for (long ms = strtol(line + end, NULL, 10); ms > 0 && access(control, F_OK) == 0; ms -= STEP_MS) {
        nanosleep(&(struct timespec){.tv_nsec = STEP_MS * 1000000L}, NULL);
    }
}

#define DELAYED(call, type, name, parameters, ...)                                                           \
    __attribute__((visibility("default"))) type name parameters                                              \
    {                                                                                                        \
        static thread_local typeof(&(name)) real;                                                            \
        if (real == NULL) {                                                                                  \
            *(void **)&real = dlsym(RTLD_NEXT, #name);                                                       \
        }                                                                                                    \
        delay(call, fd);                                                                                     \
        return real(__VA_ARGS__);                                                                            \
    }

DELAYED('r', ssize_t, pread64, (int fd, void *p, size_t n, off64_t at), fd, p, n, at)
DELAYED('w', ssize_t, pwrite64, (int fd, const void *p, size_t n, off64_t at), fd, p, n, at)
DELAYED('w', ssize_t, pwritev64, (int fd, const struct iovec *parts, int n, off64_t at), fd, parts, n, at)
#ifndef __USE_FILE_OFFSET64 /* else they are the same functions */
DELAYED('r', ssize_t, pread, (int fd, void *p, size_t n, off_t at), fd, p, n, at)
DELAYED('w', ssize_t, pwrite, (int fd, const void *p, size_t n, off_t at), fd, p, n, at)
DELAYED('w', ssize_t, pwritev, (int fd, const struct iovec *parts, int n, off_t at), fd, parts, n, at)
#endif
DELAYED('s', int, fsync, (int fd), fd)
DELAYED('s', int, fdatasync, (int fd), fd)

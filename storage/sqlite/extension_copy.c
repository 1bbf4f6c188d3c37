#include "storage/sqlite/extension_copy.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "storage/sqlite/dispatch.h"
#include "storage/sqlite/elf_symbols.h"

enum { STEP_BYTES = 1 << 30 };

struct copy {
    const void *original; /* its handle, which is never closed */
    enum which_sqlite sqlite;
    int fd;
    struct copy *next;
};

static atomic_bool has_host;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards COPIES */
static struct copy *copies;

void extension_copy_expect_host(void)
{
    atomic_store(&has_host, true);
}

bool extension_copy_is_needed(void)
{
    return dispatch_current() == LOADED_SQLITE || atomic_load(&has_host);
}

/* Returns a file in memory with the library at PATH, or -1. RTLD_DEEPBIND would bind its symbols as well, but
 * bypass the host's malloc(). */
static int copy_library(const char *path)
{
    int from = open(path, O_RDONLY | O_CLOEXEC);
    int to = from >= 0 ? memfd_create("extension", MFD_CLOEXEC) : -1;
    ssize_t n = to >= 0 ? 1 : -1;

    while (n > 0) {
        n = sendfile(to, from, NULL, STEP_BYTES);
    }
    if (from >= 0) {
        close(from);
    }
    if (n == 0 && elf_symbols_protect(to)) {
        return to;
    }
    if (to >= 0) {
        close(to);
    }
    return -1;
}

/* The caller holds the lock. Returns -1 after an error. */
static int find_or_copy(void *original)
{
    const struct link_map *map = NULL;

    for (const struct copy *known = copies; known != NULL; known = known->next) {
        if (known->original == original && known->sqlite == dispatch_current()) {
            return known->fd;
        }
    }
    struct copy *c = dlinfo(original, RTLD_DI_LINKMAP, (void *)&map) == 0 ? malloc(sizeof *c) : NULL;
    int fd = c != NULL ? copy_library(map->l_name) : -1;
    if (fd < 0) {
        free(c);
        return -1;
    }
    *c = (struct copy){.original = original, .sqlite = dispatch_current(), .fd = fd, .next = copies};
    copies = c;
    return fd;
}

/* The original is opened first: that finds the file and the libraries that it needs, as SQLite would. */
void *extension_copy_open(const char *name)
{
    void *original = dlopen(name, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    char path[64];

    if (original == NULL) {
        return NULL;
    }
    pthread_mutex_lock(&lock);
    int fd = find_or_copy(original);
    pthread_mutex_unlock(&lock);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return dlopen(path, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
}

bool extension_copy_calls_directly(const char *name)
{
    void *library = dlopen(name, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    const struct link_map *map = NULL;

    if (library == NULL || dlinfo(library, RTLD_DI_LINKMAP, (void *)&map) != 0) {
        return false;
    }
    int fd = open(map->l_name, O_RDONLY | O_CLOEXEC);
    bool found = fd >= 0 && elf_symbols_import(fd, "sqlite3_create_");
    if (fd >= 0) {
        close(fd);
    }
    return found;
}

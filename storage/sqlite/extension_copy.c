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
#ifdef QUORATE_OWN_SQLITE /* otherwise the host has the same SQLite */
    atomic_store(&has_host, true);
#endif
}

bool extension_copy_is_needed(void)
{
    return dispatch_current() == LOADED_SQLITE || atomic_load(&has_host);
}

static bool read_at(int fd, void *p, size_t n, uint64_t offset)
{
    return pread(fd, p, n, (off_t)offset) == (ssize_t)n;
}

static bool protect_table(int fd, const ElfW(Shdr) * table)
{
    ElfW(Sym) symbol;

    for (uint64_t at = table->sh_offset; at < table->sh_offset + table->sh_size; at += sizeof symbol) {
        if (!read_at(fd, &symbol, sizeof symbol, at)) {
            return false;
        }
        if (symbol.st_shndx == SHN_UNDEF || ELF64_ST_BIND(symbol.st_info) != STB_GLOBAL) {
            continue;
        }
        symbol.st_other |= STV_PROTECTED;
        if (pwrite(fd, &symbol, sizeof symbol, (off_t)at) != (ssize_t)sizeof symbol) {
            return false;
        }
    }
    return true;
}

/* Makes the symbols that the library in FD defines protected, as the linker's -Bsymbolic would. RTLD_DEEPBIND
 * would also bypass the host's malloc(). */
static bool protect_symbols(int fd)
{
    ElfW(Ehdr) header;
    ElfW(Shdr) section;
    bool ok = read_at(fd, &header, sizeof header, 0);

    for (unsigned i = 0; ok && i < header.e_shnum; i++) {
        ok = read_at(fd, &section, sizeof section, header.e_shoff + i * sizeof section) &&
             (section.sh_type != SHT_DYNSYM || protect_table(fd, &section));
    }
    return ok;
}

/* Returns a file in memory with the library at PATH, or -1. */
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
    if (n == 0 && protect_symbols(to)) {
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

#include "env/machine_memory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/stack.h"
#include "env/text_file.h"

enum { NODE_THREADS = 18 /* with the default options */, LEAST_BYTES = 32 * 1024 * 1024 };

static uint64_t lower(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Reads a cgroup's memory limit. Returns UINT64_MAX if the file is missing, or says "max". */
static uint64_t read_limit(const char *path)
{
    char text[32];
    uint64_t limit = text_file_line(path, text, sizeof text) ? strtoull(text, NULL, 10) : 0;

    return limit > 0 ? limit : UINT64_MAX;
}

/* Returns the lowest memory limit of the cgroup GROUP and its parents. Skips missing cgroups, because a
 * container might see only the root of the hierarchy. */
static uint64_t lowest_limit(const char *root, const char *hierarchy, const char *group, const char *name)
{
    uint64_t limit = UINT64_MAX;
    char path[PATH_MAX];

    for (const char *end = group + strcspn(group, "\n"); end != NULL;
         end = memrchr(group, '/', (size_t)(end - group))) {
        if ((size_t)snprintf(path, sizeof path, "%s%s%.*s/%s", root, hierarchy, (int)(end - group), group,
                             name) < sizeof path) {
            limit = lower(limit, read_limit(path));
        }
    }
    return limit;
}

uint64_t machine_memory_cgroup_limit(const char *list, const char *root)
{
    static const char first[] = ":memory:", second[] = "0::";
    uint64_t limit = UINT64_MAX;
    char line[PATH_MAX];
    FILE *file = fopen(list, "re");

    if (file == NULL) {
        return limit;
    }
    while (fgets(line, sizeof line, file) != NULL) {
        char *at = strstr(line, first);

        if (strncmp(line, second, strlen(second)) == 0) {
            /* Above memory.high, the kernel stalls a process for so long that the other nodes count it as
             * down. */
            limit = lower(limit, lowest_limit(root, "", line + strlen(second), "memory.high"));
            limit = lower(limit, lowest_limit(root, "", line + strlen(second), "memory.max"));
        } else if (at != NULL) {
            limit = lower(limit, lowest_limit(root, "/memory", at + strlen(first), "memory.limit_in_bytes"));
        }
    }
    fclose(file);
    return limit;
}

/* These limits count the whole stack of each thread, although little of it is ever used. */
static uint64_t process_limit(unsigned resource)
{
    const uint64_t stacks = (uint64_t)NODE_THREADS * THREAD_STACK_BYTES;
    struct rlimit limit;

    if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) {
        return UINT64_MAX;
    }
    return limit.rlim_cur > stacks + LEAST_BYTES ? limit.rlim_cur - stacks
                                                 : lower(limit.rlim_cur, LEAST_BYTES);
}

uint64_t machine_memory_bytes(void)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    uint64_t bytes = pages > 0 ? (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) : UINT64_MAX;

    bytes = lower(bytes, lower(process_limit(RLIMIT_DATA), process_limit(RLIMIT_AS)));
    return lower(bytes, machine_memory_cgroup_limit("/proc/self/cgroup", "/sys/fs/cgroup"));
}

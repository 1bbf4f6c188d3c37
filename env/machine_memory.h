/* machine_memory: how much memory this process may use. Any thread; reads /proc and /sys. */
#ifndef QUORATE_ENV_MACHINE_MEMORY_H
#define QUORATE_ENV_MACHINE_MEMORY_H

#include <stdint.h>

/* The memory of the machine, or a limit of the process or of its cgroup if that is lower. A limit of
 * the process counts without the stacks of a node's threads. */
uint64_t machine_memory_bytes(void);
/* Returns the lowest memory limit among the cgroups (v1 or v2) that the file LIST names and their ancestors;
 * UINT64_MAX if none has a limit. LIST is normally /proc/self/cgroup, and ROOT /sys/fs/cgroup. */
uint64_t machine_memory_cgroup_limit(const char *list, const char *root);

#endif

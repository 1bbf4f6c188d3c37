/* write_memory: the memory that one write may need. Every voter and standby runs the write, so by default it
 * must fit the smallest one, also while that is down (member_memory.h).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_WRITE_MEMORY_H
#define QUORATE_CLUSTER_CONTEXT_WRITE_MEMORY_H

#include "cluster/context/context.h"

/* The option write-memory-max, or its default. Without BY_OPTION, the option can only raise the default. */
uint64_t write_memory_max(const struct context *c, bool by_option);

#endif

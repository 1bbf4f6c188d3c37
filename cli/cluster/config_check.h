/* config_check: whether a node would start with a configuration file, and with the files that it names. The
 * environment of the node is not known here, so what it may give is not missing. */
#ifndef QUORATE_CLI_CLUSTER_CONFIG_CHECK_H
#define QUORATE_CLI_CLUSTER_CONFIG_CHECK_H

#include "base/error.h"

enum { CONFIG_CHECK_MAX = 4 };

/* Returns how many reasons there are why it would not, or would do something else than it says. */
unsigned config_check(const char *path, struct error ret_reasons[CONFIG_CHECK_MAX]);

/* The sum of the memory limits, in bytes, of the node with the file at PATH and of those with a file of the
 * same name in the folders beside it. */
uint64_t config_memory_limits(const char *path, unsigned *ret_nodes);

#endif

/* small: the defaults of a node with the option `small` or `temporary`, or with little memory. Explicit
 * options override them. */
#ifndef QUORATE_NODE_OPTIONS_SMALL_H
#define QUORATE_NODE_OPTIONS_SMALL_H

#include "node/options/options.h"

/* Lowers the default sizes and limits in O if the option `small` or `temporary` is set. Errors: Q_NOMEM. */
[[nodiscard]] int small_set_options(struct options *o, struct error *e);
/* Lowers the default sizes of the caches and buffers in O to a share of MEMORY bytes. Errors: Q_NOMEM. */
[[nodiscard]] int small_fit_memory(struct options *o, uint64_t memory, struct error *e);

#endif

/* env_layer: an env on top of another one. It passes every call on, until its owner replaces functions in
 * OPS. A layer with files of its own replaces all functions that make or take a struct env_file.
 *
 * Threads: as the env below. */
#ifndef QUORATE_BASE_ENV_LAYER_H
#define QUORATE_BASE_ENV_LAYER_H

#include "base/env.h"

struct env_layer {
    struct env env; /* the env that callers use */
    struct env_ops ops;
    struct env *below;
};

/* LAYER must not move afterwards. ENV_BELOW is kept. */
void env_layer_init(struct env_layer *layer, struct env *env_below);

#endif

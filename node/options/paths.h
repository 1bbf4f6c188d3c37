/* paths: the options that name files and directories. */
#ifndef QUORATE_NODE_OPTIONS_PATHS_H
#define QUORATE_NODE_OPTIONS_PATHS_H

#include "node/options/options.h"

/* Makes the paths in O absolute, because the program may change its working directory later. */
[[nodiscard]] int paths_make_absolute(struct options *o, struct error *e);
/* True if the option http names a Unix socket directly in the data directory. The paths must be absolute. */
bool paths_has_socket_in_dir(const struct options *o);
/* After a failed start, adds advice to the error E if it concerns one of the paths in O. */
void paths_advise(const struct options *o, struct error *e);

#endif

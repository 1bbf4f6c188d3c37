/* bootstrap_options: tells whether the node's next start would bootstrap a cluster if its directory were
 * empty. The option `join` prevents that, and may be added to the configuration file while the node runs.
 *
 * Threads: loop only. A call stats the configuration file, and reads it if it has changed. */
#ifndef QUORATE_NODE_OPTIONS_BOOTSTRAP_OPTIONS_H
#define QUORATE_NODE_OPTIONS_BOOTSTRAP_OPTIONS_H

#include <sys/stat.h>

#include "node/options/options.h"

/* The owner provides the memory, which starts zeroed. The fields are private. */
struct bootstrap_options {
    struct stat file;   /* when it was last read */
    bool file_prevents; /* true if the file then prevented a bootstrap */
};

/* RUNNING has the options with which the node has started. */
bool bootstrap_options_would_bootstrap(struct bootstrap_options *b, const struct options *running);

#endif

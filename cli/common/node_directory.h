/* node_directory: opens the directory of a stopped node, plain or encrypted, with the key that the command
 * line or the environment names. */
#ifndef QUORATE_CLI_COMMON_NODE_DIRECTORY_H
#define QUORATE_CLI_COMMON_NODE_DIRECTORY_H

#include "cli/common/args.h"
#include "env/crypt/crypt_dir.h"

/* For the table of a command that calls node_directory_open(). */
#define NODE_KEY_OPTION                                                                                      \
    {                                                                                                        \
        "key-file", ARGS_TEXTS, "FILE",                                                                      \
            .help = "master key of the node's files (default: QUORATE_KEY_FILE, QUORATE_KEY or "             \
                    "QUORATE_KEY_COMMAND)"                                                                   \
    }

/* Use the env and the VFS of RET_DIR for all files of DIR, then crypt_dir_close() it. Of several --key-file
 * the first that fits is taken. Errors: those of master_key_read() and crypt_dir_open(). */
int node_directory_open(const struct args *a, struct env *env, const char *dir, enum crypt_dir_use use,
                        struct crypt_dir *ret_dir, struct error *e);

#endif

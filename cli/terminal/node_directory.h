/* node_directory: opens the directory of a stopped node, plain or encrypted, with the key that the command
 * line or the environment names. */
#ifndef QUORATE_CLI_TERMINAL_NODE_DIRECTORY_H
#define QUORATE_CLI_TERMINAL_NODE_DIRECTORY_H

#include "cli/terminal/args.h"
#include "env/crypt/crypt_dir.h"

/* The option --key-file, which a command needs if it calls node_directory_open(). */
#define NODE_KEY_OPTION                                                                                      \
    {"key-file", ARGS_TEXTS, "FILE",                                                                         \
     .help = "master key of the node's files (default: QUORATE_KEY_FILE, QUORATE_KEY or "                    \
             "QUORATE_KEY_COMMAND)"}

/* Opens DIR. Use the env and the VFS of RET_DIR for all its files, then call crypt_dir_close(). Of several
 * --key-file options, the first with a matching key is used. Errors: as master_key_read(),
 * crypt_dir_open(). */
[[nodiscard]] int node_directory_open(const struct args *a, struct env *env, const char *dir,
                                      enum crypt_dir_use use, struct crypt_dir *ret_dir, struct error *e);

#endif

/* run_command: `quorate run`, and what other commands need to use the library of clients/file. */
#ifndef QUORATE_CLI_FILE_RUN_COMMAND_H
#define QUORATE_CLI_FILE_RUN_COMMAND_H

#include <limits.h>

#include "cli/common/args.h"
#include "cli/net/endpoints.h"

/* Puts the nodes, the login, the certificates and the timeout of this command into the environment. */
int run_pass_settings(const struct args *a, const struct endpoints *endpoints, struct error *e);
int run_find_library(char ret_path[PATH_MAX], struct error *e);
/* Replaces this process with the command WORDS, a NULL-terminated list. Returns only on error. */
int run_execute(const char *const *words, struct error *e);

#endif

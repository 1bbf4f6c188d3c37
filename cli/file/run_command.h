/* run_command: `quorate run`, which runs a program with the library of clients/file, so that it can open
 * SQLite files stored in the cluster. Other commands use these helpers to set up that library. */
#ifndef QUORATE_CLI_FILE_RUN_COMMAND_H
#define QUORATE_CLI_FILE_RUN_COMMAND_H

#include <limits.h>

#include "cli/terminal/args.h"
#include "clients/c/endpoints.h"

/* Passes this command's endpoints, login, certificates and timeout to the library of clients/file, in this
 * process and its children. No secret stays in the environment. */
[[nodiscard]] int run_pass_settings(const struct args *a, const struct endpoints *endpoints, struct error *e);
[[nodiscard]] int run_find_library(char ret_path[PATH_MAX], struct error *e);
/* Replaces this process with the command WORDS, a NULL-terminated list. Returns only on error. */
[[nodiscard]] int run_execute(const char *const *words, struct error *e);

#endif

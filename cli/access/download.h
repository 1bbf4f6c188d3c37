/* download: writes a download to standard output, or to the file that the user has named. */
#ifndef QUORATE_CLI_ACCESS_DOWNLOAD_H
#define QUORATE_CLI_ACCESS_DOWNLOAD_H

#include "clients/c/transfer.h"

/* Calls transfer_receive() for standard output, also with --quiet. */
[[nodiscard]] int transfer_get(const struct transfer_config *config, uint64_t *ret_bytes, struct error *e);
/* Like transfer_get(), but replaces the file PATH atomically. A pipe or a device is written directly.
 * Errors: also those of output_path_find(). */
[[nodiscard]] int transfer_get_file(const struct transfer_config *config, const char *path,
                                    uint64_t *ret_bytes, struct error *e);
/* True if PATH is "-" or another name of standard output. The file behind it must not be replaced. */
bool transfer_names_stdout(const char *path);

#endif

/* file_origin: what a database was before its import, so that an export can return it like that. The cluster
 * stores it as the file's page PAGES_ORIGIN, with little-endian numbers and zeros after the last field:
 *
 *     u8         0xff, so that no node sends the page as text
 *     u8         the format, 1. A page of another format, or of zeros, is an unknown origin
 *     u8         1 if the database was in WAL mode
 *     u8         1 if a folder above it kept other users out
 *     u32 x 3    its permission bits, user id and group id
 *     256 x 2    the names of the user and the group, ended by NUL; empty if the id had none */
#ifndef QUORATE_CLI_FILE_FILE_ORIGIN_H
#define QUORATE_CLI_FILE_FILE_ORIGIN_H

#include "cli/common/files.h"
#include "clients/file/pages.h"

/* Describes the database PATH in RET_ORIGIN. FIRST is its first page, and leaves WAL mode, because a file of
 * the cluster has no WAL. */
[[nodiscard]] int file_origin_take(const char *path, uint8_t first[PAGES_BYTES],
                                   uint8_t ret_origin[PAGES_BYTES], struct error *e);
/* Gives FIRST, the first page of an export, the journal mode of ORIGIN. A file of unknown origin gets WAL
 * mode, which its programs have seen. */
void file_origin_set_journal_mode(const uint8_t origin[PAGES_BYTES], uint8_t first[PAGES_BYTES]);
/* Gives an export its owner and permissions. The owner is that of LINK, which the export replaces, unless
 * that is NULL; else the user of ORIGIN, if this machine has it and it is not root; else the folder's. An
 * export that cannot get its owner stays private. */
void file_origin_set_owner(const uint8_t origin[PAGES_BYTES], const struct stat *link,
                           struct files_draft *draft);

#endif

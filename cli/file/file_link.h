/* file_link: writes and removes the links of clients/file/link.h, with their marks. */
#ifndef QUORATE_CLI_FILE_FILE_LINK_H
#define QUORATE_CLI_FILE_FILE_LINK_H

#include "cli/net/client.h"

/* Makes PATH a link to the file NAME, which is created if it is new. PATH may be such a link already: one of
 * an older release, a copy, or one that was moved. Errors: Q_CONFLICT something else is at PATH, or beside
 * it. */
int file_link_make(struct client *client, const char *name, const char *path, bool *ret_is_new,
                   struct error *e);
/* Anything at PATH that is no link stays. Errors: Q_NOT_FOUND there is neither a link nor a mark. */
int file_link_remove(const char *path, struct error *e);
/* True if a program has the database PATH open in WAL mode. In other modes nothing shows that. */
bool file_link_is_in_use(const char *path);

#endif

/* history_folder: the name of the folder in which a later history of a cluster has its backups
 * (backup_place.h). Threads: any. */
#ifndef QUORATE_BACKUP_PLACE_HISTORY_FOLDER_H
#define QUORATE_BACKUP_PLACE_HISTORY_FOLDER_H

#include <string.h>

enum { HISTORY_FOLDER_DIGITS = 8 };

static inline bool history_folder_is_name(const char *name)
{
    return strlen(name) == HISTORY_FOLDER_DIGITS && strspn(name, "0123456789abcdef") == HISTORY_FOLDER_DIGITS;
}

#endif

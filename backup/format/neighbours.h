/* neighbours: the file DIR/neighbours, which lists the other histories that the backup directory held when
 * the cluster of DIR last ran. An idle cluster archives nothing, so only this shows that a later history has
 * not replaced it.
 *
 * Format: for each history a line with its folder, or with "." for the directory itself. It is never
 * encrypted. A missing file counts as empty.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_NEIGHBOURS_H
#define QUORATE_BACKUP_FORMAT_NEIGHBOURS_H

#include "base/whole_file.h"

#define NEIGHBOURS_FILE "neighbours"

void neighbours_add(struct buf *lines, const char *folder);
bool neighbours_has(const struct buf *lines, const char *folder);
/* Initializes RET_LINES, also after a failure. Errors: Q_TOO_BIG, Q_IO, Q_NOMEM. */
[[nodiscard]] int neighbours_read(struct env *env, const char *dir, struct buf *ret_lines, struct error *e);
/* Writes nothing if the file has LINES already, or if DIR is missing. Errors: Q_NO_SPACE, and those of
 * neighbours_read(). */
[[nodiscard]] int neighbours_write(struct env *env, const char *dir, const struct buf *lines,
                                   struct error *e);

#endif

/* whole_file: small files that are read and replaced as a whole, and durable directory operations. A file is
 * written under a temporary name first, so that a crash leaves the old content or the new one.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BASE_WHOLE_FILE_H
#define QUORATE_BASE_WHOLE_FILE_H

#include "base/buf.h"
#include "base/env.h"

enum { WHOLE_FILE_PATH_MAX = 4096 };

/* Builds the path DIR/NAME. Errors: Q_TOO_BIG. */
[[nodiscard]] int whole_file_path(const char *dir, const char *name, char ret_path[WHOLE_FILE_PATH_MAX],
                                  struct error *e);
/* Opens DIR/NAME, and closes it again. Errors: Q_TOO_BIG; those of env_open(). */
[[nodiscard]] int whole_file_find(struct env *env, const char *dir, const char *name, struct error *e);
/* True if DIR/NAME can be opened. */
bool whole_file_is_there(struct env *env, const char *dir, const char *name);
/* FLAGS are those of env_open(). RET_SIZE is 0 if the file is missing or cannot be opened. */
[[nodiscard]] int whole_file_size(struct env *env, const char *path, unsigned flags, uint64_t *ret_size,
                                  struct error *e);
/* Appends the whole file to RET_BYTES, within its maximum. Errors: Q_NOT_FOUND, Q_TOO_BIG, Q_NOMEM, Q_IO. */
[[nodiscard]] int whole_file_read(struct env *env, const char *path, struct buf *ret_bytes, struct error *e);
/* The halves of whole_file_write(), for a caller that writes many files: once the first is synced, the others
 * cost little. BEGIN writes the content under the temporary name; END makes it durable and renames it. END
 * and DROP close FILE. DROP removes the temporary file, and so does END after a failure. Errors: those of
 * whole_file_write(). */
[[nodiscard]] int whole_file_begin(struct env *env, const char *dir, const char *name, const void *p,
                                   size_t n, struct env_file **ret_file, struct error *e);
[[nodiscard]] int whole_file_end(struct env *env, const char *dir, const char *name, struct env_file *file,
                                 struct error *e);
void whole_file_drop(struct env *env, const char *dir, const char *name, struct env_file *file);
/* Creates or replaces DIR/NAME. The content is durable before the name exists. The caller makes the name
 * durable with env_sync_dir(DIR). After a failure nothing has changed, and no temporary file is left. Errors:
 * Q_NO_SPACE, Q_IO, Q_TOO_BIG. */
[[nodiscard]] int whole_file_write(struct env *env, const char *dir, const char *name, const void *p,
                                   size_t n, struct error *e);
/* Removes DIR/NAME, if it exists. The caller makes that durable with env_sync_dir(DIR). */
[[nodiscard]] int whole_file_remove(struct env *env, const char *dir, const char *name, struct error *e);

/* Creates the directory PATH durably; its parent must exist. Errors: those of env_make_dir() and
 * env_sync_dir(); Q_INVALID PATH is too long. */
[[nodiscard]] int dir_make(struct env *env, const char *path, struct error *e);
/* Renames DIR/FROM to DIR/TO, durably. */
[[nodiscard]] int dir_rename(struct env *env, const char *dir, const char *from, const char *to,
                             struct error *e);
/* Calls KEEP for each name in DIR, and unlinks the files for which it returns false (all files if KEEP is
 * NULL) and the temporary files that a crash left. If READS is true, unlinks nothing. KEEP must not change
 * the directory. The caller syncs the directory. Errors: Q_NOT_FOUND, Q_IO, Q_NOMEM; Q_TOO_BIG too many
 * names. */
[[nodiscard]] int dir_list(struct env *env, const char *dir, bool reads,
                           bool (*keep)(void *ctx, const char *name), void *ctx, struct error *e);

#endif

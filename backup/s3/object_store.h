/* object_store: the blocking file functions of an env for paths below a name such as s3://BUCKET/PREFIX
 * (bucket.h). It supports the operations of base/whole_file.h, but no file that changes in place:
 *
 *     open to create, write, sync    collect the content in memory
 *     rename of such a file          starts the PUT
 *     unlink                         starts the DELETE; an object that does not exist is no error
 *     sync_dir                       waits for all changes. It, or the next change, reports a failure
 *     open to read                   a GET of the whole object
 *     expect                         starts that GET early. Reading a file skips those expected before it
 *     list_dir                       a listing, page by page. A directory without objects does not exist,
 *                                    unless make_dir() has named it
 *     list_between                   the same for a range of names, if the store has shown that it sorts them
 *     lock                           excludes nothing: ops->lockless is set
 *
 * Q_IO means that the store did not serve the request, never that an object is damaged. Memory is bounded by
 * S3_AT_ONCE requests in each direction. All other functions are those of the env below.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_S3_OBJECT_STORE_H
#define QUORATE_BACKUP_S3_OBJECT_STORE_H

#include "base/env.h"

/* Sends nothing yet. NAME is copied. Errors: as s3_client_new(). */
[[nodiscard]] int object_store_open(struct env *below, const char *name, const char *credentials_file,
                                    struct env **ret_env, struct error *e);
/* From now on, each listing checks its end, which costs one more request (s3_listing.h). */
void object_store_check_listings(struct env *env);
/* As s3_client_keeps_versions(). */
bool object_store_keeps_versions(struct env *env);
/* Close its files first. Does not wait: a change that was not synced may be lost. Accepts NULL. */
void object_store_close(struct env *env);

#endif

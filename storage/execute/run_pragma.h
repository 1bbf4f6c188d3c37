/* run_pragma: PRAGMAs on the writer. A setting lasts until the end of its command. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_PRAGMA_H
#define QUORATE_STORAGE_EXECUTE_RUN_PRAGMA_H

#include "storage/execute/run.h"

/* After PRAGMA was compiled: does what SQLite cannot do. FOLLOWED: by another statement of the command.
 * ret_done: SQLite must not run it. */
int run_pragma(struct run *run, const struct authorizer_pragma *pragma, bool followed, bool *ret_done,
               struct error *e);
/* At the end of a command: sets all back to how the command found it. */
int run_pragma_restore(struct run *run, struct error *e);

#endif

/* run_pragma: PRAGMAs on the writer. A setting lasts until the end of its command. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_PRAGMA_H
#define QUORATE_STORAGE_EXECUTE_RUN_PRAGMA_H

#include "storage/execute/run.h"

/* Handles the part of a compiled PRAGMA that SQLite cannot. FOLLOWED is true if another statement of the
 * command follows. *RET_DONE is true if SQLite must not run the PRAGMA. */
[[nodiscard]] int run_pragma(struct run *run, const struct authorizer_pragma *pragma, bool followed,
                             bool *ret_done, struct error *e);
/* Restores the settings that the command has changed. Called at its end. */
[[nodiscard]] int run_pragma_restore(struct run *run, struct error *e);

#endif

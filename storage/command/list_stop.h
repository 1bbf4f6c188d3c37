/* list_stop: decides where a list of statements stops. A *list* is a command with several strings that is not
 * a transaction. As in rqlite, it continues after a string has failed. But a later string may rely on the one
 * that failed, as DROP TABLE relies on the copy before it. So after a failure, the list stops at the first
 * string that can delete or overwrite data. That string and all later ones fail with LIST_STOP_MESSAGE.
 *
 * The text of an INSERT does not show that: a conflict clause, a trigger or a virtual table may remove rows.
 * So the caller watches the rows while a string runs, and undoes it if list_stop_refuses_change() says so.
 *
 * A string with the same text as all that have failed does not stop the list: it is the next row of a bulk
 * write.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_COMMAND_LIST_STOP_H
#define QUORATE_STORAGE_COMMAND_LIST_STOP_H

#include "base/buf.h"

#define LIST_STOP_MESSAGE                                                                                    \
    "not executed, because an earlier statement has failed, and continuing could delete or overwrite data: " \
    "send independent statements in separate requests"

/* The caller provides the memory, which starts zeroed. */
struct list_stop {
    bool sees_no_rows; /* set by a caller that cannot watch the rows; each INSERT then stops the list */
    /* Private. */
    bool has_failure, has_stopped;
    struct cursor failed; /* the text of the failed strings; empty if they differ */
};

/* Records that the string SQL, which is kept, has failed. */
void list_stop_note_failure(struct list_stop *stop, struct cursor sql);
/* Records that a string has failed with LIST_STOP_MESSAGE elsewhere. */
void list_stop_end(struct list_stop *stop);
/* True if SQL, the next string of the list, must not run. */
bool list_stop_refuses(struct list_stop *stop, struct cursor sql);
/* The string SQL has deleted or updated a row, or has written to a virtual table. True if it must be undone;
 * the list has then stopped. */
bool list_stop_refuses_change(struct list_stop *stop, struct cursor sql);

#endif

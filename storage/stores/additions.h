/* additions: what a store got after the release with rules 1, whose SQL for its tables never changes. They
 * stand in the store's file behind the line "-- additions": tables, indexes, triggers and columns. Their
 * names begin with "stored_", because clients may have tables such as queue_results. It does not run SQL.
 *
 * The first call that writes by ABILITY_STORE_ADDITIONS makes them, in its transaction. A call that only
 * reads cannot: until then it sees each added table as empty, and so it uses no other addition. */
#ifndef QUORATE_STORAGE_STORES_ADDITIONS_H
#define QUORATE_STORAGE_STORES_ADDITIONS_H

#include "storage/stores/stores.h"

/* The name of the last table of ADDITIONS: if it is there, they were made. "": they have none. */
void additions_last_table(struct stores_text additions, char ret_name[STORES_NAME_MAX]);
/* Appends BODY, whose statements only read, to SQL, so that they see the tables of ADDITIONS as empty. */
void additions_put_as_empty(struct stores_text additions, struct stores_text body, struct buf *sql);

#endif

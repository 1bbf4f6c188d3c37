/* additions: the tables, indexes, triggers and columns that a store has gained since command version 1, whose
 * table definitions never change. They stand in the store's file behind the line "-- additions". Their names
 * begin with "stored_", because clients may have tables such as queue_results. This module runs no SQL.
 *
 * The first call that writes with ABILITY_STORE_ADDITIONS creates them, in its transaction. A read-only call
 * cannot create them: until they exist it sees each added table as empty, so it may use no other addition. */
#ifndef QUORATE_STORAGE_STORES_ADDITIONS_H
#define QUORATE_STORAGE_STORES_ADDITIONS_H

#include "storage/stores/stores.h"

/* The name of the last table of ADDITIONS: if it exists, the additions were created. "": they have no table.
 */
void additions_last_table(struct stores_text additions, char ret_name[STORES_NAME_MAX]);
/* Appends BODY, whose statements only read, to SQL, so that they see the tables of ADDITIONS as empty. */
void additions_put_as_empty(struct stores_text additions, struct stores_text body, struct buf *sql);

#endif

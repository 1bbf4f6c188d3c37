/* key_forms: handles keys that their text alone does not identify.
 *
 * Release 0.2 wrote dates in other forms (mongo.h). A table or namespace with such keys must keep these forms
 * in its keys, or each document would be imported a second time. Also, values that differ in MongoDB, such as
 * an $oid and a string with the same digits, may become the same key here, and so may 1.4 and 1.40 of a CSV
 * file. */
#ifndef QUORATE_CLI_IMPORT_WRITING_KEY_FORMS_H
#define QUORATE_CLI_IMPORT_WRITING_KEY_FORMS_H

#include "cli/import/records/seen.h"
#include "cli/import/writing/import.h"

/* Caches whether a column or namespace has keys with MongoDB dates as Quorate 0.2 formatted them. A zeroed
 * struct means unknown. */
struct former_keys {
    bool is_known, has;
};

/* Converts *VALUE, the key of RECORD, to the date format of release 0.2 if the existing keys in COLUMN of
 * TABLE use that format. Queries the cluster for their format only once. Errors: those of import_ask(). */
[[nodiscard]] int former_keys_of_table(struct former_keys *k, struct import *im, const char *table,
                                       const char *column, const struct record *record,
                                       const struct insert_value **value, struct error *e);
/* Converts the key *VALUE to the date format of release 0.2 if the existing keys in the import's namespace
 * use it; see former_keys_of_table(). Unless PREFIX is NULL, each key begins with PREFIX and a slash. */
[[nodiscard]] int former_keys_of_namespace(struct former_keys *k, struct import *im, const char *prefix,
                                           const struct record *record, const struct insert_value **value,
                                           struct error *e);

/* The keys seen so far in a file. A zeroed struct is empty. */
struct key_forms {
    struct seen keys, with_forms;
    uint32_t first;
};

void key_forms_close(struct key_forms *k);
/* Returns Q_INVALID if the key of RECORD, in the field NAME, collides with an earlier key of another JSON
 * type, as {"$oid":"ab"} does with "ab". With AS_TEXT, 1 and "1" are the same key. To limit memory, K
 * remembers at most a million keys; beyond half a million, only those whose type differs from the first
 * key's. A collision with an earlier key that K lacks is missed, but a second pass over the file may find
 * it. */
[[nodiscard]] int key_forms_check(struct key_forms *k, const struct record *record, const char *name,
                                  bool as_text, struct error *e);
/* Returns Q_INVALID if KEY, which comes from line LINE of a CSV file, is a number that an earlier line spells
 * in another way. NAME is its column. The same limit applies. */
[[nodiscard]] int key_forms_check_spelling(struct key_forms *k, const struct insert_value *key, uint64_t line,
                                           const char *name, struct error *e);

#endif

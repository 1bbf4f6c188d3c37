/* key_forms: keys of MongoDB whose text does not identify them.
 *
 * Release 0.2 wrote dates in other forms (mongo.h). A table or namespace that has such keys keeps these forms
 * in its keys, or each of its documents would come a second time. And values that differ for MongoDB, such as
 * an $oid and a text with its digits, may become the same key here. */
#ifndef QUORATE_CLI_IMPORT_KEY_FORMS_H
#define QUORATE_CLI_IMPORT_KEY_FORMS_H

#include "cli/import/import.h"
#include "cli/records/seen.h"

/* Whether a column or a namespace has keys of release 0.2. A zeroed one has not been asked. */
struct former_keys {
    bool is_known, has;
};

/* Sets *VALUE, a value of RECORD that goes to COLUMN of TABLE, to its former form if the column has keys of
 * that form. The cluster is asked once. Errors: those of import_ask(). */
int former_keys_of_table(struct former_keys *k, struct import *im, const char *table, const char *column,
                         const struct record *record, const struct insert_value **value, struct error *e);
/* The same for the namespace of IM. PREFIX: of its keys, before a slash; NULL: none. */
int former_keys_of_namespace(struct former_keys *k, struct import *im, const char *prefix,
                             const struct record *record, const struct insert_value **value, struct error *e);

/* The keys of a file that were met. A zeroed struct has none. */
struct key_forms {
    struct seen keys, with_forms;
    uint32_t first;
};

void key_forms_close(struct key_forms *k);
/* Q_INVALID if the field NAME of RECORD gives the key that another record has given with a value of another
 * type. AS_TEXT: 1 and "1" are one key. Memory is limited: of the first type, only half a million keys are
 * kept, and as many of all others. So two readings of a file find more than one. */
int key_forms_check(struct key_forms *k, const struct record *record, const char *name, bool as_text,
                    struct error *e);

#endif

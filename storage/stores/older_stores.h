/* older_stores: the texts that the procedures of the stores (storage/stores/stores.h) had under earlier
 * command versions. rules_N/ has those that version N + 1 changed. A heading without a body there means that
 * the version has no such procedure. */
#ifndef QUORATE_STORAGE_STORES_OLDER_STORES_H
#define QUORATE_STORAGE_STORES_OLDER_STORES_H

#include <stdint.h>

/* Returns the static text of file I among those that replace procedures under COMMAND_VERSION; NULL after the
 * last one. A later file replaces an earlier one. */
const char *older_stores_file(uint8_t command_version, unsigned i);

#endif

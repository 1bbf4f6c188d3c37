/* page_check: decides whether a database is damaged when pages fail their checksum (page_sum.h). Another
 * SQLite program that opens the file writes pages without a checksum: the sqlite3 shell, used to inspect the
 * file after a crash, checkpoints the WAL into it, and VACUUM or a statement writes pages of its own.
 *
 * Releases before COMMAND_VERSION_3 left blank pages without a checksum, including pages that are in use.
 *
 * Steps 1 and 3 pass over a page that the WAL replaces: a power cut during a checkpoint may have torn it.
 *
 *   1. A page that matches its checksum except for one bit is damaged; a page from the WAL has no checksum
 *      that could match. In an encrypted file, which no other program writes, every failing page that is not
 *      blank is damaged.
 *   2. The file is damaged unless SQLite's integrity check passes (findings.h), its rows match the saved
 *      digest, and quorate_state matches its checksum (state_sum.h).
 *   3. If only one page fails, it may hold data that step 2 does not see. It is damaged if it is the first
 *      page of a file with a WAL, or the page of quorate_state in a database that was found bad before. A
 *      repair is cheap for a node with peers, so such a node treats any other page as damaged too, unless it
 *      is blank or step 2 has verified quorate_state on it. The page of quorate_state is never damaged by
 *      this rule if it has no checksum: each checkpoint of another program leaves it so.
 *   4. Otherwise the pages get new checksums. */
#ifndef QUORATE_STORAGE_INTEGRITY_PAGE_CHECK_H
#define QUORATE_STORAGE_INTEGRITY_PAGE_CHECK_H

#include <stdint.h>

#include "storage/command/store_types.h"
#include "storage/sqlite/connection.h"

struct authorizer;

/* Reads the whole database, which no process may have open. Blocking. PLAIN is the place without a page_vfs.
 * Of CONFIG it uses DOUBTED, HAS_PEERS and SAY, which gets a log line at the start and one when checksums are
 * written. Errors: Q_CORRUPT the database is damaged; Q_MISMATCH it is not a store's; SQLite's. */
[[nodiscard]] int page_check(const struct connection_place *plain, const struct store_config *config,
                             struct error *e);

/* Step 2 alone, on DB, a new connection to PLAIN. Writes nothing. AUTHORIZER is kept until DB is closed.
 * Errors: Q_CORRUPT; SQLite's. */
[[nodiscard]] int page_check_content(sqlite3 *db, const struct connection_place *plain,
                                     struct authorizer *authorizer, struct error *e);

#define PAGE_CHECK_WAL_ADVICE                                                                                \
    "the other members have the right content; without them, restore a backup (docs/run/repair.md)"

/* Detects a WAL that has lost its end. SQLite treats a damaged frame as the end of the WAL. If a checkpoint
 * has copied later frames, the database then mixes pages of two states, each with a valid checksum. INDEX is
 * the applied index that the database shows with its WAL. Errors: Q_CORRUPT the file alone has a later
 * index. */
[[nodiscard]] int page_check_wal(const struct connection_place *plain, uint64_t index, struct error *e);

/* Pages of a file that fail their checksum. */
struct page_check_pages {
    uint64_t count, first;
    uint64_t blank;   /* how many of them have only zeros */
    uint64_t flipped; /* a page in which a single bit has changed; 0 if none was found */
};
/* Finds those pages. Writes nothing, and ignores the WAL. Errors: SQLite's. */
[[nodiscard]] int page_check_find(const struct connection_place *plain, struct page_check_pages *ret_pages,
                                  struct error *e);
/* As page_check_find(), for blank pages only. */
[[nodiscard]] int page_check_find_blank(const struct connection_place *plain, bool *ret_found,
                                        struct error *e);

#endif

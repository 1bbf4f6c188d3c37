/* restore_result: the result of the last restore test (restore_schedule.h). A node keeps it in its file
 * restore-result, and sends it to the other members. Both have this format, little-endian:
 *
 *     u8    version, 1
 *     u64   ENDED_MS, NODE, SUCCESS_MS and SUCCESS_INDEX
 *     blob  ERROR
 *     u32   CRC32C of all before it
 *
 * Threads: any; the file functions block. */
#ifndef QUORATE_BACKUP_RESTORE_RESTORE_RESULT_H
#define QUORATE_BACKUP_RESTORE_RESTORE_RESULT_H

#include "base/buf.h"
#include "base/env.h"

/* All zeros before the first test. Times are Unix times. */
struct restore_result {
    uint64_t ended_ms, node;            /* of the last test */
    char error[ERROR_TEXT_MAX];         /* "" if it succeeded */
    uint64_t success_ms, success_index; /* of the last test that succeeded: its end, and the restored index */
};

/* Initializes RET_BYTES, which the caller closes also after an error. Errors: Q_NOMEM. */
[[nodiscard]] int restore_result_encode(const struct restore_result *r, struct buf *ret_bytes,
                                        struct error *e);
/* Returns false for damaged bytes, or an unknown version. */
bool restore_result_decode(const void *p, size_t n, struct restore_result *ret_result);

/* Returns false if the node's directory DIR has no result that can be read. */
bool restore_result_load(struct env *env, const char *dir, struct restore_result *ret_result);
/* Errors: Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int restore_result_save(struct env *env, const char *dir, const struct restore_result *r,
                                      struct error *e);

#endif

#include "backup/restore/restore_result.h"

#include <string.h>

#include "base/crc32c.h"
#include "base/whole_file.h"

#define FILE_NAME "restore-result"

enum { RESULT_VERSION = 1, RESULT_BYTES_MAX = 64 + ERROR_TEXT_MAX };

int restore_result_encode(const struct restore_result *r, struct buf *ret_bytes, struct error *e)
{
    buf_init(ret_bytes, RESULT_BYTES_MAX);
    buf_put_u8(ret_bytes, RESULT_VERSION);
    buf_put_u64(ret_bytes, r->ended_ms);
    buf_put_u64(ret_bytes, r->node);
    buf_put_u64(ret_bytes, r->success_ms);
    buf_put_u64(ret_bytes, r->success_index);
    buf_put_blob(ret_bytes, r->error, strlen(r->error));
    buf_put_u32(ret_bytes, crc32c(0, ret_bytes->data, ret_bytes->len));
    return buf_check(ret_bytes, "the result of a restore test", e);
}

bool restore_result_decode(const void *p, size_t n, struct restore_result *ret_result)
{
    struct cursor c = cursor_of(p, n);
    struct restore_result r = {.ended_ms = 0};
    uint8_t version = cursor_u8(&c);

    r.ended_ms = cursor_u64(&c);
    r.node = cursor_u64(&c);
    r.success_ms = cursor_u64(&c);
    r.success_index = cursor_u64(&c);
    struct cursor error = cursor_blob(&c);
    uint32_t sum = cursor_u32(&c);
    if (c.bad || version != RESULT_VERSION || cursor_left(&error) >= sizeof r.error ||
        sum != crc32c(0, p, n - sizeof sum)) {
        return false;
    }
    memcpy(r.error, error.p, cursor_left(&error));
    *ret_result = r;
    return true;
}

bool restore_result_load(struct env *env, const char *dir, struct restore_result *ret_result)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct buf bytes = {.max = RESULT_BYTES_MAX};
    struct error ignored;
    bool found = whole_file_path(dir, FILE_NAME, path, &ignored) == 0 &&
                 whole_file_read(env, path, &bytes, &ignored) == 0 &&
                 restore_result_decode(bytes.data, bytes.len, ret_result);

    buf_close(&bytes);
    return found;
}

int restore_result_save(struct env *env, const char *dir, const struct restore_result *r, struct error *e)
{
    struct buf bytes;
    int rv = restore_result_encode(r, &bytes, e);

    if (rv == 0) {
        rv = whole_file_write(env, dir, FILE_NAME, bytes.data, bytes.len, e);
    }
    buf_close(&bytes);
    TRY(rv);
    return env_sync_dir(env, dir, e);
}

#include "cluster/directory/cluster_info.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/whole_file.h"
#include "storage/command/instruction_limit.h"
#include "storage/engine/store.h"

/* The default instruction limit is omitted, so the text equals that of releases without a limit. */
void cluster_semantics(bool foreign_keys, uint64_t instructions_max, char ret_text[CLUSTER_SEMANTICS_MAX])
{
    int n = snprintf(ret_text, CLUSTER_SEMANTICS_MAX, "foreign-keys=%s", foreign_keys ? "on" : "off");

    if (instructions_max != 0 && instructions_max != STORE_INSTRUCTIONS_DEFAULT) {
        snprintf(ret_text + n, CLUSTER_SEMANTICS_MAX - (size_t)n, ",sql-instructions=%" PRIu64,
                 instructions_max);
    }
}

void cluster_semantics_read(const char *text, bool *ret_foreign_keys, uint64_t *ret_instructions_max)
{
    static const char option[] = "sql-instructions=";
    const char *instructions = strstr(text, option);

    *ret_foreign_keys = strstr(text, "foreign-keys=on") != NULL;
    *ret_instructions_max = instructions != NULL ? strtoull(instructions + strlen(option), NULL, 10) : 0;
}

const char *cluster_semantics_differ(const char *one, const char *other, char ret_one[CLUSTER_SEMANTICS_MAX],
                                     char ret_other[CLUSTER_SEMANTICS_MAX])
{
    const char *const texts[] = {one, other};
    char *const ret[] = {ret_one, ret_other};
    uint64_t instructions[2];
    bool foreign_keys[2];

    for (unsigned i = 0; i < 2; i++) {
        cluster_semantics_read(texts[i], &foreign_keys[i], &instructions[i]);
        instructions[i] = instructions[i] != 0 ? instructions[i] : STORE_INSTRUCTIONS_DEFAULT;
    }
    for (unsigned i = 0; i < 2; i++) {
        int n = 0;
        if (foreign_keys[0] != foreign_keys[1]) {
            n = snprintf(ret[i], CLUSTER_SEMANTICS_MAX, "foreign-keys=%s", foreign_keys[i] ? "on" : "off");
        }
        if (instructions[0] != instructions[1]) {
            n += snprintf(ret[i] + n, CLUSTER_SEMANTICS_MAX - (size_t)n, "%ssql-instructions=%" PRIu64,
                          n > 0 ? "," : "", instructions[i]);
        }
        if (n == 0) { /* the texts differ in an option that this release does not know */
            snprintf(ret[i], CLUSTER_SEMANTICS_MAX, "%s", texts[i]);
        }
    }
    if (foreign_keys[0] != foreign_keys[1]) {
        return "; on the running cluster, set PRAGMA " FOREIGN_KEYS_DEFAULT_PRAGMA;
    }
    return instructions[0] != instructions[1]
               ? "; on the running cluster, set PRAGMA " INSTRUCTION_LIMIT_PRAGMA
               : "";
}

static int by_id(const void *a, const void *b)
{
    const struct peers_member *const *x = a, *const *y = b;
    return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

int cluster_id_make(const char *name, const struct peers_member *members, unsigned count,
                    const char *semantics, const uint8_t origin[CLUSTER_ORIGIN_BYTES],
                    uint8_t ret_id[CLUSTER_ID_BYTES], struct error *e)
{
    const struct peers_member *sorted[PEERS_MAX];
    uint8_t hash[SHA256_DIGEST_LENGTH];
    struct buf text;

    assert(count <= PEERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        sorted[i] = &members[i];
    }
    qsort(sorted, count, sizeof(void *), by_id);
    buf_init(&text, (size_t)1024 * 1024);
    buf_printf(&text, "quorate cluster\n%zu:%s\n%zu:%s\n", strlen(name), name, strlen(semantics), semantics);
    for (unsigned i = 0; i < count; i++) {
        buf_printf(&text, "%" PRIu64 "=%s\n", sorted[i]->id, sorted[i]->address);
    }
    if (!is_all_zero(origin, CLUSTER_ORIGIN_BYTES)) {
        buf_printf(&text, "restored from\n");
        buf_put_bytes(&text, origin, CLUSTER_ORIGIN_BYTES);
    }
    int rv = buf_check(&text, "the names that make the cluster id", e);
    if (rv == 0 && SHA256(text.data, text.len, hash) == NULL) {
        rv = error_set(e, Q_NOMEM, "out of memory for the cluster id");
    }
    buf_close(&text);
    if (rv == 0) {
        memcpy(ret_id, hash, CLUSTER_ID_BYTES);
    }
    return rv;
}

/* ---- the file ---- */

enum { FILE_MAX = 1024 };

static const char file_name[] = "charter";
static const char file_magic[8] = {'Q', 'R', 'T', 'C', 'H', 'A', 'R', '1'};

/* Reads a blob as a string. Returns false if it is too long, or contains a zero byte. */
static bool take_text(struct cursor *c, char *to, size_t size)
{
    struct cursor text = cursor_blob(c);
    size_t n = cursor_left(&text);

    if (c->bad || n >= size || memchr(text.p, 0, n) != NULL) {
        return false;
    }
    memcpy(to, text.p, n);
    to[n] = '\0';
    return true;
}

static int cluster_info_decode(const uint8_t *p, size_t n, struct cluster_info *ret_cluster_info,
                               struct error *e)
{
    struct cursor c = cursor_of(p, n), crc = cursor_of(n >= 4 ? p + n - 4 : p, n >= 4 ? 4 : 0);
    struct cluster_info found;
    const uint8_t *magic = cursor_bytes(&c, sizeof file_magic);

    if (c.bad || memcmp(magic, file_magic, sizeof file_magic) != 0 ||
        cursor_u32(&crc) != crc32c(0, p, n - 4)) {
        return error_set(e, Q_CORRUPT, "its beginning or its checksum is wrong");
    }
    if (!take_text(&c, found.name, sizeof found.name) ||
        !take_text(&c, found.semantics, sizeof found.semantics) || cursor_left(&c) != 4) {
        return error_set(e, Q_CORRUPT, "its content is not valid");
    }
    *ret_cluster_info = found;
    return 0;
}

int cluster_info_load(struct env *env, const char *dir, struct cluster_info *ret_cluster_info,
                      struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct buf b = {.max = FILE_MAX};

    TRY(whole_file_path(dir, file_name, path, e));
    int rv = whole_file_read(env, path, &b, e);
    if (rv == Q_TOO_BIG) {
        rv = error_set(e, Q_CORRUPT, "%s: it is too large", path);
    } else if (rv == 0 && cluster_info_decode(b.data, b.len, ret_cluster_info, e) != 0) {
        rv = error_wrap(e, "%s", path);
    }
    buf_close(&b);
    return rv;
}

int cluster_info_save(struct env *env, const char *dir, const struct cluster_info *cluster_info,
                      struct error *e)
{
    struct buf b;

    buf_init(&b, FILE_MAX);
    buf_put_bytes(&b, file_magic, sizeof file_magic);
    buf_put_blob(&b, cluster_info->name, strlen(cluster_info->name));
    buf_put_blob(&b, cluster_info->semantics, strlen(cluster_info->semantics));
    if (b.failed == Q_OK) {
        buf_put_u32(&b, crc32c(0, b.data, b.len));
    }
    int rv = buf_check(&b, "the name and settings of the cluster", e);
    if (rv == 0) {
        rv = whole_file_write(env, dir, file_name, b.data, b.len, e);
    }
    buf_close(&b);
    TRY(rv);
    return env_sync_dir(env, dir, e);
}

#include "env/crypt/file_survey.h"

#include <fnmatch.h>
#include <string.h>

#include "base/shorten.h"
#include "base/whole_file.h"

enum { PATHS_MAX = 64 * 1024 * 1024 };

int file_identify(struct env *env, struct keyring *ring, const char *path, struct file_identity *ret_identity,
                  struct error *e)
{
    const struct node_file *known = node_files_find(path);
    bool of_sqlite = known->renewal == RENEW_DATABASE || known->renewal == RENEW_TEMPORARY;
    uint8_t bytes[BLOCK_HEADER_BYTES] = {0};
    struct block_header_reading found;
    struct env_file *file;
    size_t n = 0;

    TRY(env_open(env, path, of_sqlite ? ENV_DATABASE : 0, &file, e));
    int rv =
        env_read(env, file, 0, bytes, known->shape == FILE_SEALED ? FILE_HEADER_BYTES : sizeof bytes, &n, e);
    env_close(env, file);
    if (rv == 0) {
        rv = block_header_read(ring, bytes, n, &found, e);
    }
    if (rv == 0) {
        *ret_identity = found.identity;
    }
    explicit_bzero(&found, sizeof found);
    return rv;
}

/* True if the file PATH has only an unfinished encryption header, because power was lost between the first
 * write and the header's sync. */
static bool is_unfinished(const struct file_survey *s, const char *path)
{
    uint8_t bytes[BLOCK_HEADER_BYTES + 1];
    struct env_file *file;
    size_t n = 0;

    if (node_files_find(path)->shape == FILE_SEALED ||
        env_open(s->env, path, ENV_DATABASE, &file, NULL) != 0) {
        return false;
    }
    int rv = env_read(s->env, file, 0, bytes, sizeof bytes, &n, NULL);
    env_close(s->env, file);
    return rv == 0 && n > 0 && n <= BLOCK_HEADER_BYTES && bytes[0] == 0;
}

static bool is_stale(const struct file_survey *s, const struct file_identity *file)
{
    bool encrypted = file->kind == FILE_ENCRYPTED;

    if (s->keys.state == KEYRING_DECRYPTING) {
        return encrypted;
    }
    return file->kind == FILE_PLAIN ||
           (encrypted && file->header.key_number != s->keys.key[s->keys.keys - 1].number);
}

static void count_file(struct file_survey *s, const struct file_identity *file)
{
    s->plain += file->kind == FILE_PLAIN;
    for (unsigned i = 0; file->kind == FILE_ENCRYPTED && i < s->keys.keys; i++) {
        s->named[i] = s->named[i] || s->keys.key[i].number == file->header.key_number;
    }
}

static void note_stale(struct file_survey *s, const char *path, enum file_renewal renewal, bool is_plain)
{
    s->stale++;
    if (renewal == RENEW_SNAPSHOT) {
        s->stale_snapshots = true;
    } else if (renewal == RENEW_TEMPORARY) {
        return;
    } else if (is_plain && s->keys.state == KEYRING_ENCRYPTED) {
        error_set(&s->obstacle, Q_CORRUPT,
                  "%s is not encrypted, and the node has not written it so: move it out of the directory",
                  path);
    } else if (renewal == RENEW_DATABASE) {
        s->stale_database = true;
    } else if (!s->at_start || strstr(strrchr(path, '/'), "/db.sqlite") == NULL) {
        buf_put_bytes(&s->to_copy, path, strlen(path) + 1);
    }
}

/* Reports FOLDER, which `quorate setup` has left behind, if it may contain unencrypted data. The node cannot
 * rewrite that folder: it is a separate copy of the node's data, with its own keys or none. */
static int survey_leftover(struct file_survey *s, const char *folder, struct error *e)
{
    static const char *const files[] = {"db.sqlite", "meta"};
    char path[WHOLE_FILE_PATH_MAX];
    bool may_be_plain = false;

    for (size_t i = 0; !may_be_plain && i < sizeof files / sizeof files[0]; i++) {
        struct file_identity file;
        struct error ignored;

        TRY(whole_file_path(folder, files[i], path, e));
        int rv = file_identify(s->env, NULL, path, &file, &ignored);
        /* An interrupted restore leaves files that only root can read. The node cannot inspect them, so it
         * assumes that they are unencrypted. */
        may_be_plain =
            rv == 0 ? file.kind == FILE_PLAIN : rv != Q_NOT_FOUND && fnmatch("*/restore.new", folder, 0) == 0;
    }
    if (may_be_plain) {
        s->plain++;
        s->stale++;
        error_set(&s->obstacle, Q_CONFLICT,
                  "%s has a copy of the data that the node cannot encrypt: delete that folder",
                  shorten_whole_or(folder, strrchr(folder, '/') + 1));
    }
    return 0;
}

static int survey_file(void *ctx, const char *path, enum file_renewal renewal, bool in_use, struct error *e)
{
    struct file_survey *s = ctx;
    struct file_identity file;
    struct error why;

    if (renewal == RENEW_NEVER) {
        return s->keys.state == KEYRING_DECRYPTING ? 0 : survey_leftover(s, path, e);
    }
    int rv = file_identify(s->env, s->ring, path, &file, &why);

    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : error_copy(e, &why);
    }
    if (file.kind == FILE_PLAIN && s->keys.state == KEYRING_ENCRYPTED && is_unfinished(s, path)) {
        return 0;
    }
    bool stale = is_stale(s, &file), needless = renewal == RENEW_SNAPSHOT || renewal == RENEW_TEMPORARY;
    bool is_unused = s->at_start || !in_use || (renewal == RENEW_SNAPSHOT && s->are_snapshots_dropped);
    if (stale && needless && is_unused) {
        return env_unlink(s->env, path, e);
    }
    count_file(s, &file);
    if (stale) {
        note_stale(s, path, renewal, file.kind == FILE_PLAIN);
    }
    return 0;
}

int file_survey_add(struct file_survey *s, bool chunks, struct error *e)
{
    const struct node_files_walk walk = {
        .env = s->env, .chunks = chunks, .syncs = s->syncs, .each = survey_file, .ctx = s};

    if (s->keys.keys == 0) {
        keyring_summary(s->ring, &s->keys);
        buf_init(&s->to_copy, PATHS_MAX);
    }
    TRY(node_files_walk(&walk, s->dir, e));
    return buf_check(&s->to_copy, "the list of files that get a new key", e);
}

void file_survey_reset(struct file_survey *s)
{
    buf_close(&s->to_copy);
    *s = (struct file_survey){.env = s->env,
                              .ring = s->ring,
                              .dir = s->dir,
                              .at_start = s->at_start,
                              .syncs = s->syncs,
                              .are_snapshots_dropped = s->are_snapshots_dropped};
}

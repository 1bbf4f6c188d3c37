#include "cli/backup/restore.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/whole_file.h"
#include "cli/common/clock.h"
#include "cli/common/input.h"
#include "cli/common/memory.h"
#include "cluster/directory/restoring.h"
#include "cluster/directory/seed.h"
#include "snapshots/backup.h"
#include "snapshots/stage.h"
#include "storage/transfer/adopt.h"

enum {
    STEP_CHUNKS = 16,
    RESULT_MAX = 64 * 1024 * 1024, /* as quorated has it */
    PATH_BYTES = 4096,
    READ_BYTES = 256 * 1024,
    DIRS_OPEN = 8,
};

/* ---- where to ---- */

/* A new file system has it. */
static const char lost_and_found[] = "lost+found";

static void on_entry(void *ctx, const char *name)
{
    if (strcmp(name, lost_and_found) != 0) {
        snprintf(ctx, 64, "%s", name);
    }
}

static int make_empty_dir(struct restore *r, struct error *e)
{
    char found[64] = "";
    int rv = dir_make(r->env, r->dir, e);

    rv = rv == 0 ? restoring_check(r->env, r->dir, e) : rv;
    rv = rv == 0 ? env_list_dir(r->env, r->dir, on_entry, found, e) : rv;
    if (rv == 0 && found[0] != 0) {
        rv = error_set(e, Q_CONFLICT,
                       "%s is not empty (%s is there): a node is restored into a directory of its own",
                       r->dir, found);
    }
    if (rv == 0) {
        rv = restoring_begin(r->env, r->dir, e);
        r->made = rv != Q_CONFLICT; /* else another restore has begun since */
    }
    return rv;
}

static bool is_in_lost_and_found(const char *path, const struct FTW *at)
{
    const char *top = path + at->base;

    for (int level = at->level; level > 1; level--) {
        top = (const char *)memrchr(path, '/', (size_t)(top - 1 - path)) + 1;
    }
    return strcspn(top, "/") == strlen(lost_and_found) &&
           strncmp(top, lost_and_found, strlen(lost_and_found)) == 0;
}

/* The mark goes last, and stays with what cannot be removed. */
static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    return at->level == 0 || strcmp(path + at->base, RESTORING_NAME) == 0 || is_in_lost_and_found(path, at)
               ? 0
               : remove(path);
}

/* The next attempt finds DIR as this one did. A walk does not follow a link, not even at its beginning. */
static void remove_made(const struct restore *r)
{
    char real[PATH_MAX];
    struct error ignored;

    if (r->made && realpath(r->dir, real) != NULL &&
        nftw(real, remove_one, DIRS_OPEN, FTW_DEPTH | FTW_PHYS) == 0) {
        restoring_end(r->env, r->dir, &ignored);
    }
}

/* ---- out of a backup ---- */

static const struct catalog_entry *restore_choose(const struct restore *r, const struct catalog *catalog,
                                                  struct error *e)
{
    uint64_t index = r->index;

    for (unsigned i = catalog->count; i > 0; i--) {
        const struct catalog_entry *entry = &catalog->entry[i - 1];
        if (index == 0 ? !entry->damaged
                       : entry->index == index && (r->term == 0 || entry->term == r->term)) {
            return entry;
        }
    }
    error_set(e, Q_NOT_FOUND,
              index == 0 ? "%s holds no backup"
                         : "%s holds no backup of index %" PRIu64 "%s (quorate backup list says which)",
              r->from, index, r->term != 0 ? " and this term" : "");
    return NULL;
}

/* Out of the chunks that are there: each is verified, and each page. */
static int assemble(struct restore *r, struct backup *backup, const struct manifest *m, struct error *e)
{
    struct stage_config config = {.env = r->env, .dir = r->dir, .store = backup->chunks};
    struct stage *stage;
    bool scanned = false;
    uint32_t chunk;
    int rv = stage_open(&config, m, &stage, e);

    if (rv != 0) {
        return rv;
    }
    while (rv == 0 && !scanned) {
        rv = stage_step(stage, STEP_CHUNKS, &scanned, e);
        progress_step(r->progress, stage->progress.chunks_reused,
                      (uint64_t)stage->progress.chunks_reused * CHUNK_BYTES, m->snapshot_bytes);
    }
    progress_end(r->progress);
    if (rv == 0 && stage_missing(stage, 0, &chunk) && !catalog_is_there(backup->catalog, m->index, m->term)) {
        rv = error_set(e, Q_NOT_FOUND, "it was pruned meanwhile: restore a newer one");
    } else if (rv == 0 && stage_missing(stage, 0, &chunk)) {
        char hex[CHUNK_HEX];
        chunk_name_text(&m->chunk[chunk], hex);
        rv = error_set(e, Q_CORRUPT,
                       "chunk %" PRIu32 " (chunks/%s) is missing or damaged: quorate backup verify says "
                       "more, and an older backup may be whole",
                       chunk, hex);
    }
    rv = rv == 0 ? stage_finish(stage, e) : rv;
    stage_close(stage);
    rv = rv == 0 ? stage_swap(r->env, r->dir, m->index, m->term, e) : rv;
    return rv == 0 ? stage_clear(r->env, r->dir, e) : rv;
}

/* RET_DIGEST: which the backup names. */
static int from_backup(struct restore *r, struct found_config *config, uint8_t ret_digest[DIGEST_BYTES],
                       struct error *e)
{
    const struct catalog_entry *entry;
    struct manifest m = {.chunks = 0};
    struct backup *backup;
    int rv = backup_open(r->env, r->from, BACKUP_READ, &backup, e);

    if (rv != 0) {
        return rv;
    }
    entry = restore_choose(r, backup->catalog, e);
    rv = entry == NULL ? (int)e->code : catalog_load(backup->catalog, entry->index, entry->term, &m, e);
    rv = rv == 0 ? make_empty_dir(r, e) : rv;
    if (rv == 0) {
        rv = assemble(r, backup, &m, e);
        rv = rv == 0 ? 0 : error_wrap(e, "backup %" PRIu64 "-%" PRIu64, m.index, m.term);
    }
    if (rv == 0) {
        memcpy(ret_digest, m.digest, DIGEST_BYTES);
        config->digest = ret_digest;
        memcpy(config->origin, m.hash, sizeof config->origin);
        snprintf(r->name, sizeof r->name, "%s", m.cluster_name);
    }
    manifest_close(&m);
    backup_close(backup);
    return rv;
}

/* ---- out of a plain file ---- */

static bool same_file(const struct stat *a, const struct stat *b)
{
    return a->st_size == b->st_size && a->st_mtim.tv_sec == b->st_mtim.tv_sec &&
           a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

/* The same file names the same cluster on each machine. */
static int hash_file(struct restore *r, uint8_t ret_hash[CLUSTER_ORIGIN_BYTES], struct error *e)
{
    EVP_MD_CTX *hash = memory_or_end(EVP_MD_CTX_new());
    uint8_t *p = memory_or_end(malloc(READ_BYTES));
    struct env_file *f = NULL;
    uint64_t at = 0;
    size_t n = READ_BYTES;
    int rv = env_open(r->env, r->from, 0, &f, e);

    done_or_end(EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1);
    for (; rv == 0 && n == READ_BYTES; at += n) {
        rv = env_read(r->env, f, at, p, READ_BYTES, &n, e);
        done_or_end(rv != 0 || EVP_DigestUpdate(hash, p, n) == 1);
    }
    done_or_end(EVP_DigestFinal_ex(hash, ret_hash, NULL) == 1);
    env_close(r->env, f);
    free(p);
    EVP_MD_CTX_free(hash);
    return rv;
}

/* Nothing is said of a file in which another program has written, and whose rows are those of the node. */
static void note_pages(struct restore *r, const struct adopt_notes *notes)
{
    char flipped[80] = "";

    if (notes->pages.flipped != 0) {
        snprintf(flipped, sizeof flipped, "; one bit of page %" PRIu64 " has flipped", notes->pages.flipped);
    }
    if (notes->differing[0] != '\0' || flipped[0] != '\0') {
        snprintf(r->note, sizeof r->note,
                 "%s was changed after a node wrote it, by another program or by damage%s. SQLite finds it "
                 "sound, and it was taken as it is. Look at these tables: %s",
                 r->from, flipped, notes->differing[0] != '\0' ? notes->differing : "(none)");
    }
}

static int from_file(struct restore *r, struct found_config *config, struct error *e)
{
    char to[PATH_BYTES];
    struct adopt_notes notes = {.differing = ""};
    struct stat before, after;
    int rv = stat(r->from, &before) == 0 ? input_check_alone(r->from, e)
                                         : error_errno(e, errno, "cannot read %s", r->from);

    rv = rv == 0 ? hash_file(r, config->origin, e) : rv;
    if (rv == 0 && (size_t)snprintf(to, sizeof to, "%s/db.sqlite", r->dir) >= sizeof to) {
        rv = error_set(e, Q_INVALID, "the directory's name is too long");
    }
    rv = rv == 0 ? make_empty_dir(r, e) : rv;
    rv = rv == 0 ? store_adopt(r->from, to, NULL, r->foreign_keys, &notes, e) : rv;
    if (rv == 0 && notes.pages.count > 0) {
        note_pages(r, &notes);
    }
    rv = rv == 0 ? input_check_alone(r->from, e) : rv;
    if (rv == 0 && (stat(r->from, &after) != 0 || !same_file(&before, &after))) {
        rv = error_set(e, Q_CONFLICT, "%s was written meanwhile: end what uses it", r->from);
    }
    snprintf(r->name, sizeof r->name, "quorate");
    return rv;
}

static int make_node(struct restore *r, struct error *e)
{
    uint8_t digest[DIGEST_BYTES];
    struct seed_notes notes = {.other_digest = false};
    struct store_position at;
    struct found_config config = {
        .notes = &notes,
        .env = r->env,
        .dir = r->dir,
        .id = r->id,
        .members = r->members,
        .count = r->count,
        .foreign_keys = r->foreign_keys,
        .instructions_max = r->instructions_max,
        .result_max = RESULT_MAX,
        .scan = r->scan,
    };
    struct stat st;

    if (stat(r->from, &st) != 0) {
        return error_set(e, Q_NOT_FOUND, "%s does not exist", r->from);
    }
    r->of_backup = S_ISDIR(st.st_mode);
    int rv = r->of_backup ? from_backup(r, &config, digest, e) : from_file(r, &config, e);
    if (r->cluster_name != NULL) {
        snprintf(r->name, sizeof r->name, "%s", r->cluster_name);
    }
    config.cluster_name = r->name;
    rv = rv == 0 ? seed_make(&config, &at, e) : rv;
    if (rv != 0) {
        return rv;
    }
    r->at_index = at.index;
    r->at_term = at.term;
    if (notes.differing[0] != '\0' && config.digest != NULL) {
        snprintf(r->note, sizeof r->note,
                 "the digest in the backup did not name the rows of %s; the rows are those of the backup, "
                 "whose chunks are sound, and the digest is right now",
                 notes.differing);
    } else if (notes.other_digest) {
        snprintf(r->note, sizeof r->note,
                 "the backup names another digest than its database; the chunks are sound");
    }
    return restoring_end(r->env, r->dir, e);
}

int restore_run(struct restore *r, struct error *e)
{
    int rv = make_node(r, e);

    if (rv != 0) {
        remove_made(r);
    }
    return rv;
}

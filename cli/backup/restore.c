#include "cli/backup/restore.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/whole_file.h"
#include "cli/common/files.h"
#include "cli/common/input.h"
#include "clients/c/memory.h"
#include "cluster/directory/restoring.h"
#include "cluster/directory/seed.h"
#include "env/crypt/file_header.h"
#include "env/machine_memory.h"
#include "storage/command/instruction_limit.h"
#include "storage/sqlite/read_meter.h"
#include "storage/transfer/adopt.h"

enum {
    PATH_BYTES = 4096,
    READ_BYTES = 256 * 1024,
    /* The page cache for checking an SQLite file has at most this many bytes, and at most a quarter of the
     * memory. */
    CACHE_MAX = 384 * 1024 * 1024,
    STEP_BYTES = 1024 * 1024, /* bytes read between two progress updates */
    /* A restore makes this many passes over an SQLite file: one copies it, and the others check its b-trees,
     * indexes, digest and blank pages. */
    FILE_READS = 5,
};

/* ---- the target directory ---- */

/* A directory with only lost+found, such as the root of a new file system, counts as empty. */
static const char lost_and_found[] = "lost+found";

/* Stores the name of one entry of the target directory in CTX, for the error that the directory is not empty.
 * Prefers the database file, whatever the order of the listing. */
static void on_entry(void *ctx, const char *name)
{
    if (strcmp(name, lost_and_found) != 0 && strcmp(ctx, RESTORE_DATABASE_NAME) != 0) {
        snprintf(ctx, 64, "%s", name);
    }
}

static int make_empty_dir(struct restore *r, struct error *e)
{
    char found[64] = "";

    TRY(files_make_folder(r->dir, e));
    TRY(restoring_check(r->env, r->dir, e));
    TRY(env_list_dir(r->env, r->dir, on_entry, found, e));
    if (found[0] != 0) {
        return error_set(e, Q_CONFLICT,
                         "%s is not empty (%s is there): a node is restored into a directory of its own",
                         r->dir, found);
    }
    int rv = restoring_begin(r->env, r->dir, e);
    /* After Q_CONFLICT, a concurrent restore has claimed the directory, so this one must not empty it. */
    r->made = rv != Q_CONFLICT;
    return rv;
}

/* Creates and opens the empty target directory. If an encryption key is configured, no unencrypted data is
 * ever written to the directory. */
static int prepare_dir(struct restore *r, struct seed_config *config, struct error *e)
{
    int rv = make_empty_dir(r, e);

    if (r->open_dir == NULL) {
        r->files = (struct crypt_dir){.env = r->env, .below = r->env};
    } else if (rv == 0) {
        rv = r->open_dir(r->ctx, r->dir, CRYPT_DIR_NEW, &r->files, e);
    }
    r->encrypted = r->files.ring != NULL;
    config->env = r->files.env;
    config->vfs = r->files.vfs;
    return rv;
}

/* Empties the directory after a failure, so that the restore can be repeated. The mark of an unfinished
 * restore is deleted last, so it stays if anything else does. */
static void remove_made(const struct restore *r)
{
    const char *const kept[] = {RESTORING_NAME, lost_and_found, NULL};
    struct error ignored;

    if (r->made && files_empty_folder(r->dir, kept)) {
        (void)restoring_end(r->env, r->dir, &ignored);
    }
}

/* ---- from a backup ---- */

bool restore_is_of_one_backup(const struct restore_database *d)
{
    return d->at.index == d->manifest.index && d->target.before == 0 && d->target.at_ms == 0;
}

/* Computes the hash from which the new cluster's id is derived. With --at or --before, the hash depends on
 * the restored state, and not on the backup at which the log replay began. */
static void name_origin(const struct restore_database *d, uint8_t ret_origin[CLUSTER_ORIGIN_BYTES])
{
    const struct manifest *m = &d->manifest;
    struct buf text;

    if (restore_is_of_one_backup(d)) {
        memcpy(ret_origin, m->hash, CLUSTER_ORIGIN_BYTES);
        return;
    }
    buf_init(&text, PATH_BYTES);
    buf_put_bytes(&text, m->cluster_id, sizeof m->cluster_id);
    buf_put_u64(&text, d->at.index);
    buf_put_u64(&text, d->at.term);
    buf_put_bytes(&text, d->at.digest, DIGEST_BYTES);
    done_or_end(text.failed == Q_OK &&
                EVP_Digest(text.data, text.len, ret_origin, NULL, EVP_sha256(), NULL) == 1);
    buf_close(&text);
}

/* Fails if the new cluster lacks the old one's option foreign-keys, and warns if it lacks sql-instructions. A
 * restore does not copy these options from the backup, because the operator must also give them to every
 * node. AT describes the restored database. */
static int check_old_options(struct restore *r, const struct store_position *at, struct error *e)
{
    uint64_t instructions;
    bool foreign_keys;

    cluster_semantics_read(r->database->manifest.semantics, &foreign_keys, &instructions);
    if (foreign_keys && !r->foreign_keys && at->keys == KEYS_AS_OPTION) {
        return error_set(
            e, Q_INVALID,
            "the old cluster enforced foreign keys, and the new one would not: add --foreign-keys, also "
            "to the nodes' options (PRAGMA cluster_foreign_keys = off turns them off later)");
    }
    if (instructions != 0 && r->instructions_max == 0 && at->instructions == INSTRUCTIONS_AS_OPTION) {
        restore_note(r->notes,
                     "the new cluster has the default of sql-instructions: to keep the old limit, restore "
                     "again with --sql-instructions %" PRIu64,
                     instructions);
    }
    return 0;
}

static int from_backup(struct restore *r, struct seed_config *config, struct error *e)
{
    struct restore_database *d = r->database;
    TRY(prepare_dir(r, config, e));
    TRY(restore_database_make(d, r->files.env, r->files.vfs, r->dir, e));
    config->digest = d->at.digest;
    name_origin(d, config->origin);
    snprintf(r->name, sizeof r->name, "%s", d->manifest.cluster_name);
    return 0;
}

/* ---- from an SQLite file ---- */

static bool same_file(const struct stat *a, const struct stat *b)
{
    return a->st_size == b->st_size && a->st_mtim.tv_sec == b->st_mtim.tv_sec &&
           a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

static void count_read(void *ctx, uint64_t bytes)
{
    struct restore *r = ctx;

    r->read_bytes += bytes;
    if (r->read_bytes % STEP_BYTES < bytes) {
        progress_follow(&r->progress, "restoring", r->read_bytes / FILE_READS, r->file_bytes);
    }
}

/* Computes the SHA-256 of the source file. The cluster id is derived from it, so all machines that restore
 * this file get the same id. */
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
        progress_follow(&r->progress, "reading the file", at, r->file_bytes);
    }
    done_or_end(EVP_DigestFinal_ex(hash, ret_hash, NULL) == 1);
    env_close(r->env, f);
    free(p);
    EVP_MD_CTX_free(hash);
    return rv;
}

/* Fails if the SQLite file being restored was written by a node, and since then its rows have changed or a
 * bit has flipped. Any other change leaves the rows the same. */
static int check_pages(const struct restore *r, const struct adopt_notes *notes, struct error *e)
{
    char flipped[80] = "";

    if (notes->pages.flipped != 0) {
        snprintf(flipped, sizeof flipped, "; one bit of page %" PRIu64 " has flipped", notes->pages.flipped);
    }
    if (r->accepts_changes || (notes->differing[0] == '\0' && flipped[0] == '\0')) {
        return 0;
    }
    return error_set(
        e, Q_MISMATCH,
        "%s was changed after a node wrote it, by another program or by damage%s. To take it as it "
        "is, add --ignore-digests. Look at these tables: %s",
        r->from, flipped, notes->differing[0] != '\0' ? notes->differing : "(none)");
}

bool restore_is_encrypted(const char *path)
{
    uint8_t head[FILE_HEADER_BYTES];
    FILE *file = fopen(path, "rbe");
    bool encrypted = file != NULL && file_header_has_magic(head, fread(head, 1, sizeof head, file));

    if (file != NULL) {
        fclose(file);
    }
    return encrypted;
}

/* Copies the database of an encrypted node into the target directory R->dir. SQLite cannot read the original
 * in place: during a restore it decrypts with the target directory's data keys, but the original is encrypted
 * with those of the source node. */
static int copy_encrypted(const struct restore *r, char ret_copy[WHOLE_FILE_PATH_MAX], struct error *e)
{
    char path[PATH_BYTES];
    struct crypt_dir of_node = {.env = NULL};
    int rv = whole_file_path(r->dir, RESTORE_DATABASE_NAME "-source", ret_copy, e);

    snprintf(path, sizeof path, "%s", r->from);
    if (rv == 0) {
        rv = r->open_dir(r->ctx, dirname(path), CRYPT_DIR_AS_IT_IS, &of_node, e);
    }
    if (rv == 0 && of_node.ring == NULL) {
        rv = error_set(e, Q_INVALID, "%s is encrypted, and needs the file keys of its node beside it",
                       r->from);
    }
    if (rv == 0) {
        rv = files_copy_database(of_node.env, r->from, r->files.env, ret_copy, e);
    }
    crypt_dir_close(&of_node);
    return rv;
}

static int adopt_file(const struct restore *r, struct adopt_notes *ret_notes, struct error *e)
{
    char to[WHOLE_FILE_PATH_MAX], copy[WHOLE_FILE_PATH_MAX];
    bool copies = r->open_dir != NULL && restore_is_encrypted(r->from);
    uint64_t share = machine_memory_bytes() / 4;

    TRY(whole_file_path(r->dir, RESTORE_DATABASE_NAME, to, e));
    if (copies) {
        TRY(copy_encrypted(r, copy, e));
    }
    TRY(store_adopt(copies ? copy : r->from, to, r->files.vfs, r->foreign_keys,
                    share < CACHE_MAX ? share : CACHE_MAX, ret_notes, e));
    if (copies) {
        return files_delete(copy, e);
    }
    return 0;
}

static int adopt_unchanged_file(struct restore *r, struct seed_config *config, struct error *e)
{
    struct adopt_notes notes = {.differing = ""};
    struct stat before, after;

    if (stat(r->from, &before) != 0 || access(r->from, R_OK) != 0) {
        return error_errno(e, errno, "cannot read %s", r->from);
    }
    TRY(input_check_alone(r->from, e));
    r->file_bytes = (uint64_t)before.st_size;
    if (r->count > 1) {
        TRY(hash_file(r, config->origin, e));
    } else {
        /* A cluster of one node can have a random cluster id, because no other node has to derive the same
         * id. */
        env_random(r->env, config->origin, sizeof config->origin);
    }
    TRY(prepare_dir(r, config, e));
    TRY(adopt_file(r, &notes, e));
    if (notes.pages.count > 0) {
        TRY(check_pages(r, &notes, e));
    }
    if (notes.renewed[0] != '\0') {
        restore_note(
            r->notes,
            "this SQLite computes other values than %s has in stored generated columns. "
            "These tables got the new values: %s. Rebuild the full-text tables that index these columns",
            r->from, notes.renewed);
    }
    TRY(input_check_alone(r->from, e));
    if (stat(r->from, &after) != 0 || !same_file(&before, &after)) {
        return error_set(e, Q_CONFLICT, "%s was written meanwhile: end what uses it", r->from);
    }
    return 0;
}

static int from_file(struct restore *r, struct seed_config *config, struct error *e)
{
    int rv = adopt_unchanged_file(r, config, e);

    snprintf(r->name, sizeof r->name, "quorate");
    return rv;
}

static void note_digests(struct restore *r, const struct seed_notes *notes)
{
    if (notes->differing[0] != '\0' && r->database != NULL) {
        restore_note(
            r->notes,
            "the digest in the backup did not name the rows of %s; the rows are those of the backup, "
            "whose chunks are sound, and the digest is right now",
            notes->differing);
    } else if (notes->other_digest) {
        restore_note(r->notes,
                     "the backup names another digest than its database; the chunks are sound. "
                     "If another SQLite wrote it, stored generated columns may have got other values");
    }
}

static int make_node(struct restore *r, struct error *e)
{
    struct seed_notes notes = {.other_digest = false};
    struct store_position at;
    struct seed_config config = {
        /* Only a database from a backup is scanned to verify its digest. The digest of an SQLite file was
         * just computed from its content. */
        .notes = &notes,
        .dir = r->dir,
        .id = r->id,
        .members = r->members,
        .count = r->count,
        .cluster_name = r->name,
        .foreign_keys = r->foreign_keys,
        .forgets_keys = r->foreign_keys,
        .instructions_max = r->instructions_max,
        .forgets_instructions = r->instructions_max != 0,
        .result_max = RESTORE_RESULT_MAX,
        .scan = r->scan && r->database != NULL,
        /* Use the SQLite that is built into this program. All members need the same version, but their
         * machines may have different ones installed. */
        .adopts_pinned = true,
    };
    int rv = r->database != NULL ? from_backup(r, &config, e) : from_file(r, &config, e);

    if (r->cluster_name != NULL) {
        snprintf(r->name, sizeof r->name, "%s", r->cluster_name);
    }
    if (rv == 0) {
        rv = seed_make(&config, &at, e);
    }
    if (rv != 0) {
        return rv;
    }
    r->at_index = at.index;
    r->at_term = at.term;
    if (r->database != NULL) {
        TRY(check_old_options(r, &at, e));
    }
    note_digests(r, &notes);
    return restoring_end(r->env, r->dir, e);
}

int restore_run(struct restore *r, struct error *e)
{
    if (r->database == NULL) {
        read_meter_begin(count_read, r);
    }
    int rv = make_node(r, e);

    read_meter_end();
    progress_end(&r->progress);
    crypt_dir_close(&r->files);
    if (rv != 0) {
        remove_made(r);
    }
    return rv;
}

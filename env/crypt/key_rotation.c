#include "env/crypt/key_rotation.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "env/crypt/crypt_env.h"
#include "env/crypt/file_copy.h"
#include "env/crypt/file_survey.h"

enum {
    ROTATION_MAGIC = 0x524f5441,
    /* Each round scans the files, and rewrites those with outdated encryption. Rounds are this far apart
     * during a requested key rotation. */
    RUNNING_PAUSE_MS = 100,
    IDLE_PAUSE_MS = 2000, /* Scans of the files are this far apart if no key rotation was requested. */
    /* The pause before the next scan of the files is at least this many times as long as the last scan. */
    PAUSE_FACTOR = 10,
    /* Maximum number of attempts to replace a busy file with its re-encrypted or decrypted copy. */
    REPLACE_TRIES = 20,
    REPLACE_AGAIN_US = 700, /* pause between attempts to replace a busy file with its copy */
};

struct key_rotation {
    OBJECT_MAGIC;
    struct key_rotation_config config;
    struct env *env; /* the I/O interface that encrypts the node's files (crypt_env.h) */
    struct keyring *ring;
    struct key_rotation_view view;
    struct env_timer *pause, *retry;
    atomic_bool stopped;
    bool in_round;
    bool wants_key; /* True if a key rotation was requested and has not begun yet. */
    /* The random id of the running key rotation, set once its new key is added; 0 if none is running. */
    uint64_t run;

    pthread_mutex_t lock; /* serializes removing the keyring and changing its master keys */
    bool removed;         /* true once encryption is turned off and the keyring's files are deleted */

    /* The following fields describe the current pass that scans and re-encrypts the files. While WORK runs on
     * the background scan thread, only that thread may use them. */
    struct env_work work;
    bool adds_key;
    /* True if the previous scan found that the database file must be re-encrypted or decrypted. */
    bool had_stale_database;
    /* True if no work is left: no file needs re-encryption or decryption, and the keyring needs no update. */
    bool settled;
    struct file_survey survey;
    uint64_t survey_ms;
    size_t next; /* The path of the next file to copy begins at this offset in survey.to_copy. */
    struct file_copy copy;
    /* The number of attempts so far to replace the current file with its copy; above 0 while a retry is
     * pending. */
    unsigned tries;
    bool progressed;
    int rv;
    /* ERROR is from the last scan or copy. FAILURE is the first error in this pass over the files. */
    struct error error, failure;
};

/* ---- blocking functions that find out which keys the files use, and update the keyring ---- */

static int remove_keyring(struct key_rotation *r, struct error *e)
{
    pthread_mutex_lock(&r->lock);
    int rv = r->removed ? 0 : keyring_remove(r->ring, e);
    r->removed = rv == 0;
    pthread_mutex_unlock(&r->lock);
    return rv;
}

/* Drops the keys that no file uses, and updates the keyring's state. Call it only after a scan that has seen
 * every file. */
static int settle_keyring(struct key_rotation *r, struct error *e)
{
    const struct file_survey *s = &r->survey;

    if (s->keys.state == KEYRING_DECRYPTING) {
        return s->stale == 0 ? remove_keyring(r, e) : 0;
    }
    for (unsigned i = 0; i + 1 < s->keys.keys; i++) {
        if (!s->named[i]) {
            TRY(keyring_drop_key(r->ring, s->keys.key[i].number, e));
        }
    }
    return s->plain == 0 ? keyring_set_state(r->ring, KEYRING_ENCRYPTED, e) : 0;
}

/* Finds out which key each file uses. Returns Q_BUSY if the scan may have missed a file, as during a rename.
 * Snapshot chunks are never renamed, so they need no such check. They are skipped if the directory is fully
 * encrypted with a single key: none can need a new key, and a starting node avoids reading thousands of
 * headers. */
static int survey_files(struct key_rotation *r, struct error *e)
{
    struct keyring_summary keys;

    keyring_summary(r->ring, &keys);
    file_survey_reset(&r->survey);
    r->survey.syncs = keys.keys > 1 || keys.state != KEYRING_ENCRYPTED;
    r->settled = false;
    if (r->survey.syncs) {
        TRY(file_survey_add(&r->survey, true, e));
    }
    uint64_t renames = crypt_env_renames(r->env);
    TRY(file_survey_add(&r->survey, false, e));
    if (crypt_env_has_renamed(r->env, renames) || atomic_load(&r->stopped)) {
        return Q_BUSY;
    }
    /* A snapshot may still have the old, deleted database file open. A scan of the directory misses that
     * file, so its key must not be dropped yet. */
    bool is_replaced = r->had_stale_database && !r->survey.stale_database && r->run != 0;
    r->had_stale_database = r->survey.stale_database;
    if (is_replaced) {
        r->survey.stale_snapshots = true;
        return Q_BUSY;
    }
    int rv = settle_keyring(r, e);
    r->settled = rv == 0 && r->survey.stale == 0;
    return rv;
}

static void update_view(struct key_rotation *r)
{
    const struct file_survey *s = &r->survey;

    r->view.stale = s->stale;
    r->view.oldest_key_ms = 0;
    if (s->keys.state == KEYRING_DECRYPTING) {
        r->view.state = r->settled ? DISK_PLAIN : DISK_PARTLY;
    } else {
        r->view.state =
            s->plain == 0 && keyring_state(r->ring) == KEYRING_ENCRYPTED ? DISK_ENCRYPTED : DISK_PARTLY;
    }
    for (unsigned i = s->keys.keys; i > 0; i--) {
        bool in_use = s->named[i - 1] || (i == s->keys.keys && r->view.state != DISK_PLAIN);

        r->view.oldest_key_ms = in_use ? s->keys.key[i - 1].made_ms : r->view.oldest_key_ms;
    }
}

/* Returns the path of the next file to re-encrypt or decrypt, or NULL. The file `meta` is decrypted only
 * after all others. */
static const char *next_to_copy(struct key_rotation *r)
{
    const struct file_survey *s = &r->survey;
    char meta[WHOLE_FILE_PATH_MAX] = "";

    (void)whole_file_path(s->dir, "meta", meta, NULL);
    while (r->next < s->to_copy.len) {
        const char *path = (const char *)s->to_copy.data + r->next;

        r->next += strlen(path) + 1;
        if (s->keys.state != KEYRING_DECRYPTING || s->stale == 1 || strcmp(path, meta) != 0) {
            return path;
        }
    }
    return NULL;
}

/* ---- rewriting files while the node starts ---- */

static int copy_now(struct key_rotation *r, const char *path, struct error *e)
{
    int rv = file_copy_write(&r->copy, path, e);

    if (rv == 0) {
        rv = file_copy_finish(&r->copy, e);
    }
    file_copy_close(&r->copy);
    return rv;
}

/* Brings the encryption of files up to date at startup. Encrypts the file `meta` first, because releases
 * without encryption support then refuse the data directory. */
static int renew_at_start(struct key_rotation *r, struct error *e)
{
    const struct crypt_dir *d = r->config.dir;
    char meta[WHOLE_FILE_PATH_MAX];
    struct file_identity file = {.kind = FILE_EMPTY};
    int rv = whole_file_path(d->dir, "meta", meta, e);

    if (rv == 0 && keyring_state(r->ring) == KEYRING_ENCRYPTING &&
        file_identify(d->below, r->ring, meta, &file, NULL) == 0 && file.kind == FILE_PLAIN) {
        rv = copy_now(r, meta, e);
    }
    if (rv == 0 || rv == Q_NO_SPACE) {
        rv = survey_files(r, e);
    }
    for (const char *path; rv == 0 && (path = next_to_copy(r)) != NULL;) {
        rv = copy_now(r, path, e);
    }
    if ((rv == 0 || rv == Q_NO_SPACE) && r->survey.to_copy.len > 0) {
        rv = survey_files(r, e);
    }
    update_view(r);
    r->survey.at_start = false;
    return rv == Q_NO_SPACE ? 0 : rv;
}

/* ---- scanning and re-encrypting the files in the background ---- */

static struct key_rotation *rotation_of(struct env_work *work)
{
    return CAST(struct key_rotation, CONTAINER_OF(work, struct key_rotation, work), ROTATION_MAGIC);
}

static void on_scan_thread(struct key_rotation *r, void (*run)(struct env_work *),
                           void (*done)(struct env_work *))
{
    r->work = (struct env_work){.run = run, .done = done, .thread = ENV_SCAN};
    env_run(r->env, &r->work);
}

static void note_failure(struct key_rotation *r, int rv, const struct error *why)
{
    if (rv != 0 && rv != Q_BUSY && rv != Q_NOT_FOUND && r->failure.code == Q_OK) {
        r->failure = *why;
    }
}

/* Asks the node to delete its snapshots and to rewrite its database, if their encryption is outdated. These
 * files cannot simply be replaced with a copy. */
static void ask_node(struct key_rotation *r)
{
    struct error e;

    if (r->survey.stale_snapshots) {
        r->survey.are_snapshots_dropped = r->config.drop_snapshots(r->config.ctx);
    }
    if (r->survey.stale_database) {
        note_failure(r, r->config.rewrite_database(r->config.ctx, r->run, &e), &e);
    }
    note_failure(r, (int)r->survey.obstacle.code, &r->survey.obstacle);
}

static void pause_rounds(struct key_rotation *r)
{
    uint64_t ms = r->view.running ? RUNNING_PAUSE_MS : IDLE_PAUSE_MS;

    ms = ms > r->survey_ms * PAUSE_FACTOR ? ms : r->survey_ms * PAUSE_FACTOR;
    env_timer_start(r->env, r->pause, r->progressed || r->wants_key ? 0 : env_now_us(r->env) + ms * 1000);
}

static void end_round(struct key_rotation *r)
{
    r->in_round = false;
    if (r->run != 0 && r->failure.code == Q_OK) {
        ask_node(r);
    }
    if (!r->wants_key && (r->settled || r->failure.code != Q_OK)) {
        r->view.failure = r->failure;
        r->view.running = false;
        r->run = 0;
    }
    if (!r->settled || r->wants_key) {
        pause_rounds(r);
    }
    if (r->config.changed != NULL) {
        r->config.changed(r->config.ctx);
    }
}

static void copy_next(struct key_rotation *r);

static void try_to_replace(void *owner)
{
    struct key_rotation *r = CAST(struct key_rotation, owner, ROTATION_MAGIC);
    int rv = file_copy_finish(&r->copy, &r->error);

    if (rv == Q_BUSY && ++r->tries < REPLACE_TRIES) {
        env_timer_start(r->env, r->retry, env_now_us(r->env) + REPLACE_AGAIN_US);
        return;
    }
    r->tries = 0;
    r->progressed = r->progressed || rv == 0;
    note_failure(r, rv, &r->error);
    copy_next(r);
}

/* Copies the next file that needs a new key. First closes the file that was replaced before: that frees its
 * disk blocks, which is too slow for the loop's thread. */
static void copy_on_thread(struct env_work *work)
{
    struct key_rotation *r = rotation_of(work);
    const char *path = next_to_copy(r);

    file_copy_close(&r->copy);
    r->rv = path != NULL ? file_copy_write(&r->copy, path, &r->error) : Q_NOT_FOUND;
    if (r->rv != 0) {
        file_copy_close(&r->copy);
    }
}

static void on_copied(struct env_work *work)
{
    struct key_rotation *r = rotation_of(work);

    if (atomic_load(&r->stopped)) {
        file_copy_close(&r->copy);
    } else if (r->rv == 0) {
        try_to_replace(r);
    } else {
        note_failure(r, r->rv, &r->error);
        copy_next(r);
    }
}

static void copy_next(struct key_rotation *r)
{
    if (r->next < r->survey.to_copy.len || r->copy.source != NULL) {
        on_scan_thread(r, copy_on_thread, on_copied);
    } else {
        end_round(r);
    }
}

static void survey_on_thread(struct env_work *work)
{
    struct key_rotation *r = rotation_of(work);
    uint64_t began_ms = env_now_ms(r->env);

    r->rv = 0;
    if (r->adds_key && keyring_state(r->ring) != KEYRING_DECRYPTING && !atomic_load(&r->stopped)) {
        r->settled = false;
        r->survey.are_snapshots_dropped = false;
        r->rv = keyring_add_key(r->ring, &r->error);
    }
    if (r->rv == 0) {
        r->rv = survey_files(r, &r->error);
    }
    r->survey_ms = env_now_ms(r->env) - began_ms;
}

static void on_surveyed(struct env_work *work)
{
    struct key_rotation *r = rotation_of(work);

    if (atomic_load(&r->stopped)) {
        return;
    }
    if (r->adds_key) {
        env_random(r->env, &r->run, sizeof r->run);
        r->run |= 1; /* Make the random id nonzero, because 0 means that no key rotation is running. */
    }
    if (r->rv == 0) {
        update_view(r);
    }
    note_failure(r, r->rv, &r->error);
    r->next = r->failure.code == Q_OK ? 0 : r->survey.to_copy.len;
    copy_next(r);
}

static void begin_round(void *owner)
{
    struct key_rotation *r = CAST(struct key_rotation, owner, ROTATION_MAGIC);

    r->in_round = true;
    r->adds_key = r->wants_key;
    r->wants_key = r->progressed = false;
    r->failure = (struct error){.code = Q_OK};
    on_scan_thread(r, survey_on_thread, on_surveyed);
}

/* ---- public functions ---- */

int key_rotation_new(const struct key_rotation_config *config, struct key_rotation **ret_rotation,
                     struct error *e)
{
    const struct crypt_dir *d = config->dir;
    struct key_rotation *r = calloc(1, sizeof *r);

    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the rotation of keys");
    }
    r->magic = ROTATION_MAGIC;
    r->config = *config;
    r->env = d->env;
    r->ring = d->ring;
    r->survey = (struct file_survey){.env = d->below, .ring = d->ring, .dir = d->dir, .at_start = true};
    r->copy = (struct file_copy){.env = d->env, .is_cancelled = &r->stopped};
    pthread_mutex_init(&r->lock, NULL);
    r->pause = env_timer_new(r->env, begin_round, r);
    r->retry = env_timer_new(r->env, try_to_replace, r);
    int rv = r->pause != NULL && r->retry != NULL ? renew_at_start(r, e)
                                                  : error_set(e, Q_NOMEM, "out of memory for a timer");
    if (rv != 0) {
        key_rotation_stop(r);
        key_rotation_free(r);
        return rv;
    }
    *ret_rotation = r;
    return 0;
}

void key_rotation_start(struct key_rotation *r)
{
    if (!r->settled) {
        pause_rounds(r);
    }
}

void key_rotation_stop(struct key_rotation *r)
{
    if (r == NULL || atomic_exchange(&r->stopped, true)) {
        return;
    }
    env_timer_free(r->env, r->pause);
    env_timer_free(r->env, r->retry);
    if (r->tries > 0) {
        file_copy_close(&r->copy); /* discard the copy that was waiting to replace its file */
    }
}

void key_rotation_free(struct key_rotation *r)
{
    if (r == NULL) {
        return;
    }
    if (r->copy.source != NULL) {
        file_copy_close(&r->copy); /* the env shut down while a file was being copied */
    }
    file_survey_reset(&r->survey);
    pthread_mutex_destroy(&r->lock);
    r->magic = 0;
    free(r);
}

void key_rotation_begin(struct key_rotation *r)
{
    if (r->view.running || atomic_load(&r->stopped)) {
        return;
    }
    r->view.running = r->wants_key = true;
    r->view.failure = (struct error){.code = Q_OK};
    if (!r->in_round) {
        env_timer_start(r->env, r->pause, 0);
    }
}

const struct key_rotation_view *key_rotation_view(const struct key_rotation *r)
{
    return &r->view;
}

int key_rotation_set_masters(struct key_rotation *r, const struct master_keys *masters, struct error *e)
{
    pthread_mutex_lock(&r->lock);
    int rv = r->removed ? 0 : keyring_set_masters(r->ring, masters, e);
    pthread_mutex_unlock(&r->lock);
    return rv;
}

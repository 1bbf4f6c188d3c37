#include "node/credentials/encryption.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/sealed/sealed_backups.h"
#include "base/log_line.h"
#include "cluster/replica/replica.h"
#include "cluster/replica/replica_snapshots.h"
#include "cluster/replica/replica_status.h"
#include "cluster/vacuum/vacuum.h"
#include "env/crypt/key_rotation.h"
#include "storage/sqlite/vfs_layer.h"

enum { G_ENCRYPTED, G_STALE, G_KEY_TIME, G_ROTATING, ENCRYPTION_METRICS };

static const struct metric metric_table[ENCRYPTION_METRICS] = {
    [G_ENCRYPTED] = {METRIC_GAUGE, "quorate_disk_encrypted", NULL,
                     "1 if the headers of this node's files say that all are encrypted."},
    [G_STALE] =
        {METRIC_GAUGE, "quorate_disk_stale_files", NULL,
         "Files that `quorate key rotate` has yet to encrypt with the newest data key, or to decrypt."},
    [G_KEY_TIME] = {METRIC_GAUGE_MILLI, "quorate_disk_key_time_seconds", NULL,
                    "Unix time at which the oldest data key in use was made; 0: there is none."},
    [G_ROTATING] = {METRIC_GAUGE, "quorate_key_rotation_running", NULL,
                    "1 while `quorate key rotate` works on this node."},
};

static const char *const state_names[] = {
    [DISK_PLAIN] = "plain", [DISK_PARTLY] = "partly", [DISK_ENCRYPTED] = "encrypted"};

static const struct error stopping = {.code = Q_CLOSED, .text = "this node is stopping"};

struct encryption {
    struct encryption_config config;
    /* The master key that the option `key` or `key-command` gives. Unlike a key file, it is never
     * reloaded. */
    struct master_key *fixed;
    struct crypt_dir dir;
    struct key_rotation *rotation; /* ROTATION is NULL if the data directory has no keyring. */
    struct replica *replica;       /* the node's replica; NULL while the node is not running */
    struct list waiting;           /* the callers that wait for the rotation (struct rotation_wait) */
    bool has_plain_files; /* true from a start with a key until the rotation that encrypts them begins */
    struct key_rotation_view told;
    struct metric metrics[ENCRYPTION_METRICS];
};

#define say(c, ...) log_line((c)->config.log, (c)->config.ctx, __VA_ARGS__)

/* ---- reading the master keys ---- */

struct read_keys {
    struct master_key *first, *second;
};

static void free_keys(struct read_keys *keys)
{
    master_key_free(keys->first);
    master_key_free(keys->second);
}

static struct master_keys masters_of(const struct encryption *c, const struct read_keys *keys)
{
    return (struct master_keys){.key = {c->fixed != NULL ? c->fixed : keys->first, keys->second}};
}

static int read_second_key(const struct options *o, struct master_key **ret_key, struct error *e)
{
    const struct master_key_source source = {.file = options_text(o, OPTION_key_file_2)};

    if (source.file[0] == '\0' || (access(source.file, F_OK) != 0 && errno == ENOENT)) {
        return 0;
    }
    return master_key_read(&source, ret_key, e);
}

/* Reads the master keys, key-file-2 before key-file. An operator may rename key-file-2, which has the new
 * key, to key-file at any moment; reading in the opposite order could miss that key. */
static int read_keys(const struct encryption *c, struct read_keys *keys, struct error *e)
{
    const struct options *o = c->config.options;
    const struct master_key_source source = {.file = options_text(o, OPTION_key_file),
                                             .text = options_text(o, OPTION_key),
                                             .command = options_text(o, OPTION_key_command)};

    TRY(read_second_key(o, &keys->second, e));
    if (c->fixed != NULL) {
        return 0;
    }
    TRY(master_key_read(&source, &keys->first, e));
    if (keys->first == NULL && keys->second != NULL) {
        return error_set(e, Q_INVALID, "option key-file-2 needs a first key: key-file, key or key-command");
    }
    return 0;
}

/* Reloads the master keys, and updates the keyring with them. Both steps block, so this runs on a worker
 * thread. */
static int reload_keys(void *ctx, void **ret_content, struct error *e)
{
    struct encryption *c = ctx;
    struct read_keys keys = {NULL, NULL};
    int rv = read_keys(c, &keys, e);
    const struct master_keys masters = masters_of(c, &keys);

    if (rv == 0) {
        rv = key_rotation_set_masters(c->rotation, &masters, e);
    }
    free_keys(&keys);
    *ret_content = c;
    return rv;
}

static void tell_masters(void *ctx, UNUSED void *content)
{
    const struct encryption *c = ctx;
    char first[KEY_ID_TEXT], second[KEY_ID_TEXT];
    struct keyring_summary keys;

    keyring_summary(c->dir.ring, &keys);
    say(c, "master_keys_read keys=%s%s%s", key_id_text(&keys.master[0], first), keys.masters > 1 ? "," : "",
        keys.masters > 1 ? key_id_text(&keys.master[1], second) : "");
}

/* Makes the node reload the master keys when their files change, but only if the option key-file-2, the file
 * for a new key, is set. Without it, a changed key-file must not take effect at once: an operator may replace
 * that file long before the restart that should use it. */
static bool watch_keys(struct encryption *c, struct reload *reload)
{
    const char *first = options_text(c->config.options, OPTION_key_file);
    const struct reload_set set = {
        .name = "keys",
        .path = {options_text(c->config.options, OPTION_key_file_2), first[0] != '\0' ? first : NULL},
        .read = reload_keys,
        .take = tell_masters,
        .ctx = c,
    };
    void *content;

    if (set.path[0][0] == '\0') {
        return false;
    }
    reload_add(reload, &set);
    /* Read the key files again: they may have changed before the node began to watch them. */
    reload_keys(c, &content, NULL);
    return true;
}

/* ---- status, metrics and log ---- */

static const struct key_rotation_view *encryption_view(const struct encryption *c)
{
    static const struct key_rotation_view plain = {.state = DISK_PLAIN};

    return c->rotation != NULL ? key_rotation_view(c->rotation) : &plain;
}

static void set_metrics(struct encryption *c)
{
    const struct key_rotation_view *view = encryption_view(c);

    metric_set(&c->metrics[G_ENCRYPTED], view->state == DISK_ENCRYPTED);
    metric_set(&c->metrics[G_STALE], (int64_t)view->stale);
    metric_set(&c->metrics[G_KEY_TIME], (int64_t)view->oldest_key_ms);
    metric_set(&c->metrics[G_ROTATING], view->running);
}

static void end_waits(struct encryption *c, const struct error *failed)
{
    struct list *item;

    while ((item = list_pop(&c->waiting)) != NULL) {
        struct rotation_wait *wait = CONTAINER_OF(item, struct rotation_wait, link);

        wait->done(wait, failed);
    }
}

static void on_changed(void *ctx)
{
    struct encryption *c = ctx;
    const struct key_rotation_view *view = encryption_view(c);
    bool ended = c->told.running && !view->running;

    if (view->failure.code != Q_OK && (ended || view->failure.code != c->told.failure.code)) {
        say(c, "key_rotation_failed error=\"%s\"", view->failure.text);
    } else if (ended || (c->told.stale > 0 && view->stale == 0 && !view->running)) {
        say(c, "key_rotated disk=%s", state_names[view->state]);
    }
    c->told = *view;
    set_metrics(c);
    if (ended) {
        end_waits(c, view->failure.code != Q_OK ? &view->failure : NULL);
    }
}

static bool has_backup_key(const struct encryption *c)
{
    return options_text(c->config.options, OPTION_backup_key_file)[0] != '\0';
}

int encryption_rewrite_keyring(struct encryption *c, struct error *e)
{
    return c->dir.ring != NULL ? keyring_rewrite(c->dir.ring, e) : 0;
}

static bool has_option(const struct options *o, enum option option)
{
    return options_text(o, option)[0] != '\0';
}

static bool encrypts_files(const struct options *o)
{
    return options_number(o, OPTION_encrypt) != 0 &&
           (has_option(o, OPTION_key_file) || has_option(o, OPTION_key) || has_option(o, OPTION_key_command));
}

bool encryption_forbids_dumps(const struct options *o)
{
    return (encrypts_files(o) || has_option(o, OPTION_backup_key_file)) &&
           options_number(o, OPTION_backup_plain) == 0;
}

int encryption_check_backups(const struct options *o, enum error_code code, struct error *e)
{
    if (has_option(o, OPTION_backup_key_file) || !encryption_forbids_dumps(o)) {
        return 0;
    }
    return error_set(
        e, code,
        "this node encrypts its files, but has no key for backups: set backup-key-file (quorate key new "
        "FILE) and use a new directory for the backups, or set backup-plain = true");
}

void encryption_put_status(const struct encryption *c, struct json *j)
{
    const struct key_rotation_view *view = encryption_view(c);
    struct keyring_summary keys = {.masters = 0};
    char id[KEY_ID_TEXT];

    if (c->rotation != NULL && view->oldest_key_ms != 0) {
        keyring_summary(c->dir.ring, &keys);
    }
    js_put_object(j, "disk_encryption");
    js_put_string(j, "state", state_names[view->state]);
    js_put_bool(j, "encrypts", keys.masters > 0 && keys.state != KEYRING_DECRYPTING);
    js_put_array(j, "master_keys");
    for (unsigned i = 0; i < keys.masters; i++) {
        js_string(j, key_id_text(&keys.master[i], id));
    }
    js_end_array(j);
    js_put_unsigned(j, "data_keys", keys.keys);
    js_put_unsigned(j, "data_key_ms", view->oldest_key_ms);
    js_put_unsigned(j, "stale_files", view->stale);
    js_put_bool(j, "rotating", view->running);
    js_put_string(j, "error", view->failure.text);
    js_put_bool(j, "backup_key", has_backup_key(c));
    js_end_object(j);
}

/* ---- rotating the data key ---- */

static int rewrite_database(void *ctx, uint64_t run, struct error *e)
{
    return replica_rewrite(((struct encryption *)ctx)->replica, run, e);
}

static bool drop_snapshots(void *ctx)
{
    return replica_drop_snapshots(((struct encryption *)ctx)->replica);
}

int encryption_rotate(struct encryption *c, struct rotation_wait *wait, struct error *e)
{
    if (c->rotation == NULL) {
        return error_set(e, Q_CONFLICT,
                         "the files of this node are plain: restart it with the option key-file");
    }
    if (c->replica == NULL) {
        return error_copy(e, &stopping);
    }
    if (wait != NULL) {
        list_push(&c->waiting, &wait->link);
    }
    if (!encryption_view(c)->running) {
        key_rotation_begin(c->rotation);
        say(c, "key_rotation_started");
        on_changed(c);
    }
    return 0;
}

/* ---- starting and stopping the encryption ---- */

static void encryption_free(void *ctx)
{
    struct encryption *c = ctx;

    key_rotation_free(c->rotation);
    crypt_dir_close(&c->dir);
    master_key_free(c->fixed);
    free(c);
}

/* Reads the master keys when the node starts. An unavailable key may appear later, once a key service runs or
 * a disk is mounted. So it is reported as Q_IO; Q_INVALID would tell a supervisor that a restart is
 * useless. */
static int read_first_keys(const struct encryption *c, struct read_keys *keys, struct error *e)
{
    const struct options *o = c->config.options;
    int rv = read_keys(c, keys, e);
    bool only_command = options_text(o, OPTION_key_command)[0] != '\0' &&
                        options_text(o, OPTION_key_file)[0] == '\0' && options_text(o, OPTION_key)[0] == '\0';

    if (rv == Q_INVALID && (e->reason == REASON_ERRNO ? e->number != EACCES : only_command)) {
        e->code = Q_IO;
        return Q_IO;
    }
    return rv;
}

static int open_directory(struct encryption *c, struct error *e)
{
    const struct options *o = c->config.options;
    struct read_keys keys = {NULL, NULL};

    TRY(options_number(o, OPTION_backup_every) > 0 ? encryption_check_backups(o, Q_INVALID, e) : 0);
    int rv = read_first_keys(c, &keys, e);
    const struct crypt_dir_config config = {
        .env = &c->config.disk->env,
        .vfs = c->config.disk->vfs->name,
        .dir = c->config.dir,
        .masters = masters_of(c, &keys),
        .use = options_number(o, OPTION_encrypt) != 0 ? CRYPT_DIR_ENCRYPT : CRYPT_DIR_DECRYPT,
    };

    if (rv == 0) {
        rv = directory_refuse_backups(config.env, config.dir, e);
    }
    if (rv == 0) {
        rv = crypt_dir_open(&config, &c->dir, e);
    }
    if (options_text(o, OPTION_key_file)[0] == '\0') {
        c->fixed = keys.first;
        keys.first = NULL;
    }
    free_keys(&keys);
    return rv;
}

int encryption_open(const struct encryption_config *config, struct encryption **ret_encryption,
                    struct error *e)
{
    struct encryption *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for encryption");
    }
    const struct key_rotation_config rotation = {
        .dir = &c->dir,
        .rewrite_database = rewrite_database,
        .drop_snapshots = drop_snapshots,
        .changed = on_changed,
        .ctx = c,
    };
    c->config = *config;
    list_init(&c->waiting);
    memcpy(c->metrics, metric_table, sizeof metric_table);
    int rv = open_directory(c, e);
    if (rv == 0 && c->dir.ring != NULL) {
        rv = key_rotation_new(&rotation, &c->rotation, e);
    }
    if (rv != 0) {
        encryption_free(c);
        return rv;
    }
    config->disk->ended = encryption_free;
    config->disk->ended_ctx = c;
    *ret_encryption = c;
    return 0;
}

struct env *encryption_env(const struct encryption *c)
{
    return c->dir.env;
}

const char *encryption_vfs(const struct encryption *c)
{
    return c->dir.vfs;
}

bool encryption_start(struct encryption *c, struct replica *replica, struct reload *reload,
                      struct metrics *metrics)
{
    c->replica = replica;
    c->told = *encryption_view(c);
    set_metrics(c);
    metrics_register(metrics, c->metrics, ENCRYPTION_METRICS);
    if (c->told.stale > 0) {
        say(c, "key_rotation_needed disk=%s stale_files=%" PRIu64, state_names[c->told.state], c->told.stale);
    }
    if (c->rotation == NULL) {
        return false;
    }
    c->has_plain_files = c->told.state != DISK_ENCRYPTED && c->told.stale > 0 &&
                         options_number(c->config.options, OPTION_encrypt) != 0;
    key_rotation_start(c->rotation);
    return watch_keys(c, reload);
}

void encryption_tick(struct encryption *c)
{
    struct replica_status status;
    struct error ignored; /* the node stops */

    if (!c->has_plain_files || c->replica == NULL) {
        return;
    }
    replica_status(c->replica, &status);
    if (status.ready) {
        c->has_plain_files = false;
        (void)encryption_rotate(c, NULL, &ignored);
    }
}

void encryption_stop(struct encryption *c)
{
    if (c != NULL) {
        key_rotation_stop(c->rotation);
        c->replica = NULL;
        end_waits(c, &stopping);
    }
}

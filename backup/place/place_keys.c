#include "backup/place/place_keys.h"

#include <assert.h>
#include <stdlib.h>

#include "backup/sealed/backup_keys.h"
#include "backup/sealed/sealed_backups.h"

struct opened {
    struct backup_place *place;
    struct backup_keys *keys;
};

/* The caller zeroes O, and closes it also after an error. */
static int open_keys(const struct place_keys *p, const char *dir, struct opened *o, struct error *e)
{
    struct backup_place_config config = p->config;

    assert(config.as_stored);
    config.dir = dir;
    TRY(backup_place_open(&config, BACKUP_READ, &o->place, e));
    o->keys = calloc(1, sizeof *o->keys);
    if (o->keys == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the keys of backups");
    }
    TRY(backup_keys_init(o->keys, o->place->env, o->place->dir, e));
    return backup_keys_list(o->keys, e);
}

static void close_keys(struct opened *o)
{
    if (o->keys != NULL) {
        backup_keys_close(o->keys);
        free(o->keys);
    }
    backup_place_close(o->place);
}

static int tell_keyrings(const struct place_keys *p, const struct backup_keys *keys, struct error *e)
{
    struct keyring_summary summary;

    for (unsigned i = 0; i < keys->count; i++) {
        TRY(backup_keys_inspect(keys, keys->entry[i].number, &summary, e));
        p->keyring(p->ctx, &summary);
    }
    return 0;
}

static int inspect_backups(const struct place_keys *p, struct backup_keys *keys, const char *key_file,
                           struct error *e)
{
    struct master_key *key = NULL;

    TRY(master_key_read(&(struct master_key_source){.file = key_file}, &key, e));
    int rv = key != NULL ? backup_keys_open(keys, &(struct master_keys){{key}}, e) : 0;
    master_key_free(key);
    TRY(rv);
    return tell_keyrings(p, keys, e);
}

/* For a node's directory, or backups without keyrings. */
static int inspect_other(const struct place_keys *p, const struct backup_place *place, bool *ret_is_node,
                         struct error *e)
{
    struct keyring_summary summary;
    enum directory_kind kind;
    int rv = keyring_inspect(&(struct keyring_path){.env = place->env, .dir = place->dir}, &summary, e);

    if (rv == 0) {
        p->keyring(p->ctx, &summary);
        *ret_is_node = true;
        return 0;
    }
    if (rv == Q_CORRUPT || rv == Q_MISMATCH) {
        return rv;
    }
    TRY(directory_kind(place->env, place->dir, &kind, e));
    if (kind == DIRECTORY_SEALED_BACKUPS || kind == DIRECTORY_ENCRYPTED_NODE) {
        return error_set(e, Q_CORRUPT, "%s is encrypted, but %s/keys cannot be read: put it back", place->dir,
                         place->dir);
    }
    *ret_is_node = kind == DIRECTORY_PLAIN_NODE;
    return kind != DIRECTORY_EMPTY
               ? 0
               : error_set(e, Q_NOT_FOUND, "%s holds neither a node nor backups", place->dir);
}

int place_keys_inspect(const struct place_keys *p, const char *key_file, bool *ret_is_node, struct error *e)
{
    struct opened o = {};
    int rv = open_keys(p, p->config.dir, &o, e);

    *ret_is_node = false;
    if (rv == 0) {
        rv = o.keys->count > 0 ? inspect_backups(p, o.keys, key_file, e)
                               : inspect_other(p, o.place, ret_is_node, e);
    }
    close_keys(&o);
    return rv;
}

struct change {
    const struct place_keys *place;
    struct master_key *old, *fresh;
    bool keeps_old;
    unsigned changed, failed; /* histories */
    struct error first_failure;
};

/* A failure is only recorded, so that the other folders are still changed: an old folder may need a key that
 * is lost. */
static void change_history(void *ctx, const char *dir, const struct manifest *)
{
    struct change *c = ctx;
    struct opened o = {};
    struct error e;
    int rv = open_keys(c->place, dir, &o, &e);

    if (rv == 0 && o.keys->count > 0) {
        rv = backup_keys_change(o.keys, c->old, c->fresh, c->keeps_old, &e);
        c->changed += rv == 0;
    }
    if (rv == 0) {
        rv = tell_keyrings(c->place, o.keys, &e);
    }
    if (rv != 0 && c->failed++ == 0) {
        c->first_failure = e;
    } else if (rv != 0) {
        c->place->failure(c->place->ctx, &e);
    }
    close_keys(&o);
}

static int change_histories(struct change *c, const char *fresh_file, struct error *e)
{
    const struct backup_place_config *config = &c->place->config;

    TRY(master_key_read(&(struct master_key_source){.file = config->key_file}, &c->old, e));
    TRY(master_key_read(&(struct master_key_source){.file = fresh_file}, &c->fresh, e));
    TRY(backup_place_list_folders(config, change_history, c, e));
    change_history(c, config->dir, NULL);
    if (c->failed > 0 && c->changed > 0) {
        error_wrap(&c->first_failure, "only %u of %u histories have the new key", c->changed,
                   c->changed + c->failed);
    }
    if (c->failed > 0) {
        return error_copy(e, &c->first_failure);
    }
    if (c->changed == 0) {
        return error_set(e, Q_NOT_FOUND,
                         "%s holds no encrypted backups; the key of a node is changed with key-file-2",
                         config->dir);
    }
    return 0;
}

int place_keys_change(const struct place_keys *p, const char *fresh_file, bool keeps_old, struct error *e)
{
    struct change c = {.place = p, .keeps_old = keeps_old};
    int rv = change_histories(&c, fresh_file, e);

    master_key_free(c.old);
    master_key_free(c.fresh);
    return rv;
}

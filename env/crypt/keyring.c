#include "env/crypt/keyring.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/whole_file.h"

enum { COPIES = 2, COPY_NAME_MAX = 64 };

/* An open keyring. It holds secrets, so it is allocated with key_memory_new(). */
struct keyring {
    /* This mutex is held while the keyring changes, and guards its new content, `next`. */
    pthread_mutex_t change_lock;
    /* Writing the current content, `now`, needs both mutexes; reading it needs either one. */
    pthread_mutex_t read_lock;
    struct keyring_content now, next;
    bool is_removed; /* by keyring_remove(); guarded by `change_lock` */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    char name[COPIES][COPY_NAME_MAX];
};

static void copy_name(const struct keyring_path *path, unsigned copy, char ret_name[COPY_NAME_MAX])
{
    snprintf(ret_name, COPY_NAME_MAX, "%s%s", path->name != NULL ? path->name : "keys", copy > 0 ? ".2" : "");
}

/* ---- reading the files ---- */

struct copy {
    struct buf bytes;
    struct keyring_summary summary;
    struct error failure; /* why this copy of the keyring is unusable; Q_OK if it is intact */
};

static void read_copy(const struct keyring_path *path, unsigned copy, struct copy *ret_copy)
{
    char name[COPY_NAME_MAX], file[WHOLE_FILE_PATH_MAX];
    struct error *e = &ret_copy->failure;

    *ret_copy = (struct copy){.failure.code = Q_OK};
    buf_init(&ret_copy->bytes, KEYRING_FILE_MAX);
    copy_name(path, copy, name);
    if (whole_file_path(path->dir, name, file, e) != 0) {
        return;
    }
    int rv = whole_file_read(path->env, file, &ret_copy->bytes, e);
    if (rv == Q_TOO_BIG) {
        error_set(e, Q_CORRUPT, "%s: it is longer than any keyring", file);
    } else if (rv == 0 && keyring_format_summary(ret_copy->bytes.data, ret_copy->bytes.len,
                                                 &ret_copy->summary, e) != 0) {
        error_wrap(e, "%s", file);
    }
}

/* The keyring is stored twice. Returns true if the result of reading COPY allows using the other copy: COPY
 * is intact, missing, damaged or unreadable. Returns false for other errors, such as the format of a newer
 * release. */
static bool is_replaceable(const struct copy *copy)
{
    enum error_code code = copy->failure.code;

    return code == Q_OK || code == Q_NOT_FOUND || code == Q_CORRUPT || code == Q_IO;
}

/* Returns the index of the keyring's copy to use. If the keyring cannot be opened, returns the index of the
 * copy whose error is to be reported. */
static unsigned choose_copy(const struct copy copy[COPIES])
{
    enum error_code first = copy[0].failure.code, second = copy[1].failure.code;

    if (!is_replaceable(&copy[0]) || !is_replaceable(&copy[1])) {
        return is_replaceable(&copy[0]) ? 1 : 0;
    }
    if (first == Q_OK) {
        return second == Q_OK && copy[1].summary.generation > copy[0].summary.generation ? 1 : 0;
    }
    return second == Q_OK || first == Q_NOT_FOUND ? 1 : 0;
}

/* Reads the newest intact copy of the keyring. The caller frees ret_copy->bytes, even after a failure. */
static int read_newest(const struct keyring_path *path, struct copy *ret_copy, struct error *e)
{
    struct copy copy[COPIES];

    read_copy(path, 0, &copy[0]);
    read_copy(path, 1, &copy[1]);
    unsigned chosen = choose_copy(copy);
    struct copy *other = &copy[1 - chosen];
    *ret_copy = copy[chosen];
    ret_copy->summary.needs_repair =
        other->failure.code != Q_OK || other->summary.generation != ret_copy->summary.generation;
    buf_close(&other->bytes);
    if (ret_copy->failure.code == Q_CORRUPT) {
        error_append(&ret_copy->failure, ", and it has no intact copy: nothing was changed");
    }
    return ret_copy->failure.code == Q_OK ? 0 : error_copy(e, &ret_copy->failure);
}

int keyring_inspect(const struct keyring_path *path, struct keyring_summary *ret_summary, struct error *e)
{
    struct copy copy;
    int rv = read_newest(path, &copy, e);

    if (rv == 0) {
        *ret_summary = copy.summary;
    }
    buf_close(&copy.bytes);
    return rv;
}

/* ---- master keys ---- */

static bool has_master(const struct keyring_summary *s, const struct master_key *key)
{
    for (unsigned i = 0; i < s->masters; i++) {
        if (key_id_equal(&s->master[i], &key->id)) {
            return true;
        }
    }
    return false;
}

int keyring_check_masters(const struct keyring_summary *s, const struct master_keys *masters, const char *dir,
                          struct error *e)
{
    char id[KEY_ID_TEXT];
    bool any = false;

    for (unsigned i = 0; i < KEYRING_MASTERS_MAX; i++) {
        if (masters->key[i] != NULL && has_master(s, masters->key[i])) {
            return 0;
        }
    }
    error_set(e, Q_DENIED, "the data in %s is encrypted and needs key %s", dir,
              key_id_text(&s->master[0], id));
    if (s->masters > 1) {
        error_append(e, " or %s", key_id_text(&s->master[1], id));
    }
    for (unsigned i = 0; i < KEYRING_MASTERS_MAX; i++) {
        const struct master_key *key = masters->key[i];

        if (key != NULL) {
            error_append(e, "%s %s has %s", any ? " and" : ", but", key->origin, key_id_text(&key->id, id));
            any = true;
        }
    }
    error_append(e, "%s: nothing was changed", any ? "" : ", but no key is given");
    return Q_DENIED;
}

/* Encrypts the keyring's new content for the master keys MASTERS. Replaces `ring_key`, which encrypts the
 * other keys, because the holder of a removed master key may know it. */
static int seal_for(struct keyring *ring, const struct master_keys *masters, struct error *e)
{
    struct keyring_content *next = &ring->next;

    next->summary.masters = 0;
    env_random(ring->env, next->ring_key, sizeof next->ring_key);
    for (unsigned i = 0; i < KEYRING_MASTERS_MAX; i++) {
        if (masters->key[i] != NULL && !has_master(&next->summary, masters->key[i])) {
            TRY(keyring_format_add_master(ring->env, next, masters->key[i], e));
        }
    }
    return next->summary.masters == 0 ? error_set(e, Q_INVALID, "a keyring needs a master key") : 0;
}

static bool have_same_masters(const struct keyring_summary *a, const struct keyring_summary *b)
{
    return a->masters == b->masters && memcmp(a->master, b->master, a->masters * sizeof *a->master) == 0;
}

/* ---- changes ---- */

static struct keyring_content *begin_change(struct keyring *ring)
{
    pthread_mutex_lock(&ring->change_lock);
    ring->next = ring->now;
    return &ring->next;
}

static int write_copies(struct keyring *ring, struct error *e)
{
    struct buf bytes;

    buf_init(&bytes, KEYRING_FILE_MAX);
    int rv = keyring_format_encode(ring->env, &ring->next, &bytes, e);
    for (unsigned i = 0; rv == 0 && i < COPIES; i++) {
        rv = whole_file_write(ring->env, ring->dir, ring->name[i], bytes.data, bytes.len, e);
    }
    buf_close(&bytes);
    if (rv != 0) {
        return rv;
    }
    return env_sync_dir(ring->env, ring->dir, e);
}

/* Writes the keyring's new content, and makes it current. After a failure the keyring's two files may already
 * hold the new content; the next change overwrites them. */
static int store_next(struct keyring *ring, struct error *e)
{
    ring->next.summary.generation++;
    int rv = write_copies(ring, e);

    pthread_mutex_lock(&ring->read_lock);
    if (rv == 0) {
        ring->now = ring->next;
    }
    ring->now.summary.generation = ring->next.summary.generation;
    ring->now.summary.needs_repair = rv != 0;
    pthread_mutex_unlock(&ring->read_lock);
    return rv;
}

/* Ends a change of the keyring: stores the new content if necessary, and releases `change_lock`. RV is the
 * result of preparing that content; DIFFERS is true if it differs from the current content. */
static int end_change(struct keyring *ring, int rv, bool differs, struct error *e)
{
    if (rv == 0 && (differs || ring->now.summary.needs_repair)) {
        rv = store_next(ring, e);
    }
    explicit_bzero(&ring->next, sizeof ring->next);
    pthread_mutex_unlock(&ring->change_lock);
    return rv;
}

static void draw_key(struct keyring *ring, uint32_t number)
{
    struct keyring_summary *s = &ring->next.summary;

    s->key[s->keys].number = number;
    s->key[s->keys].made_ms = env_wall_ms(ring->env);
    env_random(ring->env, ring->next.secret[1 + s->keys], CRYPT_KEY_BYTES);
    s->keys++;
}

/* Returns the index of the data key NUMBER, or the count of keys, s->keys, if there is no such key. */
static unsigned find_key(const struct keyring_summary *s, uint32_t number)
{
    unsigned i = 0;

    while (i < s->keys && s->key[i].number != number) {
        i++;
    }
    return i;
}

int keyring_repair(struct keyring *ring, struct error *e)
{
    begin_change(ring);
    return end_change(ring, 0, false, e);
}

int keyring_rewrite(struct keyring *ring, struct error *e)
{
    begin_change(ring);
    return end_change(ring, 0, !ring->is_removed, e);
}

int keyring_set_masters(struct keyring *ring, const struct master_keys *masters, struct error *e)
{
    const struct keyring_content *next = begin_change(ring);
    int rv = seal_for(ring, masters, e);

    return end_change(ring, rv, !have_same_masters(&next->summary, &ring->now.summary), e);
}

int keyring_set_state(struct keyring *ring, enum keyring_state state, struct error *e)
{
    begin_change(ring)->summary.state = state;
    return end_change(ring, 0, state != ring->now.summary.state, e);
}

int keyring_add_key(struct keyring *ring, struct error *e)
{
    const struct keyring_summary *s = &begin_change(ring)->summary;
    uint32_t newest = s->key[s->keys - 1].number;
    int rv = 0;

    if (s->keys == KEYRING_KEYS_MAX || newest == UINT32_MAX) {
        rv = error_set(e, Q_TOO_BIG, "the keyring in %s is full: it has %u data keys", ring->dir, s->keys);
    } else {
        draw_key(ring, newest + 1);
    }
    return end_change(ring, rv, true, e);
}

int keyring_drop_key(struct keyring *ring, uint32_t number, struct error *e)
{
    struct keyring_content *next = begin_change(ring);
    struct keyring_summary *s = &next->summary;
    unsigned i = find_key(s, number);

    if (i == s->keys) {
        return end_change(ring, 0, false, e);
    }
    if (i + 1 == s->keys) {
        return end_change(ring, error_set(e, Q_INVALID, "data key %" PRIu32 " is the newest", number), false,
                          e);
    }
    s->keys--;
    memmove(&s->key[i], &s->key[i + 1], (s->keys - i) * sizeof s->key[0]);
    memmove(next->secret[1 + i], next->secret[2 + i], (s->keys - i) * sizeof next->secret[0]);
    explicit_bzero(next->secret[1 + s->keys], CRYPT_KEY_BYTES);
    return end_change(ring, 0, true, e);
}

static int remove_copies(struct keyring *ring, struct error *e)
{
    for (unsigned i = COPIES; i > 0; i--) {
        TRY(whole_file_remove(ring->env, ring->dir, ring->name[i - 1], e));
    }
    return env_sync_dir(ring->env, ring->dir, e);
}

int keyring_remove(struct keyring *ring, struct error *e)
{
    pthread_mutex_lock(&ring->change_lock);
    ring->is_removed = true;
    int rv = remove_copies(ring, e);
    pthread_mutex_unlock(&ring->change_lock);
    return rv;
}

/* ---- opening ---- */

/* Allocates an empty keyring for PATH. Returns NULL if out of memory. */
static struct keyring *keyring_new(const struct keyring_path *path, struct error *e)
{
    struct keyring *ring = key_memory_new(sizeof *ring);

    if (ring == NULL) {
        error_set(e, Q_NOMEM, "out of memory for a keyring");
        return NULL;
    }
    pthread_mutex_init(&ring->change_lock, NULL);
    pthread_mutex_init(&ring->read_lock, NULL);
    ring->env = path->env;
    snprintf(ring->dir, sizeof ring->dir, "%s", path->dir);
    for (unsigned i = 0; i < COPIES; i++) {
        copy_name(path, i, ring->name[i]);
    }
    return ring;
}

void keyring_close(struct keyring *ring)
{
    if (ring != NULL) {
        pthread_mutex_destroy(&ring->change_lock);
        pthread_mutex_destroy(&ring->read_lock);
        key_memory_free(ring, sizeof *ring);
    }
}

/* Decrypts COPY, one of the keyring's two files, into RING. The caller has checked that one of the master
 * keys MASTERS opens it. */
static int unseal(struct keyring *ring, const struct copy *copy, const struct master_keys *masters,
                  struct error *e)
{
    const struct master_key *first = masters->key[0];
    const struct master_key *key =
        first != NULL && has_master(&copy->summary, first) ? first : masters->key[1];
    int rv = keyring_format_decode(copy->bytes.data, copy->bytes.len, key, &ring->now, e);

    ring->now.summary.needs_repair = copy->summary.needs_repair;
    if (rv != 0) {
        error_wrap(e, "%s/%s", ring->dir, ring->name[0]);
    }
    return rv;
}

int keyring_open(const struct keyring_path *path, const struct master_keys *masters,
                 struct keyring **ret_ring, struct error *e)
{
    struct keyring *ring = keyring_new(path, e);
    struct copy copy;

    if (ring == NULL) {
        return Q_NOMEM;
    }
    int rv = read_newest(path, &copy, e);
    if (rv == 0) {
        rv = keyring_check_masters(&copy.summary, masters, path->dir, e);
    }
    if (rv == 0) {
        rv = unseal(ring, &copy, masters, e);
    }
    buf_close(&copy.bytes);
    if (rv != 0) {
        keyring_close(ring);
        return rv;
    }
    *ret_ring = ring;
    return 0;
}

int keyring_create(const struct keyring_path *path, const struct master_keys *masters,
                   enum keyring_state state, uint32_t number, struct keyring **ret_ring, struct error *e)
{
    struct keyring_summary there;
    int rv = keyring_inspect(path, &there, e);

    if (rv == 0) {
        return error_set(e, Q_CONFLICT, "%s has a keyring already", path->dir);
    }
    if (rv != Q_NOT_FOUND) {
        return rv;
    }
    struct keyring *ring = keyring_new(path, e);
    if (ring == NULL) {
        return Q_NOMEM;
    }
    struct keyring_content *next = begin_change(ring);
    next->summary.state = state;
    env_random(ring->env, next->secret[0], CRYPT_KEY_BYTES);
    draw_key(ring, number);
    rv = end_change(ring, seal_for(ring, masters, e), true, e);
    if (rv != 0) {
        keyring_close(ring);
        return rv;
    }
    *ret_ring = ring;
    return 0;
}

/* ---- looking up keys ---- */

void keyring_summary(struct keyring *ring, struct keyring_summary *ret_summary)
{
    pthread_mutex_lock(&ring->read_lock);
    *ret_summary = ring->now.summary;
    pthread_mutex_unlock(&ring->read_lock);
}

enum keyring_state keyring_state(struct keyring *ring)
{
    pthread_mutex_lock(&ring->read_lock);
    enum keyring_state state = ring->now.summary.state;
    pthread_mutex_unlock(&ring->read_lock);
    return state;
}

static void copy_key(const struct keyring_content *content, unsigned i, struct data_key *ret_key)
{
    ret_key->number = content->summary.key[i].number;
    memcpy(ret_key->bytes, content->secret[1 + i], CRYPT_KEY_BYTES);
}

bool keyring_find(struct keyring *ring, uint32_t number, struct data_key *ret_key)
{
    pthread_mutex_lock(&ring->read_lock);
    unsigned i = find_key(&ring->now.summary, number);
    bool found = i < ring->now.summary.keys;
    if (found) {
        copy_key(&ring->now, i, ret_key);
    }
    pthread_mutex_unlock(&ring->read_lock);
    return found;
}

void keyring_newest(struct keyring *ring, struct data_key *ret_key)
{
    pthread_mutex_lock(&ring->read_lock);
    copy_key(&ring->now, ring->now.summary.keys - 1, ret_key);
    pthread_mutex_unlock(&ring->read_lock);
}

void keyring_name_key(struct keyring *ring, uint8_t ret_key[CRYPT_KEY_BYTES])
{
    pthread_mutex_lock(&ring->read_lock);
    memcpy(ret_key, ring->now.secret[0], CRYPT_KEY_BYTES);
    pthread_mutex_unlock(&ring->read_lock);
}

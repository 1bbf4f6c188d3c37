#include "tests/sim/restores.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "backup/restore/restore_database.h"
#include "cluster/directory/seed.h"

#define RESTORED "/node"

enum {
    LEADS_US = 10000000, /* within which a restored node must lead */
    RESULT_MAX = 64 * 1024,
    DIR_BYTES = 32,
    DIRS_MAX = 3, /* the directory, and a folder each for the id of the cluster and of its history */
    STRETCHES_MAX = 256,
    EACH_MOMENT_SEEDS = 16, /* one seed of so many restores each moment after a backup */
    EACH_MOMENT_MAX = 100,  /* their time grows with the square of this */
};

static const struct peers_member alone = {1, "restored:7000"};

/* ---- the listing ---- */

/* A backup with all its chunks, and the entries that follow it without a hole. */
struct stretch {
    const char *dir;
    uint64_t first, last;
};

struct listing {
    char dirs[DIRS_MAX][DIR_BYTES];
    struct stretch stretches[STRETCHES_MAX];
    unsigned dir_count, count;
};

static void note_folder(void *ctx, const char *name)
{
    struct listing *l = ctx;

    if (strlen(name) == 8 && strspn(name, "0123456789abcdef") == 8 && l->dir_count < DIRS_MAX) {
        snprintf(l->dirs[l->dir_count++], DIR_BYTES, RESTORES_BACKUP_DIR "/%.8s", name);
    }
}

static int open_place(const struct restores *r, const char *dir, struct backup_place **ret_place,
                      struct error *e)
{
    const struct backup_place_config config = {.env = sim_node_env(r->storage), .dir = dir};

    return backup_place_open(&config, BACKUP_READ, ret_place, e);
}

static void list_dir(const struct restores *r, const char *dir, struct listing *l)
{
    struct backup_place *place = NULL;
    struct restore_source source = {.backup = NULL};
    struct error e;
    int rv = open_place(r, dir, &place, &e);

    rv = rv == 0 ? restore_source_open(place, BACKUP_READ, NULL, &source, &e) : rv;
    for (unsigned i = rv == 0 ? source.backup->catalog->count : 0; rv == 0 && i-- > 0;) {
        const struct catalog_entry *backup = &source.backup->catalog->entry[i];
        bool has_chunks = false;

        rv = backup->damaged ? error_set(&e, Q_CORRUPT, "manifest %" PRIu64 " is damaged", backup->index)
                             : backup_has_chunks(source.backup, backup, &has_chunks, &e);
        if (has_chunks && l->count < STRETCHES_MAX) {
            l->stretches[l->count++] =
                (struct stretch){dir, backup->index, restore_source_reach(&source, backup).index};
        }
    }
    if (rv != 0 && rv != Q_NOT_FOUND) {
        group_fail(r->group, "the backups in %s cannot be listed: %s", dir, e.text);
    }
    restore_source_close(&source);
    backup_place_close(place);
}

static void list_all(const struct restores *r, struct listing *ret_listing)
{
    *ret_listing = (struct listing){.dirs = {RESTORES_BACKUP_DIR}, .dir_count = 1};
    (void)env_list_dir(sim_node_env(r->storage), RESTORES_BACKUP_DIR, note_folder, ret_listing, NULL);
    for (unsigned i = 0; i < ret_listing->dir_count; i++) {
        list_dir(r, ret_listing->dirs[i], ret_listing);
    }
}

struct restores_reach restores_reach(const struct restores *r)
{
    struct listing l;

    list_all(r, &l);
    struct restores_reach reach = {.has_folder = l.dir_count > 1};
    for (unsigned i = 0; i < l.count; i++) {
        reach.oldest_backup = i == 0 ? l.stretches[i].first : MIN(reach.oldest_backup, l.stretches[i].first);
        reach.backup = MAX(reach.backup, l.stretches[i].first);
        reach.moment = MAX(reach.moment, l.stretches[i].last);
    }
    return reach;
}

/* ---- a restore ---- */

static int check_digest(struct restores *r, const struct restore_database *d, struct error *e)
{
    char text[256];

    if (d->at.index != d->target.before - 1) {
        return error_set(e, Q_CORRUPT, "the restore ends at index %" PRIu64, d->at.index);
    }
    if (!ledger_digest(r->ledger, d->at.index, d->at.digest, text, sizeof text)) {
        return error_set(e, Q_CORRUPT, "the restored database %s", text);
    }
    return 0;
}

/* Reads all rows, and makes the other files of a node. */
static int seed_node(struct restores *r, struct env *env, const struct restore_database *d, struct error *e)
{
    struct seed_notes notes;
    struct seed_config config = {
        .env = env,
        .dir = RESTORED,
        .vfs = sim_node_vfs(r->lab),
        .id = alone.id,
        .members = &alone,
        .count = 1,
        .cluster_name = "restored",
        .result_max = RESULT_MAX,
        .digest = d->at.digest,
        .scan = true,
        .notes = &notes,
    };
    struct store_position at;

    memcpy(config.origin, d->manifest.hash, sizeof config.origin);
    TRY(seed_make(&config, &at, e));
    if (notes.other_digest || notes.differing[0] != '\0') {
        return error_set(e, Q_CORRUPT, "the rows do not match their digest: %s", notes.differing);
    }
    if (at.index != d->at.index) {
        return error_set(e, Q_CORRUPT, "the restored node is at index %" PRIu64, at.index);
    }
    return 0;
}

static void on_log(void *ctx, const char *line)
{
    const struct restores *r = ctx;
    group_say(r->group, "restored: %s", line);
}

static void on_fatal(void *ctx, const struct error *why)
{
    const struct restores *r = ctx;
    group_fail(r->group, "a restored node stops itself: %s", why->text);
}

static int start_node(struct restores *r, struct env *env, struct error *e)
{
    struct replica_config config = {
        .env = env,
        .dir = RESTORED,
        .id = alone.id,
        .members = &alone,
        .count = 1,
        .cluster_name = "restored",
        .api_address = GROUP_API_ADDRESS,
        .secrets = &group_secrets,
        .vfs = sim_node_vfs(r->lab),
        .readers = 1,
        .election_ms = GROUP_ELECTION_MS,
        .heartbeat_ms = GROUP_HEARTBEAT_MS,
        .batches_inflight = 1,
        .queue_bytes = UINT64_C(64) * 1024,
        .queue_commands = 100,
        .result_max = RESULT_MAX,
        .segment_bytes = UINT64_C(64) * 1024,
        .compact_bytes = UINT64_C(64) * 1024,
        .log = on_log,
        .fatal = on_fatal,
        .ctx = r,
    };
    TRY(replica_open(&config, &r->restored, e));
    TRY(feature_list_attach(r->restored, BACKUP_ROLE_NONE, e));
    return replica_start(r->restored, e);
}

static void clear_lab(struct restores *r)
{
    sim_node_kill(r->lab);
    replica_free(r->restored);
    r->restored = NULL;
    sim_disk_wipe(sim_node_disk(r->lab));
}

static void restore(struct restores *r, const char *dir, uint64_t index, bool starts_node)
{
    struct env *env = sim_node_boot(r->lab);
    struct backup_place *place = NULL;
    struct restore_notes notes = {""};
    struct restore_database d = {.target.before = index + 1, .notes = &notes};
    struct error e;
    int rv = open_place(r, dir, &place, &e);

    group_say(r->group, "vault: index %" PRIu64 " is restored from %s", index, dir);
    rv = rv == 0 ? env_make_dir(env, RESTORED, &e) : rv;
    rv = rv == 0 ? restore_database_open(&d, place, &e) : rv;
    rv = rv == 0 ? restore_database_make(&d, env, sim_node_vfs(r->lab), RESTORED, &e) : rv;
    rv = rv == 0 ? check_digest(r, &d, &e) : rv;
    if (rv == 0 && starts_node && index > 1) { /* no log can begin after its first entry */
        rv = seed_node(r, env, &d, &e);
        rv = rv == 0 ? start_node(r, env, &e) : rv;
    }
    if (rv != 0) {
        group_fail(r->group, "index %" PRIu64 " is listed as restorable, and is not: %s", index, e.text);
    } else if (index > d.manifest.index) {
        coverage_path(r->coverage, PATH_REPLAYED_ARCHIVE);
    }
    restore_database_close(&d);
    backup_place_close(place);
    r->restored_index = index;
    r->deadline_us = sim_now_us(r->group->sim) + LEADS_US;
    if (r->restored == NULL) {
        clear_lab(r);
    }
}

void restores_begin(struct restores *r, bool any)
{
    struct listing l;

    list_all(r, &l);
    if (l.count == 0) {
        return;
    }
    const struct stretch *chosen = &l.stretches[any ? rng_between(r->rng, 0, l.count - 1) : 0];
    for (unsigned i = 0; i < l.count && !any; i++) {
        chosen = l.stretches[i].last > chosen->last ? &l.stretches[i] : chosen;
    }
    uint64_t index = any ? rng_between(r->rng, chosen->first, chosen->last) : chosen->last;
    /* A node applies several entries in one event, so the ledger lacks some digests. */
    while (any && index > chosen->first && index < r->ledger->capacity &&
           !r->ledger->slots[index].has_digest) {
        index--;
    }
    restore(r, chosen->dir, index, true);
}

/* A restore begins with the newest backup that it can use. Returns the last moment for which that is S's. */
static uint64_t last_of_its_own(const struct listing *l, const struct stretch *s)
{
    uint64_t last = s->last;

    for (unsigned i = 0; i < l->count; i++) {
        const struct stretch *other = &l->stretches[i];

        last = other->dir == s->dir && other->first > s->first ? MIN(last, other->first - 1) : last;
    }
    return last;
}

void restores_try_all(struct restores *r)
{
    struct listing l;
    uint64_t moments = rng_between(r->rng, 1, EACH_MOMENT_SEEDS) == 1 ? EACH_MOMENT_MAX : 1;

    list_all(r, &l);
    for (unsigned i = 0; i < l.count; i++) {
        const struct stretch *s = &l.stretches[i];
        uint64_t last = last_of_its_own(&l, s);

        for (uint64_t index = s->first; index < MIN(last, s->first + moments); index++) {
            restore(r, s->dir, index, false);
        }
        restore(r, s->dir, last, false);
    }
}

void restores_poll(struct restores *r)
{
    struct replica_role role;

    if (r->restored == NULL) {
        return;
    }
    replica_role(r->restored, &role);
    if (role.leads && role.applied > r->restored_index) {
        coverage_path(r->coverage, PATH_RESTORED);
        clear_lab(r);
    } else if (sim_now_us(r->group->sim) > r->deadline_us) {
        group_fail(r->group, "a node that was restored at index %" PRIu64 " does not lead",
                   r->restored_index);
    }
}

void restores_close(struct restores *r)
{
    if (r->restored != NULL) {
        clear_lab(r);
    }
}

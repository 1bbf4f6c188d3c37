#include "tests/sim/outages.h"

#include <string.h>

enum { SECOND_US = 1000000, SHORT_US_MAX = 8 * SECOND_US, LONG_US_MAX = 40 * SECOND_US, LONG_IN = 3 };

/* Either function may be NULL. */
struct outage_kind {
    const char *name;
    enum path path;
    void (*begin)(struct outages *o), (*end)(struct outages *o);
};

static uint64_t now_of(const struct outages *o)
{
    return sim_now_us(o->group->sim);
}

static void note_loss(struct outages *o)
{
    o->lost_us = o->troubled_us = now_of(o);
    o->lost_under_lock = shared_store_is_locked(o->store);
}

/* ---- no answer, or a late one ---- */

static void fail_calls(struct outages *o)
{
    o->store->away = true;
}

static void hang(struct outages *o)
{
    o->store->hangs_until_us = o->change_us;
    o->store->away = rng_between(o->rng, 0, 1) == 0;
}

static void delay_calls(struct outages *o)
{
    o->store->delay_us = UINT64_C(1000) << rng_between(o->rng, 1, 7);
}

static void answer_calls(struct outages *o)
{
    o->store->away = false;
    o->store->delay_us = o->store->hangs_until_us = 0;
}

/* A running backup has files that are not synced. All other files must survive. */
static void lose_power(struct outages *o)
{
    sim_node_crash(o->store->machine);
    sim_node_boot(o->store->machine);
    if (shared_store_is_locked(o->store)) {
        note_loss(o);
    }
}

/* ---- the whole disk is an older one ---- */

/* COPY NULL: an empty disk. */
static void replace_disk(struct outages *o, const struct sim_disk_copy *copy)
{
    struct sim_node *machine = o->store->machine;

    sim_node_kill(machine);
    if (copy != NULL) {
        sim_disk_restore(machine, copy);
    } else {
        sim_disk_wipe(sim_node_disk(machine));
    }
    sim_node_boot(machine);
    note_loss(o);
}

static void take_copy(struct outages *o)
{
    o->copy = sim_disk_copy(o->store->machine);
}

static void unmount(struct outages *o)
{
    take_copy(o);
    replace_disk(o, NULL);
}

static void put_copy_back(struct outages *o)
{
    replace_disk(o, o->copy);
    sim_disk_copy_free(o->copy);
    o->copy = NULL;
}

/* ---- single files are lost ---- */

static void put_path(void *ctx, const char *path, uint64_t size)
{
    buf_put_bytes(ctx, path, strlen(path) + 1);
}

/* The caller closes the result. */
static struct buf list_files(const struct outages *o)
{
    struct buf paths;

    buf_init(&paths, SIZE_MAX);
    sim_disk_each_file(sim_node_disk(o->store->machine), put_path, &paths);
    return paths;
}

static void note_old_files(struct outages *o)
{
    o->old_files = list_files(o);
}

static bool is_old(const struct outages *o, const char *path)
{
    return o->old_files.len > 0 &&
           memmem(o->old_files.data, o->old_files.len, path, strlen(path) + 1) != NULL;
}

/* Removes all, or some, of the files that are not in OLD_FILES, from one folder or from all. */
static void lose_files(struct outages *o)
{
    static const char *const folders[] = {"/", "/log/", "/log/", "/manifests/", "/chunks/"};
    const char *folder = folders[rng_between(o->rng, 0, sizeof folders / sizeof folders[0] - 1)];
    uint64_t one_in = rng_between(o->rng, 1, 3);
    struct buf paths = list_files(o);

    for (size_t at = 0; at < paths.len; at += strlen((const char *)paths.data + at) + 1) {
        const char *path = (const char *)paths.data + at;

        if (strstr(path, folder) != NULL && !is_old(o, path) && rng_between(o->rng, 1, one_in) == 1) {
            group_say(o->group, "storage: %s is lost", path);
            sim_disk_unlink(sim_node_disk(o->store->machine), path, NULL);
        }
    }
    buf_close(&paths);
    buf_close(&o->old_files);
    o->old_files = (struct buf){.len = 0};
    take_copy(o); /* makes the removals durable */
    put_copy_back(o);
}

/* ---- one after another ---- */

static const struct outage_kind kinds[] = {
    {"failure", PATH_STORAGE_AWAY, fail_calls, answer_calls},
    {"hang", PATH_STORAGE_AWAY, hang, answer_calls},
    {"slowness", PATH_STORAGE_SLOW, delay_calls, answer_calls},
    {"power loss", PATH_STORAGE_POWER, NULL, lose_power},
    {"older copy", PATH_STORAGE_OLDER, take_copy, put_copy_back},
    {"empty mount point", PATH_STORAGE_OLDER, unmount, put_copy_back},
    {"loss of new files", PATH_STORAGE_OLDER, note_old_files, lose_files},
    {"loss of any files", PATH_STORAGE_OLDER, NULL, lose_files},
};

enum { KINDS = sizeof kinds / sizeof kinds[0], KINDS_WITHOUT_LOSS = 4 };

static void begin_outage(struct outages *o)
{
    unsigned kind = (unsigned)rng_between(o->rng, 0, KINDS - 1);

    while ((o->kinds & (1U << kind)) == 0) {
        kind = (unsigned)rng_between(o->rng, 0, KINDS - 1);
    }
    o->active = &kinds[kind];
    if (o->active->begin != NULL) {
        uint64_t most_us = rng_between(o->rng, 1, LONG_IN) == 1 ? LONG_US_MAX : SHORT_US_MAX;

        o->change_us = now_of(o) + rng_between(o->rng, 1, most_us);
        group_say(o->group, "storage: %s begins", o->active->name);
        o->active->begin(o);
    }
}

static void end_outage(struct outages *o)
{
    group_say(o->group, "storage: %s ends", o->active->name);
    o->active->end(o);
    coverage_path(o->coverage, o->active->path);
    o->active = NULL;
    o->change_us = now_of(o) + rng_between(o->rng, 1, o->pause_us_max);
}

void outages_start(struct outages *o)
{
    unsigned count = rng_between(o->rng, 0, 2) == 0 ? KINDS_WITHOUT_LOSS : KINDS;

    o->kinds = (unsigned)rng_between(o->rng, 1, (1U << count) - 1);
    o->pause_us_max = rng_between(o->rng, 20, 90) * SECOND_US;
    o->change_us = now_of(o) + rng_between(o->rng, 1, o->pause_us_max);
}

void outages_poll(struct outages *o)
{
    const struct shared_store *store = o->store;
    uint64_t now = now_of(o);

    if (o->lost_under_lock) {
        note_loss(o);
    }
    if (store->away || store->delay_us != 0 || now < store->hangs_until_us || now < store->last_answer_us) {
        o->troubled_us = now;
    }
    if (now >= o->change_us) {
        (o->active != NULL ? end_outage : begin_outage)(o);
    }
}

void outages_end(struct outages *o)
{
    if (o->active != NULL) {
        end_outage(o);
    }
    o->change_us = UINT64_MAX;
}

void outages_close(struct outages *o)
{
    sim_disk_copy_free(o->copy);
    buf_close(&o->old_files);
}

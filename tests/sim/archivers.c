#include "tests/sim/archivers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "backup/format/archive_reader.h"
#include "base/crc32c.h"

enum { EVERY_MS_MAX = 10000, HERE_US_MAX = 60000000, AWAY_US_MAX = 20000000 };

static void on_log(void *ctx, const char *line)
{
    struct archivers *a = ctx;

    group_say(a->group, "archiver: %s", line);
    if (strncmp(line, "archive_hole ", strlen("archive_hole ")) == 0) {
        buf_put_u64(&a->holes, strtoull(strstr(line, "last=") + strlen("last="), NULL, 10));
    } else if (strstr(line, "another cluster") != NULL) {
        group_fail(a->group, "an archiver does not know its own cluster: %s", line);
    }
}

static void start_archiver(struct archivers *a, struct group_node *node)
{
    unsigned i = group_number(node);
    const struct backup_place_config place = {
        .env = shared_store_mount(&a->nodes[i].mount, &a->store, node->machine), .dir = a->dir};
    struct archiver_config config = {.env = sim_node_env(node->machine),
                                     .replica = node->replica,
                                     .every_ms = rng_between(a->rng, EVERY_MS_MAX / 20, EVERY_MS_MAX),
                                     .log = on_log,
                                     .ctx = a};
    struct error e;

    a->nodes[i].boots = node->boots;
    if (backup_target_init(&config.target, &place, &e) != 0 ||
        archiver_new(&config, &a->nodes[i].archiver, &e) != 0) {
        group_fail(a->group, "no archiver: %s", e.text);
    }
}

void archivers_poll(struct archivers *a)
{
    uint64_t now = sim_now_us(a->group->sim);

    a->holes.max = SIZE_MAX;
    if (now >= a->change_us) {
        a->store.away = a->change_us != 0 && !a->store.away;
        a->change_us = now + rng_between(a->rng, 1, a->store.away ? AWAY_US_MAX : HERE_US_MAX);
    }
    for (unsigned i = 0; i < a->group->count; i++) {
        struct group_node *node = &a->group->nodes[i];

        if (node->replica == NULL || node->boots != a->nodes[i].boots) {
            archiver_free(a->nodes[i].archiver);
            a->nodes[i].archiver = NULL;
        }
        if (a->nodes[i].archiver == NULL && group_alive(node) && sim_node_env(node->machine) != NULL) {
            start_archiver(a, node);
        }
    }
}

bool archivers_want_backup(const struct archivers *a)
{
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        if (a->nodes[i].archiver != NULL && archiver_wanted_backup(a->nodes[i].archiver) != 0) {
            return true;
        }
    }
    return false;
}

void archivers_note_backup(struct archivers *a, uint64_t index)
{
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        if (a->nodes[i].archiver != NULL) {
            archiver_note_backup(a->nodes[i].archiver, index);
        }
    }
}

/* Another node may have filled a part of it since. */
static bool was_logged(const struct archivers *a, uint64_t hole_last)
{
    for (struct cursor c = cursor_of(a->holes.data, a->holes.len); cursor_left(&c) > 0;) {
        if (cursor_u64(&c) >= hole_last) {
            return true;
        }
    }
    return false;
}

static void check_holes(struct archivers *a, const struct archive_list *list)
{
    for (size_t i = 1; i < list->ranges; i++) {
        if (!was_logged(a, list->range[i].first - 1)) {
            group_fail(a->group, "no node has logged the hole in the archive before %" PRIu64,
                       list->range[i].first);
        }
    }
}

static void check_entry(struct archivers *a, const struct archive_entry *entry)
{
    const struct ledger_entry *known = ledger_committed(a->ledger, entry->index);

    if (known == NULL || known->term != entry->term ||
        (known->has_content && entry->type == ARCHIVE_COMMANDS &&
         known->sum != crc32c(0, entry->data, entry->len))) {
        group_fail(a->group, "the archive has an entry %" PRIu64 " that was not committed", entry->index);
    }
}

uint64_t archivers_check(struct archivers *a)
{
    const struct archive_reader_config config = {.env = sim_node_env(a->store.machine), .dir = a->dir};
    struct archive_reader *reader = NULL;
    struct archive_entry entry;
    uint64_t entries = 0;
    struct error e;
    int rv = archive_reader_open(&config, &reader, &e);

    if (rv == 0) {
        check_holes(a, archive_reader_list(reader));
    }
    while (rv == 0) {
        rv = archive_reader_next(reader, &entry, &e);
        if (rv == Q_NOT_FOUND && archive_reader_skip(reader)) {
            rv = 0;
        } else if (rv == 0 && entry.index == 0) {
            break;
        } else if (rv == 0) {
            check_entry(a, &entry);
            entries++;
        }
    }
    if (rv != 0) {
        group_fail(a->group, "the archive cannot be read: %s", e.text);
    }
    archive_reader_close(reader);
    return entries;
}

void archivers_close(struct archivers *a)
{
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        archiver_free(a->nodes[i].archiver);
    }
    buf_close(&a->holes);
}

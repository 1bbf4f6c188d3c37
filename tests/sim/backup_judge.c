#include "tests/sim/backup_judge.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "backup/format/archive_reader.h"
#include "base/crc32c.h"
#include "tests/sim/peek.h"

/* A node's timers may run at half or at twice their speed. */
enum {
    SECOND_US = 1000000,
    NOTICE_US = 5 * SECOND_US,     /* beside the intervals of the archive */
    BACKS_OFF_US = 60 * SECOND_US, /* after a failed backup, a node looks for no lost files for 30 s */
    FILL_US = 15 * SECOND_US,      /* the other nodes get so long to archive an entry */
    FILL_US_MIN = 5 * SECOND_US,   /* the same on a fast clock, with a margin */
    SILENCE_US = 7 * SECOND_US,    /* after a fault, a dead connection may still count as open */
    JUDGED_EVERY_US = SECOND_US,   /* a listing costs time */
};

static uint64_t now_of(const struct backup_judge *j)
{
    return sim_now_us(j->group->sim);
}

static struct env *storage_of(const struct backup_judge *j)
{
    return sim_node_env(j->archivers->store->machine);
}

static bool runs(const struct group_node *node)
{
    return node->replica != NULL && !node->broken && sim_node_env(node->machine) != NULL;
}

/* AGO is a number of polls. Returns NULL if the process is younger. */
static const struct backup_judge_sample *sample_of(const struct backup_judge_node *n, uint64_t ago)
{
    return ago < MIN(n->polls, BACKUP_JUDGE_SAMPLES)
               ? &n->samples[(n->polls - 1 - ago) % BACKUP_JUDGE_SAMPLES]
               : NULL;
}

static void disturb_until(struct backup_judge *j, uint64_t at_us)
{
    j->disturbed_us = MAX(j->disturbed_us, at_us);
}

static void note_losses(struct backup_judge *j)
{
    if (j->lost_us != j->outages->lost_us) {
        j->lost_us = j->outages->lost_us;
        j->lost_index = j->ledger->commit;
    }
}

/* ---- what a node calls complete ---- */

/* The last entry that the node has archived, or had applied by the time that it names, if that time is
 * after the last loss of files. */
static uint64_t claimed_index(const struct backup_judge_node *n, const struct archivers_status *status,
                              uint64_t lost_us)
{
    const struct backup_judge_sample *sample;

    for (uint64_t ago = 0; !n->has_jumped && (sample = sample_of(n, ago)) != NULL; ago++) {
        if (sample->wall_ms < status->complete_ms) {
            return MAX(sample->at_us > lost_us ? sample->applied : 0, status->last_index);
        }
    }
    return status->last_index;
}

static void check_complete(struct backup_judge *j, const struct group_node *node,
                           const struct archivers_status *status)
{
    struct backup_judge_node *n = &j->nodes[group_number(node)];
    uint64_t now = now_of(j), notice_us = 2 * j->archivers->log_every_ms * 1000 + NOTICE_US;
    const struct sim_disk_faults disk = sim_disk_faults(sim_node_disk(node->machine));

    if (!group_alive(node) || !status->has_turn || status->is_running || status->has_error || disk.stuck ||
        disk.file != NULL) {
        n->unable_us = MAX(n->unable_us, now);
    }
    bool may_not_know = j->lost_us != 0 && now < MAX(n->unable_us, j->outages->troubled_us) + notice_us;
    uint64_t index = claimed_index(n, status, j->lost_us);
    bool is_judged =
        n->judged_us > j->lost_us && (n->judged_index == index || now < n->judged_us + JUDGED_EVERY_US);
    if (status->complete_ms == 0 || may_not_know || is_judged) {
        return;
    }
    n->judged_index = index;
    n->judged_us = now;
    const struct restores_reach reach = restores_reach(j->restores);
    if (reach.moment < index) {
        group_fail(j->group,
                   "node %" PRIu64 " calls the archive complete up to index %" PRIu64
                   ", and no moment after %" PRIu64 " can be restored",
                   node->id, index, reach.moment);
    } else if (reach.has_folder && !j->has_wrong_clock) {
        group_fail(j->group, "the nodes took their own backups for those of another history");
    }
}

static void poll_node(struct backup_judge *j, const struct group_node *node)
{
    struct backup_judge_node *n = &j->nodes[group_number(node)];
    uint64_t wall_ms = env_wall_ms(sim_node_env(node->machine));
    int64_t ahead_ms = (int64_t)(wall_ms - env_wall_ms(storage_of(j)));
    struct archivers_status status;
    struct peek at;

    if (n->boots != node->boots) {
        *n = (struct backup_judge_node){
            .boots = node->boots, .clock_ahead_ms = ahead_ms, .unable_us = now_of(j)};
    }
    peek(node->replica, &at);
    n->has_jumped = n->has_jumped || ahead_ms != n->clock_ahead_ms ||
                    (n->polls > 0 && at.applied < sample_of(n, 0)->applied);
    j->has_wrong_clock = j->has_wrong_clock || ahead_ms != 0;
    n->samples[n->polls++ % BACKUP_JUDGE_SAMPLES] =
        (struct backup_judge_sample){now_of(j), wall_ms, at.applied, at.first};
    if (!at.runs || at.recovering || at.fenced || at.removed || ahead_ms != 0) {
        disturb_until(j, now_of(j));
    }
    if (archivers_status(j->archivers, node, &status)) {
        check_complete(j, node, &status);
    }
}

void backup_judge_poll(struct backup_judge *j)
{
    uint64_t now = now_of(j);

    note_losses(j);
    disturb_until(j, group_leader(j->group) != NULL ? j->outages->troubled_us : now);
    for (unsigned fault = 0; fault < FAULT_COUNT; fault++) {
        uint64_t until_us = j->coverage->active[fault] != 0 ? now : j->coverage->until_us[fault];

        disturb_until(j, until_us + SILENCE_US);
    }
    for (unsigned i = 0; i < j->group->count; i++) {
        if (runs(&j->group->nodes[i])) {
            poll_node(j, &j->group->nodes[i]);
        } else if (j->nodes[i].polls > 0) {
            j->nodes[i].polls = 0;
            disturb_until(j, now + SILENCE_US);
        }
    }
}

bool backup_judge_excuses_damage(const struct backup_judge *j)
{
    struct archivers_status status;

    for (unsigned i = 0; i < j->group->count; i++) {
        if (archivers_status(j->archivers, &j->group->nodes[i], &status) && status.has_turn &&
            status.has_damage && j->nodes[i].damaged_us != 0 && j->nodes[i].damaged_us <= j->lost_us) {
            return true;
        }
    }
    return false;
}

/* ---- a new hole ---- */

static bool archive_ends_before(const struct backup_judge *j, uint64_t index)
{
    struct archive_list list = {.ranges = 0};
    bool ends = archive_list_read(storage_of(j), RESTORES_BACKUP_DIR, &list, NULL) == 0 && list.ranges > 0 &&
                list.range[list.ranges - 1].last + 1 == index;

    archive_list_close(&list);
    return ends;
}

/* Returns another member whose log has the entry INDEX, and which has been running for FOR_US; or NULL. */
static const struct group_node *find_holder(const struct backup_judge *j, const struct group_node *node,
                                            uint64_t index, uint64_t for_us)
{
    for (unsigned i = 0; i < j->group->count; i++) {
        const struct group_node *other = &j->group->nodes[i];
        struct peek at = {.runs = false};

        if (other != node && runs(other) && !other->damaged && !other->stale &&
            j->nodes[i].boots == other->boots && j->nodes[i].polls > for_us / BACKUP_JUDGE_POLL_US &&
            !j->nodes[i].has_read_error && peek_has_member(node->replica, other->id)) {
            peek(other->replica, &at);
        }
        if (at.runs && !at.recovering && !at.removed && at.first <= index && index <= at.commit) {
            return other;
        }
    }
    return NULL;
}

static bool has_lacked_for_long(const struct backup_judge_node *n, uint64_t index)
{
    const struct backup_judge_sample *sample;
    uint64_t ago = FILL_US_MIN / BACKUP_JUDGE_POLL_US;

    while ((sample = sample_of(n, ago)) != NULL && sample->log_first <= index) {
        ago++;
    }
    return sample != NULL;
}

/* NODE has logged a hole that begins at FIRST. It must have waited for the others. If nothing disturbed them
 * meanwhile, they must have filled the hole. */
static void check_new_hole(struct backup_judge *j, const struct group_node *node, uint64_t first)
{
    const struct backup_judge_node *n = &j->nodes[group_number(node)];
    bool has_waited = n->has_read_error || has_lacked_for_long(n, first);
    bool was_calm = now_of(j) > j->disturbed_us + FILL_US;

    if (has_waited && !was_calm) {
        return;
    }
    const struct group_node *holder = find_holder(j, node, first, has_waited ? FILL_US : 0);
    if (holder != NULL && archive_ends_before(j, first) && !restores_reach(j->restores).has_folder) {
        group_fail(j->group,
                   "node %" PRIu64 " leaves a hole in the archive at index %" PRIu64 ", which node %" PRIu64
                   " has in its log",
                   node->id, first, holder->id);
    }
}

static bool is_event(const char *line, const char *name)
{
    return strncmp(line, name, strlen(name)) == 0 && line[strlen(name)] == ' ';
}

static uint64_t field_of(const char *line, const char *key)
{
    return strtoull(strstr(line, key) + strlen(key), NULL, 10);
}

void backup_judge_said(struct backup_judge *j, const struct group_node *node, const char *line)
{
    struct backup_judge_node *n = &j->nodes[group_number(node)];

    if (is_event(line, "archive_hole")) {
        coverage_path(j->coverage, PATH_ARCHIVE_HOLE);
        j->last_in_holes = MAX(j->last_in_holes, field_of(line, "last="));
        check_new_hole(j, node, field_of(line, "first="));
    } else if (is_event(line, "backup_made")) {
        coverage_path(j->coverage, PATH_BACKED_UP_BY_NODE);
    } else if (is_event(line, "backup_damaged")) {
        n->damaged_us = now_of(j);
    } else if (is_event(line, "backup_failed")) {
        n->unable_us = now_of(j) + MIN(BACKS_OFF_US, 2 * j->archivers->every_ms * 1000);
    }
    n->has_read_error = n->has_read_error || strstr(line, "cannot read entry") != NULL;
    /* While the history has no id, a backup is refused on a node that is behind the archive. */
    if (is_event(line, "archive_failed") && strstr(line, "another cluster") != NULL && !j->has_wrong_clock) {
        group_fail(j->group, "node %" PRIu64 " does not know its own backups: %s", node->id, line);
    }
}

/* ---- the whole archive ---- */

/* Another node may have filled a part of a hole since it was logged. Entries up to the oldest backup are not
 * archived. */
static void check_holes(struct backup_judge *j, const struct archive_list *list)
{
    uint64_t oldest = list->ranges > 1 ? restores_reach(j->restores).oldest_backup : 0;

    for (size_t i = 1; i < list->ranges; i++) {
        if (list->range[i].first - 1 > MAX(j->last_in_holes, oldest) &&
            list->range[i - 1].last > j->lost_index) {
            group_fail(j->group, "no node has logged the hole in the archive before %" PRIu64,
                       list->range[i].first);
        }
    }
}

static void check_entry(struct backup_judge *j, const struct archive_entry *entry)
{
    const struct ledger_entry *known = ledger_committed(j->ledger, entry->index);

    if (known == NULL || known->term != entry->term ||
        (known->has_content && entry->type == ARCHIVE_COMMANDS &&
         known->sum != crc32c(0, entry->data, entry->len))) {
        group_fail(j->group, "the archive has an entry %" PRIu64 " that was not committed", entry->index);
    }
}

void backup_judge_read_archive(struct backup_judge *j)
{
    const struct archive_reader_config config = {.env = storage_of(j), .dir = RESTORES_BACKUP_DIR};
    struct archive_reader *reader = NULL;
    struct archive_entry entry;
    struct error e;
    int rv = archive_reader_open(&config, &reader, &e);

    note_losses(j);
    if (rv == 0) {
        check_holes(j, archive_reader_list(reader));
    }
    while (rv == 0) {
        rv = archive_reader_next(reader, &entry, &e);
        if (rv == Q_NOT_FOUND && archive_reader_skip(reader)) {
            rv = 0;
        } else if (rv == 0 && entry.index == 0) {
            break;
        } else if (rv == 0) {
            check_entry(j, &entry);
        }
    }
    if (rv != 0) {
        group_fail(j->group, "the archive cannot be read: %s", e.text);
    }
    archive_reader_close(reader);
}

#include "cluster/disk/disk_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "cluster/context/fitness.h"
#include "raft_glue/applier.h"

enum {
    STALL_US = 1000 * 1000,
    HANG_US = 2500 * 1000,
    HANG_LOOKS = 5, /* after a pause of the whole process, each call is late for a moment */

    STRAINED_US = 80 * 1000,
    STRAINED_MS = 2000,

    PERIOD_MS = 500,
    SLOW_US = 20 * 1000,
    SLOW_FACTOR = 8,
    SLOW_PERIODS = 6,
    SLOW_WRITES = 2,
    BUSY_MS = 2000, /* a shorter write may be long only because the disk is slow */
    /* A slow disk stays so at half of SLOW_US and SLOW_FACTOR, compared with any voter. */
    NORMAL_PERIODS = 4,
    SLOW_KEPT_MS = 15000,
};

enum gauge { G_HANGS, G_SLOW, G_WAIT };

static const struct metric gauge_table[DISK_WATCH_GAUGES] = {
    [G_HANGS] = {METRIC_GAUGE, "quorate_disk_hangs", NULL,
                 "1 while an operation on the log, the database or a snapshot file hangs."},
    [G_SLOW] = {METRIC_GAUGE, "quorate_disk_slow", NULL,
                "1 while this node's disk is far slower than those of the other voters."},
    [G_WAIT] = {METRIC_GAUGE, "quorate_disk_wait_milliseconds", NULL,
                "Mean age of the oldest unfinished write to the log or the WAL, in the last half second."},
};

void disk_watch_init(struct disk_watch *w)
{
    memcpy(w->gauges, gauge_table, sizeof gauge_table);
}

static bool is_set(const struct disk_watch *w, enum unfit_reason reason)
{
    return (w->context->fitness->own.reasons & reason) != 0;
}

static void set_reason(struct disk_watch *w, enum unfit_reason reason, bool applies)
{
    metric_set(&w->gauges[reason == UNFIT_DISK_HANGS ? G_HANGS : G_SLOW], applies);
    fitness_set(w->context->fitness, reason, applies);
    if (!is_set(w, UNFIT_DISK_HANGS) && !is_set(w, UNFIT_DISK_SLOW)) {
        context_log(w->context, "disk_recovered");
    }
}

static void judge_hang(struct disk_watch *w, const struct disk_wait *wait)
{
    w->late_looks = wait->late_us >= STALL_US ? w->late_looks + 1 : 0;
    if (disk_watch_is_stalled(w)) {
        w->stalled_ms = env_now_ms(w->context->env);
    }
    bool hangs = w->late_looks >= HANG_LOOKS && wait->late_us >= HANG_US;
    if (hangs) {
        w->hang = *wait;
    }
    if (hangs && !is_set(w, UNFIT_DISK_HANGS)) {
        context_log(w->context, "disk_hangs file=%s call=%s ms=%" PRIu64, wait->file, wait->call,
                    wait->late_us / 1000);
    }
    if (hangs != is_set(w, UNFIT_DISK_HANGS)) {
        set_reason(w, UNFIT_DISK_HANGS, hangs);
    }
}

/* A voter whose disk hangs answers heartbeats, so Raft does not notice that it takes no entry. A follower
 * may not hear of that hang, and must still say if the leader cannot hand over to it. */
static void judge_majority(struct disk_watch *w)
{
    const struct context *c = w->context;
    struct consensus_member all[PEERS_MAX];
    unsigned n = consensus_members(c->consensus, all, PEERS_MAX), voters = 0, hanging = 0, working = 0;
    uint64_t leader = c->raft->leader;
    bool follows = leader != 0 && leader != c->id;

    for (unsigned i = 0; i < n; i++) {
        if (all[i].role == CONSENSUS_VOTER) {
            bool hangs = (fitness_of(c->fitness, all[i].id) & UNFIT_DISK_HANGS) != 0;

            voters++;
            hanging += hangs;
            working += !hangs && w->answers(w->context, all[i].id);
        }
    }
    fitness_set(c->fitness, UNFIT_NO_MAJORITY,
                (hanging > 0 || follows) && working <= voters / 2 && !is_set(w, UNFIT_DISK_HANGS));
}

/* Returns how many other voters wait at most one FACTOR-th as long as this node. */
static unsigned count_faster(const struct disk_watch *w, unsigned factor, unsigned *ret_voters)
{
    const struct context *c = w->context;
    struct consensus_member all[PEERS_MAX];
    unsigned n = consensus_members(c->consensus, all, PEERS_MAX), faster = 0;

    *ret_voters = 0;
    for (unsigned i = 0; i < n; i++) {
        const struct member_fitness *m = fitness_announced(c->fitness, all[i].id);

        if (all[i].role == CONSENSUS_VOTER) {
            (*ret_voters)++;
            faster += m != NULL && (uint64_t)m->disk_wait_ms * factor <= c->fitness->own.disk_wait_ms;
        }
    }
    return faster;
}

/* Entries must be applied during the streak: else the other nodes may be faster only because they have
 * nothing to write, as while the leader tries a large write. */
static void look_for_slowness(struct disk_watch *w, uint64_t late_us)
{
    uint64_t applied = applier_position(w->context->applier)->index;
    unsigned voters, faster = count_faster(w, SLOW_FACTOR, &voters);
    bool is_slow = late_us >= SLOW_US && faster > voters / 2 && !w->is_busy;

    if (!is_slow && (w->streak.has_missed || w->streak.periods == 0)) {
        memset(&w->streak, 0, sizeof w->streak);
        return;
    }
    w->streak.has_missed = !is_slow;
    w->streak.applied = w->streak.periods == 0 ? applied : w->streak.applied;
    w->streak.periods += is_slow;
    if (is_slow && w->streak.periods >= SLOW_PERIODS && w->streak.writes >= SLOW_WRITES &&
        applied > w->streak.applied) {
        w->slow_ms = env_now_ms(w->context->env);
        w->normal_periods = 0;
        context_log(w->context, "disk_slow wait_ms=%" PRIu32, w->context->fitness->own.disk_wait_ms);
        set_reason(w, UNFIT_DISK_SLOW, true);
    }
}

static void look_for_recovery(struct disk_watch *w, uint64_t late_us)
{
    uint64_t now = env_now_ms(w->context->env);
    unsigned voters;

    memset(&w->streak, 0, sizeof w->streak);
    if (late_us >= SLOW_US / 2 && count_faster(w, SLOW_FACTOR / 2, &voters) > 0) {
        w->slow_ms = now;
        w->normal_periods = 0;
    } else if (log_durable(w->context->files->log) > w->period.durable) {
        w->normal_periods++;
    }
    if (w->normal_periods >= NORMAL_PERIODS || now - w->slow_ms >= SLOW_KEPT_MS) {
        set_reason(w, UNFIT_DISK_SLOW, false);
    }
}

static void end_period(struct disk_watch *w)
{
    const struct context *c = w->context;
    uint64_t wait_ms = w->period.commit_us / w->period.looks / 1000;
    uint64_t late_us = w->period.commit_late_us / w->period.looks;

    metric_set(&w->gauges[G_WAIT], (int64_t)wait_ms);
    fitness_set_disk_wait(c->fitness, wait_ms < UINT32_MAX ? (uint32_t)wait_ms : UINT32_MAX);
    if (is_set(w, UNFIT_DISK_SLOW)) {
        look_for_recovery(w, late_us);
    } else {
        look_for_slowness(w, late_us);
    }
    memset(&w->period, 0, sizeof w->period);
    w->period.since_ms = env_now_ms(c->env);
    w->period.durable = log_durable(c->files->log);
}

/* A write counts if it began after the last one was counted. So a single stall does not make a disk slow. */
static void count_slow_write(struct disk_watch *w, const struct disk_wait *wait)
{
    uint64_t now_us = env_now_us(w->context->env);

    if (wait->commit_late_us >= SLOW_US && now_us - w->counted_us > wait->commit_us) {
        w->streak.writes++;
        w->counted_us = now_us;
    }
}

void disk_watch_tick(struct disk_watch *w, uint64_t long_ms)
{
    const struct context *c = w->context;
    struct disk_wait wait;

    if (c->config->disk_wait == NULL || c->peers == NULL) {
        return;
    }
    w->is_busy = long_ms >= BUSY_MS ||
                 (w->is_busy && store_shared(c->store)->wal_bytes > 2 * c->config->checkpoint_bytes);
    c->config->disk_wait(c->config->ctx, &wait);
    judge_hang(w, &wait);
    judge_majority(w);
    count_slow_write(w, &wait);
    if (wait.commit_late_us >= STRAINED_US || disk_watch_is_stalled(w)) {
        w->strained_until_ms = env_now_ms(c->env) + STRAINED_MS;
    }
    w->period.looks++;
    w->period.commit_us += wait.commit_us;
    w->period.commit_late_us += wait.commit_late_us;
    if (env_now_ms(c->env) - w->period.since_ms >= PERIOD_MS) {
        end_period(w);
    }
}

bool disk_watch_is_strained(const struct disk_watch *w)
{
    return env_now_ms(w->context->env) < w->strained_until_ms;
}

void disk_watch_describe(const struct disk_watch *w, char ret_text[DISK_WATCH_TEXT_MAX])
{
    ret_text[0] = '\0';
    if (is_set(w, UNFIT_DISK_HANGS)) {
        shorten_printf(ret_text, DISK_WATCH_TEXT_MAX, "a %s of %s has not returned for %" PRIu64 " s",
                       w->hang.call, w->hang.file, w->hang.late_us / 1000000);
    } else if (is_set(w, UNFIT_DISK_SLOW)) {
        snprintf(ret_text, DISK_WATCH_TEXT_MAX, "its writes take far longer than those of the other voters");
    }
}

#include "cluster/disk/capacity.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/disk/compactor.h"
#include "cluster/disk/wal_flush.h"
#include "raft_glue/applier.h"
#include "storage/command/command.h"
#include "storage/command/token.h"

enum {
    SPACE_FRAME_BYTES = 9,   /* u8 full, u64 bytes that deletes may take */
    SPACE_TELL_MS = 1000,    /* a full member says so again and again */
    SPACE_BELIEVE_MS = 5000, /* and is believed for so long */
    KEY_BYTES =
        13 * 1024 * 1024, /* a delete of one key takes at most: the largest value, and what leads there */
    WAL_IDLE_BYTES = 1024 * 1024,  /* of WAL that a full disk may keep between checkpoints */
    REMOVAL_BYTES_MAX = 64 * 1024, /* of a command that only deletes: it has to find room in the log, too */
};

enum removal {
    REMOVAL_NONE, /* it may write something new, or is too large */
    REMOVAL_KEY,  /* deletes one key */
    REMOVAL_ROWS, /* SQL: each statement begins with DELETE or DROP */
};

/* A transaction around it changes nothing. */
static bool deletes(const struct token *first)
{
    static const char *const words[] = {"DELETE", "DROP", "BEGIN", "COMMIT", "END"};

    for (unsigned i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (token_is(first, words[i])) {
            return true;
        }
    }
    return false;
}

static bool only_deletes(struct cursor text)
{
    const char *sql = (const char *)text.p, *end = sql + cursor_left(&text);
    struct token_statement statement;

    while (token_next_statement(&sql, end, &statement)) {
        if (!deletes(&statement.word[0])) {
            return false;
        }
    }
    return true;
}

static enum removal removal_of(const uint8_t *command, size_t n)
{
    struct command c;
    struct error ignored;

    if (n > REMOVAL_BYTES_MAX || command_decode(command, n, &c, &ignored) != 0) {
        return REMOVAL_NONE;
    }
    if (c.op == COMMAND_KV_DELETE) {
        return REMOVAL_KEY;
    }
    if (c.op != COMMAND_SQL_EXECUTE && c.op != COMMAND_SQL_REQUEST) {
        return REMOVAL_NONE;
    }
    for (uint32_t i = 0; i < c.statements; i++) {
        struct command_sql statement = command_statement(&c.statement);

        if (!only_deletes(statement.sql)) {
            return REMOVAL_NONE;
        }
    }
    return REMOVAL_ROWS;
}

/* What stays free whatever is deleted. */
static uint64_t reserve(const struct capacity *c)
{
    return (space_needed_bytes(c->space) - c->context->config->ballast_bytes) / 2;
}

/* Bytes that deletes may take on this disk now: free ones, and those of the WAL's file that it does not use.
 */
static uint64_t room_for_deletes(const struct capacity *c)
{
    uint64_t room = c->space->free + c->space->wal;
    uint64_t taken = reserve(c) + store_wal_bytes(c->context->store);

    return room > taken ? room - taken : 0;
}

/* The most that this one takes. Of SQL the leader tries it, and asks again. */
static uint64_t cost_of(const struct capacity *c, enum removal removal, uint64_t tried)
{
    uint64_t content = c->space->content + store_wal_bytes(c->context->store);

    return removal == REMOVAL_ROWS ? tried : content > KEY_BYTES ? KEY_BYTES : content;
}

static void capacity_tell(struct capacity *c, uint64_t to)
{
    uint8_t body[SPACE_FRAME_BYTES];

    body[0] = c->space->full;
    put_le64(body + 1, room_for_deletes(c));
    if (to != c->context->id) {
        context_send(c->context, to, PEERS_URGENT, FRAME_SPACE, body, sizeof body);
    }
}

static void tell_all(struct capacity *c)
{
    for (unsigned i = 0; i < members_count(c->context->members); i++) {
        capacity_tell(c, members_at(c->context->members, i)->id);
    }
    c->told_ms = env_now_ms(c->context->env);
}

void capacity_changed(void *ctx)
{
    struct capacity *c = ((struct context *)ctx)->capacity;

    if (c->space->full) {
        bool refused = c->space->free >= space_needed_bytes(c->space);
        context_log(
            c->context, "disk_full free=%" PRIu64 " needed=%" PRIu64 " ballast=%" PRIu64 " action=%s%s",
            c->space->free, space_needed_bytes(c->space), c->space->ballast,
            c->space->ballast > 0 ? "ballast_freed" : "none",
            refused ? " why=\"a write was refused though there is room: look at inodes (df -i) and quotas\""
                    : "");
    } else {
        context_log(c->context, "disk_ok free=%" PRIu64, c->space->free);
    }
    tell_all(c);
}

void capacity_up(struct capacity *c, uint64_t id)
{
    if (c->space->full) {
        capacity_tell(c, id);
    }
}

/* In the place that ID has, or that of one that has room by now. */
static void remember(struct capacity *c, uint64_t id, uint64_t until_ms, uint64_t room)
{
    unsigned place = 0;

    for (unsigned i = 0; i < PEERS_MAX && c->full[place].id != id; i++) {
        if (c->full[i].id == id || c->full[i].until_ms < c->full[place].until_ms) {
            place = i;
        }
    }
    c->full[place].id = id;
    c->full[place].until_ms = until_ms;
    c->full[place].room = room;
}

int capacity_received(struct capacity *c, uint64_t from, const uint8_t *body, size_t n, struct error *e)
{
    if (n != SPACE_FRAME_BYTES || body[0] > 1) {
        return error_set(e, Q_CORRUPT, "a frame of %zu bytes about the room on a disk is not understood", n);
    }
    remember(c, from, body[0] ? env_now_ms(c->context->env) + SPACE_BELIEVE_MS : 0, get_le64(body + 1));
    return 0;
}

/* Whether member ID has room for a delete that takes COST; UINT64_MAX: for any write. */
static bool has_room(const struct capacity *c, uint64_t id, uint64_t cost)
{
    if (id == c->context->id) {
        return !c->space->full || room_for_deletes(c) > cost;
    }
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (c->full[i].id == id) {
            return env_now_ms(c->context->env) >= c->full[i].until_ms || c->full[i].room > cost;
        }
    }
    return true;
}

bool capacity_member_is_full(const struct capacity *c, uint64_t id)
{
    return !has_room(c, id, UINT64_MAX);
}

/* How many voters there are, and how many of them have room for COST. */
static unsigned count_able(const struct capacity *c, uint64_t cost, unsigned *ret_voters)
{
    unsigned able = 0, voters = 0;

    for (unsigned i = 0; i < members_count(c->context->members); i++) {
        uint64_t id = members_at(c->context->members, i)->id;
        if (consensus_is_voter(c->context->consensus, id)) {
            voters++;
            able += has_room(c, id, cost);
        }
    }
    *ret_voters = voters;
    return able;
}

int capacity_refuses(void *ctx, const struct batcher_command *command, struct error *e)
{
    struct capacity *c = ((struct context *)ctx)->capacity;
    unsigned voters, able = count_able(c, UINT64_MAX, &voters);
    char cure[256];

    if (!c->space->full && able > voters / 2) {
        return 0;
    }
    enum removal removal = command != NULL ? removal_of(command->bytes, command->len) : REMOVAL_NONE;
    if (removal != REMOVAL_NONE) { /* a majority has to have room for it, this node among them */
        uint64_t cost = cost_of(c, removal, command->cost);
        if (count_able(c, cost, &voters) > voters / 2 && has_room(c, c->context->id, cost)) {
            return 0;
        }
    }
    snprintf(cure, sizeof cure, "%s. Free room there, or start with a smaller --space-min-bytes",
             removal == REMOVAL_NONE ? "reads, deletes, dumps and backups go on"
                                     : "this delete needs more than that: delete less at once");
    if (c->space->full && c->space->free >= space_needed_bytes(c->space)) {
        return error_set(e, Q_NO_SPACE,
                         "the disk of node %" PRIu64
                         " is full: it takes no new file or block in %.150s, though %" PRIu64
                         " bytes are free. Its inodes or a quota may be used up (df -i, quota)",
                         c->context->id, c->context->config->dir, c->space->free);
    }
    if (c->space->full) {
        return error_set(e, Q_NO_SPACE,
                         "the disk of node %" PRIu64 " is full: %" PRIu64 " bytes are free, %" PRIu64
                         " are needed in %.150s: %s",
                         c->context->id, c->space->free, space_needed_bytes(c->space),
                         c->context->config->dir, cure);
    }
    return error_set(e, Q_NO_SPACE,
                     "the disks of %u of %u members are full: no majority has room for a write: %s",
                     voters - able, voters, cure);
}

uint64_t capacity_for_write(void *ctx, bool *ret_full)
{
    const struct capacity *c = ((struct context *)ctx)->capacity;
    uint64_t free = c->space->free, keep = space_spare_bytes(c->space);
    uint64_t room = free > keep ? free - keep : 0, max = c->context->config->write_disk_max;

    *ret_full = capacity_refuses(ctx, NULL, NULL) != 0;
    room = c->space->full ? room_for_deletes(c) : room;
    return max > 0 && max < room ? max : room;
}

/* To a member that has room; not if a majority has none, since writes need that. */
static void transfer_leadership(struct capacity *c)
{
    unsigned voters, able = count_able(c, UINT64_MAX, &voters);
    bool helps = consensus_leads(c->context->consensus) && able > voters / 2;
    uint64_t to = helps ? c->next_leader(c->context) : 0;
    struct error e;

    if (to == 0 || capacity_member_is_full(c, to)) {
        return;
    }
    if (consensus_transfer(c->context->consensus, to, &e) == 0) {
        context_log(c->context, "transfer to=%" PRIu64 " because=disk_full", to);
    } else {
        context_log(c->context, "transfer_failed to=%" PRIu64 " error=\"%s\"", to, e.text);
    }
}

uint64_t capacity_spare_bytes(const struct capacity *c, bool saves)
{
    return c->space->full && saves ? reserve(c) : space_spare_bytes(c->space);
}

static bool anybody_is_full(struct capacity *c)
{
    for (unsigned i = 0; i < members_count(c->context->members); i++) {
        if (capacity_member_is_full(c, members_at(c->context->members, i)->id)) {
            return true;
        }
    }
    return false;
}

/* A long read must not fill the disk, which would stop writes: it may take half of the room that they have.
 */
static uint64_t wal_max(const struct capacity *c)
{
    uint64_t max = c->context->config->wal_max > 0 ? c->context->config->wal_max : UINT64_MAX;
    uint64_t spare = space_spare_bytes(c->space), free = c->space->free;
    uint64_t half = store_wal_bytes(c->context->store) / 2 + (free > spare ? free - spare : 0) / 2;

    half = half > WAL_FLUSH_KEPT_BYTES ? half : WAL_FLUSH_KEPT_BYTES; /* the file has them anyway */
    return half < max ? half : max;
}

void capacity_tick(struct capacity *c)
{
    space_tick(c->space);
    store_limit_wal(c->context->store, wal_max(c));
    store_save_room(c->context->store, anybody_is_full(c));
    if (c->space->full && !c->context->stopping &&
        env_now_ms(c->context->env) >= c->told_ms + SPACE_TELL_MS) {
        tell_all(c);
        transfer_leadership(c);
        if (store_wal_bytes(c->context->store) > WAL_IDLE_BYTES) {
            compactor_make_room(c->context->compactor, applier_floor(c->context->applier));
        }
    }
}

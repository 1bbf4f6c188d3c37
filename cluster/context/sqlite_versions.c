#include "cluster/context/sqlite_versions.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/shorten.h"
#include "base/whole_file.h"
#include "cluster/context/fitness.h"
#include "cluster/directory/members.h"
#include "raft_glue/applier.h"
#include "storage/engine/sqlite_choice.h"
#include "storage/transfer/adopt.h"

enum {
    TABLE_VERSION = 1,
    ROW_BYTES = 8 + 8 + 4 + 8,
    TABLE_BYTES_MAX = 1 + (PEERS_MAX + 1) * ROW_BYTES,
    NAME_BYTES = 48,
    LIST_BYTES = 250,
    WAIT_ELECTIONS = 2, /* length of each wait of this module, in election timeouts */
};

static const char file_name[] = "sqlite-versions";

/* ---- The table ---- */

static struct member_version reported_by(const struct sqlite_versions *v, uint64_t id)
{
    unsigned i = member_slots_find(&v->slots, id);

    if (id == v->context->id) {
        return (struct member_version){id,   v->context->raft->meta->boots, v->own,
                                       true, v->pinned.number != 0,         !v->lacks_room};
    }
    return i < PEERS_MAX ? v->rows[i] : (struct member_version){.id = id, .build = v->own};
}

static bool has_waited_since(const struct sqlite_versions *v, uint64_t since_ms)
{
    return env_now_ms(v->context->env) - since_ms >=
           WAIT_ELECTIONS * (uint64_t)v->context->config->election_ms;
}

/* True if the next batch is the first of the cluster, and so chooses the SQLite. */
static bool is_before_first_batch(const struct sqlite_versions *v)
{
    const struct context *c = v->context;
    const struct store_position *at = applier_position(c->applier);
    bool is_before = store_sqlite(c->store) == LINKED_SQLITE && sqlite_choice_is_open(at);
    struct log_entry entry;
    struct error unreadable;

    for (uint64_t index = at->index + 1; is_before && index <= log_last(c->files->log); index++) {
        is_before = log_get(c->files->log, index, &entry, &unreadable) == 0 && entry.type != LOG_COMMANDS;
    }
    return is_before;
}

bool sqlite_versions_has_old_log(struct sqlite_versions *v)
{
    const struct context *c = v->context;
    uint64_t applied = applier_position(c->applier)->index;
    struct log_entry entry;
    struct error unreadable;
    struct batch batch;

    if (v->pinned.number == 0 || c->raft->meta->snapshot_index > 0 ||
        store_sqlite(c->store) != LINKED_SQLITE) {
        return false;
    }
    for (uint64_t index = 1; v->first_batch == FIRST_BATCH_UNSEEN && index <= applied; index++) {
        if (log_get(c->files->log, index, &entry, &unreadable) != 0) {
            return false;
        }
        if (entry.type == LOG_COMMANDS && batch_decode(entry.data, entry.len, &batch, &unreadable) == 0) {
            v->first_batch = batch.pinned_sqlite == build_pinned() ? FIRST_BATCH_PINNED : FIRST_BATCH_OTHER;
        }
    }
    return v->first_batch == FIRST_BATCH_OTHER;
}

/* True if nothing is known of member ID yet. */
static bool is_unknown(const struct sqlite_versions *v, uint64_t id)
{
    struct member_version row = reported_by(v, id);

    return !row.heard && build_id_compare(row.build, v->pinned) == 0;
}

/* A new cluster does not wait for absent members: the systems of the others may have different SQLites. */
uint8_t sqlite_versions_pinned(const struct sqlite_versions *v)
{
    const struct context *c = v->context;
    bool has_unknown = false;

    if (v->pinned.number == 0 || store_keeps_sqlite(c->store)) {
        return 0;
    }
    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;

        if (reported_by(v, id).has_pinned && !reported_by(v, id).has_room) {
            return 0;
        }
        if (!reported_by(v, id).has_pinned) {
            has_unknown = true;
            if (!is_unknown(v, id)) {
                return 0;
            }
        }
    }
    return !has_unknown || is_before_first_batch(v) ? build_pinned() : 0;
}

/* True if ROW's member and this node change to the pinned SQLite at the same entry, and one of them has. */
static bool changes_alike(const struct sqlite_versions *v, const struct member_version *row)
{
    bool is_pinned = build_id_compare(v->own, v->pinned) == 0;

    if (is_pinned ? !row->has_pinned : build_id_compare(row->build, v->pinned) != 0) {
        return false;
    }
    const struct context *c = v->context;
    /* A follower may not have heard yet of all members that the leader has. */
    bool is_decided =
        is_pinned ? !sqlite_choice_is_open(applier_position(c->applier)) : c->raft->leader != c->id;

    return is_decided || sqlite_versions_pinned(v) != 0;
}

/* As reported_by(), with the SQLite on which the member runs the entries that this node writes. */
static struct member_version version_of(const struct sqlite_versions *v, uint64_t id)
{
    struct member_version row = reported_by(v, id);

    if (build_id_compare(row.build, v->own) != 0 && changes_alike(v, &row)) {
        row.build = v->own;
    }
    return row;
}

static bool has_version(const struct sqlite_versions *v, uint64_t id, struct build_id build)
{
    return build_id_compare(version_of(v, id).build, build) == 0;
}

/* Stores ROW, if necessary in the place of a former member. Returns true if the member's version has
 * changed. */
static bool set_row(struct sqlite_versions *v, const struct member_version *row)
{
    unsigned i = member_slots_find(&v->slots, row->id);
    bool changes = build_id_compare(i < PEERS_MAX ? v->rows[i].build : v->own, row->build) != 0;

    i = member_slots_take(&v->slots, v->context->members, row->id);
    if (i == PEERS_MAX) {
        return false;
    }
    v->rows[i] = *row;
    v->unsaved |= changes;
    return changes;
}

static size_t encode_row(const struct member_version *row, uint8_t *to)
{
    put_le64(to, row->id);
    put_le64(to + 8, row->boots);
    put_le32(to + 16, row->build.number);
    put_le64(to + 20, row->build.options);
    return ROW_BYTES;
}

/* Returns the length of the table. If WITH_SELF, it includes this node's version and its pinned one. */
static size_t encode(const struct sqlite_versions *v, bool with_self, uint8_t ret_table[TABLE_BYTES_MAX])
{
    size_t n = 1;

    ret_table[0] = TABLE_VERSION;
    for (unsigned i = 0; i < members_count(v->context->members); i++) {
        uint64_t id = members_at(v->context->members, i)->id;

        if (id == v->context->id ? with_self : member_slots_find(&v->slots, id) < PEERS_MAX) {
            struct member_version row = reported_by(v, id);
            n += encode_row(&row, ret_table + n);
        }
    }
    if (with_self && v->pinned.number != 0) {
        n += encode_row(&(struct member_version){.boots = !v->lacks_room, .build = v->pinned}, ret_table + n);
    }
    return n;
}

/* Takes the newer rows from TABLE, which comes from member FROM, or from the file if FROM is 0. */
static int merge(struct sqlite_versions *v, uint64_t from, struct cursor table, bool *ret_changed,
                 struct error *e)
{
    uint8_t version = cursor_u8(&table);
    bool has_pinned = false, has_room = false;

    if (!table.bad && version != TABLE_VERSION) {
        return error_set(e, Q_MISMATCH, "a table of SQLite versions has format %u, this node knows %d",
                         (unsigned)version, TABLE_VERSION);
    }
    if (table.bad || cursor_left(&table) % ROW_BYTES != 0) {
        return error_set(e, Q_CORRUPT, "a table of SQLite versions is not understood");
    }
    while (cursor_left(&table) > 0) {
        struct member_version row = {.id = cursor_u64(&table)};
        unsigned i = member_slots_find(&v->slots, row.id);

        row.boots = cursor_u64(&table);
        row.build.number = cursor_u32(&table);
        row.build.options = cursor_u64(&table);
        if (row.id == 0) {
            has_pinned = v->pinned.number != 0 && build_id_compare(row.build, v->pinned) == 0;
            has_room = row.boots != 0;
            continue;
        }
        row.heard = row.id == from;
        bool newer = row.heard || i == PEERS_MAX || (!v->rows[i].heard && row.boots > v->rows[i].boots);
        if (newer && row.id != v->context->id && members_find_active(v->context->members, row.id) != NULL) {
            *ret_changed |= set_row(v, &row);
        }
    }
    unsigned sender = member_slots_find(&v->slots, from);
    if (from != 0 && sender < PEERS_MAX) {
        v->rows[sender].has_pinned = has_pinned;
        v->rows[sender].has_room = has_room;
    }
    return 0;
}

static int save(struct sqlite_versions *v, struct error *e)
{
    const struct context *c = v->context;
    uint8_t file[TABLE_BYTES_MAX + 4];

    if (!v->unsaved) {
        return 0;
    }
    size_t n = encode(v, false, file);
    put_le32(file + n, crc32c(0, file, n));
    int rv = whole_file_write(c->env, c->config->dir, file_name, file, n + 4, e);
    if (rv == 0) {
        rv = env_sync_dir(c->env, c->config->dir, e);
    }
    v->unsaved = rv != 0;
    v->has_file = true;
    return rv == Q_NO_SPACE ? 0 : rv; /* the next connection tries again */
}

int sqlite_versions_rewrite(struct sqlite_versions *v, struct error *e)
{
    v->unsaved = v->unsaved || v->has_file;
    return save(v, e);
}

static int load(struct sqlite_versions *v, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct buf file = {.max = TABLE_BYTES_MAX + 4};
    bool changed = false;
    int rv = whole_file_path(v->context->config->dir, file_name, path, e);

    if (rv == 0) {
        rv = whole_file_read(v->context->env, path, &file, e);
    }
    if (rv == 0 && file.len > 4 && get_le32(file.data + file.len - 4) == crc32c(0, file.data, file.len - 4)) {
        merge(v, 0, cursor_of(file.data, file.len - 4), &changed, NULL);
    }
    v->unsaved = false;
    v->has_file = rv == 0;
    buf_close(&file);
    return rv == Q_NOT_FOUND || rv == Q_TOO_BIG ? 0 : rv;
}

/* Assumes that the members without a row run the SQLite that has written the database. An unreadable database
 * is ignored here; store_open() reports it. */
static int assume_last_sqlite(struct sqlite_versions *v, struct error *e)
{
    const struct context *c = v->context;
    bool wal = whole_file_is_there(c->env, c->config->dir, "db.sqlite-wal");
    struct buf text = {.max = BUILD_TEXT_MAX};
    struct store_position at;
    struct error ignored;
    int rv = store_peek(c->database, c->config->vfs, wal, &at, &text, &ignored);

    buf_put_u8(&text, 0);
    for (unsigned i = 0; rv == 0 && text.failed == Q_OK && text.len > 1 && i < members_count(c->members);
         i++) {
        uint64_t id = members_at(c->members, i)->id;

        if (member_slots_find(&v->slots, id) == PEERS_MAX) {
            set_row(v, &(struct member_version){.id = id, .build = build_id_of((const char *)text.data)});
        }
    }
    buf_close(&text);
    return save(v, e);
}

int sqlite_versions_open(struct sqlite_versions *v, struct error *e)
{
    const struct replica_config *config = v->context->config;

    v->gauges[SQLITE_GAUGE_DIFFERS] =
        (struct metric){.kind = METRIC_GAUGE,
                        .name = "quorate_sqlite_differs",
                        .help = "1 while members run different versions of SQLite."};
    v->gauges[SQLITE_GAUGE_PINNED] = (struct metric){
        .kind = METRIC_GAUGE,
        .name = "quorate_sqlite_pinned",
        .help = "1 if the node runs the built-in SQLite, and 0 if another, such as the system's."};
    v->gauges[SQLITE_GAUGE_KEPT] =
        (struct metric){.kind = METRIC_GAUGE,
                        .name = "quorate_sqlite_kept",
                        .help = "1 while the cluster cannot switch to the built-in SQLite."};
    TRY(build_id_own(LINKED_SQLITE, &v->own, e));
    v->own.number += config->sqlite_later;
    if (build_pinned() != 0) {
        v->pinned = v->own;
    }
    TRY(load(v, e));
    if (config->adopt_sqlite) {
        return assume_last_sqlite(v, e);
    }
    return 0;
}

/* ---- The leading version ---- */

/* True if a member has another SQLite than this node. If ONLY_CONNECTED, other members do not count. */
static bool any_differs(const struct sqlite_versions *v, bool only_connected)
{
    for (unsigned i = 0; i < members_count(v->context->members); i++) {
        uint64_t id = members_at(v->context->members, i)->id;

        if (!has_version(v, id, v->own) && (!only_connected || version_of(v, id).heard)) {
            return true;
        }
    }
    return false;
}

struct support {
    unsigned all;      /* voters */
    unsigned voters;   /* voters with the given version */
    unsigned reported; /* those of them whose version is reported, not assumed */
    unsigned staying;  /* those of them that will remain voters */
};

static struct support support_of(const struct sqlite_versions *v, struct build_id build)
{
    struct consensus_member all[PEERS_MAX];
    unsigned n = consensus_members(v->context->consensus, all, PEERS_MAX);
    struct support s = {0};

    for (unsigned i = 0; i < n; i++) {
        const struct member *m = members_find_active(v->context->members, all[i].id);

        s.all += all[i].role == CONSENSUS_VOTER;
        if (all[i].role == CONSENSUS_VOTER && has_version(v, all[i].id, build)) {
            s.voters++;
            s.reported += version_of(v, all[i].id).boots > 0;
            s.staying += m != NULL && m->state != MEMBER_LEAVING && m->state != MEMBER_STANDBY;
        }
    }
    return s;
}

static bool has_more_support(const struct sqlite_versions *v, struct build_id one, struct build_id other)
{
    struct support a = support_of(v, one), b = support_of(v, other);

    if (a.voters != b.voters) {
        return a.voters > b.voters;
    }
    if (a.staying != b.staying) {
        return a.staying > b.staying;
    }
    return build_id_compare(one, other) < 0;
}

static struct build_id leading_version(const struct sqlite_versions *v)
{
    struct build_id best = v->own;

    for (unsigned i = 0; i < members_count(v->context->members); i++) {
        struct build_id build = version_of(v, members_at(v->context->members, i)->id).build;

        best = build_id_compare(build, best) != 0 && has_more_support(v, build, best) ? build : best;
    }
    return best;
}

bool sqlite_versions_may_differ(const struct sqlite_versions *v)
{
    struct support s = support_of(v, v->own);

    return any_differs(v, false) || s.reported <= s.all / 2 || v->may_change;
}

/* True if a connected member is known to have another architecture than this node. */
static bool any_has_other_architecture(const struct sqlite_versions *v)
{
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (v->rows[i].heard && build_other_architecture(v->rows[i].build, v->own) != NULL) {
            return true;
        }
    }
    return false;
}

/* Formats a version. The architecture, or else the hash of the compile options, distinguishes builds of the
 * same version. */
static const char *name_of(const struct sqlite_versions *v, struct build_id build, char ret_name[NAME_BYTES])
{
    int n = snprintf(ret_name, NAME_BYTES, "%u.%u", build.number / 1000, build.number % 1000);
    const char *architecture =
        build.options == v->own.options ? build_own_architecture() : build_other_architecture(build, v->own);

    if (architecture != NULL && any_has_other_architecture(v)) {
        snprintf(ret_name + n, NAME_BYTES - (size_t)n, " on %s", architecture);
        return ret_name;
    }
    for (unsigned i = 0; i < members_count(v->context->members); i++) {
        struct build_id other = version_of(v, members_at(v->context->members, i)->id).build;

        if (other.number == build.number && other.options != build.options) {
            snprintf(ret_name + n, NAME_BYTES - (size_t)n, " (build %04x)", (unsigned)build.options & 0xffff);
        }
    }
    return ret_name;
}

/* "node 1 has 3.40, node 2 has 3.46" */
static const char *list_members(const struct sqlite_versions *v, bool only_connected,
                                char ret_list[LIST_BYTES])
{
    char name[NAME_BYTES];

    ret_list[0] = '\0';
    for (unsigned i = 0; i < members_count(v->context->members); i++) {
        struct member_version row = version_of(v, members_at(v->context->members, i)->id);

        if (row.heard || !only_connected) {
            shorten_append(ret_list, LIST_BYTES, "%snode %" PRIu64 " has %s", ret_list[0] != '\0' ? ", " : "",
                           row.id, name_of(v, row.build, name));
        }
    }
    return ret_list;
}

int sqlite_versions_check_leader(const struct sqlite_versions *v, uint64_t id, struct error *e)
{
    struct build_id leading = leading_version(v);
    char member_name[NAME_BYTES], leading_name[NAME_BYTES];

    if (has_version(v, id, leading)) {
        return 0;
    }
    return error_set(e, Q_CONFLICT,
                     "node %" PRIu64 " has SQLite %s, and only nodes with %s lead until most voters "
                     "have another version (docs/run/upgrade.md)",
                     id, name_of(v, version_of(v, id).build, member_name), name_of(v, leading, leading_name));
}

static bool cluster_is_new(const struct sqlite_versions *v)
{
    return !v->context->raft->removed && member_files_are_new(v->context->files) &&
           v->context->raft->leader == 0;
}

bool sqlite_versions_block_bootstrap(const struct sqlite_versions *v, struct error *ret_why)
{
    char list[LIST_BYTES] = "";

    if (!cluster_is_new(v) || !any_differs(v, true)) {
        return false;
    }
    if (any_has_other_architecture(v)) {
        error_set(ret_why, Q_NO_LEADER,
                  "leader not found: a new cluster does not begin on different architectures, where SQLite "
                  "reads some decimals differently (%s): "
                  "use processors of one architecture",
                  list_members(v, true, list));
        return true;
    }
    error_set(ret_why, Q_NO_LEADER,
              "leader not found: a new cluster does not begin with different versions of SQLite (%s): "
              "install the same version on all machines, and restart the nodes that change",
              list_members(v, true, list));
    return true;
}

bool sqlite_versions_describe(const struct sqlite_versions *v, char ret_text[ERROR_TEXT_MAX])
{
    char list[LIST_BYTES] = "", name[NAME_BYTES];

    if (!any_differs(v, false) || cluster_is_new(v)) {
        return false;
    }
    shorten_printf(
        ret_text, ERROR_TEXT_MAX,
        "%s: only nodes with %s lead, and a write is acknowledged when a majority has the same result",
        list_members(v, false, list), name_of(v, leading_version(v), name));
    return true;
}

/* ---- Leading ---- */

/* True if a member has just connected, and its table may still arrive. */
static bool expects_table(const struct sqlite_versions *v)
{
    for (unsigned i = 0; i < members_count(v->context->members) && !has_waited_since(v, v->connected_ms);
         i++) {
        uint64_t id = members_at(v->context->members, i)->id;

        if (!version_of(v, id).heard && peers_connected(v->context->peers, id)) {
            return true;
        }
    }
    return false;
}

static enum consensus_claim claim_of(const struct sqlite_versions *v)
{
    if (cluster_is_new(v)) {
        return any_differs(v, true) || expects_table(v) ? CONSENSUS_FOLLOWS_ONLY : CONSENSUS_MAY_LEAD;
    }
    if (has_version(v, v->context->id, leading_version(v))) {
        return CONSENSUS_MAY_LEAD;
    }
    return v->leaderless_ms != 0 && has_waited_since(v, v->leaderless_ms) ? CONSENSUS_REPLICATES_ONLY
                                                                          : CONSENSUS_FOLLOWS_ONLY;
}

static void log_state(struct sqlite_versions *v)
{
    char text[ERROR_TEXT_MAX];
    bool differs = sqlite_versions_describe(v, text);
    uint32_t sum = differs ? crc32c(0, text, strlen(text)) : 0;

    metric_set(&v->gauges[SQLITE_GAUGE_DIFFERS], differs);
    if (sum != v->logged && differs) {
        context_log(v->context, "sqlite_differs detail=\"%s\"", text);
    } else if (sum != v->logged) {
        context_log(v->context, "sqlite_equal version=%s", build_sqlite(v->which));
    }
    v->logged = sum;
}

static void hand_over(struct sqlite_versions *v)
{
    uint64_t next = v->next_leader(v->context);
    struct error e;

    if (next == 0) {
        return;
    }
    v->transfer_ms = env_now_ms(v->context->env);
    if (consensus_transfer(v->context->consensus, next, &e) != 0 && e.code != Q_BUSY) {
        context_log(v->context, "transfer_failed error=\"%s\"", e.text);
    }
}

/* Stops this node if the cluster runs on another architecture. join.c has not refused it if it is one of the
 * first members. */
static void check_architecture(const struct sqlite_versions *v, uint64_t leader)
{
    struct context *c = v->context;
    struct member_version row = version_of(v, leader);
    const char *theirs = row.heard ? build_other_architecture(row.build, v->own) : NULL;
    struct error why;

    if (theirs != NULL && !c->config->adopt_sqlite && !c->dead &&
        has_version(v, leader, leading_version(v))) {
        error_set(&why, Q_MISMATCH,
                  "this cluster runs on %s, and this node on %s: some reals come out differently there, so "
                  "all members need processors of one architecture; replace this member",
                  theirs, build_own_architecture());
        c->fatal(c, &why);
    }
}

void sqlite_versions_tick(struct sqlite_versions *v)
{
    struct context *c = v->context;
    uint64_t leader = c->raft->leader;

    if (c->peers == NULL) {
        return;
    }
    bool leaderless = leader == 0 && consensus_is_voter(c->consensus, c->id);
    if (!leaderless) {
        v->leaderless_ms = 0;
    } else if (v->leaderless_ms == 0) {
        v->leaderless_ms = env_now_ms(c->env);
    }
    enum consensus_claim claim = claim_of(v);
    fitness_limit_claim(c->fitness, claim);
    log_state(v);
    if (leader != 0) {
        check_architecture(v, leader);
    }
    if (leader == c->id && claim != CONSENSUS_MAY_LEAD && has_waited_since(v, v->transfer_ms)) {
        hand_over(v);
    }
}

/* ---- Connections ---- */

static void send_table(const struct sqlite_versions *v, uint64_t to)
{
    uint8_t table[TABLE_BYTES_MAX];

    context_send(v->context, to, PEERS_URGENT, FRAME_SQLITE, table, encode(v, true, table));
}

/* A member that has not reported itself gets the table when it connects. */
static void send_table_to_others(const struct sqlite_versions *v, uint64_t except)
{
    for (unsigned i = 0; i < PEERS_MAX && v->context->peers != NULL; i++) {
        if (v->rows[i].boots > 0 && v->rows[i].id != except) {
            send_table(v, v->rows[i].id);
        }
    }
}

/* An entry that no disk has room for would stop the cluster: it is committed before it is applied. */
static void follow_room(struct sqlite_versions *v, uint64_t room)
{
    uint64_t needed = store_takeover_bytes(v->context->store);

    if (v->lacks_room == (needed > room)) {
        return;
    }
    v->lacks_room = needed > room;
    if (v->lacks_room) {
        context_log(v->context, "sqlite_waits needed_bytes=%" PRIu64 " free_bytes=%" PRIu64, needed, room);
    }
    send_table_to_others(v, 0);
}

void sqlite_versions_follow_store(struct sqlite_versions *v, uint64_t room)
{
    enum which_sqlite which = store_sqlite(v->context->store);
    struct error ignored; /* the next call tries again */

    metric_set(&v->gauges[SQLITE_GAUGE_PINNED], which == LINKED_SQLITE && v->pinned.number != 0);
    metric_set(&v->gauges[SQLITE_GAUGE_KEPT],
               which == LOADED_SQLITE && store_keeps_sqlite(v->context->store));
    follow_room(v, room);
    v->may_change = which == LINKED_SQLITE && v->pinned.number != 0 && v->context->peers != NULL &&
                    sqlite_choice_is_open(applier_position(v->context->applier)) &&
                    sqlite_versions_pinned(v) == 0;
    if (which == v->which || build_id_own(which, &v->own, &ignored) != 0) {
        return;
    }
    v->which = which;
    v->own.number += v->context->config->sqlite_later;
    send_table_to_others(v, 0);
}

void sqlite_versions_up(struct sqlite_versions *v, uint64_t id)
{
    v->connected_ms = env_now_ms(v->context->env);
    send_table(v, id);
    sqlite_versions_tick(v);
}

void sqlite_versions_down(struct sqlite_versions *v, uint64_t id)
{
    unsigned i = member_slots_find(&v->slots, id);

    if (i < PEERS_MAX) {
        v->rows[i].heard = false;
    }
}

int sqlite_versions_received(struct sqlite_versions *v, uint64_t from, const uint8_t *body, size_t n,
                             struct error *e)
{
    struct error failed;
    bool changed = false;

    TRY(merge(v, from, cursor_of(body, n), &changed, e));
    if (save(v, &failed) != 0) {
        v->context->fatal(v->context, &failed);
        return 0;
    }
    if (changed) {
        send_table_to_others(v, from);
    }
    sqlite_versions_tick(v);
    return 0;
}

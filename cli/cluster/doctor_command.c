#include "cli/cluster/doctor_command.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "backup/time_text.h"
#include "base/env.h"
#include "base/object.h"
#include "cli/cluster/config_check.h"
#include "cli/cluster/peer_probe.h"
#include "cli/common/clock.h"
#include "cli/common/command.h"
#include "cli/common/files.h"
#include "cli/common/memory.h"
#include "cli/common/progress.h"
#include "cli/net/answer.h"
#include "cli/net/cluster_view.h"
#include "cli/net/credentials.h"
#include "cli/net/node_words.h"
#include "cli/net/trust.h"
#include "env/address.h"
#include "env/crypt/master_key.h"
#include "env/ini.h"
#include "env/text_file.h"
#include "http/conditions/cluster_conditions.h"
#include "http/conditions/node_conditions.h"

enum {
    CLOCK_MS = 500,        /* A larger difference between the clocks of nodes is reported as a problem. */
    BEHIND = 1000,         /* the number of log entries by which a node may lag without being reported */
    SYNC_MS = 20,          /* A disk that takes longer than this to sync one block is reported as slow. */
    TRANSACTION_MS = 1000, /* A transaction that blocks writes is reported if it is older than this. */
};
#define FREE_BYTES UINT64_C(2000000000)

/* For each check: its name for scripts, why it matters, and the default advice. A check that finds only
 * conditions (conditions.h) has only its name. */
static const struct {
    const char *name, *why, *fix;
} rows[DOCTOR_CHECKS] = {
    [DOCTOR_UNREACHABLE] = {"unreachable", "a cluster without a majority of its voters stops",
                            "start the node on its machine: systemctl start quorated"},
    [DOCTOR_ADDRESS] = {"address", "clients and commands that follow this address reach the wrong node",
                        "correct http-advertise, or http, on that node and restart it"},
    [DOCTOR_PEERS] = {"peers", "the node gets no new data, and does not count for a majority",
                      "open the peer port between the two machines"},
    [DOCTOR_LEADER] = {"leader"},
    [DOCTOR_READY] = {"ready"},
    [DOCTOR_STUCK_ENTRY] = {"stuck-entry"},
    [DOCTOR_CLOCK] = {"clock",
                      "SQL takes its time from the leader: when another node leads, locks, leases and ttl "
                      "end too early or too late",
                      "set the clock on that machine: timedatectl set-ntp true"},
    [DOCTOR_DISK_SPACE] = {"disk-space", "a node with a full disk refuses writes",
                           "delete other files, or shrink the database: quorate vacuum"},
    [DOCTOR_DISK_WAIT] = {"disk-wait"},
    [DOCTOR_DISK_SYNC] = {"disk-sync", "each write waits until a majority of disks has synced it",
                          "move dir to a local SSD"},
    [DOCTOR_OPEN_FILES] = {"open-files"},
    [DOCTOR_VERSION] = {"version"},
    [DOCTOR_SQLITE] = {"sqlite"},
    [DOCTOR_SQLITE_KEPT] = {"sqlite-kept"},
    [DOCTOR_BEHIND_OTHERS] = {"behind", "the node answers old data at level none, and cannot take over",
                              "look at its disk and network: quorate events"},
    [DOCTOR_BACKUP] =
        {"backup", "deleted rows, and the loss of a majority of disks, need a backup",
         "set backup-dir and backup-every on all nodes; if quorate backup create or another program makes "
         "the backups, leave out this check: --ignore backup"},
    [DOCTOR_CERTIFICATE] = {"certificate"},
    [DOCTOR_ACCOUNTS] = {"accounts", "each node decides with its own accounts what a client may do",
                         "copy the file of the option auth to all nodes"},
    [DOCTOR_SECRETS] = {"secrets", "nodes without a common secret refuse each other",
                        "copy the secret files of one node to all; while the secret is changed: "
                        "docs/run/node-security.md"},
    [DOCTOR_OPEN_PORT] = {"open-port", "everybody who reaches the port can read and change all data",
                          "set auth and http-cert, or http = 127.0.0.1:4001"},
    [DOCTOR_SECRET_FILE] = {"secret-file", "who knows the secret can join the cluster and read all data",
                            "chmod 400 the file"},
    [DOCTOR_CONFIG] = {"config", "a node that is restarted with this file fails or does something else",
                       "correct what the reason names"},
    [DOCTOR_FILES] = {"files"},
    [DOCTOR_TRANSACTION] =
        {"transaction", "SQL writes wait until it ends, or until its turn is over",
         "commit sooner in the program or shell that has it; begin those that only read with BEGIN READONLY"},
    [DOCTOR_RULE] = {"rule"},
    [DOCTOR_ENCRYPTION] = {"encryption", "one plain copy shows the data that the others encrypt",
                           "set key-file on that node and restart it, then: quorate key rotate"},
    [DOCTOR_KEY_AGE] = {"key-age"},
    [DOCTOR_KEY_FILE] = {"key-file", "the master key opens each copy of the encrypted files",
                         "put the key there; without it, see docs/run/encryption.md"},
    [DOCTOR_KEY_DISK] = {"key-disk", "a stolen disk has both the encrypted files and their key",
                         "take the key from a TPM, a command or another disk: docs/run/encryption.md"},
    [DOCTOR_LEADERS] = {"leaders",
                        "a leader does most of the work, and its loss pauses all these databases at once",
                        "quorate member transfer"},
    [DOCTOR_MEMORY] = {"memory", "if all reach their limits, the kernel kills a node",
                       "lower write-memory-max and http-memory: docs/run/databases.md"},
    [DOCTOR_VOTERS] = {"voters",
                       "writes need a majority of all voters, and a restore makes each standby a voter",
                       "quorate member demote ID; if all are to vote, raise voters on all nodes"},
    [DOCTOR_DATA] = {"data"},
    [DOCTOR_HISTORY] = {"history"},
    [DOCTOR_JOBS] = {"jobs"},
    [DOCTOR_CONDITION] = {"condition"},
};

static const char cure_in_reason[] = "do what the reason says";

static const char *cure_refusal(const char *refusal)
{
    return node_words_in(refusal, WORDS_ADVISES_REPLACE)
               ? cure_in_reason
               : "correct what the reason names; before you delete or "
                 "replace a directory, see which one has the data: "
                 "docs/run/recovery.md";
}

/* Returns DOCTOR_CHECKS if no check has this NAME. */
static enum doctor_check check_named(const char *name)
{
    enum doctor_check check = 0;

    while (check < DOCTOR_CHECKS && strcmp(rows[check].name, name) != 0) {
        check++;
    }
    return check;
}

/* Returns NULL if CHECK is ignored, or the list is full. */
static struct doctor_finding *new_finding(struct doctor *d, enum doctor_check check, uint64_t node,
                                          const char *why, const char *fix)
{
    if (d->found == DOCTOR_FINDINGS_MAX || d->ignored[check]) {
        return NULL;
    }
    struct doctor_finding *to = &d->finding[d->found++];
    *to = (struct doctor_finding){.check = check, .node = node};
    snprintf(to->why, sizeof to->why, "%s", why);
    snprintf(to->fix, sizeof to->fix, "%s", fix);
    return to;
}

/* A NULL FIX means the default advice. */
__attribute__((format(printf, 5, 6))) static void add(struct doctor *d, enum doctor_check check,
                                                      uint64_t node, const char *fix, const char *what, ...)
{
    struct doctor_finding *to =
        new_finding(d, check, node, rows[check].why, fix != NULL ? fix : rows[check].fix);
    va_list args;

    if (to != NULL) {
        va_start(args, what);
        vsnprintf(to->what, sizeof to->what, what, args);
        va_end(args);
    }
}

/* Takes ownership of LIST. */
static void add_conditions(struct doctor *d, json_t *list)
{
    const json_t *found;
    size_t i;

    json_array_foreach(memory_or_end(list), i, found)
    {
        enum doctor_check check = check_named(answer_text(found, "check"));
        struct doctor_finding *to =
            new_finding(d, check < DOCTOR_CHECKS ? check : DOCTOR_CONDITION, answer_number(found, "node"),
                        answer_text(found, "why"), answer_text(found, "cure"));

        if (to != NULL) {
            snprintf(to->what, sizeof to->what, "%s", answer_text(found, "cause"));
            snprintf(to->condition, sizeof to->condition, "%s", answer_text(found, "name"));
            to->since_ms = answer_number(found, "since_ms");
        }
    }
    json_decref(list);
}

/* ---- what a status says ---- */

/* Returns the "quorate" object of NODE's status; NULL if there is none, or if the id in it is not NODE's. */
static const json_t *own(const struct doctor_node *node)
{
    const json_t *said = json_object_get(node->status, "quorate");

    return node->id != 0 && answer_number(said, "id") == node->id ? said : NULL;
}

/* Returns a new array of these objects. */
static json_t *all_own(const struct doctor *d)
{
    json_t *nodes = memory_or_end(json_array());

    for (const struct doctor_node *node = d->nodes; node < d->nodes + d->count; node++) {
        done_or_end(own(node) == NULL ||
                    json_array_append(nodes, json_object_get(node->status, "quorate")) == 0);
    }
    return nodes;
}

/* True if NODE has a new data directory, and its status says what it is waiting for. That reason also
 * explains why the node lags or refuses connections. */
static bool is_waiting(const struct doctor_node *node)
{
    return answer_text(own(node), "waits")[0] != '\0' && !answer_flag(own(node), "ready");
}

/* ---- addresses ---- */

/* Returns the advice for a node that gives no status because of REASON, or NULL for the default advice. */
static const char *cure_silence(int reason)
{
    static const char certificate[] = "correct the certificate, or give the option that the reason names";

    switch (reason) {
    case REASON_CERTIFICATE: return certificate;
    case REASON_NO_TLS:
        return "use the scheme of the node in its URL: https:// if it has http-cert, else http://";
    case REASON_UNKNOWN_HOST:
        return "correct the URL: --endpoint, QUORATE_ENDPOINT, or http-advertise on that node";
    case REASON_NO_ANSWER: return "start the machine, or open its HTTP port to this one";
    case Q_DENIED:
        if (credentials_header() != NULL) {
            return "log in with an account that may read the status: --user NAME";
        }
        if (trust_shows_certificate()) {
            return certificate;
        }
        return "give the option that the reason names; sudo removes variables such as QUORATE_USER";
    default: return NULL;
    }
}

/* Returns member ID from the list of members in STATUS, or NULL. */
static const json_t *member_in(const json_t *status, uint64_t id)
{
    const json_t *members = json_object_get(json_object_get(status, "quorate"), "members");

    for (size_t i = 0; i < json_array_size(members); i++) {
        if (answer_number(json_array_get(members, i), "id") == id) {
            return json_array_get(members, i);
        }
    }
    return NULL;
}

static bool is_connected(const json_t *status, uint64_t id)
{
    return answer_flag(member_in(status, id), "reachable");
}

/* Returns why member ID and another node refuse a connection with each other, or "" if none does. */
static const char *refusal_of(const struct doctor *d, uint64_t id)
{
    const char *refusal = "";

    for (unsigned i = 0; id != 0 && refusal[0] == '\0' && i < d->count; i++) {
        if (!is_connected(d->nodes[i].status, id)) {
            refusal = answer_text(member_in(d->nodes[i].status, id), "refusal");
        }
    }
    return refusal;
}

static void look_at_address(const struct doctor_node *node, const json_t *first, struct doctor *d)
{
    const json_t *said = json_object_get(node->status, "quorate");

    if (node->denied) {
        add(d, DOCTOR_ACCOUNTS, node->id, NULL, "has other accounts than those that accept this login: %s",
            node->error);
    } else if (node->status == NULL) {
        const char *fix = cure_silence(node->reason), *refusal = refusal_of(d, node->id);
        /* A connection that merely closed early is not a refusal: the node may have exited during startup,
         * before it could send a reason. */
        bool refused = refusal[0] != '\0' && !node_words_in(refusal, WORDS_ENDED_EARLY);
        char start[DOCTOR_FIX_MAX];
        /* RUNS is true if some node is connected to the node being checked. ALL_ANSWER is true if every
         * member sent its status. */
        bool runs = false, all_answer = true;

        for (unsigned i = 0; i < d->count; i++) {
            runs = runs || (node->id != 0 && is_connected(d->nodes[i].status, node->id));
            all_answer = all_answer && (d->nodes[i].id == 0 || d->nodes[i].status != NULL);
        }
        if (node->id == 0 && all_answer) {
            fix = "it belongs to no member: remove it from --endpoint or QUORATE_ENDPOINT";
        } else if (fix == NULL && runs) {
            fix = "it runs, as another node is connected to it: correct http-advertise, or http, there";
        } else if (fix == NULL && node->id != 0) {
            snprintf(start, sizeof start,
                     "%s; if it ends again, journalctl -u quorated says why; if its files are lost or an old "
                     "copy: quorate setup DIR --replace %" PRIu64
                     ", or quorated --join HOST:PORT --replace %" PRIu64,
                     rows[DOCTOR_UNREACHABLE].fix, node->id, node->id);
            fix = start;
        }
        add(d, DOCTOR_UNREACHABLE, node->id, refused ? cure_refusal(refusal) : fix, "gives no status: %s%s%s",
            node->error, refusal[0] != '\0' ? "; its connections are refused: " : "", refusal);
    } else if (own(node) != NULL && cluster_conditions_are_apart(said, first)) {
        return; /* that is a condition */
    } else if (strcmp(answer_text(said, "cluster_id"), answer_text(first, "cluster_id")) != 0) {
        add(d, DOCTOR_ADDRESS, node->id, NULL, "a node of another cluster (\"%s\") answers at %s",
            answer_text(said, "cluster_name"), node->url);
    } else if (node->id != 0 && own(node) == NULL) {
        add(d, DOCTOR_ADDRESS, node->id, NULL, "node %" PRIu64 " answers at %s, its URL",
            answer_number(said, "id"), node->url);
    } else if (node->told[0] != '\0') {
        add(d, DOCTOR_ADDRESS, node->id, NULL, "cannot be reached where it sends clients: %s", node->told);
    }
}

/* Reports members that NODE cannot reach. Only the leader knows the state of all members; a follower knows
 * that of the members that it hears from. */
static void look_at_peers(const struct doctor_node *node, struct doctor *d)
{
    const json_t *members = json_object_get(own(node), "members");

    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const char *address = answer_text(member, "address"), *refusal = answer_text(member, "refusal");
        uint64_t id = answer_number(member, "id");
        char fix[DOCTOR_FIX_MAX];

        snprintf(fix, sizeof fix,
                 "open the peer port between the two machines; if node %" PRIu64
                 " has another address: quorate member move %" PRIu64 " HOST:PORT",
                 id, id);
        for (unsigned k = 0; k < d->count; k++) {
            bool explained = refusal[0] != '\0' && (is_waiting(node) || is_waiting(&d->nodes[k]));

            if (d->nodes[k].id == id && own(&d->nodes[k]) != NULL && !explained &&
                !node_conditions_cannot_dial(member) && json_is_false(json_object_get(member, "reachable"))) {
                add(d, DOCTOR_PEERS, node->id, refusal[0] != '\0' ? cure_refusal(refusal) : fix,
                    "has no connection to node %" PRIu64 " at %s%s%s", id, address,
                    refusal[0] != '\0' ? ": " : "", refusal);
            }
        }
    }
}

/* ---- clocks ---- */

/* Computes bounds for how far NODE's clock is ahead of this machine's. False if NODE reports no time. */
static bool clock_of(const struct doctor_node *node, int64_t *ret_least, int64_t *ret_most)
{
    int64_t its = (int64_t)answer_number(own(node), "time_ms");

    if (its == 0) {
        return false; /* Nodes of older releases do not report their time. */
    }
    *ret_least = its - node->answered_ms;
    *ret_most = its + 1 - node->asked_ms;
    return true;
}

/* Reports each node whose clock is more than CLOCK_MS ahead of all other nodes, or behind all of them. */
static void look_at_clocks(struct doctor *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        int64_t least, most, other_least, other_most;
        unsigned ahead = 0, behind = 0, others = 0;
        int64_t by = 0;

        if (!clock_of(&d->nodes[i], &least, &most)) {
            continue;
        }
        for (unsigned k = 0; k < d->count; k++) {
            if (k == i || !clock_of(&d->nodes[k], &other_least, &other_most)) {
                continue;
            }
            others++;
            if (least - other_most > CLOCK_MS) {
                ahead++;
                by = least - other_most;
            } else if (other_least - most > CLOCK_MS) {
                behind++;
                by = other_least - most;
            }
        }
        if (others > 0 && (ahead == others || behind == others)) {
            add(d, DOCTOR_CLOCK, d->nodes[i].id, NULL,
                "has a clock that is %" PRId64 " ms %s those of the others", by,
                ahead > 0 ? "ahead of" : "behind");
        }
    }
}

/* ---- one node ---- */

static void look_at_one(const struct doctor_node *node, uint64_t applied, struct doctor *d)
{
    uint64_t has = answer_number(own(node), "applied");
    char fix[DOCTOR_FIX_MAX];
    const json_t *transaction = json_object_get(own(node), "transaction");
    const json_t *long_write = json_array_get(json_object_get(own(node), "long_writes"), 0);
    if (answer_number(transaction, "waiting") > 0 &&
        answer_number(transaction, "open_ms") >= TRANSACTION_MS) {
        snprintf(fix, sizeof fix, "it is a migration: wait for it, or run quorate write end %" PRIu64,
                 answer_number(long_write, "id"));
        add(d, DOCTOR_TRANSACTION, node->id,
            strcmp(answer_text(long_write, "stage"), "transaction") == 0 ? fix : NULL,
            "has had a transaction open for %.1f s; SQL writes that wait for it: %" PRIu64,
            (double)answer_number(transaction, "open_ms") / 1000, answer_number(transaction, "waiting"));
    }
    if (has + BEHIND < applied && !is_waiting(node)) {
        add(d, DOCTOR_BEHIND_OTHERS, node->id, NULL, "lacks %" PRIu64 " log entries", applied - has);
    }
}

/* ---- checks of the cluster as a whole ---- */

static bool has_text(const json_t *texts, const char *text)
{
    for (size_t i = 0; i < json_array_size(texts); i++) {
        if (strcmp(json_string_value(json_array_get(texts, i)), text) == 0) {
            return true;
        }
    }
    return false;
}

/* Reports nodes whose sets of cluster secrets differ. The order does not matter, since a node accepts each of
 * its secrets. Nodes without secrets use certificates, and are skipped. */
static void look_at_secrets(struct doctor *d)
{
    const struct doctor_node *first = NULL;

    for (unsigned i = 0; i < d->count; i++) {
        const json_t *ids = json_object_get(own(&d->nodes[i]), "secrets");
        const json_t *others = first != NULL ? json_object_get(own(first), "secrets") : ids;
        bool differ = json_array_size(ids) != json_array_size(others);

        if (json_array_size(ids) == 0) {
            continue;
        }
        first = first == NULL ? &d->nodes[i] : first;
        for (size_t k = 0; k < json_array_size(ids); k++) {
            differ = differ || !has_text(others, json_string_value(json_array_get(ids, k)));
        }
        if (differ) {
            add(d, DOCTOR_SECRETS, d->nodes[i].id, NULL, "has other secrets than node %" PRIu64, first->id);
        }
    }
}

static const json_t *backup_of(const struct doctor_node *node)
{
    return json_object_get(own(node), "backup");
}

/* Reports backup settings that differ between the nodes NODE and FIRST. Skips a setting that is missing from
 * a node's status, as in older releases. */
static void compare_backups(const struct doctor_node *node, const struct doctor_node *first, struct doctor *d)
{
    static const char fix[] =
        "set the same backup-dir, backup-every and backup-keep on all nodes, and restart them";
    static const struct {
        const char *key, *option;
    } settings[] = {{"every_ms", "backup-every"}, {"keep", "backup-keep"}};

    if (backup_of(node) == NULL) {
        add(d, DOCTOR_BACKUP, node->id, fix, "makes no backups, and node %" PRIu64 " does", first->id);
    }
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        uint64_t its = answer_number(backup_of(node), settings[i].key);
        uint64_t other = answer_number(backup_of(first), settings[i].key);

        if (its != 0 && other != 0 && its != other) {
            add(d, DOCTOR_BACKUP, node->id, fix, "has %s = %" PRIu64 ", and node %" PRIu64 " has %" PRIu64,
                settings[i].option, its, first->id, other);
        }
    }
}

static void look_at_archive(const struct doctor_node *node, const struct doctor_node *first, struct doctor *d)
{
    const json_t *its = json_object_get(backup_of(node), "log_every_ms");
    const json_t *other = json_object_get(backup_of(first), "log_every_ms");

    if (its != NULL && other != NULL && !json_equal(its, other)) {
        add(d, DOCTOR_BACKUP, node->id, "set the same backup-log-every on all nodes, and restart them",
            "has backup-log-every = %lld, and node %" PRIu64 " has %lld", json_integer_value(its), first->id,
            json_integer_value(other));
    }
}

/* The result is borrowed from D. */
static const json_t *restore_test_of(const struct doctor *d)
{
    json_t *nodes = all_own(d);
    const json_t *test = cluster_conditions_restore_test(nodes);

    json_decref(nodes);
    return test;
}

/* Ranks a node's BACKUP status, to choose which node to trust about how far the log is archived. The node
 * that archives now ranks highest, because only it notices lost archive files. The other nodes only report
 * when they last archived. */
static unsigned archive_rank(const json_t *backup)
{
    if (!answer_flag(backup, "turn")) {
        return 0;
    }
    return answer_text(json_object_get(backup, "log"), "error")[0] != '\0' ? 1 : 2;
}

uint64_t doctor_archived_ms(const struct doctor *d)
{
    bool is_damaged = answer_text(restore_test_of(d), "error")[0] != '\0';
    uint64_t newest = 0;
    unsigned best = 0;

    for (unsigned i = 0; i < d->count; i++) {
        const json_t *backup = backup_of(&d->nodes[i]);
        uint64_t ms = answer_number(json_object_get(backup, "log"), "complete_ms");
        unsigned rank = archive_rank(backup);

        if (rank > best || (rank == best && ms > newest)) {
            best = rank;
            newest = ms;
        }
        is_damaged = is_damaged || answer_text(backup, "damage")[0] != '\0';
    }
    return is_damaged ? 0 : newest;
}

static json_t *backup_times(const struct doctor *d)
{
    return json_pack("{s:I,s:I}", "restore_tested_ms",
                     (json_int_t)answer_number(restore_test_of(d), "last_success_ms"), "archive_complete_ms",
                     (json_int_t)doctor_archived_ms(d));
}

/* Reports that the nodes make no backups, unless the database is a copy of another, which needs none. */
static void add_no_backups(const struct doctor_node *node, struct doctor *d)
{
    char name[DATABASE_CLUSTER_MAX], source[DATABASE_CLUSTER_MAX], fix[DOCTOR_FIX_MAX];
    bool is_named = databases_of_cluster(answer_text(own(node), "cluster_name"), name);

    snprintf(
        fix, sizeof fix,
        "set up backups for the default database, then run quorate setup DIR --database %.32s; if quorate "
        "backup create or another program makes the backups, leave out this check: --ignore backup",
        name);
    if (!is_named || !databases_read(name, DATABASE_SOURCE, source)) {
        add(d, DOCTOR_BACKUP, 0, is_named ? fix : NULL,
            "the nodes make no backups; this check cannot see those that `quorate backup create` makes");
    }
}

static void look_at_backups(struct doctor *d)
{
    const struct doctor_node *first = NULL, *any = NULL, *end = d->nodes + d->count;

    for (const struct doctor_node *node = d->nodes; node < end; node++) {
        any = own(node) != NULL ? node : any;
        first = first == NULL && backup_of(node) != NULL ? node : first;
    }
    if (any != NULL && first == NULL) {
        add_no_backups(any, d);
    }
    for (const struct doctor_node *node = d->nodes; first != NULL && node < end; node++) {
        if (own(node) != NULL) {
            compare_backups(node, first, d);
            look_at_archive(node, first, d);
        }
    }
}

static const json_t *encryption_of(const struct doctor_node *node)
{
    return json_object_get(own(node), "disk_encryption");
}

/* True if NODE's files are not encrypted. Older releases report no state, and cannot encrypt. */
static bool has_plain_disk(const struct doctor_node *node)
{
    const char *state = answer_text(encryption_of(node), "state");

    return state[0] == '\0' || strcmp(state, "plain") == 0;
}

/* Checks the disk encryption of NODE. ENCRYPTING is any node that has encrypted files, or NULL. Nodes may
 * have different master keys. */
static void look_at_node_encryption(const struct doctor_node *node, const struct doctor_node *encrypting,
                                    struct doctor *d)
{
    if (encrypting != NULL && has_plain_disk(node)) {
        add(d, DOCTOR_ENCRYPTION, node->id, NULL, "has plain files, and node %" PRIu64 " has encrypted ones",
            encrypting->id);
    }
    if (encrypting != NULL && backup_of(node) != NULL && !answer_flag(backup_of(node), "encrypted")) {
        add(d, DOCTOR_ENCRYPTION, node->id, "set backup-key-file and a new backup-dir, and restart the node",
            "makes plain backups, and node %" PRIu64 " has encrypted files", encrypting->id);
    }
}

static void look_at_encryption(struct doctor *d)
{
    const struct doctor_node *encrypting = NULL, *sealing = NULL, *end = d->nodes + d->count;

    for (const struct doctor_node *node = d->nodes; node < end; node++) {
        encrypting = encrypting == NULL && !has_plain_disk(node) ? node : encrypting;
        sealing = sealing == NULL && answer_flag(backup_of(node), "encrypted") ? node : sealing;
    }
    for (const struct doctor_node *node = d->nodes; node < end; node++) {
        if (own(node) != NULL) {
            look_at_node_encryption(node, encrypting, d);
        }
        if (encrypting == NULL && sealing != NULL && backup_of(node) != NULL &&
            !answer_flag(backup_of(node), "encrypted")) {
            add(d, DOCTOR_ENCRYPTION, node->id, "set the same backup-key-file on all nodes, and restart them",
                "makes plain backups, and node %" PRIu64 " makes encrypted ones", sealing->id);
        }
    }
}

void doctor_look(struct doctor *d)
{
    json_t *nodes = all_own(d);
    uint64_t applied = 0;

    for (unsigned i = 0; i < d->count; i++) {
        uint64_t has = answer_number(own(&d->nodes[i]), "applied");

        applied = has > applied ? has : applied;
        look_at_address(&d->nodes[i], json_array_get(nodes, 0), d);
    }
    add_conditions(d, cluster_conditions_find(nodes));
    json_decref(nodes);
    for (unsigned i = 0; i < d->count; i++) {
        if (own(&d->nodes[i]) != NULL) {
            look_at_peers(&d->nodes[i], d);
            look_at_one(&d->nodes[i], applied, d);
        }
    }
    look_at_clocks(d);
    look_at_secrets(d);
    look_at_backups(d);
    look_at_encryption(d);
}

/* ---- checks of the local machine and its configuration file ---- */

enum { SYNCS = 11, US_PER_MS = 1000 };

static int on_pair(void *ctx, const struct ini_pair *pair, struct error *e)
{
    static const char *const paths[] = {"dir",        "secret-file",     "secret-file-2",
                                        "auth",       "http-cert",       "key-file",
                                        "key-file-2", "backup-key-file", "backup-dir"};
    size_t max = strcmp(pair->name, "http") == 0 ? ENDPOINT_MAX : SIZE_MAX;

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        max = strcmp(pair->name, paths[i]) == 0 ? PATH_MAX : max;
    }
    if (strlen(pair->value) >= max) {
        return error_set(e, Q_TOO_BIG, "the value of %s is too long", pair->name);
    }
    done_or_end(json_object_set_new_nocheck(ctx, pair->name, json_string_nocheck(pair->value)) == 0);
    return 0;
}

void doctor_machine_url(const json_t *machine, char ret_url[ENDPOINT_MAX])
{
    const char *scheme = answer_text(machine, "http-cert")[0] != '\0' ? "https" : "http";
    const char *http = answer_text(machine, "http");
    struct address address;

    ret_url[0] = '\0';
    if (http[0] == '\0' || address_parse(http, &address, NULL) != 0) {
        return;
    }
    if (address_is_wildcard(&address)) {
        snprintf(ret_url, ENDPOINT_MAX, "%s://127.0.0.1:%u", scheme, address.port);
    } else {
        snprintf(ret_url, ENDPOINT_MAX, "%s://%.250s", scheme, http);
    }
}

static void look_at_port(const json_t *machine, struct doctor *d)
{
    const char *http = answer_text(machine, "http");
    struct address address;

    if (http[0] == '\0' || address_parse(http, &address, NULL) != 0 || address_is_loopback(&address)) {
        return;
    }
    if (answer_text(machine, "auth")[0] == '\0') {
        add(d, DOCTOR_OPEN_PORT, 0, NULL, "http = %s accepts requests of other machines, without accounts",
            http);
    } else if (answer_text(machine, "http-cert")[0] == '\0') {
        add(d, DOCTOR_OPEN_PORT, 0, "set http-cert and http-key",
            "http = %s accepts passwords of other machines, without encryption", http);
    }
}

/* Checks the mode of the secret FILE as quorated does at its start. An OPTIONAL file may be missing. */
static void look_at_secret(const char *file, bool optional, struct doctor *d)
{
    char fix[DOCTOR_FIX_MAX];
    struct stat st;

    if (file[0] == '\0') {
        return;
    }
    if (stat(file, &st) != 0) {
        if (optional && errno == ENOENT) {
            return;
        }
        add(d, DOCTOR_SECRET_FILE, 0, "see docs/run/install.md", "%.300s: %s", file, strerror(errno));
    } else if (!text_file_is_private(&st)) {
        snprintf(fix, sizeof fix, "chmod 400 %.250s", file);
        add(d, DOCTOR_SECRET_FILE, 0, fix, "%.300s can be read by others (mode %03o)", file,
            (unsigned)(st.st_mode & 0777));
    }
}

/* Checks the key file that OPTION names in the configuration MACHINE. DIR_OPTION names the directory that the
 * key encrypts. If OPTIONAL is true, a missing file is not reported. */
static void look_at_key(const json_t *machine, const char *option, const char *dir_option, bool optional,
                        struct doctor *d)
{
    const char *file = answer_text(machine, option), *dir = answer_text(machine, dir_option);
    struct master_key *key = NULL;
    char fix[DOCTOR_FIX_MAX];
    struct stat st, of_dir;
    struct error e;

    if (file[0] == '\0' || (optional && access(file, F_OK) != 0)) {
        return;
    }
    bool is_there = stat(file, &st) == 0;
    if (is_there && !text_file_is_private(&st)) {
        snprintf(fix, sizeof fix, "chmod 400 %.250s", file);
        add(d, DOCTOR_KEY_FILE, 0, fix, "%.300s can be read by others (mode %03o)", file,
            (unsigned)(st.st_mode & 0777));
    } else if (master_key_read(&(struct master_key_source){.file = file}, &key, &e) != 0 &&
               !(e.reason == REASON_ERRNO && e.number == EACCES)) {
        /* EACCES is not reported, because the user that runs the node may be able to read the key. */
        add(d, DOCTOR_KEY_FILE, 0, NULL, "%s: %s", option, e.text);
    }
    master_key_free(key);
    if (is_there && stat(dir, &of_dir) == 0 && of_dir.st_dev == st.st_dev) {
        add(d, DOCTOR_KEY_DISK, 0, NULL, "%s = %.300s is on the same file system as %s = %.300s", option,
            file, dir_option, dir);
    }
}

static int by_time(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* Returns the median time to write and sync a block in DIR, or 0 if it cannot be measured. */
static uint64_t sync_us(const char *dir)
{
    static const uint8_t block[ENV_BLOCK];
    uint64_t took[SYNCS];
    FILE *file = files_temporary_in(dir);
    bool ok = file != NULL;

    for (unsigned i = 0; ok && i < SYNCS; i++) {
        uint64_t from = clock_us();

        ok = fwrite(block, sizeof block, 1, file) == 1 && fflush(file) == 0 && fdatasync(fileno(file)) == 0;
        took[i] = clock_us() - from;
    }
    if (file != NULL) {
        fclose(file);
    }
    if (!ok) {
        return 0;
    }
    qsort(took, SYNCS, sizeof took[0], by_time);
    return took[SYNCS / 2];
}

static void look_at_own_disk(const char *dir, struct doctor *d)
{
    struct statvfs fs;
    uint64_t us;

    if (dir[0] == '\0' || statvfs(dir, &fs) != 0) {
        add(d, DOCTOR_DISK_SPACE, 0, "correct dir in the configuration", "dir = %.300s: %s", dir,
            dir[0] == '\0' ? "it is not set" : strerror(errno));
        return;
    }
    if (fs.f_bavail * fs.f_frsize < FREE_BYTES) {
        add(d, DOCTOR_DISK_SPACE, 0, NULL, "the disk of %.300s has %" PRIu64 " MB free", dir,
            (uint64_t)(fs.f_bavail * fs.f_frsize / 1000000));
    }
    us = sync_us(dir);
    if (us > SYNC_MS * (uint64_t)US_PER_MS) {
        add(d, DOCTOR_DISK_SYNC, 0, NULL, "the disk of %.300s takes %" PRIu64 " ms to sync a block", dir,
            us / US_PER_MS);
    }
}

/* Reports a node that has peers, but is still configured to bootstrap alone. With an empty disk, it would
 * start a second cluster. */
static void look_at_bootstrap(const json_t *machine, struct doctor *d)
{
    const char *first = answer_text(machine, "members");
    unsigned members = 0;

    for (unsigned i = 0; i < d->count; i++) {
        members += d->nodes[i].id != 0;
    }
    if (members > 1 && first[0] != '\0' && strchr(first, '=') == strrchr(first, '=') &&
        answer_text(machine, "join")[0] == '\0') {
        add(d, DOCTOR_CONFIG, 0, "add the option join with the peer addresses of the other members",
            "members = %.200s names only this node: with a new disk, it can begin a second cluster", first);
    }
}

void doctor_machine_look(const json_t *machine, struct doctor *d)
{
    look_at_bootstrap(machine, d);
    look_at_port(machine, d);
    look_at_secret(answer_text(machine, "secret-file"), false, d);
    look_at_secret(answer_text(machine, "secret-file-2"), true, d);
    look_at_key(machine, "key-file", "dir", false, d);
    look_at_key(machine, "key-file-2", "dir", true, d);
    look_at_key(machine, "backup-key-file", "backup-dir", false, d);
    look_at_own_disk(answer_text(machine, "dir"), d);
}

void doctor_config_look(const char *path, struct doctor *d)
{
    struct error reasons[CONFIG_CHECK_MAX];
    unsigned count = config_check(path, reasons);

    for (unsigned i = 0; i < count; i++) {
        add(d, DOCTOR_CONFIG, 0, NULL, "%s", reasons[i].text);
    }
    unsigned databases;
    uint64_t limits = config_memory_limits(path, &databases);
    uint64_t memory = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    if (databases > 1 && limits > memory) {
        add(d, DOCTOR_MEMORY, 0, NULL,
            "the limits of %u databases add up to %" PRIu64 " MiB, and this machine has %" PRIu64 " MiB",
            databases, limits >> 20, memory >> 20);
    }
}

/* ---- the command ---- */

static const struct args_option options[] = {
    {"config", ARGS_TEXT, "FILE",
     .help = "check this machine, too, by the configuration file of its node: /etc/quorate/quorated.ini"},
    {"ignore", ARGS_TEXTS, "CHECK", .help = "leave out this check, such as backup; may be repeated"},
};

static int64_t wall_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int ask_status(struct doctor *d, const char *url, json_t **ret_status, struct error *e)
{
    return answer_probe(d->client, url, "GET", "/status", CLUSTER_VIEW_PROBE_MS, ret_status, e);
}

/* Checks that the node answers at its advertised URL, which differs from the URL that this command used. */
static void ask_told(struct doctor *d, const struct node_view *view, struct doctor_node *node)
{
    json_t *root = NULL;
    struct error e;
    int rv = ask_status(d, view->told, &root, &e);

    if (rv != 0 && rv != Q_CORRUPT) {
        cluster_view_reason(&e, node->told, sizeof node->told);
    } else if (answer_number(json_object_get(root, "quorate"), "id") != view->id) {
        snprintf(node->told, sizeof node->told, "%.300s is not its URL", view->told);
    }
    json_decref(root);
}

/* Reports if the cluster has more voters than LEADER's option `voters` specifies. Members that an operator
 * has promoted are not counted. */
static void ask_voters(struct doctor *d, const struct doctor_node *leader)
{
    json_t *roster = NULL, *member;
    struct error ignored;
    uint64_t count = 0;
    size_t i;

    if (answer_probe(d->client, leader->url, "GET", "/v1/cluster/members", CLUSTER_VIEW_PROBE_MS, &roster,
                     &ignored) != 0) {
        return;
    }
    json_array_foreach(json_object_get(roster, "members"), i, member)
    {
        count += strcmp(answer_text(member, "role"), "voter") == 0 &&
                 strcmp(answer_text(member, "state"), "auto") == 0;
    }
    uint64_t wanted = answer_number(roster, "voters");
    if (wanted != 0 && count > wanted) {
        add(d, DOCTOR_VOTERS, 0, NULL, "%" PRIu64 " members vote, and the option voters is %" PRIu64, count,
            wanted);
    }
    json_decref(roster);
}

static void doctor_ask(struct doctor *d, const struct node_view *view)
{
    struct doctor_node *node = &d->nodes[d->count++];
    struct error e;

    node->id = view->id;
    node->votes = strcmp(view->role, "voter") == 0;
    snprintf(node->url, sizeof node->url, "%s", view->url);
    snprintf(node->peers, sizeof node->peers, "%s", view->address);
    node->asked_ms = wall_ms();
    int rv = view->url[0] != '\0' ? ask_status(d, view->url, &node->status, &e)
                                  : error_set(&e, Q_NOT_FOUND, "no URL of it is known");
    node->answered_ms = wall_ms();
    node->denied = rv == Q_DENIED;
    if (rv == 0) {
        if (strcmp(answer_text(own(node), "state"), "leader") == 0) {
            ask_voters(d, node);
        }
        if (view->told[0] != '\0' && strcmp(view->told, view->url) != 0) {
            ask_told(d, view, node);
        }
    } else if (rv == Q_CORRUPT) {
        snprintf(node->error, sizeof node->error, "%s", "its answer is not that of a node");
    } else {
        cluster_view_reason(&e, node->error, sizeof node->error);
        node->reason = e.reason;
    }
}

/* Fetches the status of all nodes, and runs the checks. If no node answers, that is reported as a problem,
 * and the file given with --config is still checked. */
static int ask_all(struct doctor *d, struct error *e)
{
    struct cluster_view view;
    int rv = cluster_view_fetch(d->client, CLUSTER_VIEW_PROBE_MS, &view, e);

    if (rv != 0) {
        json_t *list = json_array();

        condition_add(list, CONDITION_CLUSTER_DOWN, 0, cure_silence(e->reason), "no node answers: %s",
                      e->text);
        add_conditions(d, list);
        cluster_view_close(&view);
        return rv == Q_DENIED && !args_given(d->args, "config") ? rv : 0;
    }
    for (unsigned i = 0; i < view.count && d->count < DOCTOR_NODES_MAX; i++) {
        if (!view.nodes[i].removed) {
            doctor_ask(d, &view.nodes[i]);
        }
    }
    cluster_view_close(&view);
    doctor_look(d);
    return 0;
}

/* Checks that NODE listens at its peer address. The address may be wrong even if NODE is CONNECTED to other
 * members, because NODE may have opened all those connections itself. Only if NODE is not connected does the
 * probe also check which node id answers there, because that makes the node log a refused connection. */
static void check_peer(struct doctor *d, struct peer_probe probe, const struct doctor_node *node,
                       bool connected)
{
    struct peer_found found;
    char fix[DOCTOR_FIX_MAX];

    probe.self = connected ? 0 : probe.self;
    peer_probe(&probe, node->id, node->peers, &found);
    if (connected && found.answer != PEER_RUNS) {
        snprintf(fix, sizeof fix,
                 "correct listen and advertise in the configuration of that node and restart it, or stop it "
                 "and run: quorate member move %" PRIu64 " HOST:PORT",
                 node->id);
        add(d, DOCTOR_ADDRESS, node->id, fix, "runs, but its peer address %s %s", node->peers, found.why);
    } else if (!connected && found.answer == PEER_FOREIGN) {
        add(d, DOCTOR_ADDRESS, node->id, "correct the address: quorate member move ID HOST:PORT",
            "is not what answers at its peer address %s: that %s", node->peers, found.why);
    }
}

/* Probes the peer address of each member, posing as the node whose configuration is MACHINE. */
static void ask_peers(struct doctor *d, const json_t *machine)
{
    struct peer_probe probe = {.timeout_ms = CLUSTER_VIEW_PROBE_MS};
    char url[ENDPOINT_MAX];
    struct error e;
    json_t *root;

    doctor_machine_url(machine, url);
    if (url[0] == '\0' || ask_status(d, url, &root, &e) != 0) {
        return; /* Skip this check: another check has already reported that the node does not answer. */
    }
    probe.self = answer_number(json_object_get(root, "quorate"), "id");
    const char *hex = answer_text(json_object_get(root, "quorate"), "cluster_id");
    bool known = sodium_hex2bin(probe.cluster_id, CLUSTER_ID_BYTES, hex, strlen(hex), NULL, NULL, NULL) == 0;
    for (unsigned i = 0; i < d->count && known; i++) {
        const struct doctor_node *node = &d->nodes[i];

        if (node->id != 0 && node->peers[0] != '\0') {
            check_peer(d, probe, node, node->id == probe.self || is_connected(root, node->id));
        }
    }
    json_decref(root);
}

/* ---- the named databases ---- */

struct survey {
    struct doctor *doctor;
    json_t
        /* An object {database, id, host, from} for each follower that could become leader. "from" is the host
         * of its current leader. */
        *voters;
    json_t *places; /* This object maps each backup directory to the first database that uses it. */
    json_t *leads;  /* This object maps each host to the number of databases whose leader runs there. */
    struct progress progress;
};

static json_int_t led_by(const struct survey *s, const char *host)
{
    return json_integer_value(json_object_get(s->leads, host));
}

static void count_lead(struct survey *s, const char *host, int change)
{
    json_object_set_new(s->leads, host, json_integer(led_by(s, host) + change));
}

static void note_leader(struct survey *s, const char *name, const struct doctor *d)
{
    char leader[ENDPOINT_MAX] = "", host[ENDPOINT_MAX], port[8];

    for (const struct doctor_node *node = d->nodes; node < d->nodes + d->count; node++) {
        if (strcmp(answer_text(own(node), "state"), "leader") == 0) {
            endpoint_split(node->url, leader, port);
        }
    }
    if (leader[0] == '\0') {
        return;
    }
    count_lead(s, leader, 1);
    for (const struct doctor_node *node = d->nodes; node < d->nodes + d->count; node++) {
        if (strcmp(answer_text(own(node), "state"), "follower") == 0 && node->votes) {
            endpoint_split(node->url, host, port);
            json_array_append_new(s->voters, json_pack("{s:s,s:I,s:s,s:s}", "database", name, "id",
                                                       (json_int_t)node->id, "host", host, "from", leader));
        }
    }
}

/* Reports hosts that lead far more databases than others. Small differences after elections do no harm. */
static void look_at_leaders(struct survey *s)
{
    const char *moved = "";
    char fix[DOCTOR_FIX_MAX];
    json_t *voter;
    size_t i;

    json_array_foreach(s->voters, i, voter)
    {
        const char *name = answer_text(voter, "database"), *from = answer_text(voter, "from"),
                   *to = answer_text(voter, "host");

        if (strcmp(name, moved) != 0 && led_by(s, from) > 2 * led_by(s, to) + 2) {
            snprintf(fix, sizeof fix, "quorate member transfer %" PRIu64 " --database %s",
                     answer_number(voter, "id"), name);
            add(s->doctor, DOCTOR_LEADERS, 0, fix, "%s leads %lld databases, and %s leads %lld", from,
                led_by(s, from), to, led_by(s, to));
            count_lead(s, from, -1);
            count_lead(s, to, 1);
            moved = name;
        }
    }
}

/* Reports if the database NAME, whose nodes are in D, shares a backup-dir with another database. One of them
 * would write its backups to a subfolder, as a cluster does after a restore, and so look like a restored copy
 * of the other. */
static void note_backup_dir(struct survey *s, const char *name, struct doctor *d)
{
    for (const struct doctor_node *node = d->nodes; node < d->nodes + d->count; node++) {
        const char *dir = answer_text(backup_of(node), "dir");
        size_t n = strlen(dir);

        while (n > 0 && dir[n - 1] == '/') {
            n--;
        }
        const char *other = json_string_value(json_object_getn(s->places, dir, n));
        if (other != NULL && strcmp(other, name) != 0) {
            add(d, DOCTOR_BACKUP, node->id,
                "give each database a backup-dir of its own: see docs/run/databases.md, \"Backups\"",
                "has the backup-dir of the database %s, %s", other, dir);
            return;
        }
        if (n > 0) {
            json_object_setn_new(s->places, dir, n, json_string(name));
        }
    }
}

static void doctor_free(struct doctor *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        json_decref(d->nodes[i].status);
    }
    json_decref(d->named);
    free(d);
}

static int ask_named(void *ctx, const char *name, struct client *client, UNUSED struct error *e)
{
    struct survey *s = ctx;
    struct doctor *all = s->doctor, *d = memory_or_end(calloc(1, sizeof *d));
    /* This error can be ignored, because ask_all() also adds it to the doctor's report. */
    struct error refused;

    d->args = all->args;
    d->client = client;
    memcpy(d->ignored, all->ignored, sizeof d->ignored);
    ask_all(d, &refused);
    note_leader(s, name, d);
    note_backup_dir(s, name, d);
    for (unsigned i = 0; i < d->found && all->found < DOCTOR_FINDINGS_MAX; i++) {
        snprintf(d->finding[i].database, sizeof d->finding[i].database, "%s", name);
        all->finding[all->found++] = d->finding[i];
    }
    all->other_nodes += d->count;
    json_object_set_new(all->named, name, backup_times(d));
    doctor_free(d);
    progress_step(&s->progress, s->progress.facts.rows + 1, 0, 0);
    return 0;
}

static int ask_databases(struct doctor *d, struct error *e)
{
    struct survey s = {.doctor = d, .voters = json_array(), .places = json_object(), .leads = json_object()};

    d->named = json_object();
    note_leader(&s, DATABASE_DEFAULT, d);
    note_backup_dir(&s, DATABASE_DEFAULT, d);
    progress_begin(&s.progress, "databases", "asked");
    int rv = databases_visit(d->args, d->client, ask_named, &s, e);
    progress_end(&s.progress);
    look_at_leaders(&s);
    json_decref(s.voters);
    json_decref(s.places);
    json_decref(s.leads);
    return rv;
}

/* ---- the report ---- */

static void print_backup_times(const char *prefix, const json_t *times)
{
    uint64_t tested_ms = answer_number(times, "restore_tested_ms"),
             complete_ms = answer_number(times, "archive_complete_ms");

    if (tested_ms != 0) {
        printf("%sthe restore test last succeeded at %s\n", prefix, time_text(tested_ms).text);
    }
    if (complete_ms != 0) {
        printf("%sthe archive is complete until %s\n", prefix, time_text(complete_ms).text);
    }
}

static void print_findings(const struct doctor *d)
{
    for (unsigned i = 0; i < d->found; i++) {
        const struct doctor_finding *finding = &d->finding[i];

        printf("%s: ", rows[finding->check].name);
        if (finding->database[0] != '\0') {
            printf("database %s: ", finding->database);
        }
        if (finding->node != 0) {
            printf("node %" PRIu64 " ", finding->node);
        }
        printf("%s\n    why: %s\n    fix: %s\n", finding->what, finding->why, finding->fix);
        if (finding->since_ms != 0) {
            printf("    since: %s\n", time_text(finding->since_ms).text);
        }
    }
    if (d->found == 0) {
        unsigned count = d->count + d->other_nodes;
        printf("nothing found on %u node%s\n", count, count == 1 ? "" : "s");
    }
    json_t *times = backup_times(d);
    print_backup_times("", times);
    json_decref(times);
    const char *name;
    json_object_foreach(d->named, name, times)
    {
        char prefix[DATABASE_NAME_MAX + 16];

        snprintf(prefix, sizeof prefix, "database %s: ", name);
        print_backup_times(prefix, times);
    }
}

static void print_json(const struct doctor *d)
{
    json_t *findings = json_array();

    for (unsigned i = 0; i < d->found; i++) {
        const struct doctor_finding *finding = &d->finding[i];
        json_t *one = json_pack("{s:s,s:s*,s:I,s:s,s:s,s:s}", "check", rows[finding->check].name, "database",
                                finding->database[0] != '\0' ? finding->database : NULL, "node",
                                (json_int_t)finding->node, "what", finding->what, "why", finding->why, "fix",
                                finding->fix);

        if (finding->condition[0] != '\0') {
            json_object_set_new(one, "condition", json_string(finding->condition));
        }
        if (finding->since_ms != 0) {
            condition_set_since(one, finding->since_ms);
        }
        json_array_append_new(findings, one);
    }
    json_t *root = json_pack("{s:i,s:o,s:O*}", "nodes", (int)(d->count + d->other_nodes), "findings",
                             findings, "databases", json_object_size(d->named) > 0 ? d->named : NULL);
    json_object_update_new(root, backup_times(d));
    answer_print(root);
}

static int read_ignored(struct doctor *d, struct error *e)
{
    const char *name;

    for (unsigned i = 0; (name = args_value(d->args, "ignore", i)) != NULL; i++) {
        if (check_named(name) == DOCTOR_CHECKS) {
            return error_set(e, Q_INVALID, "unknown check \"%s\": docs/run/monitoring.md lists them", name);
        }
        d->ignored[check_named(name)] = true;
    }
    return 0;
}

/* Opens a client for --endpoint or, without that option, for the node that MACHINE, the parsed configuration
 * file, describes. */
static int open_client(struct doctor *d, const json_t *machine, struct error *e)
{
    struct args a = *d->args;
    char url[ENDPOINT_MAX] = "";

    if (a.endpoint_count == 0) {
        doctor_machine_url(machine, url);
    }
    if (url[0] != '\0') {
        a.endpoints[a.endpoint_count++] = url;
    }
    return command_client(&a, &d->client, e);
}

static int ask_cluster(struct doctor *d, const char *config, json_t *machine, struct error *e)
{
    TRY(read_ignored(d, e));
    if (config != NULL) {
        TRY(ini_read(config, on_pair, machine, e));
    }
    TRY(open_client(d, machine, e));
    return ask_all(d, e);
}

static int examine(struct doctor *d, struct error *e)
{
    const char *config = args_text(d->args, "config");
    /* Start with a node's default HTTP address; the configuration file may override it. */
    json_t *machine = config != NULL ? json_pack("{s:s}", "http", "127.0.0.1:4001") : NULL;
    int rv = ask_cluster(d, config, machine, e);
    if (rv == 0 && machine != NULL) {
        ask_peers(d, machine);
        doctor_machine_look(machine, d);
        doctor_config_look(config, d);
    }
    json_decref(machine);
    if (rv == 0) {
        rv = ask_databases(d, e);
    }
    if (rv == 0 || rv == Q_DENIED) {
        return rv;
    }
    return OUTCOME_USAGE;
}

static int doctor_run(const struct args *a, struct error *e)
{
    struct doctor *d = memory_or_end(calloc(1, sizeof *d));

    d->args = a;
    int rv = examine(d, e);
    if (rv == 0) {
        if (args_flag(a, "json")) {
            print_json(d);
        } else {
            print_findings(d);
        }
        rv = d->found == 0 ? 0 : OUTCOME_SILENT;
    }
    client_free(d->client);
    doctor_free(d);
    return rv;
}

const struct command doctor_commands[] = {
    {"doctor", "", "find ordinary mistakes: clocks, disks, addresses, versions, backups, open ports",
     "Asks the endpoints and the nodes that they name. Each finding says why it matters, and what to do.\n"
     "Exits with 1 if there is one. Without --database and --endpoint, it looks at all databases.\n",
     COMMAND_OPTIONS(options), .run = doctor_run},
    {.name = NULL},
};

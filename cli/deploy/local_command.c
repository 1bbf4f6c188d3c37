/* local: the commands that start, stop, pause and kill the nodes of a cluster on this machine. */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/object.h"
#include "base/shorten.h"
#include "cli/access/access.h"
#include "cli/access/answer_print.h"
#include "cli/backup/place.h"
#include "cli/common/clock.h"
#include "cli/common/files.h"
#include "cli/setup/local_cluster.h"
#include "cli/setup/process.h"
#include "cli/setup/setup_files.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/table.h"
#include "clients/c/cluster_view.h"
#include "env/text_file.h"

#define DIR_OPTIONS                                                                                          \
    {"dir", ARGS_TEXT, "DIR", .help = "directory of the cluster"},                                           \
        {"database", ARGS_TEXT, "NAME", .help = "this database in DIR, which is a cluster of its own"}

#define RESTART_OPTIONS                                                                                      \
    DIR_OPTIONS, {"timeout",                                                                                 \
                  ARGS_TIME,                                                                                 \
                  "TIME",                                                                                    \
                  "30s",                                                                                     \
                  1,                                                                                         \
                  86400000,                                                                                  \
                  "give up if the nodes need longer; the default counts only time in which none catches up"}

static const struct args_option dir_options[] = {DIR_OPTIONS};
static const struct args_option restart_options[] = {RESTART_OPTIONS};
static const struct args_option start_options[] = {
    RESTART_OPTIONS,
    {"nodes", ARGS_NUMBER, "N", "3", 1, LOCAL_FIRST_MAX, "number of nodes; with --restore, 1 by default"},
    {"http-port", ARGS_NUMBER, "PORT", "4001", 0, 65535,
     "HTTP port of node 1; the others have the next ones; 0: any free ports, as for a named database"},
    {"peer-port", ARGS_NUMBER, "PORT", "0", 0, 65535,
     "peer port of node 1; 0: the HTTP port + 1000, or any free port"},
    {"tls", .help = "with HTTPS, and an account for an administrator"},
    {"temporary", .help = "for tests: one node, whose data is deleted when it stops"},
    {"quorated", ARGS_TEXT, "PATH", .help = "path of quorated (default: beside this program)"},
    {"restore", ARGS_TEXT, "DIR|FILE", .help = "the new database is a copy of this backup"},
    {"at", ARGS_TEXT, "TIME", .help = "with --restore: the state at this time, as for quorate restore"},
    {"before", ARGS_TEXT, "INDEX", .help = "with --restore: the state before this entry"},
    {"index", ARGS_TEXT, "BACKUP", .help = "with --restore: exactly this backup"},
    {"history", ARGS_TEXT, "FOLDER",
     .help = "with --restore: use the history in this subfolder of the backups"},
    {"plain", .help = "with --restore: no encryption, although the backups are encrypted"},
    {"key-file", ARGS_TEXT, "FILE", .help = "master key of the nodes' files; the same as -- --key-file FILE"},
    {"ignore-digests", .help = "with --restore: as for quorate restore"},
    {"backups-of", ARGS_TEXT, "NAME", .help = "with --restore: as for quorate restore"},
    PLACE_OPTIONS,
};

/* ---- what the commands share ---- */

enum { FLOOR_MIB = 64 }; /* the default of the node option space-min-bytes, in MiB */
enum { SAY_AFTER_MS = 2000, STOP_MS = 10000, KILL_MS = 5000, LOOK_EVERY_MS = 5 };

/* The path of the quorated beside this program. */
static int find_program(char path[PATH_MAX], struct error *e)
{
    char own[PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", own, sizeof own - 1);

    if (n < 0) {
        return error_errno(e, errno, "/proc/self/exe");
    }
    own[n] = 0;
    return snprintf(path, PATH_MAX, "%s/quorated", dirname(own)) < PATH_MAX
               ? 0
               : error_set(e, Q_INVALID, "the path is too long");
}

/* Writes the directory of the database NAME in --dir into DIR. A NULL NAME means the default database. */
static int find_dir(const struct args *a, const char *name, char dir[PATH_MAX], struct error *e)
{
    const char *top = args_text(a, "dir");

    if (top == NULL) {
        return error_set(e, Q_INVALID, "--dir is missing: the directory of the cluster");
    }
    TRY(databases_check_name(name, e));
    return snprintf(dir, PATH_MAX, "%s%s%s", top, name != NULL ? "/@" : "", name != NULL ? name : "") <
                   PATH_MAX
               ? 0
               : error_set(e, Q_INVALID, "the path is too long");
}

static bool has_database(const struct args *a, const char *name)
{
    char dir[PATH_MAX];

    return find_dir(a, name, dir, NULL) == 0 &&
           setup_files_has(&(struct setup_files){.dir = dir}, "cluster.json");
}

static int take_access(const struct args *a, const char *name, const struct local_cluster *c, struct error *e)
{
    if (name != NULL && c->tls && !args_given(a, "user") && !args_given(a, "token-file")) {
        /* Discard the credentials from the environment, because they belong to another database. */
        free(credentials_replace(NULL));
    }
    return local_access_take(c, e);
}

/* Loads the local cluster of the database NAME in --dir. Close RET_CLUSTER even after an error. Its nodes
 * will run the quorated in this program's directory, unless the cluster was created with --quorated PATH. */
static int local_load(const struct args *a, const char *name, struct local_cluster *ret_cluster,
                      struct error *e)
{
    char dir[PATH_MAX], program[PATH_MAX], real[PATH_MAX];

    TRY(find_dir(a, name, dir, e));
    if (name != NULL && !has_database(a, name)) {
        return error_set(e, Q_NOT_FOUND, "%s has no database \"%s\": quorate local list shows them",
                         args_text(a, "dir"), name);
    }
    TRY(local_cluster_load(dir, ret_cluster, e));
    /* Prefer the quorated beside this program, so that nodes run the new release after an upgrade. */
    if (!ret_cluster->chosen && find_program(program, NULL) == 0 && realpath(program, real) != NULL &&
        access(real, X_OK) == 0) {
        snprintf(ret_cluster->program, sizeof ret_cluster->program, "%s", real);
    }
    return take_access(a, name, ret_cluster, e);
}

/* Calls VISIT for each named database in --dir, unless --database chooses one. */
static int visit_named(const struct args *a,
                       int (*visit)(void *ctx, const char *name, struct local_cluster *c, struct error *e),
                       void *ctx, struct error *e)
{
    struct database_folders folders;
    int rv = 0;

    if (args_given(a, "database") || !args_given(a, "dir")) {
        return 0;
    }
    databases_scan(args_text(a, "dir"), false, &folders);
    for (unsigned i = 0; rv == 0 && i < folders.count; i++) {
        const char *name = folders.entry[i]->d_name + 1;
        struct local_cluster c = {0};

        if (has_database(a, name) && (rv = local_load(a, name, &c, e)) == 0) {
            rv = visit(ctx, name, &c, e);
        }
        local_cluster_close(&c);
    }
    databases_close(&folders);
    return rv;
}

static unsigned count_running(const struct local_cluster *c, unsigned *ret_members)
{
    unsigned running = 0;
    pid_t pid;

    *ret_members = 0;
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        *ret_members += !n->removed;
        running += !n->removed && local_node_find(c, n, &pid, NULL, NULL) == 0;
    }
    return running;
}

/* Loads the local cluster into C, and runs COMMAND on it. The caller closes C, even after an error. */
static int load_and_run(const struct command *command, const struct args *a, struct local_cluster *c,
                        struct error *e)
{
    const struct local_node *node = NULL;
    long long id = 0;
    char *end = NULL;

    if (a->word_count > 0) { /* The first argument, if any, is the number of a node. */
        id = strtoll(a->words[0], &end, 10);
        if (end == a->words[0] || *end != 0) {
            return error_set(e, Q_INVALID, "invalid node number \"%s\": must be a number from 1",
                             a->words[0]);
        }
    }
    TRY(local_load(a, databases_chosen(a), c, e));
    if (end != NULL) {
        TRY(local_cluster_node(c, id, &node, e));
    }
    return command->local(a, c, node, e);
}

int local_run(const struct command *command, const struct args *a, struct error *e)
{
    struct local_cluster c = {0};
    int rv = load_and_run(command, a, &c, e);

    local_cluster_close(&c);
    return rv == Q_INVALID ? OUTCOME_USAGE : rv;
}

/* Sends SIGKILL to NODE, whose pidfd is FD, and waits until it has ended. */
static int kill_node(const struct local_node *node, int fd, struct error *e)
{
    TRY(process_signal(fd, SIGKILL, e));
    if (!process_wait_end(fd, KILL_MS)) {
        return error_set(e, Q_TIMEOUT, "node %u did not stop in time", node->id);
    }
    return 0;
}

/* Sends SIGTERM to NODE, and SIGKILL after STOP_MS. If NODE ran, increments *STOPPED, which is optional. */
static int stop_node(const struct local_cluster *c, const struct local_node *node, unsigned *stopped,
                     struct error *e)
{
    pid_t pid;
    int fd, rv = local_node_find(c, node, &pid, &fd, e);

    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv;
    }
    if (stopped != NULL) {
        ++*stopped;
    }
    rv = process_signal(fd, SIGTERM, e);
    (void)process_signal(fd, SIGCONT, NULL); /* A paused node must be resumed to handle SIGTERM. */
    if (rv == 0 && !process_wait_end(fd, STOP_MS)) {
        fprintf(stderr, "node %u did not stop within %d s: killed\n", node->id, STOP_MS / 1000);
        rv = kill_node(node, fd, e);
    }
    close(fd);
    return rv;
}

/* Waits until the nodes that this command has started are ready. Prints the reason if that takes long.
 * Errors: Q_TIMEOUT; Q_CLOSED if a node has exited (the message quotes its last log line); Q_CONFLICT if a
 * node was removed from the cluster, and is now stopped and marked as removed in C. */
static int poll_ready(struct local_cluster *c, struct work_limit limit, struct work_transfer *shown,
                      struct error *e)
{
    char why[LOCAL_WHY_MAX], said[LOCAL_WHY_MAX] = "-";
    uint64_t begin = clock_ms();
    struct endpoints all;

    local_cluster_endpoints(c, NULL, &all);
    work_limit_start(&limit);
    for (unsigned i = 0; i < c->count;) {
        const struct local_node *n = &c->nodes[i];
        bool ready = !n->started || n->removed;
        int rv = ready ? 0 : local_node_ready(c, n, &ready, why, e);

        if (rv == Q_CONFLICT) {
            stop_node(c, n, NULL, NULL);
            (void)local_cluster_mark_removed(c, n->id, NULL);
        }
        if (rv != 0) {
            return rv;
        }
        if (ready) {
            i++;
            continue;
        }
        if (work_limit_is_over(&limit, work_cluster_catches_up, &all)) {
            return error_set(e, Q_TIMEOUT, "node %u is not ready after %.1f s%s%s (see %s)", n->id,
                             (double)limit.ms / 1000, why[0] != 0 ? ": " : "", why, n->log);
        }
        if (clock_ms() - begin > SAY_AFTER_MS && strcmp(said, why) != 0) {
            reporter_end(shown->reporter);
            fprintf(stderr, "waiting for node %u to be ready%s%s ...\n", n->id, why[0] != 0 ? ": " : "", why);
            shorten_printf(said, sizeof said, "%s", why);
        }
        work_show_transfer(shown, &all);
        clock_pause(LOOK_EVERY_MS);
    }
    return 0;
}

static int wait_ready(struct local_cluster *c, struct work_limit limit, struct error *e)
{
    struct work_transfer shown = {.reporter = progress_reporter()};
    int rv = poll_ready(c, limit, &shown, e);

    reporter_end(shown.reporter);
    return rv;
}

/* Starts NODE, and waits for it with wait_ready(). */
static int start_node(struct local_cluster *c, const struct local_node *node, struct work_limit limit,
                      struct error *e)
{
    TRY(local_node_start(c, &c->nodes[node - c->nodes], e));
    return wait_ready(c, limit, e);
}

/* ---- `quorate local start` ---- */

/* Returns the value of NAME among the flags that the user passes on to quorated, or NULL if it is absent. */
static const char *flag_value(const struct args *a, const char *name)
{
    size_t n = strlen(name);

    for (unsigned i = a->tail; i < a->word_count; i++) {
        assert(a->words[i] != NULL);
        if (strncmp(a->words[i], name, n) == 0 && a->words[i][n] == '=') {
            return a->words[i] + n + 1;
        }
        if (strcmp(a->words[i], name) == 0) {
            return i + 1 < a->word_count ? a->words[i + 1] : "";
        }
    }
    return NULL;
}

/* True if the nodes of a new cluster should get --transactions=deferred. They do not if that could override
 * the user's configuration. */
static bool chooses_deferred(const struct args *a)
{
    /* Leave room for the flags that this command may add to the nodes' command line: --transactions,
     * --temporary, --space-min-bytes and --cluster-name. */
    enum { ADDED_FLAGS = 4 };

    return flag_value(a, "--transactions") == NULL && getenv("QUORATE_TRANSACTIONS") == NULL &&
           flag_value(a, "--config") == NULL && getenv("QUORATE_CONFIG") == NULL &&
           a->word_count + ADDED_FLAGS <= LOCAL_FLAGS_MAX;
}

/* Adapts PLAN for a database that is created with --database NAME. The new database inherits HTTPS from the
 * default database. It gets a higher --space-min-bytes, so that it stops writing first when the disk fills.
 * Unless --cluster-name is given, a cluster name is generated into CLUSTER. */
static void plan_named(const struct args *a, struct local_plan *plan, char cluster[DATABASE_CLUSTER_MAX])
{
    struct local_cluster first;

    (void)files_make_folder(args_text(a, "dir"), NULL);
    if (local_cluster_load(args_text(a, "dir"), &first, NULL) == 0) {
        plan->tls |= first.tls;
        /* Save the default database again, because older releases did not write its file "endpoints". */
        (void)local_cluster_save(&first, NULL);
    }
    local_cluster_close(&first);
    plan->http_port = args_given(a, "http-port") ? plan->http_port : 0;
    if (flag_value(a, "--space-min-bytes") == NULL && a->word_count < LOCAL_FLAGS_MAX - 1) {
        json_array_append_new(plan->flags,
                              json_sprintf("--space-min-bytes=%dM", FLOOR_MIB + DATABASE_HEADROOM_MIB));
    }
    if (flag_value(a, "--cluster-name") == NULL && a->word_count < LOCAL_FLAGS_MAX - 2) {
        databases_name_cluster(databases_chosen(a), cluster, DATABASE_CLUSTER_MAX);
        json_array_append_new(plan->flags, json_sprintf("--cluster-name=%s", cluster));
    }
}

/* Runs quorate restore for the first node of C, with a low priority, because the database that was backed up
 * may be running on this machine. */
static int restore_first(const struct args *a, const struct local_cluster *c, struct error *e)
{
    /* The errors of quorate restore name these options, so each must work here, too. */
    static const char *const passed[] = {
        "--at",       "--before",     "--index",           "--history",
        "--key-file", "--backups-of", "--backup-key-file", "--backup-credentials"};
    static const char *const flags[] = {"--key-file", "--cluster-name", "--sql-instructions"};
    char own[32], members[32], path[PATH_MAX + 16], cluster[DATABASE_CLUSTER_MAX];
    const char *argv[48] = {
        "nice", own, "restore",   "--from", args_text(a, "restore"), "--dir", c->nodes[0].dir,
        "--id", "1", "--members", members};
    unsigned n = 0;

    if (local_flags_are_temporary(c->flags)) {
        return error_set(e, Q_INVALID, "--temporary does not go with --restore");
    }
    snprintf(own, sizeof own, "/proc/%d/exe", (int)getpid());
    snprintf(members, sizeof members, "1=127.0.0.1:%u", c->nodes[0].peer_port);
    while (argv[n] != NULL) {
        n++;
    }
    for (size_t i = 0; i < sizeof passed / sizeof passed[0]; i++) {
        if (args_given(a, passed[i] + 2)) {
            argv[n++] = passed[i];
            argv[n++] = args_text(a, passed[i] + 2);
        }
    }
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flag_value(a, flags[i]) != NULL) {
            argv[n++] = flags[i];
            argv[n++] = flag_value(a, flags[i]);
        }
    }
    snprintf(path, sizeof path, "%s/" DATABASE_CLUSTER, c->dir);
    if (databases_chosen(a) != NULL && text_file_line(path, cluster, sizeof cluster)) {
        argv[n++] = "--cluster-name";
        argv[n++] = cluster;
    }
    if (args_flag(a, "plain")) {
        argv[n++] = "--plain";
    }
    if (args_flag(a, "ignore-digests")) {
        argv[n++] = "--ignore-digests";
    }
    argv[n] = flag_value(a, "--foreign-keys") != NULL ? "--foreign-keys" : NULL;
    if (process_run((char *const *)argv, NULL) != 0) {
        files_delete_empty_folder(c->nodes[0].dir);
        return error_set(e, Q_IO, "cannot restore %s", args_text(a, "restore"));
    }
    return 0;
}

/* Records the database's cluster name, and whether it is a restored copy, in its directory. Commands use
 * these files to tell which backups belong to the database (cli/backup/whose.h). */
static int put_names(const struct local_cluster *c, const char *cluster, bool is_copy, struct error *e)
{
    struct setup_files files = {.dir = c->dir};

    TRY(cluster[0] != '\0' ? setup_put_line(&files, DATABASE_CLUSTER, cluster, e) : 0);
    return is_copy ? setup_put_line(&files, DATABASE_SOURCE, DATABASE_ANY_SOURCE, e) : 0;
}

static int local_create(const struct args *a, const char *dir, struct local_cluster *ret_cluster,
                        struct error *e)
{
    char quorated[PATH_MAX], cluster[DATABASE_CLUSTER_MAX] = "";
    int rv = 0;
    struct local_plan plan = {
        .nodes = args_given(a, "restore") && !args_given(a, "nodes") ? 1 : (unsigned)args_number(a, "nodes"),
        .is_copy = args_given(a, "restore"),
        .http_port = (unsigned)args_number(a, "http-port"),
        .peer_port = (unsigned)args_number(a, "peer-port"),
        .tls = args_flag(a, "tls"),
        .quorated = args_text(a, "quorated"),
        .chosen = args_given(a, "quorated"),
        .flags = json_array(),
    };

    if (plan.quorated == NULL && (rv = find_program(quorated, e)) == 0) {
        plan.quorated = quorated;
    }
    if (databases_chosen(a) != NULL) {
        plan_named(a, &plan, cluster);
    }
    if (chooses_deferred(a)) {
        json_array_append_new(plan.flags, json_string("--transactions=deferred"));
    }
    /* The user's flags need no UTF-8 check here, because local_cluster_save() refuses invalid ones. */
    for (unsigned i = a->tail; i < a->word_count; i++) {
        json_array_append_new(plan.flags, json_string_nocheck(a->words[i]));
    }
    if (args_given(a, "key-file")) {
        const char *given = args_text(a, "key-file");
        char whole[PATH_MAX]; /* a restart may have another working directory */

        json_array_append_new(plan.flags, json_string("--key-file"));
        json_array_append_new(plan.flags,
                              json_string_nocheck(realpath(given, whole) != NULL ? whole : given));
    }
    if (args_flag(a, "temporary")) {
        json_array_append_new(plan.flags, json_string("--temporary"));
    }
    if (rv == 0 && json_array_size(plan.flags) > LOCAL_FLAGS_MAX) {
        rv = error_set(e, Q_INVALID, "the nodes take at most %d flags, with --temporary", LOCAL_FLAGS_MAX);
    }
    if (rv == 0 && local_flags_are_temporary(plan.flags)) {
        rv = args_given(a, "nodes") && plan.nodes != 1
                 ? error_set(e, Q_INVALID, "--temporary starts one node, not %u: leave out --nodes",
                             plan.nodes)
                 : 0;
        plan.nodes = 1;
    }
    if (rv == 0) {
        rv = local_cluster_create(dir, &plan, ret_cluster, e);
    }
    if (rv == 0 && databases_chosen(a) != NULL) {
        rv = put_names(ret_cluster, cluster, plan.is_copy, e);
    }
    json_decref(plan.flags);
    return rv;
}

/* Refuses options that would change the settings of the existing cluster C. */
static int check_existing(const struct args *a, const struct local_cluster *c, struct error *e)
{
    static const char *const fixed[] = {"nodes", "http-port", "peer-port", "quorated", "restore", "key-file"};
    const char *dir = c->dir;

    for (unsigned i = 0; i < sizeof fixed / sizeof fixed[0]; i++) {
        if (args_given(a, fixed[i])) {
            return error_set(e, Q_INVALID,
                             "the cluster in %s exists, and --%s cannot be changed: leave it out, or choose "
                             "another --dir",
                             dir, fixed[i]);
        }
    }
    if (args_flag(a, "tls") && !c->tls) {
        return error_set(e, Q_INVALID, "the cluster in %s exists without --tls: choose another --dir", dir);
    }
    if (args_flag(a, "temporary") && !local_flags_are_temporary(c->flags)) {
        return error_set(e, Q_INVALID, "the cluster in %s exists without --temporary: choose another --dir",
                         dir);
    }
    return a->tail < a->word_count
               ? error_set(e, Q_INVALID,
                           "the cluster in %s exists, and its options for quorated cannot be changed: leave "
                           "them out, or choose another --dir",
                           dir)
               : 0;
}

/* Records the started cluster C so that later commands find it, and prints how to connect to it. */
static int announce(const struct args *a, const struct local_cluster *c, struct error *e)
{
    const char *name = databases_chosen(a);
    struct setup_files files = {.dir = c->dir, .top = args_text(a, "dir")};
    char urls[LOCAL_URLS_MAX], url[ENDPOINT_MAX];
    struct endpoints list;

    if (name != NULL) {
        local_access_remember_databases(args_text(a, "dir"));
    } else {
        local_access_remember(c);
    }
    local_cluster_urls(c, urls);
    local_cluster_endpoints(c, NULL, &list);
    TRY(c->tls ? setup_put_env(&files, "env", urls, "ca.pem", e) : 0);
    if (args_flag(a, "json")) {
        json_t *all = json_array();

        for (unsigned i = 0; i < list.count; i++) {
            json_array_append_new(all, json_string(list.url[i]));
        }
        return answer_print(json_pack("{s:s,s:o}", "dir", c->dir, "endpoints", all));
    }
    printf("%u node%s running in %s\n", list.count, list.count == 1 ? "" : "s", c->dir);
    for (const struct local_node *node = c->nodes; node < c->nodes + c->count; node++) {
        if (!node->removed) {
            printf("  node %u  %s\n", node->id, local_node_url(c, node, url));
        }
    }
    /* Print the status page's URL without the path /ui, because scripts take each URL in this output as an
     * endpoint. */
    if (list.count > 0) {
        printf("Status page, for a browser: %s\n", list.url[0]);
    }
    if (name != NULL) {
        printf("Use it with: quorate --database %s COMMAND\n", name);
    } else if (c->tls) {
        printf("quorate logs in there by itself. Variables for other programs: . %s/env\n", c->dir);
    } else {
        printf("export QUORATE_ENDPOINT=%s\n", urls);
    }
    return 0;
}

static int start_all(struct local_cluster *c, struct work_limit limit, struct error *e)
{
    bool off[LOCAL_NODES_MAX] = {false};
    int rv = 0;

    /* Check that the ports of all stopped nodes are free before starting any of them. */
    for (unsigned i = 0; rv == 0 && i < c->count; i++) {
        pid_t pid;
        off[i] = !c->nodes[i].removed && local_node_find(c, &c->nodes[i], &pid, NULL, NULL) != 0;
        rv = off[i] ? local_node_check_ports(&c->nodes[i], e) : 0;
    }
    for (unsigned i = 0; rv == 0 && i < c->count; i++) {
        rv = off[i] ? local_node_start(c, &c->nodes[i], e) : 0;
    }
    if (rv == 0) {
        /* Q_CONFLICT means that a node was removed from the cluster. Keep waiting for the other nodes. */
        while ((rv = wait_ready(c, limit, e)) == Q_CONFLICT) {
            fprintf(stderr, "%s\n", e->text);
        }
    }
    for (unsigned i = 0; rv != 0 && i < c->count; i++) {
        /* After a failure, stop the nodes just started, so that no partial cluster keeps running. */
        if (c->nodes[i].started) {
            stop_node(c, &c->nodes[i], NULL, NULL);
        }
    }
    return rv;
}

struct starting {
    const struct args *args;
    unsigned started;
};

static int start_named(void *ctx, const char *name, struct local_cluster *c, struct error *e)
{
    struct starting *s = ctx;
    unsigned members;

    if (count_running(c, &members) == members) {
        return 0;
    }
    TRY(start_all(c, work_limit_of(s->args, "timeout"), e));
    local_access_remember_databases(args_text(s->args, "dir"));
    progress_note("started the database %s", name);
    s->started++;
    return 0;
}

/* Starts the stopped nodes of an existing database. Without --database, does so for the default database and
 * for all named databases. */
static int start_again(const struct args *a, struct local_cluster *c, struct error *e)
{
    struct starting others = {.args = a};
    unsigned members;

    TRY(local_load(a, databases_chosen(a), c, e));
    TRY(check_existing(a, c, e));
    bool was_running = count_running(c, &members) == members;
    TRY(was_running ? 0 : start_all(c, work_limit_of(a, "timeout"), e));
    TRY(visit_named(a, start_named, &others, e));
    return was_running && others.started == 0
               ? error_set(e, Q_CONFLICT, "the cluster in %s is already running", c->dir)
               : 0;
}

/* The nodes have this process's environment. A configuration file may name another zone, which they log. */
static void print_time_zone(const struct args *a)
{
    const char *chosen = flag_value(a, "--time-zone");
    char rules[ZONE_RULES_TEXT_MAX];

    chosen = chosen != NULL ? chosen : getenv("QUORATE_TIME_ZONE");
    zone_rules_of_machine(rules);
    if (chosen != NULL || (flag_value(a, "--config") == NULL && getenv("QUORATE_CONFIG") == NULL)) {
        printf(SETUP_ZONE_NOTE, chosen != NULL ? chosen : zone_rules_id(rules).name);
    }
}

static int start_new(const struct args *a, const char *dir, struct local_cluster *c, struct error *e)
{
    bool restores = args_given(a, "restore");

    TRY(local_create(a, dir, c, e));
    int rv = restores ? restore_first(a, c, e) : 0;
    if (rv == 0) {
        rv = take_access(a, databases_chosen(a), c, e);
    }
    /* Wait for the nodes. A restored database may be large, so by default its wait has no timeout. */
    if (rv == 0) {
        struct work_limit limit = work_limit_of(a, "timeout");

        limit.ms = restores && limit.is_default ? UINT64_MAX : limit.ms;
        rv = start_all(c, limit, e);
    }
    if (rv != 0) {
        local_cluster_undo_create(c);
        return rv;
    }
    if (chooses_deferred(a) && !args_flag(a, "json")) {
        puts(SETUP_DEFERRED_NOTE);
    }
    if (!restores && !args_flag(a, "json")) {
        print_time_zone(a);
    }
    return 0;
}

static int local_start(const struct args *a, struct error *e)
{
    static const char *const of_restore[] = {"at",
                                             "before",
                                             "index",
                                             "history",
                                             "ignore-digests",
                                             "backups-of",
                                             "backup-key-file",
                                             "backup-credentials"};
    struct local_cluster c = {0};
    char dir[PATH_MAX];
    int rv = find_dir(a, databases_chosen(a), dir, e);

    if (rv == 0 && a->tail > 0) {
        rv = error_set(e, Q_INVALID, "flags for quorated stand behind --");
    }
    for (size_t i = 0; rv == 0 && i < sizeof of_restore / sizeof of_restore[0]; i++) {
        if (args_given(a, of_restore[i]) && !args_given(a, "restore")) {
            rv = error_set(
                e, Q_INVALID,
                "--%s and the other options of a restore go with --restore DIR; flags for quorated follow --",
                of_restore[i]);
        }
    }
    if (rv == 0 && args_given(a, "key-file") && flag_value(a, "--key-file") != NULL) {
        rv = error_set(e, Q_INVALID, "--key-file is given twice: leave out one");
    }
    if (rv == 0) {
        rv = has_database(a, databases_chosen(a)) ? start_again(a, &c, e) : start_new(a, dir, &c, e);
    }
    if (rv == 0) {
        rv = announce(a, &c, e);
    }
    local_cluster_close(&c);
    return rv == Q_INVALID ? OUTCOME_USAGE : rv;
}

/* ---- iterating over all local databases ---- */

/* Calls VISIT for the database that --database names, or else for each database in the directory. A missing
 * default database is no error if others exist. */
static int visit_all(const struct args *a,
                     int (*visit)(void *ctx, const char *name, struct local_cluster *c, struct error *e),
                     void *ctx, struct error *e)
{
    const char *name = databases_chosen(a);
    struct database_folders folders = {.count = 0};
    struct local_cluster c = {0};
    int rv = 0;

    if (!args_given(a, "database") && args_given(a, "dir")) {
        databases_scan(args_text(a, "dir"), false, &folders);
    }
    if ((folders.count == 0 || has_database(a, NULL)) && (rv = local_load(a, name, &c, e)) == 0) {
        rv = visit(ctx, name != NULL ? name : DATABASE_DEFAULT, &c, e);
    }
    databases_close(&folders);
    local_cluster_close(&c);
    if (rv == 0) {
        rv = visit_named(a, visit, ctx, e);
    }
    return rv == Q_INVALID ? OUTCOME_USAGE : rv;
}

static int stop_database(void *stopped, UNUSED const char *name, struct local_cluster *c, struct error *e)
{
    for (unsigned i = 0; i < c->count; i++) {
        TRY(stop_node(c, &c->nodes[i], stopped, e));
    }
    local_access_forget(c);
    return 0;
}

static int stop(const struct args *a, struct error *e)
{
    unsigned stopped = 0;

    TRY(visit_all(a, stop_database, &stopped, e));
    json_t *root = json_pack("{s:i}", "stopped", (int)stopped);
    if (stopped == 0) {
        return answer_tell(a, root, "nothing was running");
    }
    return answer_tell(a, root, "%u node%s stopped", stopped, stopped == 1 ? "" : "s");
}

static int add_to_list(void *rows, const char *name, struct local_cluster *c, UNUSED struct error *e)
{
    char urls[LOCAL_URLS_MAX];
    unsigned members, running = count_running(c, &members);

    json_array_append_new(rows, json_pack("{s:s,s:i,s:i,s:s}", "database", name, "nodes", (int)members,
                                          "running", (int)running, "endpoints", local_cluster_urls(c, urls)));
    return 0;
}

static int list(const struct args *a, struct error *e)
{
    json_t *rows = json_array(), *row;
    int rv = visit_all(a, add_to_list, rows, e);
    struct table t;
    size_t i;

    if (rv != 0) {
        json_decref(rows);
        return rv;
    }
    table_begin(&t, "database|>nodes|>running|endpoints");
    json_array_foreach(rows, i, row)
    {
        table_add(&t, answer_text(row, "database"));
        table_addf(&t, "%" PRIu64, answer_number(row, "nodes"));
        table_addf(&t, "%" PRIu64, answer_number(row, "running"));
        table_add(&t, answer_text(row, "endpoints"));
    }
    return answer_tell_table(a, rows, &t, e);
}

static int drop(const struct args *a, struct local_cluster *c, const struct local_node *node UNUSED,
                struct error *e)
{
    const char *name = databases_chosen(a);

    if (name == NULL) {
        return error_set(e, Q_INVALID,
                         "local drop needs --database NAME; the default database cannot be dropped");
    }
    TRY(stop_database(NULL, name, c, e));
    TRY(local_cluster_delete(c, e));
    return answer_tell(a, json_pack("{s:s,s:b}", "database", name, "dropped", true),
                       "the database %s is dropped", name);
}

/* ---- status, and the other subcommands of `quorate local` ---- */

static int status(const struct args *a, struct local_cluster *c, const struct local_node *node UNUSED,
                  struct error *e)
{
    json_t *list = json_array();
    char url[ENDPOINT_MAX];
    struct table t;

    table_begin(&t, ">node|>pid|state|http|peers|log");
    for (unsigned i = 0; i < c->count; i++) {
        const struct local_node *n = &c->nodes[i];
        pid_t pid = 0;
        const char *state;

        if (n->removed) {
            state = "removed";
        } else if (local_node_find(c, n, &pid, NULL, NULL) != 0) {
            state = "stopped";
        } else if (process_is_stopped(pid)) {
            state = "paused";
        } else {
            state = "running";
        }
        table_addf(&t, "%u", n->id);
        table_addf(&t, pid != 0 ? "%d" : "-", (int)pid);
        table_add(&t, state);
        table_add(&t, local_node_url(c, n, url));
        table_addf(&t, "127.0.0.1:%u", n->peer_port);
        table_add(&t, n->log);
        json_array_append_new(list, json_pack("{s:i,s:i,s:s,s:i,s:i}", "node", n->id, "pid", (int)pid,
                                              "state", state, "http", n->http_port, "peers", n->peer_port));
    }
    return answer_tell_table(a, list, &t, e);
}

static int signal_node(const struct args *a, struct local_cluster *c, const struct local_node *node,
                       struct error *e)
{
    int signal_number;

    if (strcmp(a->how, "killed") == 0) {
        signal_number = SIGKILL;
    } else if (strcmp(a->how, "paused") == 0) {
        signal_number = SIGSTOP;
    } else {
        signal_number = SIGCONT;
    }
    pid_t pid;
    int fd;

    TRY(local_node_find(c, node, &pid, &fd, e));
    int rv = signal_number == SIGKILL ? kill_node(node, fd, e) : process_signal(fd, signal_number, e);
    close(fd);
    TRY(rv);
    return answer_tell(a, json_pack("{s:i,s:i,s:s}", "node", node->id, "pid", (int)pid, "done", a->how),
                       "node %u (process %d) %s", node->id, (int)pid, a->how);
}

static int restart(const struct args *a, struct local_cluster *c, const struct local_node *node,
                   struct error *e)
{
    TRY(stop_node(c, node, NULL, e));
    uint64_t begin = clock_us();
    TRY(start_node(c, node, work_limit_of(a, "timeout"), e));
    printf(args_flag(a, "json") ? "{\"node\":%u,\"ready_ms\":%.1f}\n"
                                : "node %u is ready, %.1f ms after it was started\n",
           node->id, (double)(clock_us() - begin) / 1000);
    return 0;
}

enum { TARGET_MAX = 96, ASK_MS = 10000 };

#define MEMBER_OPTIONS                                                                                       \
    DIR_OPTIONS, {"wait",                                                                                    \
                  ARGS_TIME,                                                                                 \
                  "TIME",                                                                                    \
                  "5m",                                                                                      \
                  1,                                                                                         \
                  INT64_C(7) * 86400000,                                                                     \
                  "give up if the change takes longer; the default does not count time in which a node is "  \
                  "catching up"}

static const struct args_option add_options[] = {
    MEMBER_OPTIONS,
    {"replace", ARGS_NUMBER, "N", NULL, 1, LOCAL_ID_MAX, "first remove node N, which is permanently lost"},
};
static const struct args_option remove_options[] = {MEMBER_OPTIONS};

/* Finds the id for the next member. Asks the cluster, since members may have joined from elsewhere. */
static int next_id(const struct local_cluster *c, unsigned *ret_id, struct error *e)
{
    uint64_t highest = c->nodes[c->count - 1].id;
    struct endpoints all;
    struct client *client = NULL;
    json_t *roster, *member;
    size_t i;
    int rv;

    local_cluster_endpoints(c, NULL, &all);
    rv = client_new(&all, ASK_MS, &client, e);
    if (rv == 0) {
        rv = roster_fetch(client, true, ASK_MS, &roster, e);
    }
    client_free(client);
    if (rv != 0) {
        return error_wrap(e, "no node of the cluster gives its list of members");
    }
    json_array_foreach(json_object_get(roster, "members"), i, member)
    {
        /* The new id follows the highest id in use. Ignore ids of LOCAL_ID_MAX or more, which a user may have
         * given to other members. */
        uint64_t id = answer_number(member, "id");
        highest = id > highest && id < LOCAL_ID_MAX ? id : highest;
    }
    json_decref(roster);
    *ret_id = (unsigned)highest + 1;
    return 0;
}

/* True if NODE has joined the cluster: its directory has the file meta. */
static bool has_joined(const struct local_node *node)
{
    char meta[PATH_MAX + 8];

    snprintf(meta, sizeof meta, "%s/meta", node->dir);
    return access(meta, F_OK) == 0;
}

/* Handles a failed add of NODE. If NODE has joined, it keeps running; if not, stops it and undoes the add. */
static void clean_up(struct local_cluster *c, const struct local_node *node, struct error *e)
{
    struct error why = *e;

    if (!has_joined(node)) {
        stop_node(c, node, NULL, NULL);
    }
    /* Check again, because the new node may have joined just before it was stopped. */
    if (!has_joined(node)) {
        (void)local_cluster_undo_add(c, NULL);
        if (why.code == Q_TIMEOUT) {
            error_set(e, why.code, "%s; it was stopped and is no member", why.text);
        }
    } else if (why.code == Q_TIMEOUT) {
        error_set(e, why.code, "%s; it has joined and goes on: quorate status shows how far it is", why.text);
    }
}

/* True if the member list ROSTER no longer includes OLD, and shows that the member NEXT has reached its
 * intended role, such as voter. */
static bool shows_replacement(const json_t *roster, unsigned old, unsigned next)
{
    return answer_find_member(roster, old) == NULL &&
           answer_flag(answer_find_member(roster, next), "settled");
}

/* Waits until NODE, which is ready as a standby, has replaced the old member. Asks NODE itself, since the
 * cluster survives a failure only once NODE knows that it is a voter. */
static int wait_replaced(const struct local_cluster *c, const struct local_node *node,
                         struct work_limit limit, struct error *e)
{
    uint64_t begin = clock_ms();
    char url[ENDPOINT_MAX];
    struct client *client = NULL;
    struct endpoints all;
    bool done = false, said = false;

    local_cluster_endpoints(c, NULL, &all);
    int rv = client_new(&all, ASK_MS, &client, e);
    work_limit_start(&limit);
    while (rv == 0 && !done) {
        json_t *roster = NULL;
        struct error ignored;

        done = answer_probe(client, local_node_url(c, node, url), "GET", "/v1/cluster/members", ASK_MS,
                            &roster, &ignored) == 0 &&
               shows_replacement(roster, node->replaces, node->id);
        json_decref(roster);
        if (!done && work_limit_is_over(&limit, work_cluster_catches_up, &all)) {
            rv = error_set(
                e, Q_TIMEOUT,
                "node %u has joined, but has not replaced node %u after %.1f s: quorate member list says why",
                node->id, node->replaces, (double)limit.ms / 1000);
        } else if (!done && !said && clock_ms() - begin > SAY_AFTER_MS) {
            fprintf(stderr, "waiting for node %u to replace node %u ...\n", node->id, node->replaces);
            said = true;
        }
        clock_pause(done ? 0 : LOOK_EVERY_MS);
    }
    client_free(client);
    return rv;
}

/* Restarts the first initial member, if it runs, so that it gets --join
 * (cluster/membership/bootstrap_guard.h). */
static int restart_first_member(struct local_cluster *c, struct work_limit limit, struct error *e)
{
    const struct local_node *first = c->nodes;
    unsigned stopped = 0;

    while (first->removed) {
        first++;
    }
    if (!first->joined) {
        TRY(stop_node(c, first, &stopped, e));
    }
    return stopped > 0 ? start_node(c, first, limit, e) : 0;
}

static int local_add(const struct args *a, struct local_cluster *c, const struct local_node *none UNUSED,
                     struct error *e)
{
    const struct local_node *old = NULL;
    struct local_node *node;
    char url[ENDPOINT_MAX];
    unsigned id = 0;
    bool is_first_change = !local_cluster_has_grown(c);

    if (local_flags_are_temporary(c->flags)) {
        return error_set(e, Q_INVALID, "cannot add a node in %s: a temporary node is a single node", c->dir);
    }
    if (args_given(a, "replace")) {
        TRY(local_cluster_node(c, args_number(a, "replace"), &old, e));
    }
    TRY(next_id(c, &id, e));
    TRY(local_cluster_add(c, id, &node, e));
    node->replaces = old != NULL ? old->id : 0;
    if ((is_first_change && old == NULL && restart_first_member(c, work_limit_of(a, "wait"), e) != 0) ||
        start_node(c, node, work_limit_of(a, "wait"), e) != 0) {
        clean_up(c, node, e);
        return (int)e->code;
    }
    if (old != NULL) {
        TRY(wait_replaced(c, node, work_limit_of(a, "wait"), e));
        TRY(stop_node(c, old, NULL, e));
        TRY(local_cluster_mark_removed(c, old->id, e));
        TRY(is_first_change ? restart_first_member(c, work_limit_of(a, "wait"), e) : 0);
    }
    return answer_tell(
        a, json_pack("{s:i,s:i,s:i}", "node", node->id, "http", node->http_port, "peers", node->peer_port),
        "node %u has joined and is ready: %s", node->id, local_node_url(c, node, url));
}

/* Asks the other nodes to remove NODE from the cluster, and waits until it is removed. If there is no other
 * node, asks NODE itself, whose error says why it cannot leave. */
static int ask_to_remove(const struct args *a, const struct local_cluster *c, const struct local_node *node,
                         struct error *e)
{
    uint64_t wait_ms = (uint64_t)args_number(a, "wait");
    char target[TARGET_MAX];
    struct client_request request = {.method = "DELETE",
                                     .target = target,
                                     .policy = CLIENT_REPEATABLE,
                                     .own_time = true,
                                     .timeout_ms = 2 * wait_ms};
    struct client_response response;
    struct endpoints all;
    struct client *client = NULL;
    int rv;

    local_cluster_endpoints(c, node, &all);
    snprintf(target, sizeof target, "/v1/cluster/members/%u?wait&timeout=%" PRIu64 "ms", node->id, wait_ms);
    rv = client_new(&all, request.timeout_ms, &client, e);
    if (rv == 0) {
        rv = client_ask(client, &request, &response, e);
    }
    /* A voter is removed only when the node that replaces it has caught up, so keep asking while a node
     * catches up. */
    while (rv == 0 && response.status != 200 && !args_given(a, "wait") && work_cluster_catches_up(&all)) {
        client_response_close(&response);
        rv = client_ask(client, &request, &response, e);
    }
    client_free(client);
    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv; /* Q_NOT_FOUND means that the node has already been removed. */
    }
    if (response.status != 200) {
        rv = error_set(e, Q_TIMEOUT, "node %u is to leave but has not after %.1f s", node->id,
                       (double)wait_ms / 1000);
    }
    client_response_close(&response);
    return rv;
}

static int remove_node(const struct args *a, struct local_cluster *c, const struct local_node *node,
                       struct error *e)
{
    TRY(ask_to_remove(a, c, node, e));
    TRY(stop_node(c, node, NULL, e));
    TRY(local_cluster_mark_removed(c, node->id, e));
    return answer_tell(a, json_pack("{s:i,s:b}", "node", node->id, "removed", true),
                       "node %u is removed; %s can be deleted", node->id, node->dir);
}

const struct command local_commands[] = {
    {"local start", "--dir DIR [-- FLAGS]", "start a cluster on this machine",
     "Creates the directory the first time; later it starts the nodes that do not run. FLAGS are\n"
     "options for each quorated. Returns when the nodes are ready. With --database, it creates or\n"
     "starts another database in the same directory: docs/run/databases.md.\n",
     COMMAND_OPTIONS(start_options), .words_max = LOCAL_FLAGS_MAX, .run = local_start},
    {"local stop", "--dir DIR", "stop all nodes, or those of --database", COMMAND_OPTIONS(dir_options),
     .run = stop},
    {"local list", "--dir DIR", "list the databases in the directory", COMMAND_OPTIONS(dir_options),
     .run = list},
    {"local drop", "--database NAME --dir DIR", "stop a named database, and delete its data",
     COMMAND_OPTIONS(dir_options), .local = drop},
    {"local status", "--dir DIR", "show the processes of the cluster", COMMAND_OPTIONS(dir_options),
     .local = status},
    {"local kill", "N --dir DIR", "kill node N at once (SIGKILL)", COMMAND_OPTIONS(dir_options),
     .words_min = 1, .how = "killed", .local = signal_node},
    {"local restart", "N --dir DIR", "start node N; if it runs, stop it first",
     COMMAND_OPTIONS(restart_options), .words_min = 1, .local = restart},
    {"local pause", "N --dir DIR", "pause node N (SIGSTOP)", COMMAND_OPTIONS(dir_options), .words_min = 1,
     .how = "paused", .local = signal_node},
    {"local resume", "N --dir DIR", "resume node N (SIGCONT)", COMMAND_OPTIONS(dir_options), .words_min = 1,
     .how = "resumed", .local = signal_node},
    {"local add", "--dir DIR", "add a node to the cluster",
     "The new node is a standby, and becomes a voter if there are too few.\n", COMMAND_OPTIONS(add_options),
     .local = local_add},
    {"local remove", "N --dir DIR", "remove node N from the cluster and stop it",
     COMMAND_OPTIONS(remove_options), .words_min = 1, .local = remove_node},
    {.name = NULL},
};

/* quorate setup: decides which databases in the configuration directory the command line affects, and
 * validates the change for all of them before it writes any file. */
#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/access/access.h"
#include "cli/access/answer_print.h"
#include "cli/backup/place.h"
#include "cli/backup/time_option.h"
#include "cli/common/clock.h"
#include "cli/common/files.h"
#include "cli/setup/server.h"
#include "cli/setup/steps.h"
#include "cli/terminal/command.h"
#include "cli/terminal/table.h"
#include "clients/c/memory.h"

#define USAGE "DIR NAME[=HOST] ..."

struct run {
    const struct args *args;
    /* All databases in the setup directory, even dropped ones: the default one, then the rest by name. */
    struct setup **all;
    unsigned count;
    struct setup *chosen; /* the database that --database names, or the default one without that option */
    struct setup **changed;
    unsigned changed_count;
    char moment[64]; /* the options that choose the point in time to restore, each after a space */
};

/* ---- the databases ---- */

static int read_one(struct run *r, const char *folder, struct error *e)
{
    r->all[r->count] = memory_or_end(malloc(sizeof(struct setup)));
    return setup_read(r->all[r->count++], r->args, folder, e);
}

static int read_all(struct run *r, struct error *e)
{
    const char *name = databases_chosen(r->args);
    struct database_folders folders;
    char folder[DATABASE_NAME_MAX + 2];

    databases_scan(r->args->words[0], true, &folders);
    r->all = memory_or_end(calloc(folders.count + 2, sizeof(struct setup *)));
    r->changed = memory_or_end(calloc(folders.count + 2, sizeof(struct setup *)));
    int rv = read_one(r, NULL, e);
    r->chosen = name == NULL ? r->all[0] : NULL;
    for (unsigned i = 0; rv == 0 && i < folders.count; i++) {
        rv = read_one(r, folders.entry[i]->d_name, e);
        if (name != NULL && strcmp(folders.entry[i]->d_name + 1, name) == 0) {
            r->chosen = r->all[r->count - 1];
        }
    }
    databases_close(&folders);
    if (rv == 0 && r->chosen == NULL) {
        snprintf(folder, sizeof folder, "@%s", name);
        rv = read_one(r, folder, e);
        r->chosen = r->all[r->count - 1];
    }
    return rv;
}

static const char *name_of(const struct setup *s)
{
    return s->database[0] != '\0' ? s->database : DATABASE_DEFAULT;
}

/* Returns a database other than S that uses or used PORT, or NULL. */
static const struct setup *port_owner(const struct run *r, const struct setup *s, unsigned port)
{
    for (struct setup **d = r->all; d < r->all + r->count; d++) {
        for (unsigned i = 0; *d != s && i < (*d)->count; i++) {
            if ((*d)->node[i].http_port == port || (*d)->node[i].peer_port == port) {
                return *d;
            }
        }
    }
    return NULL;
}

static unsigned next_port(const struct run *r, unsigned port, unsigned but)
{
    while (port == but || port_owner(r, r->chosen, port) != NULL) {
        port++;
    }
    return port;
}

/* Fails if PORT belongs to another database, even a dropped one: a node that was unreachable when its
 * database was dropped may still listen on the port. */
static int check_port(const struct run *r, const struct setup *s, unsigned port, struct error *e)
{
    const struct setup *owner = port_owner(r, s, port);

    if (port > UINT16_MAX) {
        return error_set(e, Q_TOO_BIG, "no higher port is left: use --http-port and --peer-port");
    }
    if (owner == NULL) {
        return 0;
    }
    return error_set(e, Q_CONFLICT, "port %u belongs to the %sdatabase %s", port,
                     owner->state == SETUP_DROPPED ? "dropped " : "", name_of(owner));
}

/* ---- the database that the backups of --restore belong to ---- */

/* Returns the existing database whose name or cluster name is NAME, or NULL. */
static const struct setup *find_database(const struct run *r, const char *name)
{
    for (struct setup **d = r->all; d < r->all + r->count; d++) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): read_one() has allocated each */
        if ((*d)->state == SETUP_EXISTS &&
            (strcmp(name_of(*d), name) == 0 || strcmp((*d)->cluster, name) == 0)) {
            return *d;
        }
    }
    return NULL;
}

/* True if the path FROM is the backup-dir of the database S, or one of the subfolders, named with 8 hex
 * digits, that restored or new clusters write to. */
static bool backs_up_to(const struct setup *s, const char *from)
{
    enum { HISTORY_DIGITS = 8 };
    char dir[PATH_MAX];
    size_t n = strlen(setup_backup_dir(s, s->node, dir));

    if (s->state != SETUP_EXISTS || n == 0 || strncmp(from, dir, n) != 0) {
        return false;
    }
    const char *rest = from + n + strspn(from + n, "/");
    if (rest > from + n && strspn(rest, "0123456789abcdef") == HISTORY_DIGITS) {
        rest += HISTORY_DIGITS;
    }
    return rest[strspn(rest, "/")] == '\0';
}

/* Returns the database whose backups are to be restored, or NULL if unknown. It is named by --backups-of, or
 * else is the only database that backs up to the directory in --restore. */
static const struct setup *source_of(const struct run *r)
{
    const struct setup *source = NULL;
    unsigned count = 0;

    if (args_given(r->args, "backups-of")) {
        return find_database(r, args_text(r->args, "backups-of"));
    }
    for (struct setup **d = r->all; d < r->all + r->count; d++) {
        if (backs_up_to(*d, args_text(r->args, "restore"))) {
            source = *d;
            count++;
        }
    }
    return count == 1 ? source : NULL;
}

/* For a restore of an existing database, decides whose backups to use: its own or another database's.
 * `quorate setup` cannot read the backups, so the commands that it prints for the operator check them. */
static int choose_backups(const struct run *r, struct steps *t, struct error *e)
{
    const struct setup *s = r->chosen, *source = source_of(r);
    const char *from = args_text(r->args, "restore");
    bool is_copy = s->source[0] != '\0';

    if (t->backups_of != NULL) {
        t->source = source != NULL ? source : s;
        return 0;
    }
    /* If this database was created as a copy of another, restore from the original's backups by default. */
    if (source == NULL && is_copy) {
        source = find_database(r, s->source);
        t->source = source != NULL ? source : r->all[0];
        return 0;
    }
    t->source = source != NULL ? source : s;
    t->backups_of = name_of(t->source);
    if (t->source == s || strcmp(s->source, DATABASE_ANY_SOURCE) == 0 ||
        find_database(r, s->source) == source) {
        return 0;
    }
    return error_set(e, Q_MISMATCH,
                     "%s has the backups of the database %s, not of %s: name another directory (--list shows "
                     "them), or confirm with --backups-of %s",
                     from, t->backups_of, name_of(s), t->backups_of);
}

/* ---- a new database ---- */

/* Prepares the settings of the new database that --database names. */
static int begin_database(struct run *r, struct error *e)
{
    const struct setup *first = r->all[0];
    struct setup *s = r->chosen;
    struct options o;

    assert(first != NULL);
    s->is_copy = args_given(r->args, "restore");
    const struct setup *source = s->is_copy ? source_of(r) : NULL;
    s->model = source != NULL ? source : first;
    if (s->is_copy) {
        const char *name = source != NULL ? name_of(source) : args_text(r->args, "backups-of");

        snprintf(s->source, sizeof s->source, "%s", name != NULL ? name : DATABASE_ANY_SOURCE);
    }
    int rv = setup_options(s->model, s->model->node, &o, e);
    options_close(&o);
    if (s->count == 0) {
        s->http_port = next_port(r, first->http_port, 0);
        s->peer_port = next_port(r, first->peer_port, s->http_port);
    }
    for (unsigned i = 0; rv == 0 && r->args->word_count == 1 && i < s->model->count; i++) {
        struct setup_node node = {.added = true};

        memcpy(node.name, s->model->node[i].name, sizeof node.name);
        memcpy(node.host, s->model->node[i].host, sizeof node.host);
        rv = setup_take(s, node, true, e);
    }
    return rv;
}

/* ---- adding, changing and removing machines ---- */

/* Returns the machine NAME from any existing database, or NULL. */
static const struct setup_node *find_machine(const struct run *r, const char *name)
{
    const struct setup_node *found = NULL;

    for (unsigned i = 0; found == NULL && i < r->count; i++) {
        found = r->all[i]->state == SETUP_EXISTS ? setup_find(r->all[i], name, false) : NULL;
    }
    return found;
}

/* True if the database S shares a machine with the default database. Only then is a machine that is added to
 * the default database also added to S. */
static bool is_beside_default(const struct run *r, const struct setup *s)
{
    bool found = s == r->all[0];

    for (unsigned i = 0; i < s->count; i++) {
        found |= setup_find(r->all[0], s->node[i].name, false) != NULL;
    }
    return found;
}

/* Adds, replaces or removes the machine in the argument WORD (NAME or NAME=HOST), or renews its certificate,
 * in each database that the command applies to. */
static int take_word(struct run *r, const char *word, struct error *e)
{
    const struct args *a = r->args;
    bool adds = !args_flag(a, "replace") && !args_flag(a, "remove") && !args_flag(a, "renew");
    bool has_host = strchr(word, '=') != NULL, is_taken = false;
    struct setup_node node;

    TRY(setup_read_word(word, &node, e));
    const struct setup_node *own = setup_find(r->chosen, node.name, !adds);
    const struct setup_node *known = own != NULL ? own : find_machine(r, node.name);
    /* If the machine is already in the database that the command names, do not add it to any other database:
     * it may have been removed from there on purpose. */
    bool is_known = own != NULL;
    if (known != NULL) {
        memcpy(node.name, known->name, sizeof node.name);
    }
    if (known != NULL && !has_host) {
        memcpy(node.host, known->host, sizeof node.host);
    } else if (r->chosen->trial && !has_host) {
        snprintf(node.host, sizeof node.host, "127.0.0.%u", r->chosen->last_id + 1);
    } else if (adds && own == NULL && known != NULL && strcmp(known->host, node.host) != 0) {
        return error_set(e, Q_CONFLICT, "machine \"%s\" is at %s in another database", node.name,
                         known->host);
    }
    for (struct setup **d = r->changed; d < r->changed + r->changed_count; d++) {
        if (setup_find(*d, node.name, false) != NULL ||
            (adds && (*d == r->chosen || (!is_known && is_beside_default(r, *d))))) {
            TRY(setup_take(*d, node, has_host, e));
            is_taken = true;
        }
    }
    return is_taken ? 0
                    : error_set(e, Q_NOT_FOUND, "%s/nodes has no machine \"%s\"", r->chosen->dir, node.name);
}

/* True if the command gives all machines new certificates. With --account, --renew is for its token. */
static bool renews_all(const struct args *a)
{
    return args_flag(a, "renew") && a->word_count == 1 && !args_given(a, "account");
}

static int check_changed(const struct run *r, struct setup *s, struct error *e)
{
    for (struct setup_node *node = s->node; node < s->node + s->count; node++) {
        node->renewed |= renews_all(r->args);
        if (node->added) {
            TRY(check_port(r, s, node->http_port, e));
            TRY(check_port(r, s, node->peer_port, e));
        }
    }
    return setup_check_keys(s, e);
}

/* True if `quorate setup` should turn on backups for a named database. The user asks for that by giving
 * --database with an existing database, and no other change. */
static bool adds_backups(const struct run *r)
{
    const struct args *a = r->args;

    return r->chosen != r->all[0] && r->chosen->state == SETUP_EXISTS && a->word_count == 1 &&
           !args_flag(a, "renew") && !args_given(a, "account");
}

static int change(struct run *r, struct error *e)
{
    const struct args *a = r->args;
    bool is_for_one = args_given(a, "database") || args_given(a, "account");

    for (struct setup **d = r->all; d < r->all + r->count; d++) {
        if (*d == r->chosen || (!is_for_one && (*d)->state == SETUP_EXISTS)) {
            r->changed[r->changed_count++] = *d;
        }
    }
    if (r->chosen != r->all[0] && r->chosen->state == SETUP_NEW) {
        TRY(begin_database(r, e));
    }
    for (unsigned i = 1; i < a->word_count; i++) {
        TRY(take_word(r, a->words[i], e));
    }
    if (r->chosen->count == 0 || ((args_flag(a, "replace") || args_flag(a, "remove")) && a->word_count == 1 &&
                                  !args_given(a, "account"))) {
        return error_set(e, Q_INVALID, "name the nodes: quorate setup DIR db1 db2 db3");
    }
    for (unsigned i = 0; i < r->changed_count; i++) {
        TRY(check_changed(r, r->changed[i], e));
    }
    for (unsigned i = 0; i < r->changed_count; i++) {
        TRY(setup_write(r->changed[i], e));
    }
    if (adds_backups(r)) {
        TRY(setup_add_backups(r->chosen, r->all[0], e));
    }
    /* Rewrite the default database's admin/env: older releases did not set QUORATE_DIRECTORY in it. */
    return r->chosen != r->all[0] ? setup_write_admin(r->all[0], e) : 0;
}

/* ---- checks for backups or databases inside a data directory ---- */

/* True if PATH is DIR, or lies in it. Compares only the strings; the shell commands that setup prints for the
 * operator check the real directories. */
static bool is_within(const char *path, const char *dir)
{
    size_t n = strlen(dir);

    while (n > 0 && dir[n - 1] == '/') {
        n--;
    }
    return n > 0 && strncmp(path, dir, n) == 0 && (path[n] == '\0' || path[n] == '/');
}

/* Fails if backups or another database lie in DIR, the chosen database's data directory on MACHINE. */
static int check_nesting_on(const struct run *r, const char *machine, const char *dir, struct error *e)
{
    int rv = 0;

    for (struct setup **d = r->all; rv == 0 && d < r->all + r->count; d++) {
        const struct setup_node *node = setup_find(*d, machine, false);
        struct options o;

        if (node == NULL || (*d)->state == SETUP_DROPPED) {
            continue;
        }
        if (setup_options(*d, node, &o, NULL) == 0) {
            enum option option = *d != r->chosen && is_within(options_text(&o, OPTION_dir), dir)
                                     ? OPTION_dir
                                     : OPTION_backup_dir;

            if (is_within(options_text(&o, option), dir)) {
                rv = error_set(e, Q_CONFLICT,
                               "the %s of the database %s is inside the data directory %s: move it out, and "
                               "correct %s/%s/quorated.ini",
                               options_name(option), name_of(*d), dir, (*d)->dir, machine);
            }
        }
        options_close(&o);
    }
    return rv;
}

/* Fails if a data directory of the chosen database contains backups or another database. Call it before
 * printing commands that empty those directories. */
static int check_nesting(const struct run *r, struct error *e)
{
    const struct setup *s = r->chosen;
    int rv = 0;

    for (const struct setup_node *node = s->node; rv == 0 && node < s->node + s->count; node++) {
        struct options o;
        bool is_read = setup_options(s, node, &o, NULL) == 0;

        rv = check_nesting_on(r, node->name, is_read ? options_text(&o, OPTION_dir) : s->data, e);
        options_close(&o);
    }
    return rv;
}

/* ---- listing and dropping databases ---- */

static int list(const struct run *r, struct error *e)
{
    static const char *const states[] = {
        [SETUP_NEW] = "incomplete", [SETUP_EXISTS] = "active", [SETUP_DROPPING] = "dropping"};
    json_t *rows = json_array();
    struct table t;

    table_begin(&t, "database|state|>http|>peers|machines|backups");
    for (struct setup **d = r->all; d < r->all + r->count; d++) {
        const struct setup *s = *d;
        if (s->state == SETUP_DROPPED || s->count == 0) {
            continue;
        }
        struct buf names = {.max = SIZE_MAX};
        json_t *machines = json_array();
        char dir[PATH_MAX];

        for (const struct setup_node *node = s->node; node < s->node + s->count; node++) {
            if (!setup_node_has(s, node, "dropped")) {
                buf_printf(&names, "%s%s", names.len > 0 ? " " : "", node->name);
                json_array_append_new(machines, json_string(node->name));
            }
        }
        table_add(&t, name_of(s));
        table_add(&t, states[s->state]);
        table_addf(&t, "%u", s->http_port);
        table_addf(&t, "%u", s->peer_port);
        table_add_bytes(&t, names.data, names.len);
        buf_close(&names);
        table_add(&t, setup_backup_dir(s, s->node, dir));
        json_array_append_new(rows, json_pack("{s:s,s:s,s:i,s:i,s:o,s:o*}", "database", name_of(s), "state",
                                              states[s->state], "http", (int)s->http_port, "peers",
                                              (int)s->peer_port, "machines", machines, "backup_dir",
                                              json_string(dir)));
    }
    return answer_tell_table(r->args, rows, &t, e);
}

static int confirm_drop(struct setup *s, struct error *e)
{
    char name[SETUP_NAME_BYTES + 16];

    for (unsigned i = 1; i < s->args->word_count; i++) {
        const struct setup_node *node = setup_find(s, s->args->words[i], false);

        if (node == NULL) {
            return error_set(e, Q_NOT_FOUND, "%s/nodes has no machine \"%s\"", s->dir, s->args->words[i]);
        }
        snprintf(name, sizeof name, "%s/dropped", node->name);
        TRY(setup_put_line(&s->files, name, "This machine has deleted the database.", e));
    }
    return 0;
}

/* Begins or continues dropping a database. The drop is complete only when every machine has confirmed the
 * deletion, since machines that missed it could form a majority and keep the database running. */
static int drop(struct run *r, struct steps *t, struct error *e)
{
    struct setup *s = r->chosen;
    char kept[PATH_MAX + SETUP_PLACE_BYTES];
    unsigned left = 0;

    if (r->args->word_count > 1 && s->state != SETUP_DROPPING) {
        return error_set(e, Q_INVALID,
                         "a machine can only confirm a drop that has begun: leave out its name");
    }
    TRY(setup_put_line(&s->files, "dropping", "Waits until each machine has deleted the database.", e));
    TRY(setup_files_delete(&s->files, DATABASE_ENDPOINTS, e));
    TRY(confirm_drop(s, e));
    for (unsigned i = 0; i < s->count; i++) {
        left += !setup_node_has(s, &s->node[i], "dropped");
    }
    snprintf(kept, sizeof kept, "%s/@%s", s->files.top, s->cluster);
    if (left == 0) {
        TRY(files_move_folder(s->dir, kept, e));
    }
    json_t *root = json_pack("{s:s,s:i}", "database", s->database, "machines_left", (int)left);
    if (left == 0) {
        return answer_tell(r->args, root,
                           "The database %s is dropped. Its backups stay, and its keys are in %s.",
                           s->database, kept);
    }
    TRY(answer_tell(r->args, root, "The drop of %s waits for %u of %u machines.", s->database, left,
                    s->count));
    if (r->args->word_count == 1 && !args_flag(r->args, "json")) {
        steps_drop(t, s);
    }
    return 0;
}

/* ---- checking the command line, and running the setup ---- */

/* Sets R->moment. A time such as "2h ago" becomes an absolute time, which is the same on each machine. */
static int read_moment(struct run *r, struct error *e)
{
    const struct args *a = r->args;
    int given = args_given(a, "at") + args_given(a, "before") + args_given(a, "index");
    const char *index = args_text(a, "index");
    uint64_t at_ms = 0;

    if (given > 1 || (given > 0 && !args_given(a, "restore"))) {
        return error_set(e, Q_INVALID, "one of --at, --before and --index goes with --restore DIR");
    }
    if (index != NULL &&
        (index[0] == '\0' || index[strspn(index, "0123456789-")] != '\0' || strlen(index) > 41)) {
        return error_set(e, Q_INVALID, "invalid --index \"%s\": name a backup such as 1938-3", index);
    }
    if (args_given(a, "history") && !args_given(a, "restore")) {
        return error_set(e, Q_INVALID, "--history goes with --restore DIR");
    }
    TRY(place_check_history(a, e));
    int rv = time_option(a, "at", clock_wall_ms(), &at_ms, e);
    if (at_ms != 0) {
        snprintf(r->moment, sizeof r->moment, " --at %s", time_text(at_ms).text);
    } else if (args_given(a, "before")) {
        snprintf(r->moment, sizeof r->moment, " --before %" PRId64, args_number(a, "before"));
    } else if (index != NULL) {
        snprintf(r->moment, sizeof r->moment, " --index %s", index);
    }
    return rv;
}

static int check_options(const struct args *a, struct error *e)
{
    bool restores = args_given(a, "restore"), has_account = args_given(a, "account");
    int changes = args_flag(a, "renew") + args_flag(a, "revoke") + args_flag(a, "remove");

    if (changes + (has_account && changes == 0) + args_flag(a, "replace") + restores + args_flag(a, "list") +
            args_flag(a, "drop") >
        1) {
        return error_set(
            e, Q_INVALID,
            "use only one of --account, --drop, --list, --remove, --renew, --replace and --restore; "
            "--account also takes one of --remove, --renew and --revoke");
    }
    if (args_flag(a, "revoke") && !has_account) {
        return error_set(e, Q_INVALID, "--revoke goes with --account NAME");
    }
    if ((args_given(a, "perms") || args_flag(a, "token")) && has_account && changes > 0) {
        return error_set(e, Q_INVALID, "--perms and --token go only with a new account");
    }
    if ((args_given(a, "perms") || args_flag(a, "token")) && !args_given(a, "account")) {
        return error_set(e, Q_INVALID, "%s goes with --account NAME",
                         args_flag(a, "token") ? "--token" : "--perms");
    }
    if (!restores && (args_given(a, "backup-key-file") || args_given(a, "backup-credentials") ||
                      args_given(a, "backups-of"))) {
        return error_set(e, Q_INVALID,
                         "--backups-of, --backup-key-file and --backup-credentials go with --restore");
    }
    if (args_flag(a, "list") && (a->word_count > 1 || args_given(a, "database") || args_flag(a, "encrypt"))) {
        return error_set(e, Q_INVALID, "--list takes only the directory");
    }
    if (args_flag(a, "drop") && (databases_chosen(a) == NULL || args_flag(a, "encrypt"))) {
        return error_set(
            e, Q_INVALID,
            "--drop needs --database NAME, without --encrypt; the default database cannot be dropped");
    }
    return databases_check_name(databases_chosen(a), e);
}

/* Checks that the command-line options are valid for the state, such as new or existing, of the database that
 * they apply to. */
static int check_database(const struct run *r, struct error *e)
{
    const struct args *a = r->args;
    const struct setup *s = r->chosen;
    bool is_named = s != r->all[0], creates = is_named && s->state == SETUP_NEW && !args_flag(a, "drop");
    bool changes = args_flag(a, "renew") || args_flag(a, "replace") || args_flag(a, "remove") ||
                   args_given(a, "account");

    if ((is_named || args_flag(a, "list")) && r->all[0]->state == SETUP_NEW) {
        return error_set(e, Q_NOT_FOUND, "%s has no cluster: first run quorate setup %s db1 db2 db3",
                         s->files.top, s->files.top);
    }
    if ((creates && changes) || (args_flag(a, "drop") && s->count == 0)) {
        return error_set(e, Q_NOT_FOUND, "%s has no database \"%s\": --list shows them", s->files.top,
                         s->database);
    }
    if (s->state == SETUP_DROPPING && !args_flag(a, "drop")) {
        return error_set(e, Q_CONFLICT,
                         "the drop of the database %s is not finished: --drop shows what is left",
                         s->database);
    }
    if (args_flag(a, "run") && (!(creates || args_flag(a, "drop")) || s->trial || args_flag(a, "json"))) {
        return error_set(
            e, Q_INVALID,
            "--run goes with a new --database NAME or with --drop, and not with --trial or --json");
    }
    if (args_given(a, "restore") && args_flag(a, "encrypt") && !creates) {
        return error_set(e, Q_INVALID, "--encrypt does not go with --restore");
    }
    if ((args_given(a, "restore") || args_given(a, "account")) && !creates &&
        (s->state == SETUP_NEW || a->word_count > 1)) {
        return error_set(e, Q_INVALID,
                         "--account and --restore need the directory of an earlier quorate setup, and no "
                         "names of machines");
    }
    return 0;
}

static int check_directory(const struct run *r, struct error *e)
{
    const struct setup *first = r->all[0];
    bool may_make_ca = renews_all(r->args) && !args_given(r->args, "database");

    if (first->state == SETUP_NEW) {
        return 0;
    }
    if (first->trial && !setup_files_has(&first->files, "trial")) {
        return error_set(e, Q_CONFLICT, "%s was made without --trial: choose another directory", first->dir);
    }
    if (setup_node_has(first, first->node, "http.pem") && !setup_files_has(&first->files, "ca.pem") &&
        !may_make_ca) {
        return error_set(e, Q_NOT_FOUND,
                         "%s/ca.pem is missing: put it back, or make a new CA and new certificates for "
                         "all machines: quorate setup %s --renew",
                         first->dir, first->dir);
    }
    return 0;
}

static void print_json(const struct setup *s, const struct steps *t)
{
    json_t *nodes = json_array();

    for (unsigned i = 0; i < s->count; i++) {
        json_array_append_new(nodes, json_pack("{s:i,s:s,s:s,s:b}", "id", (int)s->node[i].id, "name",
                                               s->node[i].name, "host", s->node[i].host, "added",
                                               (int)s->node[i].added));
    }
    answer_print(json_pack("{s:s,s:s,s:i,s:i,s:i,s:i,s:o,s:s*}", "dir", s->files.dir, "database", name_of(s),
                           "http", (int)s->node[0].http_port, "peers", (int)s->node[0].peer_port, "written",
                           (int)s->files.written, "kept", (int)s->files.kept, "nodes", nodes, "backups_of",
                           t->backups_of));
}

/* A second machine that joins a single node stays a standby. */
static void warn_of_two_voters(const struct setup *s)
{
    bool is_named = s->database[0] != '\0';

    if (s->count == 2 && ((s->state == SETUP_NEW && !s->node[1].joins) || s->removed > 0)) {
        fprintf(stderr,
                "warning: %s%s%stwo voters survive no failure, because each write needs both: add a third "
                "machine, or see \"Only two machines\" in docs/run/install.md\n",
                is_named ? "database " : "", s->database, is_named ? ": " : "");
    }
}

static int perform(struct run *r, struct steps *t, struct error *e)
{
    const struct args *a = r->args;

    TRY(check_options(a, e));
    TRY(read_all(r, e));
    TRY(check_database(r, e));
    TRY(check_directory(r, e));
    TRY(read_moment(r, e));
    if (args_flag(a, "list")) {
        return list(r, e);
    }
    bool only_prints = args_given(a, "restore") && r->chosen->state == SETUP_EXISTS;
    if (only_prints || (args_flag(a, "drop") && a->word_count == 1)) {
        TRY(check_nesting(r, e));
    }
    if (args_flag(a, "drop")) {
        return drop(r, t, e);
    }
    TRY(only_prints ? choose_backups(r, t, e) : change(r, e));
    for (unsigned i = 0; i < r->changed_count; i++) {
        warn_of_two_voters(r->changed[i]);
    }
    if (args_flag(a, "json")) {
        print_json(r->chosen, t);
        return 0;
    }
    if (only_prints) {
        return steps_restore(t, r->chosen, e);
    }
    for (unsigned i = 0; i < r->changed_count; i++) {
        printf("%s", i > 0 ? "\n" : "");
        TRY(steps_install(t, r->changed[i], e));
    }
    steps_use(r->chosen, r->changed, r->changed_count);
    return 0;
}

static int run_in_directory(const struct args *a, struct error *e)
{
    struct run r = {.args = a};
    struct steps t = {
        .moment = r.moment, .backups_of = args_text(a, "backups-of"), .commands = {.max = SIZE_MAX}};
    int lock = open(a->words[0], O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (lock >= 0) {
        /* Lock the directory, because two concurrent runs of `quorate setup` would choose the same ports. */
        flock(lock, LOCK_EX);
    }
    int rv = perform(&r, &t, e);
    if (lock >= 0) {
        close(lock);
    }
    if (rv == 0 && args_flag(a, "run")) {
        rv = steps_run(&t, args_flag(a, "drop"), e);
    }
    for (unsigned i = 0; i < r.count; i++) {
        free(r.all[i]);
    }
    free(r.all);
    free(r.changed);
    buf_close(&t.commands);
    return rv;
}

static int setup_run(const struct args *a, struct error *e)
{
    int rv;

    if (args_flag(a, "install")) {
        rv = server_install(a, e);
    } else if (a->word_count == 0) {
        rv = error_set(e, Q_INVALID, "DIR is missing (usage: quorate setup " USAGE ")");
    } else {
        rv = run_in_directory(a, e);
    }
    return rv == Q_INVALID ? OUTCOME_USAGE : rv;
}

static const struct args_option options[] = {
    {"database", ARGS_TEXT, "NAME",
     .help = "create this database beside the default one, or change only this one (default: all)"},
    {"list", .help = "list the databases, with their ports, machines and backups"},
    {"drop",
     .help =
         "print the commands that delete --database; with names: record that these machines have run them"},
    {"run", .help = "with a new --database or with --drop: also run the printed commands"},
    {"http-port", ARGS_NUMBER, "PORT", "4001", 1, 65535,
     "port for clients; a new database gets the next free one"},
    {"peer-port", ARGS_NUMBER, "PORT", "7001", 1, 65535, "port for the other nodes"},
    {"days", ARGS_NUMBER, "N", "800", 1, 3650, "how long the nodes' certificates are valid"},
    {"renew",
     .help =
         "write new certificates for the named machines, or all; NAME=HOST: the machine has a new address"},
    {"replace",
     .help = "the named machines have lost their data: write files for new members in their place"},
    {"remove", .help = "delete the files of the named machines"},
    {"restore", ARGS_TEXT, "DIR|FILE",
     .help = "change nothing; print a shell script that restores all machines from this backup. A new "
             "--database begins as its copy"},
    {"at", ARGS_TEXT, "TIME", .help = "with --restore: the state at this time, as for quorate restore"},
    {"before", ARGS_NUMBER, "INDEX", NULL, 2, INT64_MAX, "with --restore: the state before this entry"},
    {"index", ARGS_TEXT, "BACKUP", .help = "with --restore: exactly this backup"},
    {"history", ARGS_TEXT, "FOLDER",
     .help = "with --restore: use the history in this subfolder of the backups"},
    {"backups-of", ARGS_TEXT, "NAME",
     .help = "with --restore: the database that the backups belong to, if you restore another one"},
    {"backup-key-file", ARGS_TEXT, "FILE",
     .help = "with --restore: this key in place of that in quorated.ini; \"\" for plain backups"},
    {"backup-credentials", ARGS_TEXT, "FILE",
     .help = "with --restore: these keys of an object store in place of those in quorated.ini"},
    {"encrypt", .help = "write master keys, and the options that encrypt the nodes' files and the backups"},
    {"account", ARGS_TEXT, "NAME",
     .help = "add an account with a new password; with --renew: give it a second token; with --remove: "
             "delete it"},
    {"revoke", .help = "that account keeps only the token that --renew has made"},
    {"token", .help = "that account gets a token in place of a password, in DIR/admin/NAME.token"},
    {"perms", ARGS_LIST, "LIST", "query,status,ui",
     .help = "permissions of that account; by default it can only read"},
    {"trial", .help = "all nodes run on this machine, at 127.0.0.1, 127.0.0.2, ..., with their data in DIR"},
    {"install",
     .help = "without DIR, as root on a server: make the user and the systemd units for this tarball"},
};

const struct command setup_commands[] = {
    {"setup", USAGE, "write the configuration, secret and certificates of a cluster",
     "Makes a directory in DIR for each machine, whose files go to " SETUP_ETC " there, with HTTPS,\n"
     "an account for the administrator, and a secret between the nodes. HOST is the name or IP\n"
     "address by which others reach the machine [NAME]. Prints the commands that come next.\n"
     "Files that exist stay, except that each machine gets the present accounts and secret of DIR.\n"
     "Later, more names add machines, with the ports of the first one and the options that you added\n"
     "for the others. With --remove, --renew and --replace, NAME may be the id of the member.\n"
     "With --database, the same machines, or those that you name, get another database: "
     "docs/run/databases.md.\n"
     "On a server without the Debian packages, first unpack the tarball in /opt, and run its\n"
     "quorate setup --install: docs/run/install.md.\n",
     COMMAND_OPTIONS(options), .words_max = SETUP_NODES_MAX + 1, .offline = true, .run = setup_run},
    {.name = NULL},
};

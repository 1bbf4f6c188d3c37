/* quorate setup: the files of a new cluster. It asks no node.
 *
 *     DIR/nodes                                  a line for each node, see read_nodes()
 *     DIR/secret, accounts.json, ca.pem, ca.key  what all have, and what signs new certificates
 *     DIR/key, backup.key                        with --encrypt: the master keys of nodes and backups
 *     DIR/admin/{env,ca.pem,password}            for the user of `quorate`
 *     DIR/trial                                  all nodes run on this machine, with their files in DIR/NAME
 *     DIR/NAME/                                  what goes to /etc/quorate of that machine
 *
 * What exists is not written again, so an interrupted run is repeated, and what a person has changed stays.
 * Only the copies of what all have follow a change of it. --renew and --replace write files of nodes again,
 * and --remove deletes them. */
#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "backup/backup_place.h"
#include "base/object.h"
#include "cli/backup/time_option.h"
#include "cli/common/command.h"
#include "cli/common/memory.h"
#include "cli/net/answer.h"
#include "cli/setup/setup_files.h"
#include "cli/setup/shell.h"
#include "cluster/transport/node_identity.h"
#include "env/address.h"
#include "env/crypt/master_key.h"
#include "env/ini.h"
#include "env/tls_certificate.h"
#include "node/options/options.h"

#define ETC      "/etc/quorate"
#define DROP_INS "/etc/systemd/system/quorated.service.d"

enum {
    NODES_MAX = 63,
    NAME_BYTES = 64,  /* of a certificate's common name; as read_nodes() has it */
    HOST_BYTES = 200, /* the same */
    JOIN_MAX = 16,    /* addresses in the option join */
    SECRET_BYTES = 32,
};

enum key_file { NODE_KEY, BACKUP_KEY, KEY_FILES };

struct setup_node {
    unsigned id;
    char name[NAME_BYTES + 1], host[HOST_BYTES + 1]; /* as in a URL: an IPv6 address has brackets */
    unsigned peer_port, http_port;
    unsigned replaces;       /* by this run: the member whose place it takes; 0: none */
    bool joins;              /* a cluster that was there before it */
    bool added;              /* by this run */
    bool renewed;            /* its certificate, by this run */
    bool moved;              /* to a new host, by this run */
    bool got_key[KEY_FILES]; /* its configuration has got the option, by this run */
};

struct setup {
    struct setup_files files;
    const char *shown_dir; /* the directory as a word of a shell */
    const struct args *args;
    struct setup_node node[NODES_MAX];
    unsigned count, removed; /* those that this run removes are behind the others */
    unsigned last_id;        /* of all nodes, also of removed ones: a cluster takes no id twice */
    bool trial;
    bool certified; /* the nodes prove their identity by certificates: not in directories of older releases */
    char moment[64]; /* of --restore: the option for quorate restore; "": the newest */
};

/* ---- the nodes ---- */

/* Takes the next word of a line; "" at its end. */
static const char *next_word(char **rest)
{
    char *word = strtok_r(NULL, " ", rest);

    return word != NULL ? word : "";
}

/* Behind the nodes, "ID removed" has the last id, if its node was removed. */
static int read_nodes(struct setup *s, struct error *e)
{
    struct buf text;
    int rv = setup_files_get(&s->files, "nodes", &text, e);
    char *lines = NULL;

    for (char *line = rv == 0 ? strtok_r((char *)text.data, "\n", &lines) : NULL;
         line != NULL && rv == 0 && s->count < NODES_MAX; line = strtok_r(NULL, "\n", &lines)) {
        struct setup_node *node = &s->node[s->count++];
        char *rest = line;

        node->id = (unsigned)strtoul(next_word(&rest), NULL, 10);
        snprintf(node->name, sizeof node->name, "%s", next_word(&rest));
        snprintf(node->host, sizeof node->host, "%s", next_word(&rest));
        node->peer_port = (unsigned)strtoul(next_word(&rest), NULL, 10);
        node->http_port = (unsigned)strtoul(next_word(&rest), NULL, 10);
        node->joins = strcmp(next_word(&rest), "joins") == 0;
        s->last_id = node->id > s->last_id ? node->id : s->last_id;
        if (strcmp(node->name, "removed") == 0 && node->host[0] == '\0') {
            *node = (struct setup_node){.id = 0};
            s->count--;
        } else if (node->id == 0 || node->peer_port == 0 || node->http_port == 0) {
            rv = error_set(e, Q_CORRUPT,
                           "%s/nodes: line %u is not ID NAME HOST PEER_PORT HTTP_PORT first|joins",
                           s->files.dir, s->count);
        }
    }
    buf_close(&text);
    return rv == Q_NOT_FOUND ? 0 : rv;
}

/* NAME or NAME=HOST. */
static int read_word(const char *word, struct setup_node *ret_node, struct error *e)
{
    size_t n = strcspn(word, "=");
    const char *host = word[n] == '=' ? word + n + 1 : word;
    struct setup_node node = {.added = true};
    bool number = strchr(host, ':') != NULL && host[0] != '['; /* an IPv6 address as people write it */
    char url[HOST_BYTES + 8];
    struct sockaddr_storage ignored;
    struct address address;

    if (n == 0 || n > NAME_BYTES || word[0] == '.' || word[0] == '-' ||
        strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_") != n ||
        strcmp(word, "admin") == 0 || strncmp(word, "admin=", 6) == 0) {
        return error_set(
            e, Q_INVALID,
            "\"%s\" is no name for a node: use letters, digits, \".\", \"-\", \"_\" (not \"admin\")", word);
    }
    if (strlen(host) + 2 > HOST_BYTES) {
        return error_set(e, Q_INVALID, "the host of node \"%.*s\" is longer than %d bytes", (int)n, word,
                         HOST_BYTES - 2);
    }
    snprintf(node.name, sizeof node.name, "%.*s", (int)n, word);
    snprintf(node.host, sizeof node.host, number ? "[%s]" : "%s", host);
    snprintf(url, sizeof url, "%s:1", node.host);
    if (address_dialable(url, NULL) != 0 || address_parse(url, &address, NULL) != 0 ||
        (number && !address_numeric(&address, &ignored))) {
        return error_set(e, Q_INVALID,
                         "\"%.200s\" is no host name or IP address by which other machines reach node %s",
                         host, node.name);
    }
    *ret_node = node;
    return 0;
}

static int check_host(const struct setup *s, const struct setup_node *node, struct error *e)
{
    for (unsigned i = 0; i < s->count; i++) {
        if (strcmp(s->node[i].host, node->host) == 0 && strcmp(s->node[i].name, node->name) != 0) {
            return error_set(e, Q_CONFLICT,
                             "nodes \"%s\" and \"%s\" have the same host: for a new disk or machine, use "
                             "quorate setup %.200s --replace %s",
                             s->node[i].name, node->name, s->files.dir, s->node[i].name);
        }
    }
    return 0;
}

static int add_node(struct setup *s, struct setup_node node, struct error *e)
{
    TRY(check_host(s, &node, e));
    if (s->count == NODES_MAX) {
        return error_set(e, Q_TOO_BIG, "a cluster has at most %d nodes", NODES_MAX);
    }
    node.id = ++s->last_id;
    s->node[s->count++] = node;
    return 0;
}

/* NODE is in S, and then behind the others. */
static void take_out(struct setup *s, struct setup_node *node)
{
    struct setup_node out = *node;

    s->count--;
    memmove(node, node + 1, (size_t)(&s->node[s->count] - node) * sizeof *node);
    s->node[s->count] = out;
}

static unsigned port_of(const struct setup *s, const char *option, unsigned used)
{
    return args_given(s->args, option) || used == 0 ? (unsigned)args_number(s->args, option) : used;
}

static int replace_node(struct setup *s, struct setup_node *old, struct setup_node node, struct error *e)
{
    if (node.peer_port != old->peer_port || node.http_port != old->http_port) {
        return error_set(e, Q_INVALID, "the new machine keeps the ports of the old one, %u and %u",
                         old->http_port, old->peer_port);
    }
    node.replaces = old->id;
    node.renewed = true;
    take_out(s, old);
    return add_node(s, node, e);
}

/* By its name, or else by its id, which is all that the messages of nodes know. Behind the last one if there
 * is none. */
static struct setup_node *find_node(struct setup *s, const char *name, bool by_id)
{
    struct setup_node *end = s->node + s->count, *with_id = end;
    char id[16];

    for (struct setup_node *node = s->node; node < end; node++) {
        if (strcmp(node->name, name) == 0) {
            return node;
        }
        snprintf(id, sizeof id, "%u", node->id);
        with_id = by_id && strcmp(id, name) == 0 ? node : with_id;
    }
    return with_id;
}

/* Does with the node in WORD what the options say. JOINS: the cluster was there before this run. */
static int take_word(struct setup *s, const char *word, bool joins, struct error *e)
{
    bool replaces = args_flag(s->args, "replace"), removes = args_flag(s->args, "remove");
    bool renews = args_flag(s->args, "renew");
    struct setup_node node, *end = s->node + s->count;

    TRY(read_word(word, &node, e));
    struct setup_node *old = find_node(s, node.name, replaces || removes || renews);
    if (old < end) {
        memcpy(node.name, old->name, sizeof node.name);
    } else if (s->trial && strchr(word, '=') == NULL) {
        snprintf(node.host, sizeof node.host, "127.0.0.%u", s->last_id + 1);
    }
    const struct setup_node *like = old < end ? old : s->node;
    node.joins = joins;
    node.peer_port = port_of(s, "peer-port", like->peer_port);
    node.http_port = port_of(s, "http-port", like->http_port);
    if (old == end) {
        return replaces || removes || renews
                   ? error_set(e, Q_NOT_FOUND, "%.200s/nodes has no machine \"%s\"", s->files.dir, node.name)
                   : add_node(s, node, e);
    }
    if ((replaces || removes) && s->count == 1) {
        return error_set(e, Q_CONFLICT, "\"%s\" is the only machine of the cluster", node.name);
    }
    if (strchr(word, '=') == NULL) {
        snprintf(node.host, sizeof node.host, "%s", old->host);
    }
    if (replaces) {
        return replace_node(s, old, node, e);
    }
    old->moved = strcmp(old->host, node.host) != 0;
    if (old->moved && !renews) {
        return error_set(e, Q_CONFLICT,
                         "node \"%s\" is at %s already: for a new address, use quorate setup %.200s --renew "
                         "%s=%s",
                         old->name, old->host, s->files.dir, old->name, node.host);
    }
    TRY(check_host(s, &node, e));
    memcpy(old->host, node.host, sizeof old->host);
    old->renewed = renews;
    if (removes) {
        take_out(s, old);
        s->removed++;
    }
    return 0;
}

static int write_nodes(struct setup *s, struct error *e)
{
    bool has_last = false;
    struct buf text;

    buf_init(&text, SETUP_TEXT_MAX);
    for (unsigned i = 0; i < s->count; i++) {
        const struct setup_node *node = &s->node[i];
        buf_printf(&text, "%u %s %s %u %u %s\n", node->id, node->name, node->host, node->peer_port,
                   node->http_port, node->joins ? "joins" : "first");
        has_last |= node->id == s->last_id;
    }
    if (!has_last) {
        buf_printf(&text, "%u removed\n", s->last_id);
    }
    int rv = setup_files_put(&s->files, "nodes", SETUP_OWNER, true, &text, e);
    buf_close(&text);
    return rv;
}

/* ---- what all have ---- */

static int setup_copy(struct setup *s, const char *from, const char *to, mode_t mode, struct error *e)
{
    struct buf text;
    int rv = setup_files_get(&s->files, from, &text, e);

    if (rv == 0) {
        rv = setup_files_put(&s->files, to, mode, true, &text, e);
    }
    buf_wipe(&text);
    return rv;
}

/* Which member NODE is, and how it finds the others. */
static void put_identity(const struct setup *s, const struct setup_node *node, struct buf *text)
{
    const char *between = "";

    buf_printf(text, "id = %u\n%s", node->id, node->joins ? "join = " : "members = ");
    for (const struct setup_node *other = s->node; other < s->node + s->count; other++) {
        if (!node->joins && !other->joins) {
            buf_printf(text, "%s%u=%s:%u", between, other->id, other->host, other->peer_port);
        } else if (node->joins && other->id < node->id && other < s->node + JOIN_MAX) {
            buf_printf(text, "%s%s:%u", between, other->host, other->peer_port);
        } else {
            continue;
        }
        between = ", ";
    }
    if (node->replaces != 0) {
        buf_printf(text, "\nreplace = %u", node->replaces);
    }
    buf_printf(text, "\nadvertise = %s:%u\nhttp-advertise = %s:%u\n", node->host, node->peer_port, node->host,
               node->http_port);
}

/* Whether put_identity() decides the option whose name is the first N bytes of NAME. */
static bool is_identity(const char *name, size_t n)
{
    static const char *const own[] = {"id", "members", "join", "replace", "advertise", "http-advertise"};
    bool found = false;

    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
        found |= strlen(own[i]) == n && strncmp(own[i], name, n) == 0;
    }
    return found;
}

/* The configuration OLD, of NODE at another address or of the one that it replaces, with what a person has
 * changed in it. */
static void put_changed(const struct setup *s, const struct setup_node *node, const char *old,
                        struct buf *text)
{
    bool done = false;

    for (size_t n; *old != '\0'; old += n) {
        n = strcspn(old, "\n") + 1;
        n -= old[n - 1] == '\0';
        if (!is_identity(old, strcspn(old, " \t=\n"))) {
            buf_put_bytes(text, old, n);
        } else if (!done) {
            put_identity(s, node, text);
            done = true;
        }
    }
    if (!done) {
        buf_put_u8(text, '\n');
        put_identity(s, node, text);
    }
}

static int put_new(const struct setup *s, const struct setup_node *node, struct buf *text, struct error *e)
{
    const char *any = node->host[0] == '[' ? "[::]" : "0.0.0.0";
    char real[PATH_MAX], etc[PATH_MAX + NAME_BYTES + 2] = ETC;

    if (s->trial && realpath(s->files.dir, real) == NULL) {
        return error_set(e, Q_IO, "cannot find %s", s->files.dir);
    }
    if (s->trial) {
        any = node->host;
        snprintf(etc, sizeof etc, "%s/%s", real, node->name);
    }
    buf_put_text(text,
                 "# Written by quorate setup, which does not write it again. All options: man quorated\n\n");
    put_identity(s, node, text);
    buf_printf(text,
               "dir = %s%s\nlisten = %s:%u\nsecret-file = %s/secret\nsecret-file-2 = "
               "%s/secret.new\npeer-security = tls\n",
               s->trial ? etc : "", s->trial ? "/data" : "/var/lib/quorate", any, node->peer_port, etc, etc);
    if (s->certified) {
        buf_printf(text, "node-cert = %s/http.pem\nnode-key = %s/http.key\nnode-ca-cert = %s/ca.pem\n", etc,
                   etc, etc);
    }
    buf_printf(text,
               "\nhttp = %s:%u\nhttp-cert = %s/http.pem\nhttp-key = %s/http.key\nauth = %s/accounts.json\n\n"
               "# Do not start with a port open to other machines that lacks encryption or accounts.\nsecure "
               "= true\n",
               any, node->http_port, etc, etc, etc);
    return 0;
}

/* The options in the configuration of NODE, to be closed also after an error. Errors: as options_file(). */
static int read_options(const struct setup *s, const struct setup_node *node, struct options *ret_options,
                        struct error *e)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s/quorated.ini", s->files.dir, node->name);
    options_init(ret_options);
    return options_file(ret_options, path, e);
}

static bool sets(const struct buf *text, const char *option)
{
    char line[NAME_BYTES + 4];
    int n = snprintf(line, sizeof line, "\n%.*s =", NAME_BYTES, option);

    return text->failed != Q_OK || memmem(text->data, text->len, line, (size_t)n) != NULL;
}

static int inherit_line(void *ctx, const struct ini_pair *pair, UNUSED struct error *e)
{
    char option[NAME_BYTES + 1];

    snprintf(option, sizeof option, "%s", pair->name);
    for (char *sign = option; (sign = strchr(sign, '_')) != NULL;) {
        *sign = '-';
    }
    /* How a node proves its identity depends on the files that it gets. */
    bool is_proof = strncmp(option, "node-", strlen("node-")) == 0 || strcmp(option, "secret") == 0;
    if (!is_identity(option, strlen(option)) && !is_proof && !sets(ctx, option)) {
        buf_printf(ctx, strpbrk(pair->value, "#;") != NULL ? "%s = \"%s\"\n" : "%s = %s\n", option,
                   pair->value);
    }
    return 0;
}

/* A machine that is added gets the options that a person has added for the others, such as backup-dir. */
static int inherit(const struct setup *s, struct buf *text, struct error *e)
{
    char path[PATH_MAX];
    int rv = 0;

    for (const struct setup_node *other = s->node; rv == 0 && other < s->node + s->count; other++) {
        snprintf(path, sizeof path, "%s/%s/quorated.ini", s->files.dir, other->name);
        rv = access(path, F_OK) == 0 ? ini_read(path, inherit_line, text, e) : 0;
    }
    return rv;
}

static int put_configuration(struct setup *s, const struct setup_node *node, const char *name,
                             struct error *e)
{
    bool replaces = (node->replaces != 0 || node->moved) && setup_files_has(&s->files, name);
    struct buf text, old;
    int rv = 0;

    buf_init(&text, SETUP_TEXT_MAX);
    if (replaces) {
        rv = setup_files_get(&s->files, name, &old, e);
        if (rv == 0) {
            put_changed(s, node, (const char *)old.data, &text);
        }
        buf_close(&old);
    } else if (!setup_files_has(&s->files, name)) {
        rv = put_new(s, node, &text, e);
        if (rv == 0 && node->joins) {
            rv = inherit(s, &text, e);
        }
    }
    if (rv == 0) {
        rv = setup_files_put(&s->files, name, SETUP_GROUP, replaces, &text, e);
    }
    buf_close(&text);
    return rv;
}

/* For clients, by its name, its host, and on the machine itself; and for the other nodes, by its id. The CA
 * signs for this cluster alone, so any word stands for it. */
static int put_node_certificate(struct setup *s, const struct setup_node *node, const char *name,
                                const char *key_name, struct error *e)
{
    char by_name[NAME_BYTES + 8], by_host[HOST_BYTES + 8], with_port[HOST_BYTES + 8];
    char identity[64];
    const char *names[] = {by_name, by_host, "DNS:localhost", "IP:127.0.0.1", "IP:::1", identity};
    struct tls_subject subject = {
        .common_name = node->name, .names = names, .name_count = sizeof names / sizeof names[0]};
    struct sockaddr_storage ignored;
    struct address address;

    snprintf(with_port, sizeof with_port, "%s:1", node->host);
    TRY(address_parse(with_port, &address, e));
    snprintf(identity, sizeof identity, "URI:" NODE_IDENTITY_PREFIX "quorate/%u", node->id);
    snprintf(by_name, sizeof by_name, "DNS:%s", node->name);
    snprintf(by_host, sizeof by_host, "%s:%.*s", address_numeric(&address, &ignored) ? "IP" : "DNS",
             HOST_BYTES, address.host);
    return setup_put_certificate(&s->files, name, key_name, SETUP_GROUP, &subject,
                                 (unsigned)args_number(s->args, "days"), e);
}

/* ---- master keys ---- */

static const char *const key_files[KEY_FILES] = {[NODE_KEY] = "key", [BACKUP_KEY] = "backup.key"};

static bool has_option(const struct options *o, enum option option)
{
    return options_text(o, option)[0] != '\0';
}

static bool node_has_file(const struct setup *s, const struct setup_node *node, const char *file)
{
    char name[NAME_BYTES + NAME_MAX + 2];

    snprintf(name, sizeof name, "%s/%s", node->name, file);
    return setup_files_has(&s->files, name);
}

/* A key that was lost here must not be replaced by one that the machines lack, and no machine goes without
 * it. */
static int check_not_lost(const struct setup *s, const char *file, struct error *e)
{
    char copy[NAME_BYTES + 32];

    for (unsigned i = 0; i < s->count && !setup_files_has(&s->files, file); i++) {
        snprintf(copy, sizeof copy, "%s/%s", s->node[i].name, file);
        if (setup_files_has(&s->files, copy)) {
            return error_set(e, Q_NOT_FOUND, "%.150s/%s is missing: copy it from %.150s/%s", s->files.dir,
                             file, s->files.dir, copy);
        }
    }
    return 0;
}

/* All machines must have the same key for backups, so a new one would not do. */
static int check_backup_key_is_new(const struct setup *s, struct error *e)
{
    int rv = 0;

    for (unsigned i = 0; rv == 0 && i < s->count && !setup_files_has(&s->files, key_files[BACKUP_KEY]); i++) {
        struct options o;

        if (read_options(s, &s->node[i], &o, NULL) == 0 && has_option(&o, OPTION_backup_key_file)) {
            rv = error_set(e, Q_NOT_FOUND, "%.150s/backup.key is missing: copy it from %.150s of %s",
                           s->files.dir, options_text(&o, OPTION_backup_key_file), s->node[i].name);
        }
        options_close(&o);
    }
    return rv;
}

/* Before a file is written. */
static int check_keys(const struct setup *s, struct error *e)
{
    bool encrypts = args_flag(s->args, "encrypt");

    for (size_t i = 0; i < KEY_FILES; i++) {
        bool is_needed = encrypts;

        for (const struct setup_node *node = s->node; node < s->node + s->count; node++) {
            is_needed |= node->added && !node_has_file(s, node, key_files[i]);
        }
        if (is_needed) {
            TRY(check_not_lost(s, key_files[i], e));
        }
    }
    if (encrypts) {
        return check_backup_key_is_new(s, e);
    }
    return 0;
}

/* Unlike the secret, a key of a machine is never overwritten: it may be the only copy. */
static int copy_keys(struct setup *s, const struct setup_node *node, struct error *e)
{
    char copy[NAME_BYTES + 32];
    int rv = 0;

    for (size_t i = 0; rv == 0 && !s->trial && i < KEY_FILES; i++) {
        snprintf(copy, sizeof copy, "%s/%s", node->name, key_files[i]);
        if (setup_files_has(&s->files, key_files[i]) && !setup_files_has(&s->files, copy)) {
            rv = setup_copy(s, key_files[i], copy, SETUP_GROUP, e);
        }
    }
    return rv;
}

/* Appends the options that O, of NODE, lacks. The keys are in the directory KEYS. */
static void put_key_options(struct setup_node *node, const struct options *o, const char *keys,
                            struct buf *text)
{
    node->got_key[NODE_KEY] =
        !has_option(o, OPTION_key_file) && !has_option(o, OPTION_key) && !has_option(o, OPTION_key_command);
    node->got_key[BACKUP_KEY] = !has_option(o, OPTION_backup_key_file);
    if (node->got_key[NODE_KEY]) {
        buf_printf(text, "\nkey-file = %s/key\n", keys);
        if (!has_option(o, OPTION_key_file_2)) {
            buf_printf(text, "key-file-2 = %s/key.new\n", keys);
        }
    }
    if (node->got_key[BACKUP_KEY]) {
        buf_printf(text, "\nbackup-key-file = %s/backup.key\n", keys);
    }
}

static int configure_keys(struct setup *s, struct setup_node *node, struct error *e)
{
    char name[NAME_BYTES + 32], keys[PATH_MAX] = ETC;
    struct options o;
    struct buf text;

    if (s->trial && realpath(s->files.dir, keys) == NULL) {
        return error_set(e, Q_IO, "cannot find %s", s->files.dir);
    }
    snprintf(name, sizeof name, "%s/quorated.ini", node->name);
    int rv = setup_files_get(&s->files, name, &text, e);
    size_t before = text.len;
    if (rv == 0) {
        rv = read_options(s, node, &o, e);
        put_key_options(node, &o, keys, &text);
        options_close(&o);
    }
    if (rv == 0 && text.len > before) {
        rv = setup_files_put(&s->files, name, SETUP_GROUP, true, &text, e);
    }
    buf_wipe(&text);
    return rv;
}

/* After the configurations are written. A machine that is added later inherits the options. */
static int put_keys(struct setup *s, struct error *e)
{
    bool encrypts = args_flag(s->args, "encrypt");

    for (size_t i = 0; encrypts && i < KEY_FILES; i++) {
        TRY(setup_put_random(&s->files, key_files[i], CRYPT_KEY_BYTES, e));
    }
    for (unsigned i = 0; i < s->count; i++) {
        TRY(copy_keys(s, &s->node[i], e));
        if (encrypts) {
            TRY(configure_keys(s, &s->node[i], e));
        }
    }
    return 0;
}

/* ---- the files of a machine ---- */

static int put_node(struct setup *s, const struct setup_node *node, struct error *e)
{
    static const char *const shared[] = {"secret", "accounts.json", "ca.pem"};
    size_t count = sizeof shared / sizeof shared[0] - (s->certified ? 0 : 1);
    char name[NAME_BYTES + 32], key_name[NAME_BYTES + 32];

    for (size_t i = 0; i < count; i++) {
        snprintf(name, sizeof name, "%s/%s", node->name, shared[i]);
        TRY(setup_copy(s, shared[i], name, SETUP_GROUP, e));
    }
    snprintf(name, sizeof name, "%s/http.pem", node->name);
    snprintf(key_name, sizeof key_name, "%s/http.key", node->name);
    if (node->renewed || !setup_files_has(&s->files, name)) {
        TRY(put_node_certificate(s, node, name, key_name, e));
    }
    snprintf(name, sizeof name, "%s/quorated.ini", node->name);
    return put_configuration(s, node, name, e);
}

static int delete_node(struct setup *s, const struct setup_node *node, struct error *e)
{
    static const char *const names[] = {"/quorated.ini",  "/http.pem", "/http.key",   "/ca.pem", "/secret",
                                        "/accounts.json", "/key",      "/backup.key", ""};
    char name[NAME_BYTES + 32];
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < sizeof names / sizeof names[0]; i++) {
        snprintf(name, sizeof name, "%s%s", node->name, names[i]);
        rv = setup_files_delete(&s->files, name, e);
    }
    return rv;
}

static int put_admin(struct setup *s, struct error *e)
{
    struct buf urls;
    int rv = setup_copy(s, "ca.pem", "admin/ca.pem", SETUP_OWNER, e);

    buf_init(&urls, SETUP_TEXT_MAX);
    for (unsigned i = 0; i < s->count; i++) {
        buf_printf(&urls, "%shttps://%s:%u", i > 0 ? "," : "", s->node[i].host, s->node[i].http_port);
    }
    buf_put_u8(&urls, 0);
    if (rv == 0) {
        rv = buf_check(&urls, "the list of endpoints", e);
    }
    if (rv == 0) {
        rv = setup_put_env(&s->files, "admin/env", (const char *)urls.data, "admin/ca.pem", e);
    }
    buf_close(&urls);
    return rv;
}

/* ---- what the operator does next ---- */

/* Begins a command that runs on the machine of NODE. */
static void print_ssh(const struct setup_node *node)
{
    const char *host = node->host + (node->host[0] == '[');

    printf("  ssh root@%.*s '", (int)strcspn(host, "]"), host);
}

/* Prints COMMAND, and closes it. It runs on the machine of NODE, or here if that is NULL. */
static void print_command(const struct setup_node *node, struct buf *command)
{
    struct buf quoted = {.max = SIZE_MAX};

    buf_put_u8(command, 0);
    done_or_end(command->failed == Q_OK);
    if (node != NULL) {
        shell_put_quoted(&quoted, (const char *)command->data);
        done_or_end(quoted.failed == Q_OK);
        print_ssh(node);
        printf("%.*s\n", (int)quoted.len - 1, (const char *)quoted.data + 1);
    } else {
        printf("  %s\n", (const char *)command->data);
    }
    buf_close(&quoted);
    buf_close(command);
}

static void put_option(struct buf *command, const char *name, const char *value)
{
    buf_printf(command, " --%s ", name);
    shell_put_word(command, value);
}

static void print_trial_start(const struct setup *s, const struct setup_node *node)
{
    printf("  quorated --config %s/%s/quorated.ini 2>>%s/%s/log &\n", s->shown_dir, node->name, s->shown_dir,
           node->name);
}

/* As a unit of systemd takes it, and with its end. */
static void put_writable_path(const char *dir, struct buf *line)
{
    const char *quote = strpbrk(dir, " \t\"'\\") != NULL ? "\"" : "";

    buf_printf(line, "ReadWritePaths=%s", quote);
    for (const char *p = dir; *p != '\0'; p++) {
        if (*p == '%') {
            buf_put_u8(line, '%');
        } else if (*p == '"' || *p == '\\') {
            buf_put_u8(line, '\\');
        }
        buf_put_u8(line, (uint8_t)*p);
    }
    buf_printf(line, "%s%c", quote, '\0');
    done_or_end(line->failed == Q_OK);
}

/* The systemd unit lets a node write to /var/lib/quorate only. */
static void print_backup_rights(const struct setup *s, const struct setup_node *node)
{
    struct options o;
    struct error ignored;
    const char *dir = read_options(s, node, &o, &ignored) == 0 ? options_text(&o, OPTION_backup_dir) : "";

    if (dir[0] == '/') {
        struct buf command = {.max = SIZE_MAX}, line = {.max = SIZE_MAX};

        put_writable_path(dir, &line);
        buf_put_text(&command, "install -d -o quorate ");
        shell_put_word(&command, dir);
        buf_put_text(&command, " && mkdir -p " DROP_INS " && printf \"[Service]\\n%s\\n\" ");
        shell_put_word(&command, (const char *)line.data);
        buf_put_text(&command, " >" DROP_INS "/backup.conf && systemctl daemon-reload");
        print_command(node, &command);
        buf_close(&line);
    }
    options_close(&o);
}

static void print_heading(const struct setup *s)
{
    bool replaces = args_flag(s->args, "replace");

    if (args_flag(s->args, "renew")) {
        printf("\n%sThe nodes read certificates within 10 seconds%s\n",
               s->trial ? "" : "Copy the new files to the machines. ", s->trial ? "." : ":");
    } else if (s->trial) {
        printf("\n%s the nodes:\n",
               replaces ? "Stop the old nodes, and move their directories data away. Then start" : "Start");
    } else {
        printf("\nInstall the package quorate-server on each machine. %sThen:\n",
               replaces ? "If it has an old /var/lib/quorate, move that away:\n"
                          "  systemctl stop quorated; mv /var/lib/quorate /var/lib/quorate.old\n"
                        : "");
    }
}

static int is_no_key(const struct dirent *entry)
{
    const char *name = entry->d_name;

    return name[0] != '.' && strcmp(name, key_files[NODE_KEY]) != 0 &&
           strncmp(name, "key.", strlen("key.")) != 0 && strcmp(name, key_files[BACKUP_KEY]) != 0;
}

/* A machine with data keeps its master keys: they may have changed there, and no other key opens the data. */
static void print_files_but_keys(const struct setup *s, const struct setup_node *node)
{
    struct buf command = {.max = SIZE_MAX};
    struct dirent **entries = NULL;
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", s->files.dir, node->name);
    int count = scandir(path, &entries, is_no_key, alphasort);
    buf_put_text(&command, "scp");
    for (int i = 0; i < count; i++) {
        buf_printf(&command, " %s/%s/", s->shown_dir, node->name);
        shell_put_word(&command, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    buf_printf(&command, " root@%s:" ETC "/", node->host);
    print_command(NULL, &command);
}

/* This command asks no node, so it cannot know whether a key has been retired. */
static void print_given_key(const struct setup *s, const struct setup_node *node)
{
    struct master_key *key = NULL;
    char path[PATH_MAX], id[KEY_ID_TEXT];

    snprintf(path, sizeof path, "%s/%s/%s", s->files.dir, node->name, key_files[NODE_KEY]);
    if (master_key_read(&(struct master_key_source){.file = path}, &key, NULL) == 0) {
        printf(
            "  # It gets the master key %s. If quorate status shows another, first copy the present key to "
            "%s/key and %s/%s/key\n",
            key_id_text(&key->id, id), s->shown_dir, s->shown_dir, node->name);
    }
    if (key != NULL && node->replaces != 0) {
        printf("  # If you keep its old directory, first save " ETC "/key, which opens that\n");
    }
    master_key_free(key);
}

/* The files that a person has put on the other machines. */
static void print_lacking_files(const struct setup *s, const struct setup_node *node)
{
    static const enum option files[] = {OPTION_key_file, OPTION_backup_key_file, OPTION_backup_credentials};
    struct options o;
    bool is_read = read_options(s, node, &o, NULL) == 0;

    for (size_t i = 0; is_read && i < sizeof files / sizeof files[0]; i++) {
        const char *path = options_text(&o, files[i]);
        bool is_copied = strncmp(path, ETC "/", sizeof ETC) == 0 && node_has_file(s, node, path + sizeof ETC);

        if (path[0] != '\0' && !is_copied) {
            printf("  # It also needs %s (%s): copy that from another machine\n", path,
                   options_name(files[i]));
        }
    }
    options_close(&o);
}

static void print_copying(const struct setup *s, const struct setup_node *node)
{
    const char *dir = s->shown_dir;

    if (node->added && node->joins) {
        print_given_key(s, node);
        print_lacking_files(s, node);
    }
    if (node->moved &&
        (node_has_file(s, node, key_files[NODE_KEY]) || node_has_file(s, node, key_files[BACKUP_KEY]))) {
        printf("  # It keeps its master keys. A new machine needs key and backup.key of the old " ETC
               ", too\n");
        print_files_but_keys(s, node);
    } else if (node->added || node->moved) {
        printf("  scp %s/%s/* root@%s:" ETC "/\n", dir, node->name, node->host);
    } else if (s->certified) {
        printf("  scp %s/%s/http.* %s/%s/ca.pem root@%s:" ETC "/\n", dir, node->name, dir, node->name,
               node->host);
    } else {
        printf("  scp %s/%s/http.* root@%s:" ETC "/\n", dir, node->name, node->host);
    }
}

static void print_installation(const struct setup *s, const struct setup_node *node)
{
    bool only_certificates = !node->added && !node->moved;

    if (node->replaces != 0) {
        printf("  # %s becomes member %u in place of member %u\n", node->name, node->id, node->replaces);
    } else if (node->added) {
        printf("  # %s becomes member %u\n", node->name, node->id);
    } else if (node->moved) {
        printf("  # %s has a new address. On a new machine, it first needs its old /var/lib/quorate\n",
               node->name);
    }
    if (s->trial) {
        if (!only_certificates) {
            print_trial_start(s, node);
        }
        return;
    }
    print_copying(s, node);
    if (!only_certificates) {
        print_backup_rights(s, node);
    }
    print_ssh(node);
    const char *start = "";
    if (!only_certificates) {
        start = node->replaces != 0 || node->moved
                    ? " && systemctl enable quorated && systemctl restart quorated"
                    : " && systemctl enable --now quorated";
    }
    printf("chgrp quorate " ETC "/*%s'\n", start);
}

static void print_account(const struct setup *s, const char *name)
{
    const char *dir = s->shown_dir;

    printf(
        "\nThe account %s has the password in %s/admin/%s.password. The nodes read it within 10 seconds%s\n",
        name, dir, name, s->trial ? "." : " after:");
    for (const struct setup_node *node = s->node; !s->trial && node < s->node + s->count; node++) {
        printf("  scp %s/%s/accounts.json root@%s:" ETC "/\n", dir, node->name, node->host);
    }
}

/* For machines that ran without encryption. A key that a machine already uses is not copied over. */
static void print_switch(const struct setup *s)
{
    const char *dir = s->shown_dir;
    bool any = false;

    for (const struct setup_node *node = s->node; node < s->node + s->count; node++) {
        if ((!node->got_key[NODE_KEY] && !node->got_key[BACKUP_KEY]) || node->added) {
            continue;
        }
        if (!any) {
            printf(
                "\nEncrypted backups need a new directory: if quorated.ini has backup-dir, change it. Then "
                "restart the nodes, one at a time%s\n",
                s->trial ? "." : ":");
        }
        any = true;
        if (!s->trial) {
            printf("  scp");
            for (size_t i = 0; i < KEY_FILES; i++) {
                if (node->got_key[i]) {
                    printf(" %s/%s/%s", dir, node->name, key_files[i]);
                }
            }
            printf(" %s/%s/quorated.ini root@%s:" ETC "/\n", dir, node->name, node->host);
            print_backup_rights(s, node);
            print_ssh(node);
            printf("chgrp quorate " ETC "/* && systemctl restart quorated'\n");
        }
    }
    if (any) {
        printf("Their present files stay plain until you run: quorate key rotate\n");
    }
}

static void print_keys(const struct setup *s)
{
    printf(
        "Keep a copy of %s/key and backup.key in another place: without them, the data and the backups are "
        "lost.\n",
        s->files.dir);
    if (!s->trial) {
        printf("A stolen disk also has " ETC "/key. To bind the key to a machine's TPM, run there (more: "
               "docs/run/encryption.md):\n"
               "    systemd-creds encrypt --with-key=tpm2 --name=quorate.key " ETC "/key " ETC "/key.cred\n"
               "  and add with systemctl edit quorated:\n"
               "    [Service]\n"
               "    LoadCredentialEncrypted=quorate.key:" ETC "/key.cred\n"
               "    Environment=QUORATE_KEY_FILE=%%d/quorate.key\n"
               "  Then delete " ETC "/key, and the lines key-file and key-file-2 of quorated.ini.\n");
    }
}

static void print_next(const struct setup *s)
{
    const char *dir = s->shown_dir;
    bool any = false;

    printf("%s: %u files written, %u kept\n", s->files.dir, s->files.written, s->files.kept);
    for (const struct setup_node *node = s->node; node < s->node + s->count; node++) {
        if (node->added || node->renewed) {
            if (!any) {
                print_heading(s);
            }
            any = true;
            print_installation(s, node);
        }
    }
    if (args_given(s->args, "account")) {
        print_account(s, args_text(s->args, "account"));
    }
    print_switch(s);
    printf("\nUse the cluster from this machine:\n  . %s/admin/env\n  quorate status\n", dir);
    for (unsigned i = s->count; i < s->count + s->removed; i++) {
        printf("  quorate member remove %u    # %s, if it is still a member\n", s->node[i].id,
               s->node[i].name);
    }
    printf("\nStatus page: https://%s:%u/ui, as admin with the password in %s/admin/password. The browser "
           "must trust %s/ca.pem.\n",
           s->node[0].host, s->node[0].http_port, dir, dir);
    printf("Keep %s/ca.key, secret and admin/ safe: who has them controls the cluster.\n", dir);
    if (args_flag(s->args, "encrypt")) {
        print_keys(s);
    }
}

/* A time such as "2h ago" becomes one that is the same on each machine. */
static int read_moment(struct setup *s, struct error *e)
{
    const struct args *a = s->args;
    int given = args_given(a, "at") + args_given(a, "before") + args_given(a, "index");
    const char *index = args_text(a, "index");
    struct timespec now;
    uint64_t at_ms = 0;

    if (given > 1 || (given > 0 && !args_given(a, "restore"))) {
        return error_set(e, Q_INVALID, "one of --at, --before and --index goes with --restore DIR");
    }
    if (index != NULL &&
        (index[0] == '\0' || index[strspn(index, "0123456789-")] != '\0' || strlen(index) > 41)) {
        return error_set(e, Q_INVALID, "invalid --index \"%.50s\": name a backup such as 1938-3", index);
    }
    clock_gettime(CLOCK_REALTIME, &now);
    int rv = time_option(a, "at", (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000, &at_ms, e);
    if (at_ms != 0) {
        snprintf(s->moment, sizeof s->moment, " --at %s", time_text(at_ms).text);
    } else if (args_given(a, "before")) {
        snprintf(s->moment, sizeof s->moment, " --before %" PRId64, args_number(a, "before"));
    } else if (index != NULL) {
        snprintf(s->moment, sizeof s->moment, " --index %s", index);
    }
    return rv;
}

/* The option of this setup, or else that of the node. An empty one counts where admin/env may name a key. */
static void put_file_option(const struct setup *s, const struct options *o, enum option option,
                            struct buf *command)
{
    const char *name = options_name(option);
    const char *file = args_given(s->args, name) ? args_text(s->args, name) : options_text(o, option);

    if (file[0] != '\0' || (s->trial && args_given(s->args, name))) {
        put_option(command, name, file);
    }
}

/* With the ids that the certificates have, and the options that decide results. */
static void put_restore_options(const struct setup *s, const struct setup_node *node, const struct options *o,
                                struct buf *command)
{
    buf_printf(command, " --id %u --members ", node->id);
    for (const struct setup_node *m = s->node; m < s->node + s->count; m++) {
        buf_printf(command, "%s%u=%s:%u", m > s->node ? "," : "", m->id, m->host, m->peer_port);
    }
    if (options_number(o, OPTION_foreign_keys) != 0) {
        buf_put_text(command, " --foreign-keys");
    }
    if (o->source[OPTION_sql_instructions] == FROM_FILE) {
        buf_printf(command, " --sql-instructions %" PRId64, options_number(o, OPTION_sql_instructions));
    }
    buf_put_text(command, s->moment);
    if (has_option(o, OPTION_key_file) && options_number(o, OPTION_encrypt) != 0) {
        put_option(command, "key-file", options_text(o, OPTION_key_file));
    }
    put_file_option(s, o, OPTION_backup_key_file, command);
    if (backup_place_is_object_store(args_text(s->args, "restore"))) {
        put_file_option(s, o, OPTION_backup_credentials, command);
    }
}

/* The old directory stays in its place until the restore has succeeded: the backup may lie in it. */
static void print_restore_command(const struct setup *s, const struct setup_node *node,
                                  const struct options *o)
{
    struct buf command = {.max = SIZE_MAX}, word = {.max = SIZE_MAX};

    shell_put_word(&word, options_text(o, OPTION_dir));
    buf_put_u8(&word, 0);
    done_or_end(word.failed == Q_OK);
    const char *data = (const char *)word.data;
    buf_put_text(&command, "quorate restore");
    put_option(&command, "from", args_text(s->args, "restore"));
    buf_printf(&command, " --dir %s.new", data);
    put_restore_options(s, node, o, &command);
    /* The old directory may be lost, and an earlier restore may have left its own. */
    buf_printf(&command, " && mkdir -p %s && mv -T --backup=numbered %s %s.old && mv -T %s.new %s", data,
               data, data, data, data);
    if (!s->trial) {
        buf_printf(&command, " && chown -R quorate: %s && systemctl start --no-block quorated", data);
    }
    print_command(s->trial ? NULL : node, &command);
    buf_close(&word);
}

static int print_restore(const struct setup *s, struct error *e)
{
    const struct setup_node *end = s->node + s->count;
    const char *from = args_text(s->args, "restore");
    int rv = 0;

    printf("Stop all nodes%s\n", s->trial ? "." : ":");
    for (const struct setup_node *node = s->node; !s->trial && node < end; node++) {
        print_ssh(node);
        printf("systemctl stop quorated'\n");
    }
    printf("\n");
    if (!backup_place_is_object_store(from)) {
        printf("Each machine needs the same %s. If its quorated.ini has backup-dir, set that to a new "
               "directory. ",
               from);
    }
    printf("%sThen:\n", s->moment[0] == '\0' ? "For an earlier moment, add --at or --before. " : "");
    for (const struct setup_node *node = s->node; rv == 0 && node < end; node++) {
        struct options o;

        rv = read_options(s, node, &o, e);
        if (rv == 0) {
            print_restore_command(s, node, &o);
        }
        if (rv == 0 && s->trial) {
            print_trial_start(s, node);
        }
        options_close(&o);
    }
    return rv;
}

static void print_json(const struct setup *s)
{
    json_t *nodes = json_array();

    for (unsigned i = 0; i < s->count; i++) {
        json_array_append_new(nodes, json_pack("{s:i,s:s,s:s,s:b}", "id", (int)s->node[i].id, "name",
                                               s->node[i].name, "host", s->node[i].host, "added",
                                               (int)s->node[i].added));
    }
    answer_print(json_pack("{s:s,s:i,s:i,s:o}", "dir", s->files.dir, "written", (int)s->files.written, "kept",
                           (int)s->files.kept, "nodes", nodes));
}

/* Whether all nodes that have a configuration also have the CA, which older releases gave to none. */
static bool know_ca(const struct setup *s)
{
    char configuration[NAME_BYTES + 32], ca[NAME_BYTES + 32];

    for (unsigned i = 0; i < s->count; i++) {
        snprintf(configuration, sizeof configuration, "%s/quorated.ini", s->node[i].name);
        snprintf(ca, sizeof ca, "%s/ca.pem", s->node[i].name);
        if (setup_files_has(&s->files, configuration) && !setup_files_has(&s->files, ca)) {
            return false;
        }
    }
    return true;
}

/* EXISTS: the cluster was there before this run. */
static int check_request(const struct setup *s, bool exists, struct error *e)
{
    bool renews = args_flag(s->args, "renew");
    char certificate[NAME_BYTES + 32];

    if (renews + args_flag(s->args, "replace") + args_flag(s->args, "remove") +
            args_given(s->args, "restore") + args_given(s->args, "account") >
        1) {
        return error_set(e, Q_INVALID,
                         "use only one of --account, --remove, --renew, --replace and --restore");
    }
    if (args_given(s->args, "perms") && !args_given(s->args, "account")) {
        return error_set(e, Q_INVALID, "--perms goes with --account NAME");
    }
    if (args_given(s->args, "restore")
            ? args_flag(s->args, "encrypt")
            : args_given(s->args, "backup-key-file") || args_given(s->args, "backup-credentials")) {
        return error_set(
            e, Q_INVALID,
            "--backup-key-file and --backup-credentials go with --restore, and --encrypt does not");
    }
    if ((args_given(s->args, "restore") || args_given(s->args, "account")) &&
        (!exists || s->args->word_count > 1)) {
        return error_set(e, Q_INVALID,
                         "--account and --restore need the directory of an earlier quorate setup, and no "
                         "names of machines");
    }
    if (exists && s->trial && !setup_files_has(&s->files, "trial")) {
        return error_set(e, Q_CONFLICT, "%s was made without --trial: choose another directory",
                         s->files.dir);
    }
    snprintf(certificate, sizeof certificate, "%s/http.pem", s->node[0].name);
    if (exists && setup_files_has(&s->files, certificate) && !setup_files_has(&s->files, "ca.pem") &&
        (!renews || s->args->word_count > 1)) {
        return error_set(e, Q_NOT_FOUND,
                         "%.200s/ca.pem is missing: put it back, or make a new CA and new certificates for "
                         "all machines: quorate setup %.200s --renew",
                         s->files.dir, s->files.dir);
    }
    return 0;
}

static int mark_trial(struct setup *s, struct error *e)
{
    struct buf text;

    buf_init(&text, SETUP_TEXT_MAX);
    buf_put_text(&text, "All nodes run on this machine.\n");
    int rv = setup_files_put(&s->files, "trial", SETUP_OWNER, false, &text, e);
    buf_close(&text);
    return rv;
}

static int set_up(struct setup *s, struct error *e)
{
    bool renews = args_flag(s->args, "renew"), replaces = args_flag(s->args, "replace");
    bool removes = args_flag(s->args, "remove");
    int rv = read_nodes(s, e);
    bool joins = s->count > 0;

    s->trial = args_flag(s->args, "trial") || setup_files_has(&s->files, "trial");
    if (rv != 0) {
        return rv;
    }
    TRY(check_request(s, joins, e));
    TRY(read_moment(s, e));
    if (args_given(s->args, "restore")) {
        return 0;
    }
    s->certified = know_ca(s);
    for (unsigned i = 1; i < s->args->word_count; i++) {
        TRY(take_word(s, s->args->words[i], joins, e));
    }
    if (s->count == 0 || ((replaces || removes) && s->args->word_count == 1)) {
        return error_set(e, Q_INVALID, "name the nodes: quorate setup DIR db1 db2 db3");
    }
    for (unsigned i = 0; renews && s->args->word_count == 1 && i < s->count; i++) {
        s->node[i].renewed = true;
    }
    TRY(check_keys(s, e));
    for (unsigned i = s->count; i < s->count + s->removed; i++) {
        TRY(delete_node(s, &s->node[i], e));
    }
    if (s->trial) {
        TRY(mark_trial(s, e));
    }
    /* First, so that a run which ends early is known to have begun. One that replaces or moves a node is
     * repeated as a whole, with the same id. */
    if (!replaces && !renews) {
        TRY(write_nodes(s, e));
    }
    TRY(setup_put_random(&s->files, "secret", SECRET_BYTES, e));
    TRY(setup_put_ca(&s->files, e));
    TRY(setup_put_accounts(&s->files, e));
    if (args_given(s->args, "account")) {
        TRY(setup_add_account(&s->files, args_text(s->args, "account"), args_text(s->args, "perms"), e));
    }
    for (unsigned i = 0; i < s->count; i++) {
        TRY(put_node(s, &s->node[i], e));
    }
    TRY(put_keys(s, e));
    if (replaces || renews) {
        TRY(write_nodes(s, e));
    }
    return put_admin(s, e);
}

static int setup_run(const struct args *a, struct error *e)
{
    struct setup s = {.files = {.dir = a->words[0]}, .args = a};
    struct buf shown = {.max = SIZE_MAX};

    int rv = set_up(&s, e);
    if (rv != 0) {
        return rv == Q_INVALID ? OUTCOME_USAGE : rv;
    }
    shell_put_word(&shown, s.files.dir);
    buf_put_u8(&shown, 0);
    done_or_end(shown.failed == Q_OK);
    s.shown_dir = (const char *)shown.data;
    if (args_flag(a, "json")) {
        print_json(&s);
    } else if (args_given(a, "restore")) {
        rv = print_restore(&s, e);
    } else {
        print_next(&s);
    }
    buf_close(&shown);
    return rv;
}

static const struct args_option options[] = {
    {"http-port", ARGS_NUMBER, "PORT", "4001", 1, 65535, "port for clients"},
    {"peer-port", ARGS_NUMBER, "PORT", "7001", 1, 65535, "port for the other nodes"},
    {"days", ARGS_NUMBER, "N", "800", 1, 3650, "how long the nodes' certificates are valid"},
    {"renew",
     .help =
         "write new certificates for the named machines, or all; NAME=HOST: the machine has a new address"},
    {"replace",
     .help = "the named machines have lost their data: write files for new members in their place"},
    {"remove", .help = "delete the files of the named machines"},
    {"restore", ARGS_TEXT, "DIR|FILE",
     .help = "change nothing; print the commands that restore all machines from this backup"},
    {"at", ARGS_TEXT, "TIME", .help = "with --restore: the state at this time, as for quorate restore"},
    {"before", ARGS_NUMBER, "INDEX", NULL, 2, INT64_MAX, "with --restore: the state before this entry"},
    {"index", ARGS_TEXT, "BACKUP", .help = "with --restore: exactly this backup"},
    {"backup-key-file", ARGS_TEXT, "FILE",
     .help = "with --restore: this key in place of that in quorated.ini; \"\" for plain backups"},
    {"backup-credentials", ARGS_TEXT, "FILE",
     .help = "with --restore: these keys of an object store in place of those in quorated.ini"},
    {"encrypt", .help = "write master keys, and the options that encrypt the nodes' files and the backups"},
    {"account", ARGS_TEXT, "NAME", .help = "add an account with a new password"},
    {"perms", ARGS_LIST, "LIST", "query,status,ui",
     .help = "permissions of that account; by default it can only read"},
    {"trial", .help = "all nodes run on this machine, at 127.0.0.1, 127.0.0.2, ..., with their data in DIR"},
};

const struct command setup_commands[] = {
    {"setup", "DIR NAME[=HOST] ...", "write the configuration, secret and certificates of a cluster",
     "Makes a directory in DIR for each machine, whose files go to " ETC " there, with HTTPS,\n"
     "an account for the administrator, and a secret between the nodes. HOST is the name or IP\n"
     "address by which others reach the machine [NAME]. Prints the commands that come next.\n"
     "Files that exist stay, except that each machine gets the present accounts and secret of DIR.\n"
     "Later, more names add machines, with the ports of the first one and the options that you added\n"
     "for the others. With --remove, --renew and --replace, NAME may be the id of the member.\n",
     COMMAND_OPTIONS(options), .words_min = 1, .words_max = NODES_MAX + 1, .offline = true, .run = setup_run},
    {.name = NULL},
};

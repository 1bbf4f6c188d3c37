/* quorate setup: the files of a new cluster. It asks no node.
 *
 *     DIR/nodes                                  a line for each node, see read_nodes()
 *     DIR/secret, accounts.json, ca.pem, ca.key  what all have, and what signs new certificates
 *     DIR/admin/{env,ca.pem,password}            for who runs `quorate`
 *     DIR/NAME/                                  what goes to /etc/quorate of that machine
 *
 * What exists is not written again, so an interrupted run is repeated, and what a person has changed stays.
 * Only the copies of what all have follow a change of it. --renew and --replace write files of nodes again,
 * and --remove deletes them. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/transport/node_identity.h"
#include "node/cli/answer.h"
#include "node/cli/command.h"
#include "node/cli/net/credentials.h"
#include "node/cli/setup/setup_files.h"
#include "node/env/net/address.h"
#include "node/env/net/tls_certificate.h"

#define ETC "/etc/quorate"

enum {
    NODES_MAX = 63,
    NAME_BYTES = 64,  /* of a certificate's common name; as read_nodes() has it */
    HOST_BYTES = 200, /* the same */
    JOIN_MAX = 16,    /* addresses in the option join */
    SECRET_BYTES = 32,
    TOKEN_BYTES = 32,
};

struct setup_node {
    unsigned id;
    char name[NAME_BYTES + 1], host[HOST_BYTES + 1]; /* as in a URL: an IPv6 address has brackets */
    unsigned peer_port, http_port;
    unsigned replaces; /* by this run: the member whose place it takes; 0: none */
    bool joins;        /* a cluster that was there before it */
    bool added;        /* by this run */
    bool renewed;      /* its certificate, by this run */
    bool moved;        /* to a new host, by this run */
};

struct setup {
    struct setup_files files;
    const struct args *args;
    struct setup_node node[NODES_MAX];
    unsigned count, removed; /* those that this run removes are behind the others */
    unsigned last_id;        /* of all nodes, also of removed ones: a cluster takes no id twice */
    bool certified; /* the nodes prove who they are by certificates: not in directories of older releases */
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
    if (check_host(s, &node, e) != 0) {
        return (int)e->code;
    }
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

/* Does with the node in WORD what the options say. JOINS: the cluster was there before this run. */
static int take_word(struct setup *s, const char *word, bool joins, struct error *e)
{
    bool replaces = args_flag(s->args, "replace"), removes = args_flag(s->args, "remove");
    bool renews = args_flag(s->args, "renew");
    struct setup_node node, *old = s->node, *end = s->node + s->count;

    if (read_word(word, &node, e) != 0) {
        return (int)e->code;
    }
    while (old < end && strcmp(old->name, node.name) != 0) {
        old++;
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
    if (check_host(s, &node, e) != 0) {
        return (int)e->code;
    }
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

static int copy(struct setup *s, const char *from, const char *to, mode_t mode, struct error *e)
{
    struct buf text;
    int rv = setup_files_get(&s->files, from, &text, e);

    rv = rv == 0 ? setup_files_put(&s->files, to, mode, true, &text, e) : rv;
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

/* The configuration OLD, of NODE at another address or of the one that it replaces, with what a person has
 * changed in it. */
static void put_changed(const struct setup *s, const struct setup_node *node, const char *old,
                        struct buf *text)
{
    static const char *const own[] = {"id", "members", "join", "replace", "advertise", "http-advertise"};
    bool done = false;

    for (size_t n; *old != '\0'; old += n) {
        size_t key = strcspn(old, " \t=\n");
        bool is_own = false;

        n = strcspn(old, "\n") + 1;
        n -= old[n - 1] == '\0';
        for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
            is_own |= strlen(own[i]) == key && strncmp(own[i], old, key) == 0;
        }
        if (!is_own) {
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

static void put_new(const struct setup *s, const struct setup_node *node, struct buf *text)
{
    const char *any = node->host[0] == '[' ? "[::]" : "0.0.0.0";

    buf_put_text(text,
                 "# Written by quorate setup, which does not write it again. All options: man quorated\n\n");
    put_identity(s, node, text);
    buf_printf(text,
               "dir = /var/lib/quorate\nlisten = %s:%u\n"
               "secret-file = " ETC "/secret\nsecret-file-2 = " ETC "/secret.new\npeer-security = tls\n%s\n"
               "http = %s:%u\nhttp-cert = " ETC "/http.pem\nhttp-key = " ETC "/http.key\nauth = " ETC
               "/accounts.json\n\n"
               "# Do not start with a port open to other machines that lacks encryption or accounts.\nsecure "
               "= true\n",
               any, node->peer_port,
               s->certified ? "node-cert = " ETC "/http.pem\nnode-key = " ETC "/http.key\nnode-ca-cert = " ETC
                              "/ca.pem\n"
                            : "",
               any, node->http_port);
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
    } else {
        put_new(s, node, &text);
    }
    rv = rv == 0 ? setup_files_put(&s->files, name, SETUP_GROUP, replaces, &text, e) : rv;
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
    if (address_parse(with_port, &address, e) != 0) {
        return (int)e->code;
    }
    snprintf(identity, sizeof identity, "URI:" NODE_IDENTITY_PREFIX "quorate/%u", node->id);
    snprintf(by_name, sizeof by_name, "DNS:%s", node->name);
    snprintf(by_host, sizeof by_host, "%s:%.*s", address_numeric(&address, &ignored) ? "IP" : "DNS",
             HOST_BYTES, address.host);
    return setup_put_certificate(&s->files, name, key_name, SETUP_GROUP, &subject,
                                 (unsigned)args_number(s->args, "days"), e);
}

static int put_node(struct setup *s, const struct setup_node *node, struct error *e)
{
    static const char *const shared[] = {"secret", "accounts.json", "ca.pem"};
    size_t count = sizeof shared / sizeof shared[0] - (s->certified ? 0 : 1);
    char name[NAME_BYTES + 32], key_name[NAME_BYTES + 32];
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < count; i++) {
        snprintf(name, sizeof name, "%s/%s", node->name, shared[i]);
        rv = copy(s, shared[i], name, SETUP_GROUP, e);
    }
    snprintf(name, sizeof name, "%s/http.pem", node->name);
    snprintf(key_name, sizeof key_name, "%s/http.key", node->name);
    if (rv == 0 && (node->renewed || !setup_files_has(&s->files, name))) {
        rv = put_node_certificate(s, node, name, key_name, e);
    }
    snprintf(name, sizeof name, "%s/quorated.ini", node->name);
    return rv == 0 ? put_configuration(s, node, name, e) : rv;
}

static int delete_node(struct setup *s, const struct setup_node *node, struct error *e)
{
    static const char *const names[] = {"/quorated.ini", "/http.pem",      "/http.key", "/ca.pem",
                                        "/secret",       "/accounts.json", ""};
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
    int rv = copy(s, "ca.pem", "admin/ca.pem", SETUP_OWNER, e);

    buf_init(&urls, SETUP_TEXT_MAX);
    for (unsigned i = 0; i < s->count; i++) {
        buf_printf(&urls, "%shttps://%s:%u", i > 0 ? "," : "", s->node[i].host, s->node[i].http_port);
    }
    buf_put_u8(&urls, 0);
    rv = rv == 0 ? buf_check(&urls, "the list of endpoints", e) : rv;
    rv = rv == 0 ? setup_put_env(&s->files, "admin/env", (const char *)urls.data, "admin/ca.pem", e) : rv;
    buf_close(&urls);
    return rv;
}

static void print_next(const struct setup *s)
{
    const char *dir = s->files.dir;
    bool renews = args_flag(s->args, "renew"), replaces = args_flag(s->args, "replace"), any = false;

    printf("%s: %u files written, %u kept\n", dir, s->files.written, s->files.kept);
    for (unsigned i = 0; i < s->count; i++) {
        const struct setup_node *node = &s->node[i];
        const char *host = node->host + (node->host[0] == '['); /* as ssh has it */
        int n = (int)strcspn(host, "]");

        if (!node->added && !node->renewed) {
            continue;
        }
        if (!any && renews) {
            printf("\nCopy the new files to the machines. The nodes read certificates within 10 seconds:\n");
        } else if (!any) {
            printf("\nInstall the package quorate-server on each machine. %sThen:\n",
                   replaces ? "If it has an old /var/lib/quorate, move that away:\n"
                              "  systemctl stop quorated; mv /var/lib/quorate /var/lib/quorate.old\n"
                            : "");
        }
        any = true;
        if (replaces) {
            printf("  # %s becomes member %u in place of member %u\n", node->name, node->id, node->replaces);
        }
        if (node->moved) {
            printf("  # %s has a new address. On a new machine, it first needs its old /var/lib/quorate\n",
                   node->name);
        }
        printf("  scp %s/%s/%s root@%s:" ETC "/\n", dir, node->name, renews && !node->moved ? "http.*" : "*",
               node->host);
        printf("  ssh root@%.*s 'chgrp quorate " ETC "/*%s'\n", n, host,
               replaces || node->moved ? " && systemctl enable quorated && systemctl restart quorated"
               : renews                ? ""
                                       : " && systemctl enable --now quorated");
    }
    printf("\nUse the cluster from this machine:\n  . %s/admin/env\n  quorate status\n", dir);
    for (unsigned i = s->count; i < s->count + s->removed; i++) {
        printf("  quorate member remove %u    # %s, if it is still a member\n", s->node[i].id,
               s->node[i].name);
    }
    printf("\nKeep %s/ca.key, secret and admin/ safe: who has them controls the cluster.\n", dir);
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

static int set_up(struct setup *s, struct error *e)
{
    bool renews = args_flag(s->args, "renew"), replaces = args_flag(s->args, "replace");
    bool removes = args_flag(s->args, "remove");
    int rv = read_nodes(s, e);
    bool joins = s->count > 0;

    if (renews + replaces + removes > 1) {
        return error_set(e, Q_INVALID, "use only one of --remove, --renew and --replace");
    }
    s->certified = rv == 0 && know_ca(s);
    for (unsigned i = 1; rv == 0 && i < s->args->word_count; i++) {
        rv = take_word(s, s->args->words[i], joins, e);
    }
    if (rv == 0 && (s->count == 0 || ((replaces || removes) && s->args->word_count == 1))) {
        return error_set(e, Q_INVALID, "name the nodes: quorate setup DIR db1 db2 db3");
    }
    for (unsigned i = 0; renews && s->args->word_count == 1 && i < s->count; i++) {
        s->node[i].renewed = true;
    }
    for (unsigned i = s->count; rv == 0 && i < s->count + s->removed; i++) {
        rv = delete_node(s, &s->node[i], e);
    }
    /* First, so that a run which ends early is known to have begun. One that replaces or moves a node is
     * repeated as a whole, with the same id. */
    rv = rv == 0 && !replaces && !renews ? write_nodes(s, e) : rv;
    rv = rv == 0 ? setup_put_random(&s->files, "secret", SECRET_BYTES, e) : rv;
    rv = rv == 0 ? setup_put_ca(&s->files, e) : rv;
    rv = rv == 0 ? setup_put_accounts(&s->files, e) : rv;
    for (unsigned i = 0; rv == 0 && i < s->count; i++) {
        rv = put_node(s, &s->node[i], e);
    }
    rv = rv == 0 && (replaces || renews) ? write_nodes(s, e) : rv;
    return rv == 0 ? put_admin(s, e) : rv;
}

static int run(const struct args *a, struct error *e)
{
    struct setup s = {.files = {.dir = a->words[0]}, .args = a};

    int rv = set_up(&s, e);
    if (rv != 0) {
        return rv == Q_INVALID ? OUTCOME_USAGE : rv;
    }
    if (args_flag(a, "json")) {
        print_json(&s);
    } else {
        print_next(&s);
    }
    return 0;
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
};

const struct command setup_commands[] = {
    {"setup", "DIR NAME[=HOST] ...", "write the configuration, secret and certificates of a cluster",
     "Makes a directory in DIR for each machine, whose files go to " ETC " there, with HTTPS,\n"
     "an account for the administrator, and a secret between the nodes. HOST is the name or IP\n"
     "address by which others reach the machine [NAME]. Prints the commands that come next.\n"
     "Files that exist stay, except that each machine gets the present accounts and secret of DIR.\n"
     "Later, more names add machines, with the ports of the first one.\n",
     COMMAND_OPTIONS(options), .words_min = 1, .words_max = NODES_MAX + 1, .offline = true, .run = run},
    {.name = NULL},
};

/* ---- account hash, account token: for the file of accounts ---- */

static int run_hash(const struct args *a, struct error *e)
{
    char password[CREDENTIALS_TEXT_MAX], hash[ACCOUNT_HASH_MAX];
    int rv = credentials_ask("Password", true, password, e);

    if (rv == 0 && password[0] == '\0') {
        rv = error_set(e, Q_INVALID, "the password is empty");
    }
    rv = rv == 0 ? account_hash(password, hash, e) : rv;
    explicit_bzero(password, sizeof password);
    if (rv == 0) {
        printf(args_flag(a, "json") ? "{\"password\":\"%s\"}\n" : "%s\n", hash);
    }
    return rv;
}

static int run_token(const struct args *a, struct error *e)
{
    const char *name = a->words[0];
    unsigned char bytes[TOKEN_BYTES], digest[crypto_hash_sha256_BYTES];
    char token[2 * sizeof bytes], hash[2 * sizeof digest + 1];
    struct stat st;

    if (name[0] == '\0' || strpbrk(name, "\"\\:") != NULL) { /* it goes into a line of JSON as it is */
        error_set(e, Q_INVALID, "the name of an account has no colon, quote or backslash");
        return OUTCOME_USAGE;
    }
    if (sodium_init() < 0) {
        return error_set(e, Q_IO, "there are no random numbers");
    }
    randombytes_buf(bytes, sizeof bytes);
    sodium_bin2base64(token, sizeof token, bytes, sizeof bytes, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    crypto_hash_sha256(digest, (const unsigned char *)token, strlen(token));
    sodium_bin2hex(hash, sizeof hash, digest, sizeof digest);
    if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode)) {
        fchmod(STDOUT_FILENO, SETUP_OWNER); /* as --token-file demands it; which says so if this fails */
    }
    if (args_flag(a, "json")) {
        printf("{\"token\":\"%s\",\"token_sha256\":\"%s\"}\n", token, hash);
    } else {
        printf("%s\n", token);
        fprintf(stderr,
                "for the file of accounts, with the permissions that it needs:\n"
                "{\"username\": \"%s\", \"token_sha256\": \"%s\", \"perms\": [\"query\"]}\n",
                name, hash);
    }
    return 0;
}

const struct command account_commands[] = {
    {"account hash", "", "print the hash of a password, for the file of accounts",
     "The password is typed, or the first line of standard input. The hash is the value of\n"
     "\"password\" in the file that the option auth of quorated names.\n",
     .offline = true, .run = run_hash},
    {"account token", "NAME", "make a token, and its line for the file of accounts",
     "The token goes to standard output: > FILE, which only you can read then, and later\n"
     "--token-file FILE. The line for the file of accounts goes to standard error; the token\n"
     "cannot be read out of it.\n",
     .words_min = 1, .offline = true, .run = run_token},
    {.name = NULL},
};

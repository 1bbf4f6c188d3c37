/* Plain SQLite with a synced WAL, or Quorate with default options. Three nodes of Quorate are in one process.
 */
#include <arpa/inet.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/quorate.h"
#include "tests/bench/embedded_system.h"

enum { NODES_MAX = 3, READY_MS = 30000, TEXT_MAX = 100 };

/* The functions that both libraries have, and those that start nodes. */
// clang-format off
#define SHARED(X) X(prepare) X(exec) X(errmsg) X(step) X(reset) X(bind_int64) X(bind_text) X(bind_double) \
    X(column_int64) X(column_text) X(column_double)
#define OF_NODES(X) X(options_new) X(options_set) X(options_on_log) X(start) X(wait_ready) X(get_status) X(db_open)
// clang-format on
#define DECLARE(name) typeof(quorate_##name) *name;
#define LOAD(name)    *(void **)&call.name = load(library, #name);

static struct {
    SHARED(DECLARE)
    OF_NODES(DECLARE)
    int (*open)(const char *, struct quorate_db **);
} call;
static bool is_plain;
static char path[PATH_MAX];
static struct quorate *node;

static void *load(void *library, const char *name)
{
    char symbol[TEXT_MAX];

    snprintf(symbol, sizeof symbol, "%s_%s%s", is_plain ? "sqlite3" : "quorate", name,
             is_plain && strcmp(name, "prepare") == 0 ? "_v2" : "");
    return embedded_symbol(library, symbol);
}

static void check(int rv, const struct quorate_error *e)
{
    if (rv != 0) {
        errx(EXIT_FAILURE, "%s", e->text);
    }
}

/* Writes the option members for COUNT nodes on free ports. */
static void list_members(int count, char members[TEXT_MAX])
{
    int fds[NODES_MAX], len = 0;

    for (int i = 0; i < count; i++) {
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof at;

        fds[i] = socket(AF_INET, SOCK_STREAM, 0);
        if (fds[i] < 0 || bind(fds[i], (struct sockaddr *)&at, size) != 0 ||
            getsockname(fds[i], (struct sockaddr *)&at, &size) != 0) {
            err(EXIT_FAILURE, "no free port");
        }
        len += snprintf(members + len, (size_t)(TEXT_MAX - len), "%s%d=127.0.0.1:%d", i > 0 ? "," : "", i + 1,
                        ntohs(at.sin_port));
    }
    for (int i = 0; i < count; i++) {
        close(fds[i]);
    }
}

static void ignore_line(void *, const char *)
{
}

static struct quorate *start_node(const char *dir, int number, const char *members, bool has_lease)
{
    char id[TEXT_MAX];
    const char *const options[][2] = {{"id", id},
                                      {"dir", path},
                                      {"members", members},
                                      {"http", ""},
                                      {"secret", "sixteen bytes or more"},
                                      {"read-lease", has_lease ? "100ms" : "0"}};
    struct quorate_options *o = call.options_new();
    struct quorate_error e = {.text = "out of memory"};
    struct quorate *started;

    snprintf(id, sizeof id, "%d", number);
    snprintf(path, sizeof path, "%s/%d", dir, number);
    check(o == NULL, &e);
    call.options_on_log(o, ignore_line, NULL);
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        check(call.options_set(o, options[i][0], options[i][1], &e), &e);
    }
    check(call.start(o, &started, &e), &e);
    return started;
}

/* NAME is "one-node", or begins with "leader" or "follower"; "-lease" may follow. */
static void start_nodes(const char *name, const char *dir)
{
    int count = strcmp(name, "one-node") == 0 ? 1 : NODES_MAX;
    struct quorate *nodes[NODES_MAX];
    char members[TEXT_MAX];
    struct quorate_error e;

    list_members(count, members);
    for (int i = 0; i < count; i++) {
        nodes[i] = start_node(dir, i + 1, members, strstr(name, "-lease") != NULL);
    }
    for (int i = 0; i < count; i++) {
        struct quorate_status *status;

        check(call.wait_ready(nodes[i], READY_MS, &e), &e);
        check(call.get_status(nodes[i], &status, &e), &e);
        if ((status->leader != status->id) == (strstr(name, "follower") != NULL)) {
            node = nodes[i];
        }
    }
}

static void start(const char *name, void *library, const char *dir)
{
    is_plain = strcmp(name, "sqlite") == 0;
    SHARED(LOAD)
    if (is_plain) {
        LOAD(open)
        snprintf(path, sizeof path, "%s/plain.db", dir);
    } else {
        OF_NODES(LOAD)
        start_nodes(name, dir);
    }
}

struct statement {
    struct quorate_db *db;
    struct quorate_stmt *stmt;
};

static void *connect_db(void)
{
    static const char pragmas[] = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL";
    struct quorate_db *db;

    if (is_plain ? call.open(path, &db) != 0 || call.exec(db, pragmas, NULL, NULL, NULL) != 0
                 : call.db_open(node, &db) != 0) {
        errx(EXIT_FAILURE, "cannot connect");
    }
    return db;
}

static void *prepare(void *connection, const char *sql)
{
    struct statement *s = malloc(sizeof *s);

    if (s == NULL || call.prepare(connection, sql, -1, &s->stmt, NULL) != 0) {
        errx(EXIT_FAILURE, "%s: %s", sql, call.errmsg(connection));
    }
    s->db = connection;
    return s;
}

static void finish(const struct statement *s, int code)
{
    if (code != QUORATE_DB_DONE) {
        errx(EXIT_FAILURE, "%s", call.errmsg(s->db));
    }
    call.reset(s->stmt);
}

static void write_person(void *statement, const struct person *p)
{
    const struct statement *s = statement;

    if (p != NULL) {
        call.bind_int64(s->stmt, 1, p->id);
        call.bind_text(s->stmt, 2, p->name, -1, QUORATE_STATIC);
        call.bind_text(s->stmt, 3, p->mail, -1, QUORATE_STATIC);
        call.bind_int64(s->stmt, 4, p->visits);
        call.bind_double(s->stmt, 5, p->balance);
    }
    finish(s, call.step(s->stmt));
}

static int64_t read_persons(void *statement, int64_t id)
{
    const struct statement *s = statement;
    int64_t sum = 0;
    int code;

    call.bind_int64(s->stmt, 1, id);
    while ((code = call.step(s->stmt)) == QUORATE_DB_ROW) {
        call.column_int64(s->stmt, 0);
        call.column_text(s->stmt, 1);
        call.column_text(s->stmt, 2);
        sum += call.column_int64(s->stmt, 3);
        call.column_double(s->stmt, 4);
    }
    finish(s, code);
    return sum;
}

const struct embedded_system stepping_system = {start, connect_db, prepare, write_person, read_persons};

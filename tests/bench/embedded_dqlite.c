/* One node of dqlite, which its program reaches through a Unix socket. */
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/bench/dqlite_wire.h"
#include "tests/bench/embedded_system.h"

enum { COLUMNS = 5 };
static const uint64_t last_row = UINT64_MAX, last_row_of_response = 0xeeeeeeeeeeeeeeee;

struct statement {
    struct dqlite_wire *wire;
    uint64_t id;
};

static char address[40]; /* "@", and a name in the abstract namespace */

static void start(const char *, void *library, const char *dir)
{
    int (*create)(uint64_t, const char *, const char *, void **);
    int (*bind_address)(void *, const char *), (*run)(void *);
    void *node;

    *(void **)&create = embedded_symbol(library, "dqlite_node_create");
    *(void **)&bind_address = embedded_symbol(library, "dqlite_node_set_bind_address");
    *(void **)&run = embedded_symbol(library, "dqlite_node_start");
    snprintf(address, sizeof address, "@statements-bench-%d", getpid());
    if (create(1, address, dir, &node) != 0 || bind_address(node, address) != 0 || run(node) != 0) {
        errx(EXIT_FAILURE, "dqlite does not start");
    }
}

static void *connect_wire(void)
{
    struct dqlite_wire *wire = malloc(sizeof *wire);
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t len = offsetof(struct sockaddr_un, sun_path) + strlen(address);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    snprintf(to.sun_path + 1, sizeof to.sun_path - 1, "%s", address + 1);
    if (wire == NULL || fd < 0 || connect(fd, (struct sockaddr *)&to, (socklen_t)len) != 0) {
        err(EXIT_FAILURE, "cannot connect to dqlite");
    }
    dqlite_wire_open(wire, fd);
    return wire;
}

static void *prepare(void *connection, const char *sql)
{
    struct statement *s = malloc(sizeof *s);

    if (s == NULL) {
        err(EXIT_FAILURE, "cannot prepare");
    }
    *s = (struct statement){connection, dqlite_wire_prepare(connection, sql, strlen(sql))};
    return s;
}

static void check(uint64_t code)
{
    if (code != SQLITE_OK) {
        errx(EXIT_FAILURE, "dqlite is locked");
    }
}

static void write_person(void *statement, const struct person *p)
{
    static const uint8_t types[COLUMNS] = {SQLITE_INTEGER, SQLITE_TEXT, SQLITE_TEXT, SQLITE_INTEGER,
                                           SQLITE_FLOAT};
    const struct statement *s = statement;

    dqlite_wire_begin(s->wire, DQLITE_EXECUTE, s->id, types, p != NULL ? COLUMNS : 0);
    if (p != NULL) {
        buf_put_u64(&s->wire->request, (uint64_t)p->id);
        dqlite_wire_put_text(s->wire, p->name, strlen(p->name));
        dqlite_wire_put_text(s->wire, p->mail, strlen(p->mail));
        buf_put_u64(&s->wire->request, (uint64_t)p->visits);
        buf_put_bytes(&s->wire->request, &p->balance, sizeof p->balance);
    }
    check(dqlite_wire_exchange(s->wire));
}

static void skip_text(struct cursor *c)
{
    c->p += (strlen((const char *)c->p) / DQLITE_WORD + 1) * DQLITE_WORD;
}

/* Adds the visits of the rows in the response C to *SUM. Returns true if another response follows. */
static bool read_response(struct cursor c, int64_t *sum)
{
    uint64_t types;

    for (uint64_t names = cursor_u64(&c); names > 0; names--) {
        skip_text(&c);
    }
    while ((types = cursor_u64(&c)) != last_row && types != last_row_of_response) {
        cursor_u64(&c);
        skip_text(&c);
        skip_text(&c);
        *sum += (int64_t)cursor_u64(&c);
        cursor_u64(&c);
    }
    return types != last_row;
}

static int64_t read_persons(void *statement, int64_t id)
{
    const struct statement *s = statement;
    int64_t sum = 0;

    dqlite_wire_begin(s->wire, DQLITE_QUERY, s->id, (const uint8_t[]){SQLITE_INTEGER}, 1);
    buf_put_u64(&s->wire->request, (uint64_t)id);
    check(dqlite_wire_exchange(s->wire));
    while (read_response(s->wire->response, &sum)) {
        check(dqlite_wire_receive(s->wire));
    }
    return sum;
}

const struct embedded_system dqlite_system = {start, connect_wire, prepare, write_person, read_persons};

/* A node inside your own program: a cluster of one, a table, a transaction, a key, and back.
 *
 *     cc examples/embed.c $(pkg-config --cflags --libs quorate) -o embed && ./embed /tmp/embedded-node
 *
 * For three nodes give each process its own id and directory, the same list of members, and no listen. */
#include <inttypes.h>
#include <quorate.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(int rv, const struct quorate_error *error)
{
    if (rv != 0) {
        fprintf(stderr, "error %d: %s\n", rv, error->text);
        exit(EXIT_FAILURE);
    }
}

/* Reads, decides in C, and writes: no other write comes between. */
static int assign_seats(struct quorate *node, struct quorate_error *error)
{
    struct quorate_transaction *t;
    struct quorate_result *waiting = NULL;
    int rv = quorate_begin(node, 0, &t, error);

    if (rv == 0) {
        rv = quorate_transaction_execute(t, "SELECT id FROM person WHERE seat IS NULL ORDER BY id", NULL, 0,
                                         &waiting, error);
    }
    for (size_t i = 0; rv == 0 && i < quorate_result_rows(waiting); i++) {
        struct quorate_value id = quorate_result_value(waiting, i, 0);
        struct quorate_value values[] = {{.type = QUORATE_INTEGER, .integer = 100 + id.integer}, id};

        rv =
            quorate_transaction_execute(t, "UPDATE person SET seat = ? WHERE id = ?", values, 2, NULL, error);
    }
    if (rv == 0) {
        do {
            rv = quorate_commit(t, error);
        } while (rv == QUORATE_UNKNOWN); /* it commits at most once */
    }
    quorate_result_free(waiting);
    quorate_transaction_free(t); /* after an error, this rolls back */
    return rv;
}

int main(int argc, char **argv)
{
    struct quorate_options *options = quorate_options_new();
    struct quorate_value name = {.type = QUORATE_TEXT, .bytes = "Ada", .len = 3};
    struct quorate_result *result;
    struct quorate_error error;
    struct quorate *node;
    uint64_t version;

    if (argc != 2 || options == NULL) {
        fprintf(stderr, "usage: embed DIRECTORY\n");
        return 2;
    }
    check(quorate_options_set(options, "id", "1", &error), &error);
    check(quorate_options_set(options, "dir", argv[1], &error), &error);
    check(quorate_options_set(options, "members", "1=127.0.0.1:7700", &error), &error);
    check(quorate_options_set(options, "listen", "127.0.0.1:0", &error), &error); /* any free port */
    check(quorate_options_set(options, "secret", "sixteen bytes or more", &error), &error);
    check(quorate_options_set(options, "http", "", &error), &error);
    check(quorate_start(options, &node, &error), &error);
    quorate_options_free(options);
    check(quorate_wait_ready(node, 10000, &error), &error);

    check(quorate_execute(
              node, "CREATE TABLE IF NOT EXISTS person (id INTEGER PRIMARY KEY, name TEXT, seat INTEGER)",
              NULL, 0, NULL, &error),
          &error);
    check(quorate_execute(node, "INSERT INTO person (name) VALUES (?)", &name, 1, NULL, &error), &error);
    check(assign_seats(node, &error), &error);
    check(
        quorate_query(node, QUORATE_LINEARIZABLE, "SELECT count(seat) FROM person", NULL, 0, &result, &error),
        &error);
    printf("%" PRId64 " persons have a seat at log index %" PRIu64 "\n",
           quorate_result_value(result, 0, 0).integer, quorate_result_index(result));
    quorate_result_free(result);

    check(quorate_kv_put(node, "app", "greeting", 8, "hello", 5, QUORATE_ANY_VERSION, &version, &error),
          &error);
    printf("greeting has version %" PRIu64 "\n", version);
    quorate_stop(node);
    return 0;
}

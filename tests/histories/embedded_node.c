/* Linked with quorated's main(), this is a node that also reads through the C library, on threads of its own.
 *
 * It listens on the Unix socket at $EMBEDDED_READS. A request is a digit, which is the enum quorate_level,
 * and one statement with a NUL after it. The response has a line for each row, and then "=" with the result
 * code. A value is "n" for NULL, "i" or "f" with a number, or "t" or "b" with hexadecimal bytes. */
#include <err.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/node.h"
#include "node/quorate.h"

enum { TIMEOUT_MS = 5000 };

static struct quorate *node;
static int listener;

static void put_value(FILE *out, struct quorate_stmt *s, int column)
{
    int type = quorate_column_type(s, column);

    if (type == QUORATE_COLUMN_INTEGER) {
        fprintf(out, "i%lld ", quorate_column_int64(s, column));
    } else if (type == QUORATE_COLUMN_FLOAT) {
        fprintf(out, "f%.17g ", quorate_column_double(s, column));
    } else if (type == QUORATE_COLUMN_NULL) {
        fputs("n ", out);
    } else {
        const unsigned char *bytes = quorate_column_text(s, column);

        fputc(type == QUORATE_COLUMN_TEXT ? 't' : 'b', out);
        for (int i = 0, n = quorate_column_bytes(s, column); i < 2 * n; i++) {
            putc_unlocked("0123456789abcdef"[i % 2 == 0 ? bytes[i / 2] >> 4 : bytes[i / 2] & 15], out);
        }
        fputc(' ', out);
    }
}

static void answer(struct quorate_db *db, const char *request, FILE *out)
{
    struct quorate_stmt *s;

    quorate_db_level(db, (enum quorate_level)(request[0] - '0'));
    int rv = quorate_prepare(db, request + 1, -1, &s, NULL);
    while (s != NULL && (rv = quorate_step(s)) == QUORATE_DB_ROW) {
        for (int i = 0; i < quorate_column_count(s); i++) {
            put_value(out, s, i);
        }
        fputc('\n', out);
    }
    quorate_finalize(s);
    fprintf(out, "=%d\n", rv);
    fflush(out);
}

static void *serve(void *in)
{
    FILE *out = fdopen(dup(fileno(in)), "w");
    struct quorate_db *db;
    char *request = NULL;
    size_t size;

    if (out == NULL || quorate_db_open(node, &db) != QUORATE_DB_OK) {
        errx(EXIT_FAILURE, "no connection");
    }
    quorate_db_limit(db, TIMEOUT_MS, NULL);
    while (getdelim(&request, &size, '\0', in) > 1) {
        answer(db, request, out);
    }
    free(request);
    quorate_db_close(db);
    fclose(out);
    fclose(in);
    return NULL;
}

static void start_thread(void *(*run)(void *), void *arg)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, run, arg) != 0) {
        errx(EXIT_FAILURE, "no thread");
    }
    pthread_detach(thread);
}

static void *accept_readers(void *)
{
    for (int fd; (fd = accept(listener, NULL, NULL)) >= 0;) {
        start_thread(serve, fdopen(fd, "r"));
    }
    return NULL;
}

int real_start(const struct options *options, const struct node_hooks *hooks, struct quorate **ret_node,
               struct error *e) __asm__("__real_node_start");
int wrapped_start(const struct options *options, const struct node_hooks *hooks, struct quorate **ret_node,
                  struct error *e) __asm__("__wrap_node_start");

int wrapped_start(const struct options *options, const struct node_hooks *hooks, struct quorate **ret_node,
                  struct error *e)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    const char *path = getenv("EMBEDDED_READS");

    TRY(real_start(options, hooks, ret_node, e));
    node = *ret_node;
    node_hold(node); /* readers may still call after the stop */
    snprintf(at.sun_path, sizeof at.sun_path, "%s", path != NULL ? path : "");
    unlink(at.sun_path);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (bind(listener, (const struct sockaddr *)&at, sizeof at) != 0 || listen(listener, SOMAXCONN) != 0) {
        err(EXIT_FAILURE, "%s", at.sun_path);
    }
    start_thread(accept_readers, NULL);
    return 0;
}

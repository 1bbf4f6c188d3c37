/* 1,000 writes at a time from one thread, which waits in poll() as an event loop does.
 *
 *     many_writes CONFIG */
#include <poll.h>
#include <quorate.h>
#include <stdio.h>
#include <stdlib.h>

enum { WRITES = 1000 };

static void check(int rv, const struct quorate_error *error)
{
    if (rv != 0) {
        fprintf(stderr, "%s: %s\n", quorate_errstr(rv), error->text);
        exit(EXIT_FAILURE);
    }
}

static void on_written(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    int *written = ctx;

    if (error != NULL) {
        fprintf(stderr, "%s: %s\n", quorate_errstr(error->code), error->text);
    } else {
        ++*written;
    }
    quorate_result_free(result);
}

int main(int argc, char **argv)
{
    struct quorate_options *options = quorate_options_new();
    struct quorate_queue *queue;
    struct quorate_error error;
    struct quorate *node;
    int written = 0;

    if (argc != 2 || options == NULL) {
        fprintf(stderr, "usage: many_writes CONFIG\n");
        quorate_options_free(options);
        return 2;
    }
    check(quorate_options_file(options, argv[1], &error), &error);
    check(quorate_start(options, &node, &error), &error);
    quorate_options_free(options);
    check(quorate_wait_ready(node, 30000, &error), &error);
    check(quorate_execute(node, "CREATE TABLE IF NOT EXISTS samples (n)", NULL, 0, NULL, &error), &error);

    check(quorate_queue_new(node, 0, WRITES, &queue, &error), &error);
    for (int i = 0; i < WRITES; i++) {
        struct quorate_value n = {.type = QUORATE_INTEGER, .integer = i};

        check(quorate_submit_execute(queue, NULL, "INSERT INTO samples VALUES (?)", &n, 1, on_written,
                                     &written, &error),
              &error);
    }
    while (quorate_queue_pending(queue) > 0) {
        poll(&(struct pollfd){.fd = quorate_queue_fd(queue), .events = POLLIN}, 1, -1);
        quorate_queue_run(queue, 0, NULL);
    }
    printf("%d rows written\n", written);
    quorate_queue_free(queue);
    quorate_stop(node);
    return written == WRITES ? EXIT_SUCCESS : EXIT_FAILURE;
}

#include "env/output.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

static int flush_errno; /* the errno of the first flush that failed */

void output_flush(FILE *to)
{
    if (fflush(to) != 0 && flush_errno == 0) {
        flush_errno = errno;
    }
}

bool output_is_unwanted(void)
{
    struct pollfd p = {.fd = STDOUT_FILENO, .events = POLLOUT};
    return poll(&p, 1, 0) == 1 && (p.revents & POLLERR) != 0;
}

int output_failure(void)
{
    int last = errno; /* of a write that has left nothing to flush */

    output_flush(stdout);
    if (!ferror(stdout)) {
        return 0;
    }
    if (flush_errno == 0 && output_is_unwanted()) {
        flush_errno = EPIPE;
    } else if (flush_errno == 0) {
        flush_errno = last != 0 && last != EPIPE ? last : EIO;
    }
    return flush_errno;
}

bool output_finish(const char *program)
{
    bool unwanted = output_is_unwanted(), failed = ferror(stdout) != 0;
    int why;

    output_flush(stdout);
    if (fclose(stdout) != 0 && flush_errno == 0) { /* some file systems report a full disk only at close */
        flush_errno = errno;
    }
    why = flush_errno;
    failed = failed || why != 0;
    if (!failed || unwanted || why == EPIPE) {
        return true;
    }
    fprintf(stderr, "%s: writing to standard output%s%s\n", program, why != 0 ? ": " : " failed",
            why != 0 ? strerror(why) : "");
    return false;
}

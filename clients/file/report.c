#include "clients/file/report.h"

#include <limits.h>
#include <paths.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <unistd.h>

#include "base/shorten.h"
#include "env/pipe_signal.h"

static bool is_stderr_discarded(void)
{
    struct stat own, null;

    return fstat(STDERR_FILENO, &own) != 0 ||
           (S_ISCHR(own.st_mode) && stat(_PATH_DEVNULL, &null) == 0 && own.st_rdev == null.st_rdev);
}

/* Does not use syslog(), which keeps a descriptor that the program may close and reuse, and can block. */
static void send_to_system_log(const char *name, const struct error *e)
{
    static const struct sockaddr_un address = {AF_UNIX, "/dev/log"};
    char line[PATH_MAX + sizeof e->text];
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd >= 0) {
        shorten_printf(line, sizeof line, "<%d>quorate[%d]: file %s: %s", LOG_USER | LOG_ERR, (int)getpid(),
                       name, e->text);
        sendto(fd, line, strlen(line), MSG_NOSIGNAL, (const struct sockaddr *)&address, sizeof address);
        close(fd);
    }
}

void report_error(const char *name, const struct error *e)
{
    if (is_stderr_discarded()) {
        send_to_system_log(name, e);
    } else {
        struct pipe_signal before = pipe_signal_block();

        fprintf(stderr, "quorate: file %s: %s\n", name, e->text);
        pipe_signal_restore(before);
    }
}

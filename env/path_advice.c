#include "env/path_advice.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/word.h"

static bool has_errno(const struct error *e, int errno_value)
{
    return e->reason == REASON_ERRNO && e->number == (uint64_t)errno_value;
}

bool path_advice_is_hidden(const char *path)
{
    return word_matches_any(path, WORD_LIST("/home/*", "/root/*", "/run/user/*", "/tmp/*", "/var/tmp/*"));
}

bool path_advice_add(struct error *e, const char *path, bool writes)
{
    bool denied = has_errno(e, EACCES) || has_errno(e, EROFS),
         missing = has_errno(e, ENOENT) && access(path, F_OK) != 0;

    if (path[0] == '\0' || strstr(e->text, path) == NULL || (!denied && !missing)) {
        return false;
    }
    /* Give advice about directories that systemd hides only if INVOCATION_ID is set, as it is for each
     * systemd service. */
    if (path_advice_is_hidden(path) && getenv("INVOCATION_ID") != NULL) {
        error_append(e, "; the systemd unit hides /home, /root, /tmp and /var/tmp: choose a path %s",
                     writes ? "elsewhere" : "in /etc/quorate");
    } else if (writes) {
        error_append(e,
                     "; the node's user must be its owner: %s %u %s; under systemd, also add "
                     "ReadWritePaths=-%s (or its mount point) with systemctl edit quorated, and restart",
                     access(path, F_OK) == 0 ? "chown -R" : "install -d -o", (unsigned)geteuid(), path, path);
    } else if (denied) {
        error_append(e, "; the node's user must be able to read it: chown -R %u %s", (unsigned)geteuid(),
                     path);
    } else {
        return false;
    }
    return true;
}

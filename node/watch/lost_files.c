#include "node/watch/lost_files.h"

#include <errno.h>
#include <sys/stat.h>

#include "base/log_line.h"
#include "base/whole_file.h"
#include "cluster/replica/replica.h"
#include "node/credentials/encryption.h"
#include "node/report/events.h"

static int write_replica_files(struct lost_files *l, struct error *e)
{
    return replica_rewrite_files(l->replica, e);
}

static int write_keyring(struct lost_files *l, struct error *e)
{
    return encryption_rewrite_keyring(l->encryption, e);
}

static int write_events(struct lost_files *l, UNUSED struct error *e)
{
    events_rewrite(l->events);
    return 0;
}

static const struct {
    const char *name;
    int (*write)(struct lost_files *l, struct error *e);
} files[] = {
    {"members", write_replica_files},
    {"charter", write_replica_files},
    {"member-memory", write_replica_files},
    {"keys", write_keyring},
    {"keys.2", write_keyring},
    {"events", write_events},
};

static bool is_missing(const struct lost_files *l, const char *name)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct stat st;

    return whole_file_path(l->dir, name, path, NULL) == 0 && stat(path, &st) != 0 && errno == ENOENT;
}

static bool has_moved(const struct lost_files *l, const char *name)
{
    char path[WHOLE_FILE_PATH_MAX];

    return whole_file_path(l->dir, name, path, NULL) == 0 && held_files_has_moved(&l->disk->held, path);
}

static void log_recreated(const struct lost_files *l, const char *name)
{
    log_line(l->log, l->ctx, "file_recreated file=\"%s/%s\"", l->dir, name);
}

void lost_files_tick(struct lost_files *l)
{
    if (has_moved(l, "db.sqlite") || has_moved(l, "meta")) {
        return;
    }
    if (env_disk_renew_lock(l->disk)) {
        log_recreated(l, "lock");
    }
    for (unsigned i = 0; i < sizeof files / sizeof files[0]; i++) {
        struct error e; /* the next tick tries again */

        if (!is_missing(l, files[i].name)) {
            l->seen |= 1U << i;
        } else if ((l->seen & 1U << i) != 0 && files[i].write(l, &e) == 0) {
            if (is_missing(l, files[i].name)) { /* the node no longer needs it */
                l->seen &= ~(1U << i);
            } else {
                log_recreated(l, files[i].name);
            }
        }
    }
}

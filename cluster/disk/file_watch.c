#include "cluster/disk/file_watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/context/fitness.h"
#include "cluster/directory/members.h"

enum { CHECK_MS = 500, SHOWN_PATH_MAX = 200 };

static void set_missing(struct file_watch *w, const char *path)
{
    const struct context *c = w->context;

    if (path != NULL && w->missing[0] == '\0') {
        context_log(c, "files_missing dir=\"%s\" file=\"%s\"", c->config->dir, path);
    }
    w->missing[0] = '\0';
    if (path != NULL) {
        snprintf(w->missing, sizeof w->missing, "%s was deleted, moved or replaced", path);
    }
    fitness_set(c->fitness, UNFIT_FILES_MISSING, path != NULL);
}

void file_watch_tick(struct file_watch *w)
{
    const struct replica_config *config = w->context->config;
    uint64_t now = env_now_ms(w->context->env);
    char path[SHOWN_PATH_MAX];

    if (config->find_moved_file != NULL && now - w->checked_ms >= CHECK_MS) {
        w->checked_ms = now;
        set_missing(w, config->find_moved_file(config->ctx, false, path, sizeof path) ? path : NULL);
    }
}

struct voter_count {
    unsigned all;
    unsigned with_files;    /* and connected */
    uint64_t without_files; /* the id of one such voter, or 0 */
};

static struct voter_count count_voters(const struct context *c)
{
    struct voter_count count = {0, 0, 0};

    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;

        if (!consensus_is_voter(c->consensus, id)) {
            continue;
        }
        count.all++;
        if ((fitness_of(c->fitness, id) & UNFIT_FILES_MISSING) != 0) {
            count.without_files = id;
        } else {
            count.with_files += id == c->id || peers_connected(c->peers, id);
        }
    }
    return count;
}

bool file_watch_before_entry(struct file_watch *w)
{
    const struct replica_config *config = w->context->config;
    char path[SHOWN_PATH_MAX];

    if (config->find_moved_file == NULL || w->missing[0] != '\0' || count_voters(w->context).all > 1 ||
        !config->find_moved_file(config->ctx, true, path, sizeof path)) {
        return false;
    }
    set_missing(w, path);
    return true;
}

int file_watch_refuses(const struct file_watch *w, struct error *e)
{
    struct voter_count count = count_voters(w->context);

    if (count.without_files == 0 || count.with_files > count.all / 2) {
        return 0;
    }
    bool is_own = w->missing[0] != '\0';
    return error_set(e, Q_NO_SPACE,
                     "node %" PRIu64
                     " would lose the write when it stops: %s. Move the original back, or save "
                     "the data with quorate dump before you stop the node",
                     is_own ? w->context->id : count.without_files,
                     is_own ? w->missing : "one of its files was deleted, moved or replaced");
}

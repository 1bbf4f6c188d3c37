#include "storage/engine/private_trial.h"

#include "storage/engine/writer.h"
#include "storage/sqlite/private_vfs.h"

struct second_writer {
    struct connection_place place;
    struct private_vfs *vfs;
    struct writer *writer;
};

static int open_second(struct second_writer *s, const struct private_pool *pool, const struct pin *pin,
                       struct error *e)
{
    TRY(private_vfs_new(pool->place->vfs, &s->vfs, e));
    TRY(private_vfs_show(s->vfs, &pin->wal_index, e));
    s->place = *pool->place;
    s->place.vfs = private_vfs_name(s->vfs);
    return writer_new_beside(pool->config, &s->place, pool->shared, WRITER_OF_TRIAL, &s->writer, e);
}

static int try_on_pin(const struct private_pool *pool, const struct pin *pin,
                      const struct trial_limits *limits, struct cursor command, struct trial *ret_trial,
                      struct error *e)
{
    WITH_SQLITE(pin->sqlite);
    struct second_writer s = {.writer = NULL};
    int rv = open_second(&s, pool, pin, e);

    if (rv == 0) {
        rv = writer_try(s.writer, limits, command.p, cursor_left(&command), ret_trial, e);
    }
    writer_free(s.writer);
    private_vfs_free(s.vfs);
    return rv;
}

/* A failure does not harm the real writer, and may concern only the temporary file. So it is a refusal,
 * unless a page of the database has failed its checksum. */
int private_trial_run(struct private_pool *pool, const struct trial_limits *limits, const void *command,
                      size_t n, struct trial *ret_trial, struct error *e)
{
    struct private_lease lease = {.connection = NULL};
    struct pin *pin = NULL;

    private_lease_init(&lease, pool);
    private_lease_enter(&lease);
    int rv = private_lease_pin(&lease, &pin, e);
    if (rv == 0) {
        rv = try_on_pin(pool, pin, limits, cursor_of(command, n), ret_trial, e);
        private_pool_unpin(pool, pin);
    }
    private_lease_leave(&lease);
    if (rv == Q_CORRUPT && e->reason == REASON_BAD_PAGE) {
        return rv;
    }
    if (rv != 0) {
        *ret_trial = (struct trial){.end = TRIAL_REFUSED};
        error_set(&ret_trial->cost.why, e->code, "%s: nothing was done", e->text);
    }
    return 0;
}

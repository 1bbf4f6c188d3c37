#include "library/export.h"

#include <stdlib.h>

#include "env/env_uv.h"
#include "library/call_options.h"
#include "library/repeat.h"
#include "stores/call_sql.h"

struct export_job {
    struct call_limits limits;
    int (*write)(void *ctx, struct env *files, struct error *e);
    void *ctx;
    struct error *e;
    int rv;
};

static void *export_main(void *arg)
{
    struct export_job *job = arg;
    uv_loop_t loop;
    const struct env_uv_config config = {.loop = &loop, .readers = 1, .no_io_uring = true};
    struct env_uv *files;

    *call_limits() = (struct call_limits){.cancel = job->limits.cancel};
    if (uv_loop_init(&loop) != 0) {
        job->rv = error_set(job->e, Q_NOMEM, "the event loop for a copy cannot be made");
        return NULL;
    }
    job->rv = env_uv_new(&config, &files, job->e);
    if (job->rv == 0) {
        job->rv = job->write(job->ctx, env_uv_env(files), job->e);
        env_uv_close(files, NULL, NULL);
    }
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    return NULL;
}

static int catch_up(struct quorate *node, const struct call_limits *limits, struct error *e)
{
    struct repeat repeat;
    int rv;

    repeat_begin(&repeat, node, limits);
    do {
        struct buf command = {.max = SIZE_MAX};

        call_sql_put(&command, COMMAND_SQL_QUERY, "SELECT 1", NULL, 0);
        rv = call_catch_up(node, &command, e);
        buf_close(&command);
    } while (repeat_again(&repeat, rv, e));
    repeat_end(&repeat);
    return rv;
}

int export_run(struct quorate *node, const struct quorate_call_options *options,
               int (*write)(void *ctx, struct env *files, struct error *e), void *ctx, struct error *e)
{
    struct export_job job = {.write = write, .ctx = ctx, .e = e};

    call_options_read(options, &job.limits);
    TRY(catch_up(node, &job.limits, e));
    TRY(call_compute(SIZE_MAX, export_main, &job, e));
    return job.rv;
}

int export_check_cancel(struct error *e)
{
    if (!call_is_cancelled()) {
        return 0;
    }
    error_set(e, Q_TIMEOUT, "the call was cancelled");
    error_because(e, QUORATE_CANCELLED, 0);
    return Q_TIMEOUT;
}

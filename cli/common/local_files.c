#include "cli/common/local_files.h"

#include <uv.h>

#include "env/env_uv.h"

static uv_loop_t loop; /* the only libuv event loop of this process */
static struct env_uv *world;

struct env *local_files_open(struct error *e)
{
    const struct env_uv_config config = {.loop = &loop, .readers = 1, .no_io_uring = true};

    if (uv_loop_init(&loop) != 0) {
        error_set(e, Q_NOMEM, "out of memory for an event loop");
        return NULL;
    }
    if (env_uv_new(&config, &world, e) != 0) {
        uv_run(&loop, UV_RUN_DEFAULT); /* Run the loop, so that libuv finishes closing its handles. */
        uv_loop_close(&loop);
        return NULL;
    }
    return env_uv_env(world);
}

void local_files_close(void)
{
    env_uv_close(world, NULL, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
}

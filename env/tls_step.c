#include "env/tls_step.h"

#include <stdlib.h>

/* The most bytes that a step takes or gives; certificates may be long. */
enum { STEP_BYTES_MAX = 256 * 1024 };

static void run(struct env_work *work)
{
    struct tls_step *s = CONTAINER_OF(work, struct tls_step, work);

    s->rest = cursor_of(s->in.data, s->in.len);
    s->result = TLS_FAILED;
    if (s->session != NULL && !s->is_abandoned && buf_check(&s->in, "a TLS handshake", &s->why) == 0) {
        s->result = tls_handshake(s->session, &s->rest, &s->out, &s->why);
    }
}

static void on_done(struct env_work *work)
{
    struct tls_step *s = CONTAINER_OF(work, struct tls_step, work);

    s->is_running = false;
    if (s->is_abandoned) {
        tls_step_free(s);
        return;
    }
    if (s->result == TLS_WANTS_INPUT) {
        buf_clear(&s->in);
    }
    s->done(s->owner);
}

struct tls_step *tls_step_new(struct env *env, enum tls_step_thread thread, void (*done)(void *owner),
                              void *owner)
{
    struct tls_step *s = calloc(1, sizeof *s);

    if (s != NULL) {
        s->env = env;
        s->work.thread = (enum env_thread)thread;
        s->done = done;
        s->owner = owner;
        buf_init(&s->in, STEP_BYTES_MAX);
        buf_init(&s->out, STEP_BYTES_MAX);
    }
    return s;
}

void tls_step_free(struct tls_step *s)
{
    if (s != NULL && s->is_running) {
        s->is_abandoned = true;
    } else if (s != NULL) {
        tls_session_free(s->session);
        buf_close(&s->in);
        buf_close(&s->out);
        free(s);
    }
}

void tls_step_run(struct tls_step *s)
{
    assert(!s->is_running);
    s->is_running = true;
    s->work = (struct env_work){.run = run, .done = on_done, .thread = s->work.thread};
    env_run(s->env, &s->work);
}

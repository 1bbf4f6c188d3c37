/* tls_step: runs the steps of one TLS handshake on a thread of the env. A step costs up to 5 ms of processor
 * time, for which heartbeats and requests must not wait.
 *
 *     bytes into IN --> tls_step_run() --> done(): TLS_WANTS_INPUT --> more bytes into IN ...
 *                                          done(): TLS_OK or TLS_FAILED
 *
 * Threads: loop only. */
#ifndef QUORATE_ENV_TLS_STEP_H
#define QUORATE_ENV_TLS_STEP_H

#include <stdatomic.h>

#include "base/env.h"
#include "env/tls.h"

/* The env's threads for handshakes, after those of enum env_thread. Peers have their own, so that a thousand
 * clients that connect at once do not delay an election. */
enum tls_step_thread { TLS_STEP_PEERS = ENV_THREADS, TLS_STEP_CLIENTS };

/* The owner must not use the session, the buffers or the result while IS_RUNNING. */
struct tls_step {
    /* Set by the owner, and freed with the step. Without a session, a step fails and leaves WHY as it is. */
    struct tls_session *session;
    struct buf in;  /* the owner appends received bytes; empty after TLS_WANTS_INPUT */
    struct buf out; /* the owner sends these bytes, even after a failure, and empties the buffer */
    enum tls_result result;
    struct cursor rest; /* after TLS_OK: the encrypted data in IN that followed the handshake */
    struct error why;   /* after TLS_FAILED */
    bool is_running;

    /* The remaining fields are private. */
    struct env *env;
    struct env_work work;
    void (*done)(void *owner);
    void *owner;
    atomic_bool is_abandoned;
};

/* Returns NULL if memory runs out. */
struct tls_step *tls_step_new(struct env *env, enum tls_step_thread thread, void (*done)(void *owner),
                              void *owner);
/* Also while S runs; DONE is not called any more. Accepts NULL. */
void tls_step_free(struct tls_step *s);
/* Continues the handshake with the bytes of IN; a client begins it with none. */
void tls_step_run(struct tls_step *s);

#endif

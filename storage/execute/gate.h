/* gate: a read-write lock that prefers threads that wait for exclusive access. */
#ifndef QUORATE_STORAGE_EXECUTE_GATE_H
#define QUORATE_STORAGE_EXECUTE_GATE_H

#include <pthread.h>
#include <stdatomic.h>

struct gate {
    pthread_rwlock_t lock;
    pthread_mutex_t
        entrance; /* held to change IS_LONG, and while a thread that must not wait long waits for LOCK */
    atomic_bool is_long;
};

/* Returns 0 or an errno value. */
int gate_init(struct gate *g);
void gate_close(struct gate *g);
/* A thread that holds the gate, in either mode, must not take it again. */
void gate_lock_shared(struct gate *g);
void gate_lock_exclusive(struct gate *g);
/* Returns false if the gate was not free within WAIT_MS, which may be TIMED_WAIT_NO_LIMIT. With a limit,
 * other threads go first. */
bool gate_lock_exclusive_within(struct gate *g, unsigned wait_ms);
void gate_unlock(struct gate *g);

/* Shared access for work that may take minutes. One thread at a time. */
void gate_lock_for_long(struct gate *g);
void gate_unlock_after_long(struct gate *g);
/* True while such work runs. */
bool gate_is_held_for_long(struct gate *g);
/* As gate_lock_exclusive(), but returns false instead of waiting for such work. */
bool gate_lock_exclusive_unless_long(struct gate *g);

#endif

/* gate: a read-write lock that prefers the thread that wants it alone. */
#ifndef QUORATE_STORAGE_ENGINE_GATE_H
#define QUORATE_STORAGE_ENGINE_GATE_H

#include <pthread.h>
#include <stdbool.h>

struct gate {
    pthread_rwlock_t lock;
};

/* Returns 0 or an errno value. */
int gate_init(struct gate *g);
void gate_close(struct gate *g);
/* Neither nests, not even in itself. */
void gate_share(struct gate *g);
void gate_alone(struct gate *g);
/* False: it was not free within PATIENCE_MS (TIMED_WAIT_NO_LIMIT: no limit). With a limit, others go first.
 */
bool gate_alone_within(struct gate *g, unsigned patience_ms);
void gate_leave(struct gate *g);

#endif

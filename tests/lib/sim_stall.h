/* sim_stall: the time that a process waits for its files. One file may be slow or hang while the others work
 * (sim_disk_faults.file). A call to it delays the end of its piece of work; on the loop, it stops the process
 * after the current event. As in the real env, the calls to most files of a node are measured. */
#ifndef QUORATE_TESTS_LIB_SIM_STALL_H
#define QUORATE_TESTS_LIB_SIM_STALL_H

#include "base/disk_wait.h"
#include "tests/lib/sched.h"

struct sim_node;
struct sim_world;

enum sim_verb { SIM_READ, SIM_WRITE, SIM_SYNC };

/* The calls of one piece of work, or one submitted write. */
struct sim_stall {
    const struct event *end; /* a gate holds it while the calls hang */
    uint64_t began_us, slow_us;
    bool hangs;
    /* Of the measured calls. */
    const char *file; /* of the longest one; NULL: there was none */
    enum sim_verb verb;
    uint64_t longest_us, all_us;
    uint64_t allowed_us; /* until that call is late */
    struct list link;    /* in world->stalls */
};

/* A call of the process to PATH. A healthy file would take US. */
struct sim_file_call {
    const char *path;
    enum sim_verb verb;
    uint64_t us;
};

/* STALL is kept until sim_stall_end(), which may be repeated. */
void sim_stall_begin(struct sim_world *w, struct sim_stall *stall, const struct event *end);
void sim_stall_end(struct sim_stall *stall);
/* Returns how much longer the call takes. STALL is NULL for a call on the loop. */
uint64_t sim_stall_call(struct sim_world *w, struct sim_stall *stall, const struct sim_file_call *call);
struct disk_wait sim_stall_measure(const struct sim_world *w);

/* The loop of the node waits for no file any more. */
void sim_stall_unblock(struct sim_node *node);

#endif

/* write_watch: stops a write that passes a limit, and says which one. It watches all that the thread does on
 * the writer's connection: triggers, feeds, and the statements that FTS5 runs inside.
 *
 * SQLite asks it between instructions, while it compiles, and at each read and write of a file. A write that
 * was stopped fails with any error, or even seems to succeed. So the caller asks write_watch_judge() before
 * it believes a result.
 *
 * Threads: a watch stays on one. */
#ifndef QUORATE_STORAGE_ENGINE_WRITE_WATCH_H
#define QUORATE_STORAGE_ENGINE_WRITE_WATCH_H

#include "base/memory_budget.h"
#include "storage/execute/sql_connection.h"
#include "storage/sqlite/memory_watch.h"

/* The caller owns the memory; the fields are private. */
struct write_watch {
    struct sql *sql;
    const struct write_limits *limits;
    uint64_t began_ns, elapsed_ns; /* of the piece that runs */
    bool weighs, has_ended;
    struct memory_watch memory;
    struct memory_claim claim;
    enum {
        WATCH_RUNNING,
        WATCH_TOO_LONG,
        WATCH_TOO_MUCH_MEMORY, /* for any moment */
        WATCH_NO_MEMORY,       /* beside what else the node holds now */
        WATCH_CANCELLED,
        WATCH_TOO_MANY_BYTES
    } end;
    uint64_t bytes;
};

/* Starts to watch SQL, a writer's connection, between two transactions. Both pointers are kept. */
void write_watch_begin(struct write_watch *watch, struct sql *sql, const struct write_limits *limits);
/* Begins the next piece of work, which has ELAPSED_NS and the whole limit of memory. If WEIGHS is true, the
 * piece is also stopped before a step that cannot be interrupted, and would probably outlast that time. */
void write_watch_next(struct write_watch *watch, uint64_t elapsed_ns, bool weighs);
/* True if the write has passed a limit, or was cancelled. That of bytes counts only after the end. */
bool write_watch_has_stopped(struct write_watch *watch);
/* Call it before a rollback, which must not be interrupted. */
void write_watch_end(struct write_watch *watch);

/* Call it after the end. RV and E are the outcome of the write. The time in RET_COST is that of the last
 * piece. Errors: RV, if the disk or the database of this node has failed. */
[[nodiscard]] int write_watch_judge(const struct write_watch *watch, int rv, struct write_cost *ret_cost,
                                    struct error *e);

#endif

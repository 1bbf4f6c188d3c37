/* sqlite_report: keeps out a member that would get other rows from the same entry.
 *
 * A command version implies its SQLite, so the handshake has already excluded most such members. Two remain:
 * one on another architecture, and release 0.6.0 if it was built with the system's SQLite. So each node
 * reports its built-in SQLite on each new connection, before any frame of Raft. A member that reports another
 * one, or none, is refused until it restarts.
 *
 * The body of FRAME_SQLITE, little-endian: u8 version 1, then rows of u64 id, u64 number, and u32 and u64 of
 * a struct build_id. The row with id 0 has the built-in SQLite, and the number 1. Only release 0.6.0 reads
 * and writes further rows: each has the SQLite of a member's writer, and the number of its start.
 * Without its own row, a node would make a leader of that release confirm each write.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_SQLITE_REPORT_H
#define QUORATE_CLUSTER_REPLICA_SQLITE_REPORT_H

#include "cluster/context/context.h"
#include "storage/sql/build.h"

/* Reports OWN, the built-in SQLite, to member ID, whose connection has come up. */
void sqlite_report_send(const struct context *c, struct build_id own, uint64_t id);
/* Handles a FRAME_SQLITE from member FROM, and may refuse that member. Errors: Q_CORRUPT, Q_MISMATCH (the
 * report has another format). */
[[nodiscard]] int sqlite_report_received(const struct context *c, struct build_id own, uint64_t from,
                                         const uint8_t *body, size_t n, struct error *e);

#endif

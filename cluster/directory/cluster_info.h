/* cluster_info: the id, name and semantics of a node's cluster. The semantics are the options that affect the
 * results of commands: a node with other semantics would compute different content.
 *
 * The cluster id is the first 16 bytes of the SHA-256 of the cluster's name, its semantics, its first member
 * list in the order of the ids, and its origin. Nodes that differ in any of these belong to different
 * clusters, and refuse each other.
 *
 * A node that starts without the list of the first members cannot compute name and semantics. The file
 * DIR/charter stores both, little-endian:
 *     8 bytes  "QRTCHAR1"; another layout would have another magic
 *     blob     the cluster's name (u32 length, bytes), at most CLUSTER_INFO_NAME_MAX
 *     blob     its semantics, as cluster_semantics() writes them
 *     u32      CRC32C of the preceding bytes
 * Written under another name, synced, renamed, and the directory synced. */
#ifndef QUORATE_CLUSTER_DIRECTORY_CLUSTER_INFO_H
#define QUORATE_CLUSTER_DIRECTORY_CLUSTER_INFO_H

#include "base/env.h"
#include "cluster/transport/peers_config.h"

/* Formats the options that affect results, which must be equal on all members: "foreign-keys=on". */
enum { CLUSTER_SEMANTICS_MAX = 128 };
void cluster_semantics(bool foreign_keys, uint64_t instructions_max, char ret_text[CLUSTER_SEMANTICS_MAX]);
/* Reduces two such texts to the options that differ, with defaults written out: "sql-instructions=1000000000"
 * and "sql-instructions=5000000". Returns the end of a message about the difference: how a running cluster
 * changes that setting. Static. */
const char *cluster_semantics_differ(const char *one, const char *other, char ret_one[CLUSTER_SEMANTICS_MAX],
                                     char ret_other[CLUSTER_SEMANTICS_MAX]);

/* Parses such a text. A default instruction limit is returned as 0. */
void cluster_semantics_read(const char *text, bool *ret_foreign_keys, uint64_t *ret_instructions_max);

/* The origin identifies what a cluster was restored from. It makes the cluster id differ from that of the
 * source cluster, and from that of a cluster that begins empty. All zeros: the cluster began empty. */
enum { CLUSTER_ORIGIN_BYTES = 32 };

/* SEMANTICS: such as "foreign-keys=on,sql-instructions=5000000". COUNT at most PEERS_MAX. Errors: Q_NOMEM;
 * Q_TOO_BIG the names together are longer than 1 MiB. */
[[nodiscard]] int cluster_id_make(const char *name, const struct peers_member *members, unsigned count,
                                  const char *semantics, const uint8_t origin[CLUSTER_ORIGIN_BYTES],
                                  uint8_t ret_id[CLUSTER_ID_BYTES], struct error *e);

enum { CLUSTER_INFO_NAME_MAX = 255 };

struct cluster_info {
    char name[CLUSTER_INFO_NAME_MAX + 1];
    char semantics[CLUSTER_SEMANTICS_MAX];
};

/* Blocking. Errors: Q_NOT_FOUND; Q_CORRUPT; Q_IO, Q_NOMEM. */
[[nodiscard]] int cluster_info_load(struct env *env, const char *dir, struct cluster_info *ret_cluster_info,
                                    struct error *e);
/* Blocking; durable when it returns. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int cluster_info_save(struct env *env, const char *dir, const struct cluster_info *cluster_info,
                                    struct error *e);

#endif

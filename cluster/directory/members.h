/* members: the member list: which nodes belong to the cluster, and their peer addresses. It begins as the
 * list of the node's first start, or of the answer to its join; rows of the table quorate_members replace
 * entries (members_set()). DIR/members keeps it, since the peers are needed before the database is open.
 *
 * The file has two copies of one record, so that either may be damaged; each takes half of the file, padded
 * with zeros to whole blocks of 4096 bytes; little-endian:
 *
 *   8 bytes   magic "QURBOOK1"; another layout would have another magic
 *   u32       length of the record, checksum included, without the zeros
 *   u32       number of members, at most MEMBERS_KNOWN_MAX
 *   members   in the order of their ids: u64 id (not 0), u64 incarnation, u64 changed, u8 state,
 *             {u32 length, bytes} address
 *   u32       CRC32C of the preceding bytes
 *
 * It is written under another name, synced, renamed, and the directory synced. A reader takes the first
 * undamaged copy, or else the list of the first start; without either it reports the file as damaged.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_DIRECTORY_MEMBERS_H
#define QUORATE_CLUSTER_DIRECTORY_MEMBERS_H

#include "cluster/transport/peers_config.h"
#include "storage/command/member_change.h"

struct members;

enum { MEMBERS_KNOWN_MAX = 1024 }; /* removed ones included; at most PEERS_MAX are not removed */

/* Reads DIR/members, or begins with the COUNT members of FIRST (borrowed) if there is no such file. Blocking;
 * writes nothing: the owner calls members_save() when it knows that DIR is its own. Errors: Q_NOT_FOUND
 * (neither file nor FIRST), Q_CORRUPT (the file is damaged, and there is no FIRST), Q_INVALID (FIRST has an
 * id of 0, an invalid address, or one of them twice), Q_IO, Q_NOMEM. */
[[nodiscard]] int members_open(struct env *env, const char *dir, const struct peers_member *first,
                               unsigned count, struct members **ret_members, struct error *e);
void members_free(struct members *m); /* NULL is fine */
/* Describes damage of the file, for the operator; "" if there was none. */
const char *members_damage(const struct members *m);

/* Makes the list durable if it is not. Blocks for small writes. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM; the list
 * in memory stays valid, and the next call tries again. */
[[nodiscard]] int members_save(struct members *m, struct error *e);
/* As members_save(), also if the list was saved before. */
[[nodiscard]] int members_rewrite(struct members *m, struct error *e);

/* Merges the COUNT members at ALL into the list, and saves it if that changed it. A member whose CHANGED is
 * lower than that of the list is ignored. Errors: those of members_save(), with the list changed; and, with
 * nothing changed, Q_INVALID (an id, a state or an address) and Q_TOO_BIG. */
[[nodiscard]] int members_set(struct members *m, const struct member *all, unsigned count, struct error *e);

/* Members that are not removed, by id. Borrowed until the next members_set(), as are all below. */
unsigned members_count(const struct members *m);
const struct member *members_at(const struct members *m, unsigned i);
/* All members, removed ones included. */
unsigned members_known(const struct members *m);
const struct member *members_known_at(const struct members *m, unsigned i);
const struct member *members_find(const struct members *m, uint64_t id); /* also finds removed members */
const struct member *members_find_active(const struct members *m,
                                         uint64_t id); /* NULL also for a removed one */
/* Returns an id that was never used: one more than the highest, ignoring ids above MEMBER_ID_MAX. */
uint64_t members_next_id(const struct members *m);
/* Sets the error with which the removed node ID answers requests. Returns Q_NO_LEADER. */
int members_refuse_removed(uint64_t id, struct error *e);

/* Reads "1=db1:7001, 2=db2:7001"; blanks around an item are ignored. CHECK says whether an address is valid.
 * Errors: Q_INVALID, also for more than PEERS_MAX; those of CHECK. After an error the content of MEMBERS is
 * undefined. */
[[nodiscard]] int members_parse(const char *text, int (*check)(const char *address, struct error *e),
                                struct peers_member members[PEERS_MAX], unsigned *ret_count, struct error *e);
/* The same for addresses alone, at most MAX: "db1:7001, db2:7001". */
[[nodiscard]] int members_parse_addresses(const char *text,
                                          int (*check)(const char *address, struct error *e),
                                          char (*addresses)[PEERS_ADDRESS_MAX + 1], unsigned max,
                                          unsigned *ret_count, struct error *e);

#endif

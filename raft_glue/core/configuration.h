/* configuration: the members of the Raft group as libraft holds and encodes them. Only raft_glue/ includes
 * this header, because it shows <raft.h>.
 *
 * Format, libraft's own, little-endian: u8 1, u64 servers, each u64 id, address with its NUL, u8 role; then
 * zeros up to a multiple of 8 bytes. libraft's decoder trusts every length in it, so bytes from a peer or a
 * disk pass configuration_decode() first. */
#ifndef QUORATE_RAFT_GLUE_CORE_CONFIGURATION_H
#define QUORATE_RAFT_GLUE_CORE_CONFIGURATION_H

#include <raft.h>

#include "base/error.h"

enum { CONFIGURATION_SERVERS_MAX = 64, CONFIGURATION_ADDRESS_MAX = 255 };

/* A deep copy; close with raft_configuration_close(). Errors: Q_NOMEM. */
[[nodiscard]] int configuration_copy(const struct raft_configuration *from,
                                     struct raft_configuration *ret_copy, struct error *e);
/* Checks every length before it uses it. Errors: Q_CORRUPT (also: id 0, a name or id twice, an unknown role,
 * no server), Q_TOO_BIG (over CONFIGURATION_SERVERS_MAX or CONFIGURATION_ADDRESS_MAX), Q_NOMEM. */
[[nodiscard]] int configuration_decode(const void *p, size_t n, struct raft_configuration *ret_configuration,
                                       struct error *e);
/* Encodes C in at most MAX bytes, and checks that the result decodes. Free it with raft_free(). Errors:
 * Q_INVALID, Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int configuration_encode(const struct raft_configuration *c, size_t max,
                                       struct raft_buffer *ret_encoded, struct error *e);
/* Adds a server whose fields come from outside, under the limits above. ADDRESS has no NUL at its end. */
[[nodiscard]] int configuration_add(struct raft_configuration *c, uint64_t id, const void *address,
                                    size_t address_len, int role, struct error *e);

/* Returns NULL if there is no such member. */
const struct raft_server *configuration_find(const struct raft_configuration *c, uint64_t id);
bool configuration_is_voter(const struct raft_configuration *c, uint64_t id);
unsigned configuration_voters(const struct raft_configuration *c);
/* True if ID is the only voter. */
bool configuration_sole_voter(const struct raft_configuration *c, uint64_t id);

/* Checks that libraft can change from one configuration to the other in one step. At most one voter may be
 * added or removed: with two, the old and the new majority may have no common member. A list of unchanged
 * length must name the same servers in the same order, because libraft then keeps their progress by position.
 * Errors: Q_INVALID. */
[[nodiscard]] int configuration_check_step(const struct raft_configuration *from,
                                           const struct raft_configuration *to, struct error *e);

#endif

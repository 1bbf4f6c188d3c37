/* join_message: the request of a node that wants to join, and the answer to it.
 *
 * Both are bodies of control frames on a connection of a guest (handshake.h); little-endian, strings as
 * {u32 length, bytes}:
 *
 *   JOIN     u8 version (1), u64 id, u64 incarnation, u64 id of the member that it replaces, string address,
 *            string "rules=N,architecture=NAME" with the highest command version that it knows
 *            (storage/command/abilities.h), and ",rejoins" after N for the option lost-disk = rejoin,
 *            string cluster's name, string semantics
 *   JOINED   u8 version (1), u16 error code, string text of the error, u64 id, 16 bytes cluster id,
 *            string cluster's name, u32 number of members, and of each
 *            {u64 id, u64 incarnation, u64 changed, u8 state, string address}
 *
 * A JOIN with incarnation 0 only asks which cluster this is, and needs no address. It is refused, and every
 * refusal names the cluster. If it names a member to replace, it also asks whether that member answers. The
 * id in the refusal is then that member's id if it answers, and otherwise 0.
 *
 * Release 0.6.0 ignores ",rejoins", and so refuses a node whose address or id is that of a member.
 *
 * Every length is checked; another version is an error. */
#ifndef QUORATE_CLUSTER_TRANSPORT_JOIN_MESSAGE_H
#define QUORATE_CLUSTER_TRANSPORT_JOIN_MESSAGE_H

#include "base/buf.h"
#include "cluster/transport/peers_config.h"
#include "storage/command/member_change.h"

enum {
    JOIN_NAME_MAX = 255,
    JOIN_SEMANTICS_MAX = 127,
    JOIN_ASK_BYTES_MAX = 1 + 3 * 8 + 4 * 4 + 2 * PEERS_ADDRESS_MAX + JOIN_NAME_MAX + JOIN_SEMANTICS_MAX,
    JOIN_MEMBER_BYTES_MAX = 3 * 8 + 1 + 4 + PEERS_ADDRESS_MAX,
    JOIN_ANSWER_BYTES_MAX = 1 + 2 + 4 + ERROR_TEXT_MAX + 8 + CLUSTER_ID_BYTES + 4 + JOIN_NAME_MAX + 4 +
                            PEERS_MAX * JOIN_MEMBER_BYTES_MAX,
};

struct join_ask {
    uint64_t id;          /* 0: any that is free */
    uint64_t incarnation; /* 0: the node only asks which cluster this is */
    uint64_t replaces;    /* a member that is to leave; 0: none */
    char address[PEERS_ADDRESS_MAX + 1], command_version[PEERS_ADDRESS_MAX + 1];
    char cluster_name[JOIN_NAME_MAX + 1], semantics[JOIN_SEMANTICS_MAX + 1];
};

/* With an error, only ERROR, the cluster's id and name, and ID (see above) are valid. */
struct join_answer {
    struct error error; /* Q_OK: the node is a member */
    uint64_t id;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    char cluster_name[JOIN_NAME_MAX + 1];
    unsigned count; /* number of members, including the new one */
    struct member members[PEERS_MAX];
};

/* Also names the architecture of this program. */
void join_ask_set_command_version(struct join_ask *ask, uint8_t command_version);
/* Asks to replace the member at the node's own address, if there is one. Call it after the function above. */
void join_ask_set_rejoins(struct join_ask *ask);
bool join_ask_rejoins(const struct join_ask *ask);
/* Returns 0 if ASK names none. */
uint8_t join_ask_command_version(const struct join_ask *ask);
/* Borrowed from ASK. Returns "" if ASK names none. */
const char *join_ask_architecture(const struct join_ask *ask);

/* Append a body to OUT. Failure is sticky in OUT. */
void join_ask_put(struct buf *out, const struct join_ask *ask);
void join_answer_put(struct buf *out, const struct join_answer *answer);

/* Decode a body of N bytes. Errors: Q_MISMATCH (another version), Q_CORRUPT. */
[[nodiscard]] int join_ask_get(const void *p, size_t n, struct join_ask *ret_ask, struct error *e);
[[nodiscard]] int join_answer_get(const void *p, size_t n, struct join_answer *ret_answer, struct error *e);

/* Encode and decode one member; the file DIR/members uses the same layout. An invalid member makes C bad. */
void join_member_put(struct buf *out, const struct member *m);
void join_member_get(struct cursor *c, struct member *ret_member);

#endif

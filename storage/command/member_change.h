/* member_change: a member of the cluster, and the changes of members that a log entry makes, with their
 * encoding. cluster/membership/policy.h decides which changes are allowed, and member_table.h applies them.
 *
 * Format, the body of COMMAND_MEMBER (storage/command/command.h), little-endian:
 *     u8  count           1 to MEMBER_CHANGES_MAX; all of them are done or none; for each:
 *       u8  kind          enum member_change_kind; a reader refuses an unknown one with Q_MISMATCH
 *       u64 id            1 to 2^63 - 1
 *       u64 incarnation   of the node's directory; 0: not known
 *       u8  state         enum member_state; a reader refuses an unknown one with Q_MISMATCH
 *       blob address      host:port of the node's peer port: 1 to MEMBER_ADDRESS_MAX of '!' to '~' */
#ifndef QUORATE_STORAGE_COMMAND_MEMBER_CHANGE_H
#define QUORATE_STORAGE_COMMAND_MEMBER_CHANGE_H

#include "base/buf.h"

enum {
    MEMBER_CHANGES_MAX = 2,
    MEMBER_ADDRESS_MAX = 255,
    STORE_MEMBERS_MAX = 960, /* rows of the table, those of removed members too */
};
/* The largest id of a new member. Initial members and older clusters may have larger ones. */
constexpr uint32_t MEMBER_ID_MAX = UINT32_MAX;

/* The desired state of a member. */
enum member_state : uint8_t {
    MEMBER_AUTO = 1,    /* a standby that becomes a voter when there is room for one */
    MEMBER_VOTER = 2,   /* a voter, whatever the target */
    MEMBER_STANDBY = 3, /* keeps a copy and does not vote */
    MEMBER_LEAVING = 4, /* to be taken out of the configuration */
    MEMBER_REMOVED = 5, /* it has been removed for good: its id cannot be used again */
};

struct member {
    uint64_t id, incarnation; /* incarnation 0: not known */
    char address[MEMBER_ADDRESS_MAX + 1];
    enum member_state state;
    uint64_t changed; /* index of the entry that last changed it; 0 for the initial list */
};

enum member_change_kind : uint8_t {
    MEMBER_ADMIT = 1, /* a new member */
    MEMBER_STATE = 2, /* sets the STATE of a member; an initial member may have no row yet */
    MEMBER_MOVE = 3,  /* sets its ADDRESS in the same way */
};

struct member_change {
    enum member_change_kind kind;
    uint64_t id, incarnation;
    enum member_state state; /* MOVE uses this, and STATE the address, only to create a missing row */
    struct cursor address;   /* borrowed */
};

/* Reads a body to its end. Errors: Q_MISMATCH, Q_CORRUPT; Q_INVALID an invalid id or address. */
[[nodiscard]] int member_changes_get(struct cursor *c, struct member_change ret_changes[MEMBER_CHANGES_MAX],
                                     unsigned *ret_count, struct error *e);
void member_changes_put(struct buf *b, const struct member_change *changes, unsigned count);

/* True if the length and the characters are valid for an address. Its syntax is not checked. */
bool member_address_ok(const struct cursor *address);

#endif

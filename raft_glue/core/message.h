/* message: encodes and decodes the messages of libraft. The sender's identity comes from the connection,
 * never from the bytes. Only raft_glue/ includes this header, because it shows <raft.h>.
 *
 * Format, version 1, little-endian: u8 version (1; any other is Q_MISMATCH), u8 type (enum
 * raft_message_type), then the type's fields in the order of <raft.h>, each integer as u64, each bool as u8
 * (0 or 1). AppendEntries ends in u32 entries, each u64 term, u8 type (enum raft_entry_type), blob payload;
 * InstallSnapshot, whose data travels elsewhere, ends in its configuration as u32 servers, each u64 id, u8
 * role, blob address. Nothing may follow.
 *
 * A decoded message has the properties that libraft takes for granted: indexes and terms are 0 together or
 * not at all, the terms of entries do not fall and do not pass the message's, configurations are well formed.
 */
#ifndef QUORATE_RAFT_GLUE_CORE_MESSAGE_H
#define QUORATE_RAFT_GLUE_CORE_MESSAGE_H

#include "base/buf.h"
#include "raft_glue/core/configuration.h"
#include "raft_glue/log/log.h"

enum {
    MESSAGE_ENTRIES_MAX = 4096,           /* in one AppendEntries; a sender splits, a receiver refuses more */
    MESSAGE_BYTES_MAX = 20 * 1024 * 1024, /* of one message */
};

/* Appends MESSAGE to B; check B for failures. The entries of an AppendEntries are those of LOG after
 * prev_log_index, or the message's own if LOG is NULL. Errors: as log_get(). */
[[nodiscard]] int message_encode(const struct raft_message *message, struct log *log, struct buf *b,
                                 struct error *e);
/* Decodes; all lengths are checked first. server_id and server_address are set to FROM and ADDRESS
 * (borrowed). Entry payloads borrow from P; the entries array and the configuration are returned: free with
 * message_close(). Errors: Q_MISMATCH, Q_CORRUPT, Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int message_decode(const void *p, size_t n, uint64_t from, const char *address,
                                 struct raft_message *ret_message, struct error *e);
/* Frees what message_decode() allocated. With GIVEN_AWAY, leaves the configuration, which has a new owner. */
void message_close(struct raft_message *message, bool given_away);

/* Messages to be sent, in this order. A zeroed struct is empty. */
struct message_list {
    struct raft_message *messages;
    unsigned n;
    size_t capacity;
    bool failed; /* true if a message was dropped for lack of memory */
};
/* Copies MESSAGE, but not what it points to. */
void message_list_add(struct message_list *l, const struct raft_message *message);
void message_list_close(struct message_list *l);

#endif

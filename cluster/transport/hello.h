/* hello: the message in which each of two nodes identifies itself at the start of a connection. handshake.h
 * authenticates it.
 *
 * Little-endian:
 *
 *   u32 magic 0x50525551 ("QURP"), u16 protocol version,
 *   16 bytes cluster id, u64 sender's node id, u64 wanted node id, u64 sender's incarnation,
 *   the sender's state: u64 boots, u32 mark, u64 term, u64 index, u64 term of that entry,
 *   the receiver's, as the sender remembers it: u64 incarnation (0: nothing), and the same five,
 *   32 bytes nonce, {u32 length, bytes} URL of the sender's HTTP port,
 *   {u32 length, bytes} address at which the sender's peers reach it
 *
 * The receiver's boots are META_SECOND_PROCESS if it is a copy that runs beside its original (rivals.h).
 *
 * Bytes 16 to 23 of the nonce are "version" and u8 the sender's command version (peer_version.h). Release
 * 0.6.0 has random bytes there.
 *
 * In a guest's hello, and in the answer to it, all fields except magic, version and nonce are zero or empty.
 *
 * Magic and version keep their place in all versions; a node that finds another version reads no further. */
#ifndef QUORATE_CLUSTER_TRANSPORT_HELLO_H
#define QUORATE_CLUSTER_TRANSPORT_HELLO_H

#include "base/buf.h"
#include "cluster/transport/peers_config.h"

enum {
    HELLO_MAGIC = 0x50525551,
    HELLO_VERSION = 3,
    HELLO_NONCE_BYTES = 32,
    HELLO_LIFE_BYTES = 8 + 4 + 3 * 8,
    HELLO_MAX = 4 + 2 + CLUSTER_ID_BYTES + 4 * 8 + 2 * HELLO_LIFE_BYTES + HELLO_NONCE_BYTES +
                2 * (4 + PEERS_ADDRESS_MAX),
};

struct hello {
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    uint64_t id, wanted;
    struct meta_peer life, seen; /* the sender's state, and the receiver's as the sender remembers it */
    uint8_t nonce[HELLO_NONCE_BYTES];
    char api_address[PEERS_ADDRESS_MAX + 1], address[PEERS_ADDRESS_MAX + 1];
};

/* True for a URL or host:port that may be sent to other nodes: printable ASCII without blanks, at most
 * PEERS_ADDRESS_MAX bytes; may be empty. */
bool hello_address_ok(const char *address, size_t n);

/* Reads an address with its length prefix. An address that fails hello_address_ok() makes IN bad. */
void hello_get_address(struct cursor *in, char ret_address[PEERS_ADDRESS_MAX + 1]);

/* True for the hello of a guest, of which only the secret is checked. */
bool hello_is_guest(const struct hello *h);

/* Writes COMMAND_VERSION into a nonce of random bytes. */
void hello_state_command_version(uint8_t nonce[HELLO_NONCE_BYTES], uint8_t command_version);
/* Returns the command version that H states, or 0. */
uint8_t hello_command_version(const struct hello *h);

/* Encodes H, whose two addresses must pass hello_address_ok(). Returns the length. */
size_t hello_write(const struct hello *h, uint8_t ret_bytes[HELLO_MAX]);
/* Decodes exactly N bytes. Errors: Q_MISMATCH (another version), Q_CORRUPT. */
[[nodiscard]] int hello_read(const void *p, size_t n, struct hello *ret_hello, struct error *e);

#endif

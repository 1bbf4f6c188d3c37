/* handshake: two nodes authenticate each other before any other frame is read.
 * It takes and gives frames; connections and timeouts are the caller's.
 *
 *     dialler                                  acceptor
 *        | HELLO {own id, the wanted id}  ------> |  version, cluster, own id checked
 *        | <--- ANSWER {own id, acceptor's MAC}   |
 *        |  the same checks, MAC, wanted, admit   |
 *        | PROOF {dialler's MAC}  --------------> |  MAC, admit
 *        | <----------------------------- WELCOME |
 *        |                                        |
 *     either, instead of its next message: REFUSED {code, text} or REMOVED {index, MAC}
 *
 * Messages are frames (frame.h) with FRAME_CONTROL; bodies, little-endian:
 *
 *   hello    hello.h
 *   HELLO    hello of the dialler
 *   ANSWER   {u32 length, hello of the acceptor}, 32 bytes MAC
 *   PROOF    32 bytes MAC
 *   WELCOME  nothing
 *   REFUSED  u16 error code, {u32 length, bytes} text
 *   REMOVED  u64 index, 32 bytes MAC: the receiver was a member and was removed by the log entry at INDEX
 *
 *   MAC = HMAC-SHA256(secret, {u32 length, role}, {u32 length, hello of the dialler},
 *                             {u32 length, hello of the acceptor}, u64 index)
 *
 * where role is "quorate acceptor", "quorate dialler" or "quorate removed", and index is 0 except in REMOVED.
 * The fresh nonces of both sides make a recorded MAC useless later, the role makes a reflected one useless at
 * once, and the MAC covers both hellos completely.
 *
 * If the other side remembers this node in a later state, this node's disk is an old copy, and it stops at
 * once (check). The other side records this node's state only after the handshake (met), so an old copy
 * cannot overwrite that memory. A second process of a living member is refused before both steps (rivals.h).
 *
 * If another node answers at the address, the dialler refuses it, but only after that node has proved the
 * secret. So the dialler learns about members that are missing in its list. A node that was away for long may
 * find no member in any other way.
 *
 * A removed member gets REMOVED only after it has proved the secret. It accepts that message only with a
 * valid MAC, because the removal is permanent.
 *
 * A GUEST is a node without a cluster that wants to join. Its hello has only magic, version and nonce, and so
 * has the answer: a peer that has proved nothing learns nothing. Both sides prove the secret; admit, check
 * and met are called only for members.
 *
 * Two secrets. While the secret of a cluster is changed, a node knows the old one and the new one. It accepts
 * a proof with either. An acceptor proves its secret first, so it cannot know which one the dialler has: it
 * begins with its first one, and when the dialler refuses that, it takes the next one at the next attempt. A
 * dialler answers with the secret that the acceptor has proved. So a node that knows only one of the secrets
 * connects after a few attempts.
 *
 * A node that finds another version in a hello reads no further, and refuses with an error that names its own
 * version.
 *
 * Every refusal is one sentence that names the expected and the received value. It is sent to the other side
 * if that side has proved the secret, or if it reveals only version, cluster, ids, or that the secrets
 * differ. Bytes that are not a handshake message get no answer.
 *
 * An encrypted connection has a binding, 32 bytes that only its two ends know. The key of its MACs is
 * HMAC-SHA256(secret, binding) instead of the secret, so a man in the middle, whose two connections have
 * different bindings, cannot pass on what either side proves.
 *
 * Where the env can encrypt, a HELLO on a plain connection is refused. It is read only to name the cause to
 * both sides: the sender runs release 0.1.0, or its TLS handshake was disturbed (HANDSHAKE_TRIED_TLS).
 *
 * Certificates. On an encrypted connection whose certificates are those of a CA, each side compares the other
 * one's (node_identity.h) with its own, for the cluster, and with the hello, for the id. A node that accepts
 * the other side's certificate ends its nonce with HANDSHAKE_ACCEPTED. If both do, the key of the MACs is
 * HMAC-SHA256("quorate certificates", binding): neither needs a secret. Else both need it, and a node that
 * demands certificates refuses those that it does not accept. An acceptor answers in any case, so that a
 * command can ask which nodes run; if it can prove nothing, its MAC is all zeros.
 *
 * Limits: any process that reaches the port can obtain an acceptor's MAC, so the secret must be random, not a
 * word. */
#ifndef QUORATE_CLUSTER_TRANSPORT_HANDSHAKE_H
#define QUORATE_CLUSTER_TRANSPORT_HANDSHAKE_H

#include "cluster/transport/frame.h"
#include "cluster/transport/hello.h"
#include "cluster/transport/peers_config.h"

enum {
    HANDSHAKE_NONCE_BYTES = HELLO_NONCE_BYTES,
    HANDSHAKE_MAC_BYTES = 32,
    HANDSHAKE_NEXT = 64,
    HANDSHAKE_READ_MAX = 1536, /* bytes that one side may send before the handshake is done */
};

/* The last 8 bytes of the nonce of a node of release 0.6.0 that dials again without TLS, because its first
 * connection was closed: "can TLS\n". After the refusal it begins with TLS again. */
constexpr uint64_t HANDSHAKE_TRIED_TLS = 0x0a534c54206e6163;

/* The last 8 bytes of the nonce of a node that accepts the other side's certificate: "cert ok\n". */
constexpr uint64_t HANDSHAKE_ACCEPTED = 0x0a6b6f2074726563;

/* Types of the control frames of a connection. */
enum handshake_type : uint8_t {
    HANDSHAKE_HELLO = 1,
    HANDSHAKE_ANSWER,
    HANDSHAKE_PROOF,
    HANDSHAKE_WELCOME,
    HANDSHAKE_REFUSED,
    HANDSHAKE_REMOVED,
    HANDSHAKE_TYPES
};

enum handshake_role { HANDSHAKE_DIALLER, HANDSHAKE_ACCEPTOR };

enum handshake_state {
    HANDSHAKE_RUNNING,
    HANDSHAKE_DONE,
    HANDSHAKE_REFUSED_HERE,
    HANDSHAKE_REFUSED_THERE, /* the other side refused */
};

/* Part of the error text with which a dialler refuses a node other than the wanted one. */
#define HANDSHAKE_MEETS_ANOTHER " there, but meets node "
/* Part of the error text with which a probe ends. */
#define HANDSHAKE_ONLY_PROBES " only checks which process answers"
/* Part of the error text with which a node of any release refuses another cluster id. */
#define HANDSHAKE_OTHER_CLUSTER " belongs to cluster "
/* Part of the error text with which a node refuses a peer whose command version is too old. */
#define HANDSHAKE_TOO_OLD " runs a release before 0.6.0"

struct handshake {
    const struct peers_self *self;
    enum handshake_role role;
    enum handshake_state state;
    enum handshake_type expected; /* the next message */
    bool silent;                  /* true if the refusal is not sent to the other side */
    uint64_t wanted;              /* dialler: the node that it wants to reach */
    uint8_t nonce[HANDSHAKE_NONCE_BYTES];
    uint8_t hello[2][HELLO_MAX]; /* by enum handshake_role */
    size_t hello_len[2];
    struct env_protection protection; /* of the connection */
    uint64_t certified;               /* node id in the other side's certificate; 0: not accepted */
    bool mutual;                      /* true if both accept the other's certificate: no secret is needed */
    bool guest;                       /* true if either side is a guest */
    bool probes;     /* set by the owner of a dialler: true if it only asks which process answers */
    bool is_probed;  /* with PROBES: true if OTHER is authenticated */
    unsigned secret; /* index of the secret that is proved */
    /* The other side's hello; id 0: none yet, or a guest's. It is authenticated only in HANDSHAKE_DONE. */
    struct hello other;
};

/* WANTED is the id that a dialler wants to reach; an acceptor ignores it. NONCE is fresh random bytes,
 * copied. SELF is kept. Allocates no memory. */
void handshake_init(struct handshake *h, const struct peers_self *self, enum handshake_role role,
                    uint64_t wanted, const uint8_t nonce[HANDSHAKE_NONCE_BYTES]);

/* Call it once, before the first message is sent or received. Without this call the connection counts as
 * plain, and as unable to encrypt. */
void handshake_protect(struct handshake *h, const struct env_protection *protection);

/* True if the connection is plain, though this node can encrypt. */
bool handshake_lacks_tls(const struct handshake *h);

/* Sets E to the refusal of member OLD by node OWN, with the remedy and REASON_OLD_MEMBER. Returns Q_MISMATCH.
 */
int handshake_explain_old(uint64_t own, uint64_t old, struct error *e);

/* Dialler: appends the first message to OUT. Failure is sticky in OUT. */
void handshake_start(struct handshake *h, struct buf *out);

/* Takes a frame while the state is HANDSHAKE_RUNNING, and appends the frames that answer it, if any, to OUT.
 * 0: the state is HANDSHAKE_RUNNING or HANDSHAKE_DONE. Otherwise it is one of the refused ones, E says why,
 * and OUT may hold a refusal to send before the connection is closed. E is not NULL. Errors: Q_MISMATCH
 * (version, cluster, ids), Q_DENIED (the secrets differ), those of admit(), Q_CORRUPT (not a message of the
 * handshake), Q_NOMEM, and any code that the other side refused with. A node that was removed gets Q_DENIED,
 * on both sides. */
[[nodiscard]] int handshake_receive(struct handshake *h, const struct frame *f, struct buf *out,
                                    struct error *e);

#endif

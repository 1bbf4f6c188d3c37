/* consensus_contact: what the transport knows about a member from which no whole message has arrived. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_CONTACT_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_CONTACT_H

#include <stdint.h>

struct consensus;

/* Reports that a part of a message of any kind has arrived from member FROM: see driver_arriving(). It
 * confirms no read. */
void consensus_arriving(struct consensus *c, uint64_t from);

#endif

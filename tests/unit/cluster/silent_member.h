/* silent_member: a member that announces no command version, and exchanges no versions of SQLite, like a
 * node of the first release. The linker puts this between the replica and
 * the receivers of those frames. The member holds all command versions back. */
#ifndef QUORATE_TESTS_UNIT_CLUSTER_SILENT_MEMBER_H
#define QUORATE_TESTS_UNIT_CLUSTER_SILENT_MEMBER_H

#include "tests/sim/group.h"

/* Call from the tune function of the cluster, for each start of NODE. */
void silent_member_tune(const struct group_node *node, struct replica_config *config, bool is_silent);
/* Call before each test. */
void silent_member_reset(void);

#endif

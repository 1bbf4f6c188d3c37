#include "tests/unit/cluster/silent_member.h"

#include <string.h>

#include "cluster/context/command_version.h"
#include "cluster/context/sqlite_versions.h"

static bool silent[GROUP_MAX + 1]; /* by id */

void silent_member_tune(const struct group_node *node, struct replica_config *config, bool is_silent)
{
    silent[node->id] = is_silent;
    if (is_silent) {
        config->versions_held_back = COMMAND_VERSION_MAX;
    }
}

void silent_member_reset(void)
{
    memset(silent, 0, sizeof silent);
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker demands these names */
typeof(command_version_received) __real_command_version_received, __wrap_command_version_received;
typeof(sqlite_versions_received) __real_sqlite_versions_received, __wrap_sqlite_versions_received;

int __wrap_command_version_received(struct member_versions *versions, uint64_t id, const uint8_t *body,
                                    size_t n, struct error *e)
{
    return silent[id] ? 0 : __real_command_version_received(versions, id, body, n, e);
}

int __wrap_sqlite_versions_received(struct sqlite_versions *v, uint64_t from, const uint8_t *body, size_t n,
                                    struct error *e)
{
    return silent[from] || silent[v->context->id] ? 0 : __real_sqlite_versions_received(v, from, body, n, e);
}
/* NOLINTEND(bugprone-reserved-identifier) */

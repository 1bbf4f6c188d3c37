#include "cluster/transport/peer_version.h"

#include "storage/command/abilities.h"

bool peer_version_is_known(const struct peer_announcement *a, const struct hello *other)
{
    return hello_command_version(other) != 0 || (a->exists && a->mark == other->life.mark);
}

bool peer_version_is_too_old(const struct peer_announcement *a, const struct hello *other)
{
    uint8_t stated = hello_command_version(other);

    return peer_version_is_known(a, other) &&
           (stated != 0 ? stated : a->command_version) < COMMAND_VERSION_MIN;
}

void peer_version_take(struct peer_announcement *a, const struct hello *other, const struct frame *f,
                       uint8_t version_frame_type)
{
    bool announces = f->type == version_frame_type && f->len == 1;

    *a = (struct peer_announcement){
        .exists = true, .mark = other->life.mark, .command_version = announces ? f->body[0] : 0};
}

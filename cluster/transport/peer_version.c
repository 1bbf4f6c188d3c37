#include "cluster/transport/peer_version.h"

#include "storage/command/abilities.h"

bool peer_version_is_known(const struct peer *m, const struct hello *other)
{
    return hello_command_version(other) != 0 ||
           (m->announcement.exists && m->announcement.mark == other->life.mark);
}

int peer_version_take(struct peer *m, const struct hello *other, const struct frame *f, struct error *e)
{
    bool announces = f->type == m->peers->config.version_frame_type && f->len == 1;

    m->announcement = (struct peer_announcement){
        .exists = true, .mark = other->life.mark, .command_version = announces ? f->body[0] : 0};
    return peer_version_refuse(m->peers, other, e);
}

int peer_version_refuse(const void *peers, const struct hello *other, struct error *e)
{
    const struct peer *m = transport_member(peers, other->id);
    uint8_t stated = hello_command_version(other);

    if (m == NULL || !peer_version_is_known(m, other) ||
        (stated != 0 ? stated : m->announcement.command_version) >= COMMAND_VERSION_MIN) {
        return 0;
    }
    return handshake_explain_old(m->peers->self.id, m->id, e);
}

#include "cluster/context/backup_roles.h"

#include "cluster/directory/members.h"

static unsigned place_of(const struct backup_roles *r, uint64_t id)
{
    unsigned i = 0;

    while (i < PEERS_MAX && r->member[i].id != id) {
        i++;
    }
    return i;
}

void backup_roles_announce(const struct backup_roles *r, struct context *c, uint64_t id)
{
    uint8_t role = r->passes ? BACKUP_ROLE_NONE : (uint8_t)c->config->backup_role;

    if (c->config->backup_role != BACKUP_ROLE_NONE) {
        context_send(c, id, PEERS_URGENT, FRAME_BACKUPS, &role, sizeof role);
    }
}

void backup_roles_pass(struct backup_roles *r, struct context *c, bool passes)
{
    if (passes == r->passes) {
        return;
    }
    r->passes = passes;
    for (unsigned i = 0; i < members_count(c->members); i++) {
        backup_roles_announce(r, c, members_at(c->members, i)->id);
    }
}

void backup_roles_forget(struct backup_roles *r, uint64_t id)
{
    unsigned i = place_of(r, id);

    if (i < PEERS_MAX) {
        r->member[i].id = 0;
    }
}

int backup_roles_received(struct backup_roles *r, uint64_t id, const uint8_t *body, size_t n, struct error *e)
{
    if (n != 1 || body[0] > BACKUP_ROLE_LEADER) {
        return error_set(e, Q_CORRUPT, "a frame of %zu bytes about backups is not understood", n);
    }
    backup_roles_forget(r, id);
    unsigned i = place_of(r, 0);
    if (i < PEERS_MAX) { /* else more members came and went than there can be at once */
        r->member[i].id = id;
        r->member[i].role = (enum backup_role)body[0];
    }
    return 0;
}

enum backup_role backup_roles_of(const struct backup_roles *r, uint64_t id)
{
    unsigned i = place_of(r, id);

    return i < PEERS_MAX ? r->member[i].role : BACKUP_ROLE_NONE;
}

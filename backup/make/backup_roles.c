#include "backup/make/backup_roles.h"

#include <stdlib.h>

#include "cluster/context/context.h"
#include "cluster/replica/replica_status.h"

struct backup_roles {
    struct replica_part part;
    struct replica *replica;
    enum backup_role own;
    bool declines;
    struct {
        uint64_t id; /* 0: the slot is free */
        enum backup_role role;
    } member[PEERS_MAX];
};

static struct backup_roles *roles_of(const struct replica_part *part)
{
    return CONTAINER_OF(part, struct backup_roles, part);
}

/* Returns PEERS_MAX if ID has no slot. */
static unsigned slot_of(const struct backup_roles *r, uint64_t id)
{
    unsigned i = 0;

    while (i < PEERS_MAX && r->member[i].id != id) {
        i++;
    }
    return i;
}

static void announce_role(struct replica_part *part, uint64_t id)
{
    const struct backup_roles *r = roles_of(part);
    uint8_t role = r->declines ? BACKUP_ROLE_NONE : (uint8_t)r->own;

    if (r->own != BACKUP_ROLE_NONE) {
        replica_send(r->replica, id, FRAME_BACKUPS, &role, sizeof role);
    }
}

/* A member that has restarted may have other options than before. */
static void forget_role(struct replica_part *part, uint64_t id)
{
    struct backup_roles *r = roles_of(part);
    unsigned i = slot_of(r, id);

    if (i < PEERS_MAX) {
        r->member[i].id = 0;
    }
}

static int on_received(struct replica_part *part, uint64_t id, const uint8_t *body, size_t n, struct error *e)
{
    struct backup_roles *r = roles_of(part);

    if (n != 1 || body[0] > BACKUP_ROLE_LEADER) {
        return error_set(e, Q_CORRUPT, "a frame of %zu bytes about backups is not understood", n);
    }
    forget_role(part, id);
    unsigned i = slot_of(r, 0);
    if (i < PEERS_MAX) { /* else more members have come and gone than can exist at once */
        r->member[i].id = id;
        r->member[i].role = (enum backup_role)body[0];
    }
    return 0;
}

static const char *check_state(const struct replica_part *part)
{
    const struct backup_roles *r = roles_of(part);

    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (r->member[i].id != 0 && slot_of(r, r->member[i].id) != i) {
            return "backup_roles: a member has one slot at most";
        }
    }
    return NULL;
}

static void on_free(struct replica_part *part)
{
    free(roles_of(part));
}

static const struct replica_part_type part_type = {
    .frame_type = FRAME_BACKUPS,
    .received = on_received,
    .connected = announce_role,
    .reconnected = forget_role,
    .check_state = check_state,
    .free = on_free,
};

int backup_roles_attach(struct replica *r, enum backup_role role, struct error *e)
{
    struct backup_roles *roles = malloc(sizeof *roles);

    if (roles == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the roles of backups");
    }
    *roles = (struct backup_roles){.part.type = &part_type, .replica = r, .own = role};
    replica_attach(r, &roles->part);
    return 0;
}

void backup_roles_decline(struct replica *r, bool declines)
{
    struct backup_roles *roles = roles_of(replica_part(r, &part_type));
    struct replica_status status;

    /* A frame may be dropped, and no node has the turn while one member has missed this one. */
    if (!declines && !roles->declines) {
        return;
    }
    roles->declines = declines;
    replica_status(r, &status);
    for (unsigned i = 0; i < status.count; i++) {
        announce_role(&roles->part, status.members[i].id);
    }
}

enum backup_role backup_roles_of(const struct replica *r, uint64_t id)
{
    const struct backup_roles *roles = roles_of(replica_part(r, &part_type));
    unsigned i = slot_of(roles, id);

    if (id == replica_id(r)) {
        return roles->own;
    }
    /* A member that cannot be heard could not decline its turn. */
    bool is_current = i < PEERS_MAX && peers_can_hear(replica_context(roles->replica)->peers, id);
    return is_current ? roles->member[i].role : BACKUP_ROLE_NONE;
}

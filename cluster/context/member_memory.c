#include "cluster/context/member_memory.h"

#include "base/crc32c.h"
#include "base/whole_file.h"
#include "raft_glue/member/consensus.h"

enum { FILE_VERSION = 1, ROW_BYTES = 16, CHECKSUM_BYTES = 4 };
enum { FILE_BYTES_MAX = 1 + MEMBER_MEMORY_TABLE_MAX + CHECKSUM_BYTES };

static const char file_name[] = "member-memory";

static uint64_t bytes_of(const struct member_memory *m, uint64_t id)
{
    unsigned i = member_slots_find(&m->slots, id);

    return i < PEERS_MAX ? m->bytes[i] : MEMBER_MEMORY_AMPLE;
}

/* Returns true if the table has changed. */
static bool set_bytes(struct member_memory *m, uint64_t id, uint64_t bytes)
{
    const struct context *c = m->context;
    const struct member *member = members_find(c->members, id); /* NULL if this node is behind */

    bytes = bytes > 0 && bytes < MEMBER_MEMORY_AMPLE ? bytes : MEMBER_MEMORY_AMPLE;
    if (id == 0 || id == c->id || (member != NULL && member->state == MEMBER_REMOVED) ||
        bytes == bytes_of(m, id)) {
        return false;
    }
    member_slots_forget(&m->slots, id);
    if (bytes == MEMBER_MEMORY_AMPLE) {
        return true;
    }
    unsigned i = member_slots_find(&m->slots, 0);
    if (i == PEERS_MAX && member != NULL) {
        i = member_slots_take(&m->slots, c->members, id);
    }
    if (i < PEERS_MAX) {
        m->slots.id[i] = id;
        m->bytes[i] = bytes;
    }
    return i < PEERS_MAX;
}

/* Takes the rows of TABLE that are lower than this node's, for members that cannot report themselves. */
static bool lower_to(struct member_memory *m, struct cursor table)
{
    const struct peers *peers = m->context->peers;
    bool has_changed = false;

    for (unsigned rows = cursor_u8(&table); rows > 0 && cursor_left(&table) >= ROW_BYTES; rows--) {
        uint64_t id = cursor_u64(&table), bytes = cursor_u64(&table);

        if (bytes > 0 && bytes < bytes_of(m, id) && (peers == NULL || !peers_connected(peers, id))) {
            has_changed = set_bytes(m, id, bytes) || has_changed;
        }
    }
    return has_changed;
}

size_t member_memory_encode(const struct member_memory *m, uint8_t ret_table[MEMBER_MEMORY_TABLE_MAX])
{
    size_t n = 1;

    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (m->slots.id[i] != 0) {
            put_le64(ret_table + n, m->slots.id[i]);
            put_le64(ret_table + n + sizeof(uint64_t), m->bytes[i]);
            n += ROW_BYTES;
        }
    }
    ret_table[0] = (uint8_t)(n / ROW_BYTES);
    return n;
}

void member_memory_skip(struct cursor *c)
{
    size_t rows = cursor_u8(c);

    cursor_bytes(c, rows * ROW_BYTES);
}

static int save_table(const struct member_memory *m, struct error *e)
{
    const struct context *c = m->context;
    uint8_t file[FILE_BYTES_MAX] = {FILE_VERSION};
    size_t n = 1 + member_memory_encode(m, file + 1);

    put_le32(file + n, crc32c(0, file, n));
    TRY(whole_file_write(c->env, c->config->dir, file_name, file, n + CHECKSUM_BYTES, e));
    return env_sync_dir(c->env, c->config->dir, e);
}

int member_memory_rewrite(const struct member_memory *m, struct error *e)
{
    uint8_t table[MEMBER_MEMORY_TABLE_MAX];

    return member_memory_encode(m, table) > 1 ? save_table(m, e) : 0;
}

bool member_memory_merge(struct member_memory *m, uint64_t from, uint64_t bytes, struct cursor table)
{
    bool has_changed = set_bytes(m, from, bytes);
    struct error e;

    has_changed = lower_to(m, table) || has_changed;
    if (has_changed || m->is_unsaved) {
        m->is_unsaved = save_table(m, &e) != 0; /* the next report tries again */
        if (m->is_unsaved && e.code != Q_NO_SPACE) {
            m->context->fatal(m->context, &e);
        }
    }
    return has_changed;
}

static bool is_intact(const struct buf *file)
{
    return file->len > CHECKSUM_BYTES && file->data[0] == FILE_VERSION &&
           get_le32(file->data + file->len - CHECKSUM_BYTES) ==
               crc32c(0, file->data, file->len - CHECKSUM_BYTES);
}

int member_memory_open(struct member_memory *m, struct context *context, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct buf file = {.max = FILE_BYTES_MAX};

    m->context = context;
    TRY(whole_file_path(context->config->dir, file_name, path, e));
    int rv = whole_file_read(context->env, path, &file, e);
    if (rv == 0 && is_intact(&file)) {
        lower_to(m, cursor_of(file.data + 1, file.len - 1 - CHECKSUM_BYTES));
    }
    buf_close(&file);
    return rv == Q_IO || rv == Q_NOMEM ? rv : 0;
}

static bool gets_entries(const struct context *c, uint64_t id)
{
    struct consensus_member members[PEERS_MAX + 1];
    unsigned count = consensus_members(c->consensus, members, PEERS_MAX + 1);

    for (unsigned i = 0; i < count; i++) {
        if (members[i].id == id) {
            return members[i].role != CONSENSUS_SPARE;
        }
    }
    return false;
}

uint64_t member_memory_least(const struct member_memory *m)
{
    const struct context *c = m->context;
    uint64_t own = c->config->memory_bytes;
    uint64_t least = own > 0 && own < MEMBER_MEMORY_AMPLE ? own : MEMBER_MEMORY_AMPLE;

    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (m->slots.id[i] != 0 && m->bytes[i] < least && gets_entries(c, m->slots.id[i])) {
            least = m->bytes[i];
        }
    }
    return least;
}

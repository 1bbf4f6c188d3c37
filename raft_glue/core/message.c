#include "raft_glue/core/message.h"

#include <stdlib.h>
#include <string.h>

#include "raft_glue/core/configuration.h"

enum { MESSAGE_VERSION = 1, FIELDS_MAX = 7, ENTRY_BYTES_MIN = 8 + 1 + 4, SERVER_BYTES_MIN = 8 + 1 + 4 };

/* One integer or bool of struct raft_message. */
struct field {
    size_t offset, size; /* SIZE 0 ends a list of fields */
    bool boolean;
};

#define FIELD(member)                                                                                        \
    {offsetof(struct raft_message, member), sizeof(((struct raft_message *)0)->member),                      \
     __builtin_types_compatible_p(typeof(((struct raft_message *)0)->member), bool)}

/* The fields of each type, for both directions. */
static const struct field schemas[][FIELDS_MAX + 1] = {
    [RAFT_APPEND_ENTRIES] = {FIELD(append_entries.version), FIELD(append_entries.term),
                             FIELD(append_entries.prev_log_index), FIELD(append_entries.prev_log_term),
                             FIELD(append_entries.leader_commit)},
    [RAFT_APPEND_ENTRIES_RESULT] = {FIELD(append_entries_result.version), FIELD(append_entries_result.term),
                                    FIELD(append_entries_result.rejected),
                                    FIELD(append_entries_result.last_log_index),
                                    FIELD(append_entries_result.features),
                                    FIELD(append_entries_result.capacity)},
    [RAFT_REQUEST_VOTE] = {FIELD(request_vote.version), FIELD(request_vote.term),
                           FIELD(request_vote.candidate_id), FIELD(request_vote.last_log_index),
                           FIELD(request_vote.last_log_term), FIELD(request_vote.disrupt_leader),
                           FIELD(request_vote.pre_vote)},
    [RAFT_REQUEST_VOTE_RESULT] = {FIELD(request_vote_result.version), FIELD(request_vote_result.term),
                                  FIELD(request_vote_result.vote_granted),
                                  FIELD(request_vote_result.pre_vote), FIELD(request_vote_result.features),
                                  FIELD(request_vote_result.capacity)},
    [RAFT_INSTALL_SNAPSHOT] = {FIELD(install_snapshot.version), FIELD(install_snapshot.term),
                               FIELD(install_snapshot.last_index), FIELD(install_snapshot.last_term),
                               FIELD(install_snapshot.conf_index)},
    [RAFT_TIMEOUT_NOW] = {FIELD(timeout_now.version), FIELD(timeout_now.term),
                          FIELD(timeout_now.last_log_index), FIELD(timeout_now.last_log_term)},
};

#undef FIELD

enum { TYPES = sizeof schemas / sizeof schemas[0] };

/* Reads the field through a variable of its own size, so that the host's byte order does not matter. */
static uint64_t field_get(const struct raft_message *m, const struct field *f)
{
    const char *at = (const char *)m + f->offset;
    uint8_t u8;
    uint16_t u16;
    uint64_t u64;

    switch (f->size) {
    case sizeof u8: memcpy(&u8, at, sizeof u8); return u8;
    case sizeof u16: memcpy(&u16, at, sizeof u16); return u16;
    default: memcpy(&u64, at, sizeof u64); return u64;
    }
}

/* Returns false if the value does not fit into the field. */
static bool field_set(struct raft_message *m, const struct field *f, uint64_t value)
{
    char *at = (char *)m + f->offset;
    uint8_t u8 = (uint8_t)value;
    uint16_t u16 = (uint16_t)value;

    switch (f->size) {
    case sizeof u8: memcpy(at, &u8, sizeof u8); return value == u8;
    case sizeof u16: memcpy(at, &u16, sizeof u16); return value == u16;
    default: memcpy(at, &value, sizeof value); return true;
    }
}

static void encode_configuration(const struct raft_configuration *c, struct buf *b)
{
    buf_put_u32(b, c->n);
    for (unsigned i = 0; i < c->n; i++) {
        buf_put_u64(b, c->servers[i].id);
        buf_put_u8(b, (uint8_t)c->servers[i].role);
        buf_put_blob(b, c->servers[i].address, strlen(c->servers[i].address));
    }
}

static void encode_fields(const struct raft_message *message, struct buf *b)
{
    buf_put_u8(b, MESSAGE_VERSION);
    buf_put_u8(b, (uint8_t)message->type);
    for (const struct field *field = schemas[message->type]; field->size > 0; field++) {
        uint64_t value = field_get(message, field);
        if (field->boolean) {
            buf_put_u8(b, (uint8_t)value);
        } else {
            buf_put_u64(b, value);
        }
    }
}

static int encode_entries(const struct raft_append_entries *ae, struct log *log, struct buf *b,
                          struct error *e)
{
    if (ae->n_entries > MESSAGE_ENTRIES_MAX) {
        b->failed = Q_TOO_BIG;
        return 0;
    }
    buf_put_u32(b, ae->n_entries);
    for (unsigned i = 0; i < ae->n_entries; i++) {
        struct log_entry entry;
        if (log != NULL) {
            TRY(log_get(log, ae->prev_log_index + i + 1, &entry, e));
        } else {
            const struct raft_entry *given = &ae->entries[i];
            entry = (struct log_entry){.term = given->term,
                                       .type = (enum log_entry_type)given->type,
                                       .data = given->buf.base,
                                       .len = (uint32_t)given->buf.len};
        }
        buf_put_u64(b, entry.term);
        buf_put_u8(b, entry.type);
        buf_put_blob(b, entry.data, entry.len);
    }
    return 0;
}

int message_encode(const struct raft_message *message, struct log *log, struct buf *b, struct error *e)
{
    encode_fields(message, b);
    if (message->type == RAFT_INSTALL_SNAPSHOT) {
        encode_configuration(&message->install_snapshot.conf, b);
    }
    return message->type == RAFT_APPEND_ENTRIES ? encode_entries(&message->append_entries, log, b, e) : 0;
}

static int decode_fields(struct cursor *c, struct raft_message *m, struct error *e)
{
    const struct field *first = schemas[m->type];

    for (const struct field *field = first; field->size > 0; field++) {
        uint64_t value = field->boolean ? cursor_u8(c) : cursor_u64(c);
        if (!field_set(m, field, value) || (field->boolean && value > 1)) {
            return error_set(e, Q_CORRUPT, "message: type %d: field %td is out of range", (int)m->type,
                             field - first);
        }
    }
    return c->bad ? error_set(e, Q_CORRUPT, "message: type %d: cut short", (int)m->type) : 0;
}

static int check_configuration_entry(const struct raft_entry *entry, struct error *e)
{
    struct raft_configuration c;

    if (configuration_decode(entry->buf.base, entry->buf.len, &c, e) != 0) {
        return error_wrap(e, "message: configuration entry");
    }
    raft_configuration_close(&c);
    return 0;
}

static int decode_entry(struct cursor *c, uint64_t term_min, uint64_t term_max, struct raft_entry *ret_entry,
                        struct error *e)
{
    uint64_t term = cursor_u64(c);
    uint8_t type = cursor_u8(c);
    struct cursor payload = cursor_blob(c);

    if (c->bad) {
        return error_set(e, Q_CORRUPT, "message: entries cut short");
    }
    if (type < RAFT_COMMAND || type > RAFT_CHANGE) {
        return error_set(e, Q_CORRUPT, "message: entry of unknown type %u", type);
    }
    if (term == 0 || term < term_min || term > term_max) {
        return error_set(e, Q_CORRUPT, "message: entry of term %llu between terms %llu and %llu",
                         (unsigned long long)term, (unsigned long long)term_min,
                         (unsigned long long)term_max);
    }
    *ret_entry = (struct raft_entry){
        .term = term,
        .type = (enum raft_entry_type)type,
        .buf = {.base = (void *)(uintptr_t)payload.p, .len = cursor_left(&payload)},
    };
    return type == RAFT_CHANGE ? check_configuration_entry(ret_entry, e) : 0;
}

static int decode_entries(struct cursor *c, struct raft_append_entries *ae, struct error *e)
{
    uint32_t n = cursor_u32(c);
    uint64_t term_min = ae->prev_log_term;

    if (n > MESSAGE_ENTRIES_MAX) {
        return error_set(e, Q_TOO_BIG, "message: %u entries, the limit is %d", n, MESSAGE_ENTRIES_MAX);
    }
    if (c->bad || n > cursor_left(c) / ENTRY_BYTES_MIN || n > UINT64_MAX - ae->prev_log_index) {
        return error_set(e, Q_CORRUPT, "message: %u entries do not fit", n);
    }
    if (ae->term == 0 || (ae->prev_log_index == 0) != (ae->prev_log_term == 0) ||
        ae->prev_log_term > ae->term) {
        return error_set(e, Q_CORRUPT, "message: impossible previous index and term");
    }
    if (n == 0) {
        return 0;
    }
    ae->entries = calloc(n, sizeof *ae->entries);
    if (ae->entries == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for %u entries", n);
    }
    for (; ae->n_entries < n; ae->n_entries++) {
        struct raft_entry *entry = &ae->entries[ae->n_entries];
        TRY(decode_entry(c, term_min, ae->term, entry, e));
        term_min = entry->term;
    }
    return 0;
}

static int decode_configuration(struct cursor *c, struct raft_install_snapshot *is, struct error *e)
{
    uint32_t n = cursor_u32(c);

    if (n > CONFIGURATION_SERVERS_MAX) {
        return error_set(e, Q_TOO_BIG, "message: %u servers, the limit is %d", n, CONFIGURATION_SERVERS_MAX);
    }
    if (c->bad || n == 0 || n > cursor_left(c) / SERVER_BYTES_MIN) {
        return error_set(e, Q_CORRUPT, "message: %u servers do not fit", n);
    }
    if (is->last_index == 0 || is->last_index > INT64_MAX || is->last_term == 0 || is->last_term > is->term ||
        is->conf_index == 0 || is->conf_index > is->last_index) {
        return error_set(e, Q_CORRUPT, "message: impossible snapshot");
    }
    for (uint32_t i = 0; i < n; i++) {
        uint64_t id = cursor_u64(c);
        uint8_t role = cursor_u8(c);
        struct cursor address = cursor_blob(c);
        if (c->bad) {
            return error_set(e, Q_CORRUPT, "message: servers cut short");
        }
        TRY(configuration_add(&is->conf, id, address.p, cursor_left(&address), role, e));
    }
    return 0;
}

static int decode_message(struct cursor *c, struct raft_message *m, struct error *e)
{
    uint8_t version = cursor_u8(c);
    uint8_t type = cursor_u8(c);

    if (c->bad) {
        return error_set(e, Q_CORRUPT, "message: cut short");
    }
    if (version != MESSAGE_VERSION) {
        return error_set(e, Q_MISMATCH, "message: unknown version %u", version);
    }
    if (type >= TYPES || schemas[type][0].size == 0) {
        return error_set(e, Q_CORRUPT, "message: unknown type %u", type);
    }
    m->type = (enum raft_message_type)type;
    TRY(decode_fields(c, m, e));
    if (type == RAFT_APPEND_ENTRIES) {
        TRY(decode_entries(c, &m->append_entries, e));
    } else if (type == RAFT_INSTALL_SNAPSHOT) {
        TRY(decode_configuration(c, &m->install_snapshot, e));
    }
    if (cursor_left(c) > 0) {
        return error_set(e, Q_CORRUPT, "message: %zu bytes too many", cursor_left(c));
    }
    return 0;
}

int message_decode(const void *p, size_t n, uint64_t from, const char *address,
                   struct raft_message *ret_message, struct error *e)
{
    struct cursor c = cursor_of(p, n);
    struct raft_message m;
    struct error why;

    if (n > MESSAGE_BYTES_MAX) {
        return error_set(e, Q_TOO_BIG, "message: %zu bytes, the limit is %d", n, MESSAGE_BYTES_MAX);
    }
    memset(&m, 0, sizeof m);
    m.server_id = from;
    m.server_address = address;
    if (decode_message(&c, &m, &why) != 0) {
        message_close(&m, false);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): message_close() has freed the entries */
        return error_copy(e, &why);
    }
    *ret_message = m;
    return 0;
}

void message_close(struct raft_message *message, bool given_away)
{
    if (message->type == RAFT_APPEND_ENTRIES) {
        free(message->append_entries.entries);
        message->append_entries.entries = NULL;
    } else if (message->type == RAFT_INSTALL_SNAPSHOT && !given_away) {
        raft_configuration_close(&message->install_snapshot.conf);
        raft_configuration_init(&message->install_snapshot.conf);
    }
}

void message_list_add(struct message_list *l, const struct raft_message *message)
{
    if (!array_grow(&l->messages, l->n, &l->capacity, sizeof *message)) {
        l->failed = true;
        return;
    }
    l->messages[l->n++] = *message;
}

void message_list_close(struct message_list *l)
{
    free(l->messages);
    *l = (struct message_list){.n = 0};
}

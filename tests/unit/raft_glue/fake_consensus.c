#include "tests/unit/raft_glue/fake_consensus.h"

#include "tests/unit/test.h"

void fake_init(struct consensus *c)
{
    memset(c, 0, sizeof *c);
    c->status = (struct consensus_status){
        .role = CONSENSUS_LEADER, .leads = true, .term = 2, .entry_max = FAKE_ENTRY_MAX};
    c->parts.files = &c->files;
    c->files.log = (struct log *)c;
}

void fake_append(struct consensus *c, uint64_t term, enum log_entry_type type, const void *p, uint32_t len)
{
    struct fake_entry *entry = &c->entries[c->last];
    assert_in_range(c->last, 0, FAKE_ENTRIES - 1);
    *entry = (struct fake_entry){.term = term, .type = type, .data = malloc(len ? len : 1), .len = len};
    memcpy(entry->data, p, len);
    c->last++;
}

void fake_truncate(struct consensus *c, uint64_t index)
{
    while (c->last >= index) {
        c->last--;
        free(c->entries[c->last].data);
    }
}

void fake_close(struct consensus *c)
{
    fake_truncate(c, 1);
}

const struct consensus_status *consensus_status(const struct consensus *c)
{
    return &c->status;
}

const struct consensus_parts *consensus_parts(const struct consensus *c)
{
    return &c->parts;
}

uint64_t log_last(const struct log *l)
{
    return ((const struct consensus *)l)->last;
}

uint64_t consensus_floor(const struct consensus *c)
{
    return c->floor;
}

int consensus_submit(struct consensus *c, enum log_entry_type type, const void *p, uint32_t len,
                     struct error *e)
{
    if (c->refusal.code != Q_OK) {
        return error_set(e, c->refusal.code, "%s", c->refusal.text);
    }
    fake_append(c, c->status.term, type, p, len);
    return 0;
}

int log_get(struct log *l, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    const struct consensus *c = (struct consensus *)l;
    const struct fake_entry *entry = &c->entries[index - 1];
    assert_in_range(index, 1, c->last);
    if (index == c->damaged) {
        return error_set(e, Q_CORRUPT, "a record is damaged");
    }
    *ret_entry = (struct log_entry){
        .index = index, .term = entry->term, .type = entry->type, .data = entry->data, .len = entry->len};
    return 0;
}

#include "raft_glue/log/log_scan.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Groups and records of one segment, whether they belong to the log or not */

/* A group with a whole header. If its segment has lost its salt, the header's hash cannot be verified. */
struct found_group {
    struct format_group head;
    uint64_t chain; /* the chain after the header */
    const uint8_t *bytes;
    struct segment *segment;
    uint64_t offset;
    bool is_verified;
};

/* An iterator over the records of a group. */
struct records {
    const struct found_group *found;
    uint32_t at;           /* number of records that were read */
    uint64_t offset;       /* of the next one, in the segment */
    uint64_t chain;        /* the chain after those records */
    bool is_chain_unknown; /* true if the next record was found by a search */
};

/* Ordered from best to worst. */
enum record_state {
    RECORD_END,
    RECORD_GOOD, /* checksums are good, and the chain is that of the records before */
    /* The payload is damaged. The header is part of the chain, so it is right if the chain after all records
     * is. */
    RECORD_BAD,
    RECORD_LOST, /* the header is damaged; the later records of the group are unknown too */
};

/* Reads S into the buffer, which holds one segment at a time. Bytes that the file lacks read as zeros. */
static int load_segment(struct log_scan *r, struct segment *s, struct error *e)
{
    size_t n = 0;
    if (r->loaded == s) {
        return 0;
    }
    r->loaded = NULL;
    if (s->head.bytes > 0) {
        if (r->bytes == NULL && (r->bytes = segment_memory(r->largest)) == NULL) {
            return error_set(e, Q_NOMEM, "out of memory to read a segment of %" PRIu64 " bytes",
                             s->head.bytes);
        }
        TRY(env_read(r->env, s->file, 0, r->bytes, s->head.bytes, &n, e));
        memset(r->bytes + n, 0, s->head.bytes - n);
    }
    r->loaded = s;
    return 0;
}

/* True if there is a group's header at OFFSET of the loaded segment. */
static bool group_at(const struct log_scan *r, uint64_t offset, struct found_group *ret_found)
{
    struct segment *s = r->loaded;

    assert(s != NULL);
    struct found_group found = {.segment = s, .offset = offset, .is_verified = !s->damaged};
    if (offset >= s->head.bytes) {
        return false;
    }
    found.bytes = r->bytes + offset;
    if (!format_group_get(found.bytes, s->head.bytes - offset, s->damaged ? NULL : &s->head.salt, &found.head,
                          &found.chain)) {
        return false;
    }
    *ret_found = found;
    return true;
}

static struct records records_of(const struct found_group *found)
{
    return (struct records){
        .found = found, .offset = found->offset + FORMAT_GROUP_BYTES, .chain = found->chain};
}

/* Reads the next record. Fills RET_ENTRY, which borrows from the segment, for GOOD and BAD. Fills RET_OFFSET,
 * the record's offset in its segment, except for END. The iterator does not advance after LOST or END. */
static enum record_state next_record(struct records *records, struct log_entry *ret_entry,
                                     uint64_t *ret_offset)
{
    const struct found_group *found = records->found;
    uint64_t at = records->offset - found->offset, stored_chain;
    struct log_entry entry;
    if (records->at == found->head.records) {
        return RECORD_END;
    }
    *ret_offset = records->offset;
    enum format_record_state state =
        format_record_get(found->bytes + at, found->head.bytes - at, &entry, &stored_chain);
    if (state == FORMAT_RECORD_LOST || entry.index != found->head.first + records->at ||
        (state == FORMAT_RECORD_GOOD && !records->is_chain_unknown &&
         format_record_chain(&entry, records->chain) != stored_chain)) {
        return RECORD_LOST;
    }
    records->is_chain_unknown = false;
    records->at++;
    records->offset += FORMAT_RECORD_BYTES + entry.len;
    records->chain = stored_chain;
    *ret_entry = entry;
    return state == FORMAT_RECORD_GOOD ? RECORD_GOOD : RECORD_BAD;
}

/* Reads records until one is worse than WORST. Returns true if none is. */
static bool walk(struct records *records, enum record_state worst)
{
    struct log_entry entry;
    uint64_t offset;
    enum record_state state;
    do {
        state = next_record(records, &entry, &offset);
    } while (state != RECORD_END && state <= worst);
    return state == RECORD_END;
}

/* True if the remaining records lead to CHAIN. The headers of BAD records are then right. */
static bool records_lead_to(struct records records, uint64_t chain)
{
    return walk(&records, RECORD_BAD) && records.chain == chain;
}

/* Skips the damage at the current position, up to the next record from which the records lead to CHAIN.
 * Returns false if there is none. A client cannot imitate a record with its payload: it would have to know
 * the chain from which the following record was computed. */
static bool find_record(struct records *records, uint64_t chain)
{
    const struct found_group *found = records->found;
    uint64_t end = found->offset + found->head.bytes;
    for (uint64_t offset = records->offset + 1; offset + FORMAT_RECORD_BYTES <= end; offset++) {
        struct log_entry entry;
        uint64_t stored_chain;
        const uint8_t *p = found->bytes + (offset - found->offset);
        if (format_record_get(p, end - offset, &entry, &stored_chain) != FORMAT_RECORD_GOOD ||
            entry.index <= found->head.first + records->at ||
            entry.index >= found->head.first + found->head.records) {
            continue;
        }
        struct records following = {
            .found = found,
            .at = (uint32_t)(entry.index - found->head.first) + 1,
            .offset = offset + FORMAT_RECORD_BYTES + entry.len,
            .chain = stored_chain,
        };
        if (records_lead_to(following, chain)) {
            records->at = following.at - 1;
            records->offset = offset;
            records->is_chain_unknown = true;
            return true;
        }
    }
    return false;
}

/* Groups that belong to the log */

static void report_damage(struct log_scan *r, const struct segment *s, uint64_t offset, const char *what)
{
    char path[SEGMENT_PATH_MAX];
    struct error e;
    r->damaged = true;
    segment_path(r->dir, s->head.sequence, path);
    error_set(&e, Q_CORRUPT, "%s: offset %" PRIu64 ": %s", path, offset, what);
    r->damage(r->ctx, &e);
}

static struct segment *segment_after(const struct log_scan *r, const struct segment *s)
{
    return s->link.next == r->segments ? NULL : CONTAINER_OF(s->link.next, struct segment, link);
}

/* True if FOUND continues the groups that were read so far. */
static bool is_next(const struct log_scan *r, const struct found_group *found)
{
    return found->head.number == r->at.number + 1 && found->head.chain == r->at.chain;
}

/* True if the entry at INDEX has TERM, or its term is lost. */
static bool may_have_term(const struct log_table *t, uint64_t index, uint64_t term)
{
    const struct log_slot *slot = log_table_at(t, index);
    return log_table_term(t, index) == term || (slot != NULL && slot->type == LOG_LOST && slot->term == 0);
}

/* Sets the term of a lost entry, if that term is unknown. */
static void learn_term(struct log_table *t, uint64_t index, uint64_t term)
{
    struct log_slot *slot = log_table_at(t, index);
    if (slot != NULL && slot->type == LOG_LOST && slot->term == 0) {
        slot->term = term;
    }
}

/* True if the next group is known to have been durable. Such a group is never cut off. Otherwise:
 * 1. The leader and this node have entry 42 durably, and its write is acknowledged.
 * 2. The entry is damaged here. The next start takes it for a torn tail, and cuts it off.
 * 3. This node votes for the third node, which lacks entry 42, and the write is lost. */
static bool next_was_durable(const struct log_scan *r)
{
    const struct log_table *t = r->table;
    bool known = r->known_index < t->first || may_have_term(t, r->known_index, r->known_term);
    return r->durable > r->at.number || !known;
}

/* True if the group continues or truncates the entries in the table. The log never wrote any other group. */
static bool fits_table(const struct log_scan *r, const struct format_group *head)
{
    const struct log_table *t = r->table;
    return head->first > 0 && head->first <= t->last + 1 &&
           (head->first < t->first || may_have_term(t, head->first - 1, head->before_term));
}

static int push_lost_below(struct log_table *t, uint64_t index, struct error *e)
{
    while (t->last + 1 < index) {
        TRY(log_table_push_lost(t, 0, e));
    }
    return 0;
}

/* Makes the table end with entry INDEX of TERM. Entries that it lacks up to there become a hole. */
static int continue_table_at(struct log_scan *r, uint64_t index, uint64_t term, struct error *e)
{
    struct log_table *t = r->table;
    uint64_t from = t->last + 1;
    if (index + 1 < t->first || (index + 1 == t->first && t->before_term != term)) {
        log_table_restart(t, index + 1, term);
        return 0;
    }
    if (index <= t->last) {
        const struct log_slot *slot = log_table_at(t, index);
        bool same = log_table_term(t, index) == term && (slot == NULL || slot->type != LOG_LOST);
        log_table_truncate(t, index + 1);
        if (same) {
            return 0; /* the lost groups were replaced since, or they ended here */
        }
        log_table_truncate(t, index);
        from = index;
    }
    TRY(push_lost_below(t, index, e));
    if (t->last < index) {
        TRY(log_table_push_lost(t, term, e));
    }
    log_table_at(t, from)->detached = from > t->first; /* entries before the log are committed */
    return 0;
}

/* Adds the records of the next group to the table: entries, or holes for damaged ones. */
static int take_records(struct log_scan *r, const struct found_group *found, const uint64_t *end_chain,
                        struct error *e)
{
    struct log_table *t = r->table;
    struct records records = records_of(found), before = records;
    struct log_entry entry;
    uint64_t offset;
    enum record_state state;
    for (; (state = next_record(&records, &entry, &offset)) != RECORD_END; before = records) {
        if (state == RECORD_GOOD) {
            TRY(log_table_push(t, &entry, e));
            struct log_slot *slot = log_table_at(t, entry.index);
            if (slot != NULL) {
                slot->segment = found->segment;
                slot->offset = offset;
            }
            continue;
        }
        char what[64];
        snprintf(what, sizeof what, "the record of index %" PRIu64 " is damaged", t->last + 1);
        report_damage(r, found->segment, offset, what);
        if (state == RECORD_BAD && end_chain != NULL && records_lead_to(records, *end_chain)) {
            TRY(log_table_push_lost(t, entry.term, e));
            continue;
        }
        records = before;
        if (end_chain == NULL || !find_record(&records, *end_chain)) {
            break;
        }
        TRY(push_lost_below(t, found->head.first + records.at, e));
    }
    return push_lost_below(t, found->head.first + found->head.records, e);
}

/* Adds the next group to the table. If KNOWN, CHAIN is the chain after its last record. */
static int take_group(struct log_scan *r, const struct found_group *found, bool known, uint64_t chain,
                      struct error *e)
{
    const struct format_group *head = &found->head;
    struct log_table *t = r->table;
    struct segment *s = found->segment;
    if (head->first < t->first) {
        log_table_restart(t, head->first, head->before_term);
    } else {
        log_table_truncate(t, head->first);
        learn_term(t, head->first - 1, head->before_term);
    }
    TRY(take_records(r, found, known ? &chain : NULL, e));
    log_table_evict(t, r->cache_bytes, t->last);
    s->last_number = head->number;
    s->last_index = t->last > s->last_index ? t->last : s->last_index;
    r->end = s;
    if (head->number == r->mark->number && r->mark->index == t->last) {
        learn_term(t, t->last, r->mark->term);
    }
    r->at = (struct format_mark){
        .cluster = s->head.cluster,
        .number = head->number,
        .chain = chain,
        .index = t->last,
        .term = log_table_term(t, t->last),
        .sequence = s->head.sequence,
        .end = found->offset + head->bytes,
    };
    return 0;
}

/* True if the readable records of a group lead to CHAIN. */
static bool group_leads_to(const struct found_group *found, uint64_t chain)
{
    struct records records = records_of(found);
    return walk(&records, RECORD_BAD) ? records.chain == chain : find_record(&records, chain);
}

/* Finds the chain after a group that has lost records, in the next group or the mark. */
static int find_chain_after(struct log_scan *r, const struct found_group *found, uint64_t *ret_chain,
                            bool *ret_known, struct error *e)
{
    uint64_t end = found->offset + found->head.bytes, number = found->head.number;
    struct segment *s = found->segment, *after = segment_after(r, s);
    struct found_group next;
    bool known = group_at(r, end, &next) && next.head.number == number + 1;
    if (!known && after != NULL && after->head.sequence == s->head.sequence + 1) {
        TRY(load_segment(r, after, e));
        known = group_at(r, ENV_BLOCK, &next) && next.head.number == number + 1;
        TRY(load_segment(r, s, e));
        /* That group may be left from a write that never counted, unless its durable field or its chain shows
         * that it follows FOUND. */
        known = known && (next.head.durable == number || group_leads_to(found, next.head.chain));
    }
    if (known) {
        *ret_chain = next.head.chain;
    } else if (number == r->mark->number) {
        *ret_chain = r->mark->chain;
        known = true;
    }
    *ret_known = known;
    return 0;
}

/* True if FOUND is credible as a group. In a segment without salt it must have records, and all of them must
 * continue the chain of its header. */
static bool is_consistent(const struct found_group *found)
{
    struct records records = records_of(found);
    return found->is_verified || (found->head.records > 0 && walk(&records, RECORD_GOOD));
}

/* The position before a group, according to its header. */
static struct format_mark before_group(const struct found_group *found)
{
    return (struct format_mark){
        .cluster = found->segment->head.cluster,
        .number = found->head.number - 1,
        .chain = found->head.chain,
        .index = found->head.first - 1,
        .term = found->head.before_term,
        .sequence = found->segment->head.sequence,
        .end = found->offset,
    };
}

/* Sets r->at, r->end and the table to the start of the log. Reads the first group only if neither the
 * segment's header nor the mark has that position. */
static int find_start(struct log_scan *r, struct error *e)
{
    struct segment *s = CONTAINER_OF(r->segments->next, struct segment, link);
    const struct format_segment *head = &s->head;
    struct found_group found;
    r->at = (struct format_mark){.cluster = head->cluster, .sequence = head->sequence, .end = ENV_BLOCK};
    r->end = s;
    if (head->begins) {
        r->at.number = s->last_number = head->number - 1;
        r->at.chain = head->chain;
        r->at.index = head->first - 1;
        r->at.term = head->before_term;
    } else if (r->mark->sequence < head->sequence ||
               (r->mark->sequence == head->sequence && r->mark->end == ENV_BLOCK)) {
        r->at = *r->mark;
        r->at.sequence = head->sequence;
        r->at.end = ENV_BLOCK;
    } else {
        TRY(load_segment(r, s, e));
        if (!group_at(r, ENV_BLOCK, &found) || found.head.first == 0 || !is_consistent(&found)) {
            /* The start is lost with this group. The log is needed from the end of the snapshot on. */
            r->at.index = r->table->first - 1;
            r->at.term = r->table->before_term;
            return 0;
        }
        r->at = before_group(&found);
    }
    if (r->at.index >= r->table->first) {
        char what[128];
        snprintf(what, sizeof what, "the entries %" PRIu64 " to %" PRIu64 " before this segment are missing",
                 r->table->first, r->at.index);
        report_damage(r, s, 0, what);
        return continue_table_at(r, r->at.index, r->at.term, e);
    }
    log_table_restart(r->table, r->at.index + 1, r->at.term);
    return 0;
}

/* Looks for the next group at OFFSET of S. An incomplete group is torn, unless it is known to have been
 * durable. */
static int try_next_group(struct log_scan *r, struct segment *s, uint64_t offset, bool *ret_taken,
                          struct error *e)
{
    struct found_group found;
    *ret_taken = false;
    TRY(load_segment(r, s, e));
    if (!group_at(r, offset, &found) || !is_next(r, &found) || !is_consistent(&found)) {
        return 0;
    }
    struct records records = records_of(&found);
    bool whole = walk(&records, RECORD_GOOD), known = whole;
    uint64_t chain = whole ? records.chain : 0;
    *ret_taken = fits_table(r, &found.head) && (whole || next_was_durable(r));
    if (!*ret_taken) {
        assert(r->n_torn < sizeof r->torn / sizeof r->torn[0]);
        r->torn[r->n_torn++] = (struct log_torn){.segment = s, .offset = offset};
        return 0;
    }
    if (!whole) {
        TRY(find_chain_after(r, &found, &chain, &known, e));
    }
    return take_group(r, &found, known, chain, e);
}

/* Reads groups until the next one is neither after the last one nor at the start of the next segment. */
static int read_groups(struct log_scan *r, struct error *e)
{
    bool taken;
    do {
        struct segment *s = r->end, *next = segment_after(r, s);
        r->n_torn = 0;
        TRY(try_next_group(r, s, r->at.end, &taken, e));
        if (!taken && next != NULL) {
            TRY(try_next_group(r, next, ENV_BLOCK, &taken, e));
        }
    } while (taken);
    return 0;
}

/* Reads the group headers after the end. Their durable fields show how far the log was durable. */
static int read_claims(struct log_scan *r, struct error *e)
{
    uint64_t offset = r->at.end;
    for (struct segment *s = r->end; s != NULL; s = segment_after(r, s), offset = ENV_BLOCK) {
        TRY(load_segment(r, s, e));
        for (; offset < s->head.bytes; offset += ENV_BLOCK) {
            struct found_group found;
            if (group_at(r, offset, &found) && found.is_verified) {
                if (found.head.durable > r->durable) {
                    r->durable = found.head.durable;
                    r->claim = found.head;
                }
                r->torn_bytes += found.head.number > r->at.number ? found.head.bytes : 0;
            }
        }
    }
    return 0;
}

/* Reports the position of the next group, which was durable and is lost. */
static void report_lost_group(struct log_scan *r)
{
    struct segment *s = r->end, *next = segment_after(r, s);
    uint64_t offset = r->at.end;
    char what[128];
    if (offset == s->head.bytes && next != NULL) {
        s = next;
        offset = ENV_BLOCK;
    }
    snprintf(what, sizeof what,
             "the record of index %" PRIu64 " is damaged, and it was durable (group %" PRIu64 ")",
             r->table->last + 1, r->at.number + 1);
    report_damage(r, s, offset, what);
}

/* If the entries on both sides of a hole have the same term, the leader of that term had them all. So the
 * lost entries have that term too, and the hole is not detached. */
static void learn_from_neighbours(struct log_table *t)
{
    for (uint64_t from = t->first, to; t->lost > 0 && from <= t->last; from = to + 1) {
        to = from;
        if (log_table_at(t, from)->type != LOG_LOST) {
            continue;
        }
        while (to < t->last && log_table_at(t, to)->term == 0 && log_table_at(t, to + 1)->type == LOG_LOST) {
            to++;
        }
        uint64_t term = from == 1 ? 1 : log_table_term(t, from - 1); /* the first term is 1 */
        uint64_t above = log_table_term(t, to) != 0 ? log_table_term(t, to) : log_table_term(t, to + 1);
        if (term == 0 || term != above) {
            continue;
        }
        for (uint64_t i = from; i <= to; i++) {
            log_table_at(t, i)->term = term;
            log_table_at(t, i)->detached = false;
        }
    }
}

static_assert(LOG_WRITES_MAX == 2, "of groups in flight, all but the first may stay behind a cut");

/* Sets *RET_COUNTED if FOUND is known to have been part of the log: see resync(). */
static int check_group_counted(struct log_scan *r, const struct found_group *found, bool *ret_counted,
                               struct error *e)
{
    struct segment *s = found->segment, *after = segment_after(r, s);
    struct found_group next;
    uint64_t end = found->offset + found->head.bytes;
    *ret_counted = found->head.number == found->head.durable + 1 ||
                   (found->head.number == r->mark->number && s->head.sequence == r->mark->sequence &&
                    end == r->mark->end);
    for (uint64_t offset = end; !*ret_counted && offset < s->head.bytes; offset += ENV_BLOCK) {
        *ret_counted =
            group_at(r, offset, &next) && next.is_verified && next.head.number > found->head.number;
    }
    struct records records = records_of(found);
    if (!*ret_counted && after != NULL && walk(&records, RECORD_BAD)) {
        TRY(load_segment(r, after, e)); /* overwrites the bytes that FOUND points to */
        *ret_counted = group_at(r, ENV_BLOCK, &next) && next.head.number == found->head.number + 1 &&
                       next.head.chain == records.chain;
        TRY(load_segment(r, s, e));
    }
    return 0;
}

static int continue_before(struct log_scan *r, const struct found_group *found, struct error *e)
{
    r->at = before_group(found);
    r->end = found->segment;
    return continue_table_at(r, r->at.index, r->at.term, e);
}

static int continue_at_mark(struct log_scan *r, struct error *e)
{
    r->at = *r->mark;
    /* Find the last segment up to the mark's. If it is an earlier one, nothing in it is left to read. */
    LIST_EACH (r->segments, item) {
        struct segment *s = CONTAINER_OF(item, struct segment, link);
        if (s->head.sequence <= r->mark->sequence) {
            r->end = s;
        }
    }
    r->at.end = r->end->head.sequence == r->mark->sequence ? r->mark->end : r->end->head.bytes;
    return continue_table_at(r, r->at.index, r->at.term, e);
}

static bool is_after_mark(const struct log_scan *r, const struct segment *s, uint64_t offset)
{
    return r->mark->number > r->at.number &&
           (s->head.sequence > r->mark->sequence ||
            (s->head.sequence == r->mark->sequence && offset >= r->mark->end));
}

/* The next group of R is lost, and it was durable. Sets `at` and `end` to the position before the next group
 * that is known to be part of this log, or to the mark, whichever comes first. Errors: Q_IO, Q_NOMEM.
 *
 * After a position where the log was once cut, there may be a group that never counted: it was written at the
 * same time as a group that tore. It has a good header, and its number was used again. Such a group
 *   - was made while the previous group was not durable (its durable field shows that),
 *   - has no neighbour that its chain leads to: the previous group was overwritten with zeros, and at most
 *     LOG_WRITES_MAX are in flight,
 *   - is the last in its segment: the log continued before it, and would have overwritten it otherwise.
 * A group counts if one of these three statements is false for it. */
static int resync(struct log_scan *r, struct error *e)
{
    struct found_group found, last = {0};
    bool good = false, claimed = false;
    uint64_t offset = r->at.end;
    for (struct segment *s = r->end; s != NULL; s = segment_after(r, s), offset = ENV_BLOCK) {
        TRY(load_segment(r, s, e));
        for (; offset < s->head.bytes; offset += ENV_BLOCK) {
            if (is_after_mark(r, s, offset)) {
                return continue_at_mark(r, e);
            }
            if (!group_at(r, offset, &found) || !found.is_verified || found.head.number <= r->at.number + 1 ||
                found.head.first == 0) {
                continue;
            }
            TRY(check_group_counted(r, &found, &good, e));
            if (good) {
                return continue_before(r, &found, e);
            }
            if (found.head.durable == r->durable) {
                last = found;
                claimed = true;
            }
        }
    }
    if (r->mark->number > r->at.number) {
        return continue_at_mark(r, e);
    }
    if (r->durable <= r->at.number) {
        return continue_table_at(r, r->known_index, r->known_term, e);
    }
    /* Use the header that showed the loss, whether its group counted or not: it also shows where the log
     * ended at that time. The loop has not found it if it was written to a wrong place, before this
     * position. */
    if (claimed) {
        return continue_before(r, &last, e);
    }
    r->at.number = r->claim.number - 1;
    r->at.chain = r->claim.chain;
    return continue_table_at(r, r->claim.first - 1, r->claim.before_term, e);
}

/* Writes the groups after the mark again; those up to the mark were already durable. A sync is not enough:
 * after a failed sync the pages count as clean (Rebello et al., "Can Applications Recover from fsync
 * Failures?", ATC'20). Otherwise:
 * 1. The write of entry 42 fails, but stays in the page cache. The process stops.
 * 2. The next start reads entry 42 from the cache, and acknowledges it.
 * 3. The machine loses power, and the entry is gone. */
static int write_again(struct log_scan *r, struct error *e)
{
    LIST_EACH (r->segments, item) {
        struct segment *s = CONTAINER_OF(item, struct segment, link);
        uint64_t from = s->head.sequence == r->mark->sequence ? r->mark->end : ENV_BLOCK;
        uint64_t to = s->head.sequence == r->at.sequence ? r->at.end : s->head.bytes;
        if (s->head.sequence > r->at.sequence) {
            break;
        }
        if (s->head.sequence >= r->mark->sequence && from < to) {
            TRY(load_segment(r, s, e));
            TRY(env_write(r->env, s->file, from, r->bytes + from, to - from, e));
        }
    }
    return 0;
}

/* Makes the entries that were read durable, and erases the headers of torn groups. A torn group could
 * otherwise become whole later, when an equal write to the same place tears too. */
static int make_durable(struct log_scan *r, struct error *e)
{
    alignas(ENV_BLOCK) static const uint8_t zeros[ENV_BLOCK];
    assert(!r->frozen);
    assert(!r->damaged);
    TRY(write_again(r, e));
    for (unsigned i = 0; i < r->n_torn; i++) {
        TRY(env_write(r->env, r->torn[i].segment->file, r->torn[i].offset, zeros, ENV_BLOCK, e));
    }
    return 0;
}

/* Reads groups up to the end of the log, and continues after each lost group. */
static int read_to_end(struct log_scan *r, struct error *e)
{
    TRY(find_start(r, e));
    TRY(read_groups(r, e));
    TRY(read_claims(r, e));
    TRY(read_groups(r, e)); /* the claims may show that an incomplete group was durable */
    while (next_was_durable(r)) {
        report_lost_group(r);
        TRY(resync(r, e));
        TRY(read_groups(r, e));
    }
    return 0;
}

int log_scan(struct log_scan *r, struct error *e)
{
    LIST_EACH (r->segments, item) {
        uint64_t bytes = CONTAINER_OF(item, struct segment, link)->head.bytes;
        r->largest = bytes > r->largest ? bytes : r->largest;
    }
    r->durable = r->mark->number;
    int rv = read_to_end(r, e);
    learn_term(r->table, r->known_index, r->known_term);
    if (r->damaged) {
        r->torn_bytes = 0; /* a torn tail cannot be distinguished from damage */
        learn_from_neighbours(r->table);
    }
    if (rv == 0 && !r->frozen && !r->damaged) {
        rv = make_durable(r, e);
    }
    free(r->bytes);
    return rv;
}

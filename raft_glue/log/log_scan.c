#include "raft_glue/log/log_scan.h"

#include <assert.h>
#include <inttypes.h>
#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Groups and records of one segment, whether they belong to the log or not */

/* A group whose header is whole, or, if not PROVED, looks like one: its segment has lost its salt. */
struct found_group {
    struct format_group head;
    uint64_t chain; /* behind the header */
    const uint8_t *bytes;
    struct segment *segment;
    uint64_t offset;
    bool proved;
};

/* The records of a group, one after the other. */
struct records {
    const struct found_group *found;
    uint32_t at;     /* how many have passed */
    uint64_t offset; /* of the next one, in the segment */
    uint64_t chain;  /* behind those that have passed */
    bool blind;      /* it is not known: the next record was found by searching */
};

/* From the best one on. */
enum record_state {
    RECORD_END,
    RECORD_GOOD, /* checksums are good, and the chain is that of the records before */
    /* The payload is damaged. What the header says is right if the chain behind all records is: it is part of
       it. */
    RECORD_BAD,
    RECORD_LOST, /* nothing of it is known, nor of what follows in this group */
};

/* Reads S into memory, in the place of the segment before. What the file does not have any more is zeros. */
static int log_scan_load(struct log_scan *r, struct segment *s, struct error *e)
{
    size_t n = 0;
    int rc = 0;
    if (r->loaded == s) {
        return 0;
    }
    r->loaded = NULL;
    if (s->head.bytes > 0) {
        if (r->bytes == NULL && (r->bytes = segment_memory(r->largest)) == NULL) {
            return error_set(e, Q_NOMEM, "out of memory to read a segment of %" PRIu64 " bytes",
                             s->head.bytes);
        }
        rc = env_read(r->env, s->file, 0, r->bytes, s->head.bytes, &n, e);
        if (rc != 0) {
            return rc;
        }
        memset(r->bytes + n, 0, s->head.bytes - n);
    }
    r->loaded = s;
    return 0;
}

/* Whether a group's header stands at OFFSET of the segment that was loaded last. */
static bool group_at(const struct log_scan *r, uint64_t offset, struct found_group *ret_found)
{
    struct segment *s = r->loaded;
    struct found_group found = {.segment = s, .offset = offset, .proved = !s->damaged};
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

/* Fills RET_ENTRY, which borrows from the segment, for GOOD and BAD ones, and RET_OFFSET, where the record is
 * in its segment, but for the END. After LOST or END comes nothing more. */
static enum record_state next_record(struct records *records, struct log_entry *ret_entry,
                                     uint64_t *ret_offset)
{
    const struct found_group *found = records->found;
    uint64_t at = records->offset - found->offset, said;
    struct log_entry entry;
    if (records->at == found->head.records) {
        return RECORD_END;
    }
    *ret_offset = records->offset;
    enum format_record_state state =
        format_record_get(found->bytes + at, found->head.bytes - at, &entry, &said);
    if (state == FORMAT_RECORD_LOST || entry.index != found->head.first + records->at ||
        (state == FORMAT_RECORD_GOOD && !records->blind &&
         format_record_chain(&entry, records->chain) != said)) {
        return RECORD_LOST;
    }
    records->blind = false;
    records->at++;
    records->offset += FORMAT_RECORD_BYTES + entry.len;
    records->chain = said;
    *ret_entry = entry;
    return state == FORMAT_RECORD_GOOD ? RECORD_GOOD : RECORD_BAD;
}

/* Passes the records up to one that is worse than WORST; false if there is one. */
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

/* Whether the records that come lead to CHAIN: then what BAD ones say is right. */
static bool lead_to(struct records records, uint64_t chain)
{
    return walk(&records, RECORD_BAD) && records.chain == chain;
}

/* Moves behind what is damaged here, to the next place from which the records lead to CHAIN. False: none. A
 * client cannot imitate a record with its payload: it would have to say the chain that the one after it was
 * made with. */
static bool find_record(struct records *records, uint64_t chain)
{
    const struct found_group *found = records->found;
    uint64_t end = found->offset + found->head.bytes;
    for (uint64_t offset = records->offset + 1; offset + FORMAT_RECORD_BYTES <= end; offset++) {
        struct log_entry entry;
        uint64_t said;
        const uint8_t *p = found->bytes + (offset - found->offset);
        if (format_record_get(p, end - offset, &entry, &said) != FORMAT_RECORD_GOOD ||
            entry.index <= found->head.first + records->at ||
            entry.index >= found->head.first + found->head.records) {
            continue;
        }
        struct records behind = {
            .found = found,
            .at = (uint32_t)(entry.index - found->head.first) + 1,
            .offset = offset + FORMAT_RECORD_BYTES + entry.len,
            .chain = said,
        };
        if (lead_to(behind, chain)) {
            records->at = behind.at - 1;
            records->offset = offset;
            records->blind = true;
            return true;
        }
    }
    return false;
}

/* What belongs to the log */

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

/* Whether FOUND continues what was read so far. */
static bool is_next(const struct log_scan *r, const struct found_group *found)
{
    return found->head.number == r->at.number + 1 && found->head.chain == r->at.chain;
}

/* Whether the term of an entry may be TERM: it is, or it is lost. */
static bool may_have_term(const struct log_table *t, uint64_t index, uint64_t term)
{
    const struct log_slot *slot = log_table_at(t, index);
    return log_table_term(t, index) == term || (slot != NULL && slot->type == LOG_LOST && slot->term == 0);
}

/* What a later group says of the term of an entry that is lost. */
static void learn_term(struct log_table *t, uint64_t index, uint64_t term)
{
    struct log_slot *slot = log_table_at(t, index);
    if (slot != NULL && slot->type == LOG_LOST && slot->term == 0) {
        slot->term = term;
    }
}

/* Whether the next group is known to have been durable. */
static bool next_was_durable(const struct log_scan *r)
{
    const struct log_table *t = r->table;
    bool known = r->known_index < t->first || may_have_term(t, r->known_index, r->known_term);
    return r->durable > r->at.number || !known;
}

/* A group that fits into the log as the table has it. What is not even that was never written. */
static bool fits(const struct log_scan *r, const struct format_group *head)
{
    const struct log_table *t = r->table;
    return head->first > 0 && head->first <= t->last + 1 &&
           (head->first < t->first || may_have_term(t, head->first - 1, head->before_term));
}

static int push_lost_below(struct log_table *t, uint64_t index, struct error *e)
{
    int rc = 0;
    while (rc == 0 && t->last + 1 < index) {
        rc = log_table_push_lost(t, 0, e);
    }
    return rc;
}

static int join(struct log_scan *r, uint64_t index, uint64_t term, struct error *e)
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
            return 0; /* what was lost had been replaced since, or ended here */
        }
        log_table_truncate(t, index);
        from = index;
    }
    TRY(push_lost_below(t, index, e));
    if (t->last < index) {
        TRY(log_table_push_lost(t, term, e));
    }
    log_table_at(t, from)->detached = from > t->first; /* what is before the log is committed */
    return 0;
}

/* What stands in a group that is next: entries, or the holes that they have left. */
static int take_records(struct log_scan *r, const struct found_group *found, const uint64_t *end_chain,
                        struct error *e)
{
    struct log_table *t = r->table;
    struct records records = records_of(found), before = records;
    struct log_entry entry;
    uint64_t offset;
    enum record_state state;
    int rc = 0;
    for (; rc == 0 && (state = next_record(&records, &entry, &offset)) != RECORD_END; before = records) {
        if (state == RECORD_GOOD) {
            rc = log_table_push(t, &entry, e);
            struct log_slot *slot = rc == 0 ? log_table_at(t, entry.index) : NULL;
            if (slot != NULL) {
                slot->segment = found->segment;
                slot->offset = offset;
            }
            continue;
        }
        char what[64];
        snprintf(what, sizeof what, "the record of index %" PRIu64 " is damaged", t->last + 1);
        report_damage(r, found->segment, offset, what);
        if (state == RECORD_BAD && end_chain != NULL && lead_to(records, *end_chain)) {
            rc = log_table_push_lost(t, entry.term, e);
            continue;
        }
        records = before;
        if (end_chain == NULL || !find_record(&records, *end_chain)) {
            break;
        }
        rc = push_lost_below(t, found->head.first + records.at, e);
    }
    return rc != 0 ? rc : push_lost_below(t, found->head.first + found->head.records, e);
}

/* Takes a group that is next into the table. CHAIN is the one behind its last record, if that is KNOWN. */
static int log_scan_take(struct log_scan *r, const struct found_group *found, bool known, uint64_t chain,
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

/* Whether the records of a group, as far as they are there, lead to CHAIN. */
static bool leads_to(const struct found_group *found, uint64_t chain)
{
    struct records records = records_of(found);
    return walk(&records, RECORD_BAD) ? records.chain == chain : find_record(&records, chain);
}

/* The chain after a group that has lost records, from the next group or the mark. */
static int chain_behind(struct log_scan *r, const struct found_group *found, uint64_t *ret_chain,
                        bool *ret_known, struct error *e)
{
    uint64_t end = found->offset + found->head.bytes, number = found->head.number;
    struct segment *s = found->segment, *after = segment_after(r, s);
    struct found_group next;
    int rc = 0;
    bool known = group_at(r, end, &next) && next.head.number == number + 1;
    if (!known && after != NULL && after->head.sequence == s->head.sequence + 1) {
        rc = log_scan_load(r, after, e);
        known = rc == 0 && group_at(r, ENV_BLOCK, &next) && next.head.number == number + 1;
        rc = rc != 0 ? rc : log_scan_load(r, s, e);
        /* It may be left over from a write that did not count, unless it says or shows that it follows. */
        known = rc == 0 && known && (next.head.durable == number || leads_to(found, next.head.chain));
    }
    if (known) {
        *ret_chain = next.head.chain;
    } else if (number == r->mark->number) {
        *ret_chain = r->mark->chain;
        known = true;
    }
    *ret_known = known;
    return rc;
}

/* Whether a group may be taken for one: in a segment without salt there must be records, and all of them lead
 * on from the header. */
static bool is_consistent(const struct found_group *found)
{
    struct records records = records_of(found);
    return found->proved || (found->head.records > 0 && walk(&records, RECORD_GOOD));
}

/* The place before a group, as its header says it. */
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

/* Where the log starts: r->at, r->end and the table. Only a segment in which it does not begin anew needs its
 * first group for that. */
static int log_scan_start(struct log_scan *r, struct error *e)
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
        int rc = log_scan_load(r, s, e);
        if (rc != 0) {
            return rc;
        }
        if (!group_at(r, ENV_BLOCK, &found) || found.head.first == 0 || !is_consistent(&found)) {
            /* Where it starts is lost with it; the snapshot says what is needed. */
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
        return join(r, r->at.index, r->at.term, e);
    }
    log_table_restart(r->table, r->at.index + 1, r->at.term);
    return 0;
}

/* Looks for the next group at OFFSET of S. What is not whole is a tear if it was not known to be durable. */
static int log_scan_look(struct log_scan *r, struct segment *s, uint64_t offset, bool *ret_taken,
                         struct error *e)
{
    struct found_group found;
    int rc = log_scan_load(r, s, e);
    *ret_taken = false;
    if (rc != 0 || !group_at(r, offset, &found) || !is_next(r, &found) || !is_consistent(&found)) {
        return rc;
    }
    struct records records = records_of(&found);
    bool whole = walk(&records, RECORD_GOOD), known = whole;
    uint64_t chain = whole ? records.chain : 0;
    *ret_taken = fits(r, &found.head) && (whole || next_was_durable(r));
    if (!*ret_taken) {
        r->torn[r->n_torn++] = (struct log_torn){.segment = s, .offset = offset};
        return 0;
    }
    rc = whole ? 0 : chain_behind(r, &found, &chain, &known, e);
    return rc == 0 ? log_scan_take(r, &found, known, chain, e) : rc;
}

/* Reads groups until neither place holds the next one. */
static int read_groups(struct log_scan *r, struct error *e)
{
    bool taken;
    int rc;
    do {
        struct segment *s = r->end, *next = segment_after(r, s);
        r->n_torn = 0;
        rc = log_scan_look(r, s, r->at.end, &taken, e);
        if (rc == 0 && !taken && next != NULL) {
            rc = log_scan_look(r, next, ENV_BLOCK, &taken, e);
        }
    } while (rc == 0 && taken);
    return rc;
}

/* Whole group headers after the end say how far the log was durable. */
static int read_claims(struct log_scan *r, struct error *e)
{
    uint64_t offset = r->at.end;
    for (struct segment *s = r->end; s != NULL; s = segment_after(r, s), offset = ENV_BLOCK) {
        int rc = log_scan_load(r, s, e);
        if (rc != 0) {
            return rc;
        }
        for (; offset < s->head.bytes; offset += ENV_BLOCK) {
            struct found_group found;
            if (group_at(r, offset, &found) && found.proved) {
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

/* Says where the next group should be, which was durable. */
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

/* If the entries of a term stand on both sides of a hole, the leader of that term had them all: so they are
 * of that term, and what is below belongs to what is above. */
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

/* Whether FOUND is known to have counted: see resync(). */
static int counts(struct log_scan *r, const struct found_group *found, bool *ret_counts, struct error *e)
{
    struct segment *s = found->segment, *after = segment_after(r, s);
    struct found_group next;
    uint64_t end = found->offset + found->head.bytes;
    int rc = 0;
    *ret_counts = found->head.number == found->head.durable + 1 ||
                  (found->head.number == r->mark->number && s->head.sequence == r->mark->sequence &&
                   end == r->mark->end);
    for (uint64_t offset = end; !*ret_counts && offset < s->head.bytes; offset += ENV_BLOCK) {
        *ret_counts = group_at(r, offset, &next) && next.proved && next.head.number > found->head.number;
    }
    struct records records = records_of(found);
    if (!*ret_counts && after != NULL && walk(&records, RECORD_BAD)) {
        rc = log_scan_load(r, after, e); /* in the place of what FOUND points to */
        *ret_counts = rc == 0 && group_at(r, ENV_BLOCK, &next) &&
                      next.head.number == found->head.number + 1 && next.head.chain == records.chain;
        rc = rc != 0 ? rc : log_scan_load(r, s, e);
    }
    return rc;
}

static int continue_before(struct log_scan *r, const struct found_group *found, struct error *e)
{
    r->at = before_group(found);
    r->end = found->segment;
    return join(r, r->at.index, r->at.term, e);
}

static int continue_at_mark(struct log_scan *r, struct error *e)
{
    r->at = *r->mark;
    /* The last segment that is not behind it; of an earlier one than the mark's nothing is left to read. */
    LIST_EACH (r->segments, item) {
        struct segment *s = CONTAINER_OF(item, struct segment, link);
        if (s->head.sequence <= r->mark->sequence) {
            r->end = s;
        }
    }
    r->at.end = r->end->head.sequence == r->mark->sequence ? r->mark->end : r->end->head.bytes;
    return join(r, r->at.index, r->at.term, e);
}

static bool behind_mark(const struct log_scan *r, const struct segment *s, uint64_t offset)
{
    return r->mark->number > r->at.number &&
           (s->head.sequence > r->mark->sequence ||
            (s->head.sequence == r->mark->sequence && offset >= r->mark->end));
}

/* The next group of R is lost, and it was durable. Sets `at` and `end` to the place before the next group
 * that is known to be of this log, or to the mark, whichever comes first. Errors: Q_IO, Q_NOMEM.
 *
 * Behind the place where a log was cut once there may stand a group that never counted: it was written at the
 * same time as one that tore. It has a good header and a number that was given again. Such a group
 *   - was made while the one before it was not durable (it says so itself),
 *   - has no neighbour that its chain leads to: the one before was overwritten with zeros, and there are at
 *     most LOG_WRITES_MAX in flight,
 *   - is the last in its segment: the log went on before it, and would have overwritten it otherwise.
 * A group of which one of the three is not true counts. */
static int resync(struct log_scan *r, struct error *e)
{
    struct found_group found, last = {0};
    bool good = false, claimed = false;
    uint64_t offset = r->at.end;
    int rc = 0;
    for (struct segment *s = r->end; s != NULL; s = segment_after(r, s), offset = ENV_BLOCK) {
        if ((rc = log_scan_load(r, s, e)) != 0) {
            return rc;
        }
        for (; offset < s->head.bytes; offset += ENV_BLOCK) {
            if (behind_mark(r, s, offset)) {
                return continue_at_mark(r, e);
            }
            if (!group_at(r, offset, &found) || !found.proved || found.head.number <= r->at.number + 1 ||
                found.head.first == 0) {
                continue;
            }
            if ((rc = counts(r, &found, &good, e)) != 0) {
                return rc;
            }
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
        return join(r, r->known_index, r->known_term, e);
    }
    /* Whether the one that says so counted or not: it says, too, how far the log went then. It may stand in a
     * place that is not its own, and not behind this one. */
    if (claimed) {
        return continue_before(r, &last, e);
    }
    r->at.number = r->claim.number - 1;
    r->at.chain = r->claim.chain;
    return join(r, r->claim.first - 1, r->claim.before_term, e);
}

/* What a killed process wrote may be read back although it is not on the disk, and a sync would not show
 * that: if an earlier one has failed, the pages count as clean (Rebello et al., "Can Applications Recover
 * from fsync Failures?", ATC'20). So nothing that was read counts before it is written again. What the mark
 * had reached was durable already. */
static int write_again(struct log_scan *r, struct error *e)
{
    int rc = 0;
    LIST_EACH (r->segments, item) {
        struct segment *s = CONTAINER_OF(item, struct segment, link);
        uint64_t from = s->head.sequence == r->mark->sequence ? r->mark->end : ENV_BLOCK;
        uint64_t to = s->head.sequence == r->at.sequence ? r->at.end : s->head.bytes;
        if (rc != 0 || s->head.sequence > r->at.sequence) {
            break;
        }
        if (s->head.sequence >= r->mark->sequence && from < to) {
            rc = log_scan_load(r, s, e);
            rc = rc == 0 ? env_write(r->env, s->file, from, r->bytes + from, to - from, e) : rc;
        }
    }
    return rc;
}

/* A torn group at the end must not become whole later, when an equal write to the same place tears in turn:
 * its header goes for good. */
static int make_durable(struct log_scan *r, struct error *e)
{
    alignas(ENV_BLOCK) static const uint8_t zeros[ENV_BLOCK];
    int rc = write_again(r, e);
    for (unsigned i = 0; rc == 0 && i < r->n_torn; i++) {
        rc = env_write(r->env, r->torn[i].segment->file, r->torn[i].offset, zeros, ENV_BLOCK, e);
    }
    return rc;
}

int log_scan(struct log_scan *r, struct error *e)
{
    bool looked = false;
    LIST_EACH (r->segments, item) {
        uint64_t bytes = CONTAINER_OF(item, struct segment, link)->head.bytes;
        r->largest = bytes > r->largest ? bytes : r->largest;
    }
    r->durable = r->mark->number;
    int rc = log_scan_start(r, e);
    while (rc == 0 && (rc = read_groups(r, e)) == 0) {
        if (!looked) {
            looked = true;
            rc = read_claims(r, e);
        } else if (next_was_durable(r)) {
            report_lost_group(r);
            rc = resync(r, e);
        } else {
            break;
        }
    }
    learn_term(r->table, r->known_index, r->known_term);
    if (r->damaged) {
        r->torn_bytes = 0; /* it cannot be distinguished from damage */
        learn_from_neighbours(r->table);
    }
    rc = rc == 0 && !r->frozen && !r->damaged ? make_durable(r, e) : rc;
    free(r->bytes);
    return rc;
}

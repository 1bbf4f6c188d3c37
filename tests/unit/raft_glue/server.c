#include "tests/unit/raft_glue/server.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft_glue/core/configuration.h"

/* The log */

static void memlog_init(struct log *l)
{
    *l = (struct log){.first = 1};
}

static void end_loan(const struct log *l)
{
    free(l->lent);
    ((struct log *)(uintptr_t)l)->lent = NULL;
}

static void drop_last(struct log *l)
{
    l->bytes = l->entry[--l->n].before;
    free(l->entry[l->n].data);
}

static void memlog_close(struct log *l)
{
    end_loan(l);
    while (l->n > 0) {
        drop_last(l);
    }
    free(l->entry);
    memlog_init(l);
}

uint64_t log_last(const struct log *l)
{
    return l->first + l->n - 1;
}

const struct memlog_entry *memlog_at(const struct log *l, uint64_t index)
{
    return index >= l->first && index <= log_last(l) ? &l->entry[index - l->first] : NULL;
}

uint64_t log_term(const struct log *l, uint64_t index)
{
    const struct memlog_entry *entry = memlog_at(l, index);

    end_loan(l);
    return entry != NULL ? entry->term : index == l->first - 1 ? l->before_term : 0;
}

uint64_t log_first(const struct log *l)
{
    return l->first;
}

enum log_entry_type log_type(const struct log *l, uint64_t index)
{
    return memlog_at(l, index)->type;
}

uint64_t log_bytes_from(const struct log *l, uint64_t index)
{
    return index > log_last(l) ? 0 : l->bytes - memlog_at(l, index)->before;
}

int log_append(struct log *l, uint64_t term, enum log_entry_type type, const void *p, uint32_t len,
               struct error *e)
{
    if (l->full) {
        return error_set(e, Q_NOMEM, "the log takes no entries");
    }
    memlog_append(l, term, type, p, len);
    return 0;
}

int log_get(struct log *l, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    const struct memlog_entry *entry = memlog_at(l, index);

    end_loan(l);
    if (entry == NULL || index == l->damaged) {
        return error_set(e, Q_CORRUPT, "the entry cannot be read");
    }
    l->lent = malloc(entry->len + 1);
    memcpy(l->lent, entry->data, entry->len);
    *ret_entry = (struct log_entry){
        .index = index, .term = entry->term, .type = entry->type, .data = l->lent, .len = entry->len};
    return 0;
}

void memlog_append(struct log *l, uint64_t term, enum log_entry_type type, const void *p, uint32_t len)
{
    end_loan(l);
    if (!array_grow(&l->entry, l->n, &l->cap, sizeof *l->entry)) {
        abort();
    }
    struct memlog_entry *entry = &l->entry[l->n++];
    *entry = (struct memlog_entry){
        .term = term, .type = type, .len = len, .data = malloc(len + 1), .before = l->bytes};
    l->bytes += len;
    if (len > 0) {
        memcpy(entry->data, p, len);
    }
}

void log_truncate(struct log *l, uint64_t index)
{
    end_loan(l);
    assert(index >= l->first);
    while (log_last(l) >= index) {
        drop_last(l);
    }
    l->written = l->written < index ? l->written : index;
}

static void memlog_trim(struct log *l, uint64_t first)
{
    end_loan(l);
    assert(first <= log_last(l) + 1);
    if (first <= l->first) {
        return;
    }
    size_t n = (size_t)(first - l->first);
    l->before_term = l->entry[n - 1].term;
    for (size_t i = 0; i < n; i++) {
        free(l->entry[i].data);
    }
    l->n -= n;
    memmove(l->entry, l->entry + n, l->n * sizeof *l->entry);
    l->first = first;
}

static void memlog_reset(struct log *l, uint64_t next, uint64_t before_term)
{
    log_truncate(l, l->first);
    l->first = next;
    l->before_term = before_term;
}

void memlog_write(struct log *to, const struct log *from, uint64_t index, uint64_t last)
{
    assert(index <= log_last(to) + 1);
    log_truncate(to, index);
    for (; index <= last; index++) {
        const struct memlog_entry *entry = memlog_at(from, index);
        memlog_append(to, entry->term, entry->type, entry->data, entry->len);
    }
}

/* What a server does */

static const char *name_of(uint64_t id)
{
    static char names[100][16];
    assert(id < 100);
    snprintf(names[id], sizeof names[id], "server-%llu", (unsigned long long)id);
    return names[id];
}

static void keep_sent(struct server *s, const struct raft_message *message)
{
    struct buf b;
    struct error e;

    buf_init(&b, MESSAGE_BYTES_MAX);
    int rv = message_encode(message, &s->log, &b, &e);
    assert(rv == 0 && b.failed == Q_OK);
    struct letter *letter = malloc(sizeof *letter + b.len);
    *letter =
        (struct letter){.from = s->config.id, .to = message->server_id, .type = message->type, .len = b.len};
    memcpy(letter->bytes, b.data, b.len);
    buf_close(&b);
    *s->sent_end = letter;
    s->sent_end = &letter->next;
}

static void copy_snapshot(struct raft_snapshot_metadata *to, const struct raft_snapshot_metadata *from)
{
    raft_configuration_close(&to->configuration);
    *to = *from;
    int rv = configuration_copy(&from->configuration, &to->configuration, NULL);
    assert(rv == 0);
}

static void save_vote(struct server *s, uint64_t term, uint64_t vote)
{
    assert(term > s->term || (term == s->term && (s->vote == 0 || s->vote == vote)));
    s->term = term;
    s->vote = vote;
}

/* What driver_ready.changed speaks of. */
static void look_again(struct server *s)
{
    const struct driver *d = s->driver;
    uint64_t index;

    driver_committed_configuration(d, &index);
    s->configurations += index != s->configuration_index;
    s->configuration_index = index;
    s->roles +=
        s->state != driver_state(d) || s->told_term != driver_term(d) || s->leader != driver_leader(d);
    s->state = driver_state(d);
    s->told_term = driver_term(d);
    s->leader = driver_leader(d);
    assert(driver_applicable(d) == s->applicable || s->install.index == 0);
    s->applicable = driver_applicable(d);
}

int server_work(struct server *s, int rv)
{
    const struct driver_ready *work = driver_ready(s->driver);

    if (work->save_vote) {
        save_vote(s, work->term, work->vote);
    }
    /* Whatever is sent rests on a term and vote that are durable. */
    assert(s->term == driver_term(s->driver) && s->vote == driver_vote(s->driver));
    if (work->install.index != 0) {
        copy_snapshot(&s->install, &work->install);
        s->installs++;
    }
    for (unsigned i = 0; i < work->n_messages; i++) {
        keep_sent(s, &work->messages[i]);
    }
    if (work->flush) {
        s->flushes++;
    }
    if (work->fetch.index != 0) {
        s->fetch = work->fetch;
        s->fetches++;
    }
    if (work->changed || work->advanced) {
        look_again(s);
    }
    return rv;
}

/* Life */

void server_init(struct server *s, uint64_t id)
{
    memset(s, 0, sizeof *s);
    snprintf(s->name, sizeof s->name, "%s", name_of(id));
    memlog_init(&s->log);
    memlog_init(&s->disk);
    s->log.written = 1;
    s->sent_end = &s->sent;
    s->now_ms = 1;
    s->config = (struct driver_config){
        .id = id,
        .address = s->name,
        .seed = (unsigned)id,
        .election_ms = ELECTION_MS,
        .heartbeat_ms = HEARTBEAT_MS,
        .inflight_max = 1024,
        .message_bytes = 1 << 16,
        .guards = GUARD_ALL,
    };
}

void server_bootstrap(struct server *s, unsigned voters)
{
    struct raft_configuration c = members(voters, 0);
    struct raft_buffer encoded;
    int rv = raft_configuration_encode(&c, &encoded);

    assert(rv == 0);
    memlog_append(&s->disk, 1, LOG_CONFIGURATION, encoded.base, (uint32_t)encoded.len);
    raft_free(encoded.base);
    raft_configuration_close(&c);
    s->term = 1;
}

void server_begin(struct server *s, unsigned voters)
{
    server_bootstrap(s, voters);
    server_start(s);
}

uint64_t server_database(const struct server *s)
{
    return s->database > s->disk.first - 1 ? s->database : s->disk.first - 1;
}

int server_try_start(struct server *s, struct error *e)
{
    struct driver_config config = s->config;

    memlog_reset(&s->log, s->disk.first, s->disk.before_term);
    memlog_write(&s->log, &s->disk, s->disk.first, log_last(&s->disk));
    s->log.written = log_last(&s->disk) + 1;
    config.state = (struct start_state){
        .log = &s->log,
        .term = s->term,
        .vote = s->vote,
        .snapshot = s->snapshot.index > 0 ? &s->snapshot : NULL,
        .applied = server_database(s),
    };
    config.now_ms = s->now_ms;
    s->applicable = config.state.applied;
    s->state = RAFT_FOLLOWER;
    s->told_term = s->term;
    s->leader = 0;
    int rv = driver_new(&config, &s->driver, e);
    if (rv == 0) {
        driver_committed_configuration(s->driver, &s->configuration_index);
        server_work(s, 0);
    }
    return rv;
}

void server_start(struct server *s)
{
    struct error e;
    if (server_try_start(s, &e) != 0) {
        fprintf(stderr, "start: %s\n", e.text);
        abort();
    }
}

void server_stop(struct server *s)
{
    driver_free(s->driver);
    s->driver = NULL;
    raft_configuration_close(&s->install.configuration);
    memset(&s->install, 0, sizeof s->install);
}

void server_close(struct server *s)
{
    server_stop(s);
    server_forget_sent(s);
    server_last_sent(s, RAFT_TIMEOUT_NOW, 0);
    raft_configuration_close(&s->snapshot.configuration);
    memlog_close(&s->log);
    memlog_close(&s->disk);
}

/* Events */

static void must(int rv, const struct error *e)
{
    if (rv != 0) {
        fprintf(stderr, "driver: %s\n", e->text);
        abort();
    }
}

void server_hear(struct server *s, struct raft_message message)
{
    struct error e;
    must(server_work(s, driver_receive(s->driver, s->now_ms, &message, &e)), &e);
}

void server_hear_append(struct server *s, uint64_t from, uint64_t term, uint64_t prev, uint64_t prev_term,
                        uint64_t commit, ...)
{
    struct script script;
    const char *text;
    va_list texts;

    script_append(&script, from, term, prev, prev_term, commit);
    va_start(texts, commit);
    while ((text = va_arg(texts, const char *)) != NULL) {
        script_command(&script, term, text);
    }
    va_end(texts);
    server_hear(s, script.message);
}

void server_hear_letter(struct server *s, const struct letter *letter)
{
    struct raft_message message;
    struct error e;

    must(message_decode(letter->bytes, letter->len, letter->from, name_of(letter->from), &message, &e), &e);
    server_hear(s, message);
    message_close(&message, true);
}

void server_timeout(struct server *s)
{
    uint64_t deadline = driver_deadline(s->driver);
    struct error e;

    s->now_ms = deadline > s->now_ms ? deadline : s->now_ms;
    must(server_work(s, driver_timeout(s->driver, s->now_ms, &e)), &e);
}

void server_write(struct server *s, uint64_t index)
{
    struct error e;

    if (index < s->log.written) {
        return;
    }
    memlog_write(&s->disk, &s->log, s->log.written, index);
    s->log.written = index + 1;
    must(server_work(s, driver_durable(s->driver, s->now_ms, index, &e)), &e);
}

void server_write_all(struct server *s)
{
    server_write(s, log_last(&s->log));
}

void server_submit(struct server *s, unsigned n)
{
    struct error e;
    while (n-- > 0) {
        must(server_work(s, driver_submit(s->driver, s->now_ms, LOG_COMMANDS, "a", 1, &e)), &e);
    }
}

int server_change(struct server *s, struct raft_configuration c)
{
    struct error e;
    int rv = server_work(s, driver_change(s->driver, s->now_ms, &c, &e));
    raft_configuration_close(&c);
    return rv;
}

void server_compact(struct server *s, uint64_t index, uint64_t trailing)
{
    struct raft_snapshot_metadata metadata = {.index = index, .term = log_term(&s->log, index)};
    uint64_t configuration_index;
    struct error e;

    metadata.configuration = *driver_committed_configuration(s->driver, &configuration_index);
    metadata.configuration_index = configuration_index;
    must(server_work(s, driver_compacted(s->driver, s->now_ms, &metadata, trailing, &e)), &e);
    copy_snapshot(&s->snapshot, &metadata);
    if (index > trailing) {
        uint64_t first = index - trailing + 1;
        memlog_trim(&s->log, first);
        memlog_trim(&s->disk, first);
    }
}

int server_stage(struct server *s, uint64_t index, uint64_t term)
{
    struct raft_snapshot_metadata snapshot = {.index = index, .term = term, .configuration_index = 1};
    struct error e;

    snapshot.configuration = members(3, 0);
    int rv = server_work(s, driver_snapshot_staged(s->driver, s->now_ms, &snapshot, term, &e));
    raft_configuration_close(&snapshot.configuration);
    return rv;
}

void server_install(struct server *s)
{
    struct error e;

    assert(s->install.index > 0);
    copy_snapshot(&s->snapshot, &s->install);
    memlog_reset(&s->log, s->install.index + 1, s->install.term);
    memlog_reset(&s->disk, s->install.index + 1, s->install.term);
    s->log.written = s->install.index + 1;
    s->applicable = s->install.index;
    raft_configuration_close(&s->install.configuration);
    memset(&s->install, 0, sizeof s->install);
    must(server_work(s, driver_snapshot_installed(s->driver, s->now_ms, &s->snapshot, &e)), &e);
}

void server_win(struct server *s, unsigned voters)
{
    server_timeout(s);
    uint64_t term = driver_term(s->driver) + 1;
    for (uint64_t id = 2; id <= voters && driver_term(s->driver) < term; id++) {
        server_hear(s, vote_result(id, term, true, true));
    }
    for (uint64_t id = 2; id <= voters && driver_state(s->driver) != RAFT_LEADER; id++) {
        server_hear(s, vote_result(id, term, true, false));
    }
    assert(driver_state(s->driver) == RAFT_LEADER);
}

void server_commit(struct server *s)
{
    server_write_all(s);
    server_hear(s, append_result(2, driver_term(s->driver), 0, log_last(&s->log)));
}

void server_lead(struct server *s)
{
    server_win(s, 3);
    server_commit(s);
    assert(driver_own_term_committed(s->driver));
    server_forget_sent(s);
}

/* What was sent */

unsigned server_sent(const struct server *s, enum raft_message_type type, uint64_t to)
{
    unsigned n = 0;
    for (const struct letter *l = s->sent; l != NULL; l = l->next) {
        n += l->type == type && l->to == to;
    }
    return n;
}

const struct raft_message *server_last_sent(struct server *s, enum raft_message_type type, uint64_t to)
{
    static struct raft_message message;
    static struct letter *copy;
    const struct letter *found = NULL;
    struct error e;

    if (copy != NULL) {
        message_close(&message, false);
        free(copy);
        copy = NULL;
    }
    if (to == 0) {
        return NULL; /* server_close() only ends the loan */
    }
    for (const struct letter *l = s->sent; l != NULL; l = l->next) {
        found = l->type == type && l->to == to ? l : found;
    }
    assert(found != NULL);
    copy = malloc(sizeof *copy + found->len);
    memcpy(copy, found, sizeof *copy + found->len);
    must(message_decode(copy->bytes, copy->len, copy->from, name_of(copy->from), &message, &e), &e);
    return &message;
}

const struct raft_append_entries *server_last_append(struct server *s, uint64_t to)
{
    return &server_last_sent(s, RAFT_APPEND_ENTRIES, to)->append_entries;
}

const struct raft_append_entries_result *server_last_answer(struct server *s, uint64_t to)
{
    return &server_last_sent(s, RAFT_APPEND_ENTRIES_RESULT, to)->append_entries_result;
}

struct letter *server_take_sent(struct server *s)
{
    struct letter *letter = s->sent;

    if (letter != NULL) {
        s->sent = letter->next;
        letter->next = NULL;
    }
    if (s->sent == NULL) {
        s->sent_end = &s->sent;
    }
    return letter;
}

void server_forget_sent(struct server *s)
{
    struct letter *letter;
    while ((letter = server_take_sent(s)) != NULL) {
        free(letter);
    }
}

/* Messages to hear */

static struct raft_message message_from(uint64_t from, enum raft_message_type type)
{
    struct raft_message m;

    memset(&m, 0, sizeof m);
    m.type = type;
    m.server_id = from;
    m.server_address = name_of(from);
    return m;
}

void script_append(struct script *script, uint64_t from, uint64_t term, uint64_t prev, uint64_t prev_term,
                   uint64_t commit)
{
    memset(script, 0, sizeof *script);
    script->message = message_from(from, RAFT_APPEND_ENTRIES);
    script->message.append_entries.term = term;
    script->message.append_entries.prev_log_index = prev;
    script->message.append_entries.prev_log_term = prev_term;
    script->message.append_entries.leader_commit = commit;
    script->message.append_entries.entries = script->entries;
}

void script_entry(struct script *script, uint64_t term, enum raft_entry_type type, const void *p, size_t len)
{
    struct raft_append_entries *ae = &script->message.append_entries;

    assert(ae->n_entries < sizeof script->entries / sizeof script->entries[0]);
    script->entries[ae->n_entries++] =
        (struct raft_entry){.term = term, .type = type, .buf = {.base = (void *)(uintptr_t)p, .len = len}};
}

void script_command(struct script *script, uint64_t term, const char *text)
{
    script_entry(script, term, RAFT_COMMAND, text, strlen(text));
}

void script_configuration(struct script *script, uint64_t term, unsigned voters, unsigned standbys)
{
    struct raft_configuration c = members(voters, standbys);
    struct raft_buffer encoded;
    int rv = raft_configuration_encode(&c, &encoded);

    assert(rv == 0 && encoded.len <= sizeof script->configuration);
    memcpy(script->configuration, encoded.base, encoded.len);
    script_entry(script, term, RAFT_CHANGE, script->configuration, encoded.len);
    raft_free(encoded.base);
    raft_configuration_close(&c);
}

struct raft_message append_result(uint64_t from, uint64_t term, uint64_t rejected, uint64_t last)
{
    struct raft_message m = message_from(from, RAFT_APPEND_ENTRIES_RESULT);

    m.append_entries_result = (struct raft_append_entries_result){
        .version = 2, .term = term, .rejected = rejected, .last_log_index = last};
    return m;
}

struct raft_message vote_request(uint64_t from, uint64_t term, uint64_t last, uint64_t last_term,
                                 bool pre_vote, bool disrupt)
{
    struct raft_message m = message_from(from, RAFT_REQUEST_VOTE);

    m.request_vote = (struct raft_request_vote){.version = 2,
                                                .term = term,
                                                .candidate_id = from,
                                                .last_log_index = last,
                                                .last_log_term = last_term,
                                                .pre_vote = pre_vote,
                                                .disrupt_leader = disrupt};
    return m;
}

struct raft_message vote_result(uint64_t from, uint64_t term, bool granted, bool pre_vote)
{
    struct raft_message m = message_from(from, RAFT_REQUEST_VOTE_RESULT);

    m.request_vote_result = (struct raft_request_vote_result){
        .version = 2, .term = term, .vote_granted = granted, .pre_vote = pre_vote};
    return m;
}

struct raft_message install_request(uint64_t from, uint64_t term, uint64_t index, uint64_t index_term)
{
    struct raft_message m = message_from(from, RAFT_INSTALL_SNAPSHOT);

    m.install_snapshot.term = term;
    m.install_snapshot.last_index = index;
    m.install_snapshot.last_term = index_term;
    m.install_snapshot.conf = members(3, 0);
    m.install_snapshot.conf_index = 1;
    return m;
}

struct raft_configuration members(unsigned voters, unsigned standbys)
{
    struct raft_configuration c;

    raft_configuration_init(&c);
    for (uint64_t id = 1; id <= voters + standbys; id++) {
        int rv = raft_configuration_add(&c, id, name_of(id), id <= voters ? RAFT_VOTER : RAFT_STANDBY);
        assert(rv == 0);
    }
    return c;
}

#include "tests/unit/storage/kit.h"

#include <dirent.h>
#include <inttypes.h>
#include <unistd.h>

#include "storage/engine/checkpointer.h"
#include "storage/engine/readers.h"
#include "storage/sqlite/page_sum.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/faulty_vfs.h"

struct cursor kit_cursor(const char *text)
{
    return cursor_of(text, strlen(text));
}

void kit_start(struct kit *k)
{
    struct error e;

    must(store_open(&k->config, &k->s, &e), &e);
}

void kit_stop(struct kit *k)
{
    store_close(k->s);
    k->s = NULL;
}

void kit_reopen(struct kit *k)
{
    kit_stop(k);
    kit_start(k);
}

struct error kit_fail_to_start(struct kit *k, enum error_code code, const char *text)
{
    struct error e;

    must_fail(store_open(&k->config, &k->s, &e), &e, code, text);
    return e;
}

static void init(struct kit *k)
{
    memset(k, 0, sizeof *k);
    k->config.readers = 2;
    k->config.result_max = 1024 * 1024;
    k->term = 1;
    k->time_ms = 1700000000000;
    k->tick_ms = 1000;
    k->command_version = COMMAND_VERSION_MAX;
    k->seed = 7;
    buf_init(&k->commands, SIZE_MAX);
    buf_init(&k->results, SIZE_MAX);
}

void kit_open_at(struct kit *k, const char *path, const char *vfs)
{
    init(k);
    k->config.path = path;
    k->config.vfs = vfs;
    kit_start(k);
}

static uint64_t tick(void *ctx)
{
    return *(uint64_t *)ctx += 1000000;
}

void kit_open_ticking(struct kit *k)
{
    kit_open_file(k);
    k->config.elapsed_ns = tick;
    k->config.ctx = &k->clock_ns;
    k->config.readers = 1;
    kit_reopen(k);
}

void kit_open_file(struct kit *k)
{
    init(k);
    snprintf(k->dir, sizeof k->dir, "/tmp/quorate-store-XXXXXX");
    assert_non_null(mkdtemp(k->dir));
    snprintf(k->path, sizeof k->path, "%s/db.sqlite", k->dir);
    snprintf(k->wal, sizeof k->wal, "%s-wal", k->path);
    k->config.path = k->path;
    kit_start(k);
}

void kit_open_faulty(struct kit *k)
{
    faulty_vfs_register();
    kit_open_file(k);
    k->config.vfs = FAULTY_VFS;
    kit_reopen(k);
}

static void remove_dir(const char *dir)
{
    DIR *d = opendir(dir);
    struct dirent *entry;
    char path[400];

    assert_non_null(d);
    while ((entry = readdir(d)) != NULL) {
        snprintf(path, sizeof path, "%s/%s", dir, entry->d_name);
        unlink(path);
    }
    closedir(d);
    rmdir(dir);
}

void kit_close(struct kit *k)
{
    kit_stop(k);
    buf_close(&k->commands);
    buf_close(&k->results);
    if (k->dir[0] != '\0') {
        remove_dir(k->dir);
    }
}

void kit_check(struct kit *k)
{
    struct error e;

    if (k->s != NULL && !k->damaged) {
        must(store_verify(k->s, &e), &e);
    }
}

void kit_end(struct kit *k)
{
    kit_check(k);
    kit_close(k);
}

static struct buf new_buf(void)
{
    struct buf b;

    buf_init(&b, SIZE_MAX);
    return b;
}

struct buf sql_command(enum command_op op, unsigned flags, ...)
{
    struct buf b = new_buf();
    uint32_t n = 0;
    const char *sql;
    va_list args, again;

    va_start(args, flags);
    va_copy(again, args);
    while (va_arg(again, const char *) != NULL) {
        n++;
    }
    va_end(again);
    command_put_sql(&b, op, flags, n);
    while ((sql = va_arg(args, const char *)) != NULL) {
        command_put_statement(&b, sql, strlen(sql), 0);
    }
    va_end(args);
    return b;
}

struct buf put_command(const char *ns, const char *key, const char *value, enum kv_condition condition,
                       uint64_t version)
{
    struct buf b = new_buf();

    command_put_kv_put(&b, kit_cursor(ns), kit_cursor(key), kit_cursor(value), condition, version);
    return b;
}

struct buf delete_command(const char *ns, const char *key, enum kv_condition condition, uint64_t version)
{
    struct buf b = new_buf();

    command_put_kv_delete(&b, kit_cursor(ns), kit_cursor(key), condition, version);
    return b;
}

struct buf get_command(const char *ns, const char *key)
{
    struct buf b = new_buf();

    command_put_kv_get(&b, kit_cursor(ns), kit_cursor(key));
    return b;
}

struct buf list_command(const char *ns, const char *prefix, const char *after, uint32_t limit, bool values)
{
    struct cursor behind = kit_cursor(after != NULL ? after : "");
    struct buf b = new_buf();

    command_put_kv_list(&b, kit_cursor(ns), kit_cursor(prefix), after != NULL ? &behind : NULL, limit,
                        values);
    return b;
}

struct buf step_command(enum load_step step, uint64_t load, uint64_t number, const void *p, size_t n)
{
    struct load_command command = {.step = step, .load = load, .number = number, .bytes = cursor_of(p, n)};
    struct buf b = new_buf();

    command_put_load(&b, &command);
    return b;
}

struct command kit_decode(const struct buf *command)
{
    struct command decoded;
    struct error e;

    must(command_decode(command->data, command->len, &decoded, &e), &e);
    return decoded;
}

void kit_add(struct kit *k, struct buf command)
{
    buf_put_blob(&k->commands, command.data, command.len);
    buf_close(&command);
    k->count++;
}

void expect_same_position(const struct store_position *a, const struct store_position *b)
{
    assert_true(a->index == b->index && a->term == b->term && a->time_ms == b->time_ms &&
                a->command_version == b->command_version);
    assert_memory_equal(a->digest, b->digest, DIGEST_BYTES);
    assert_memory_equal(&a->history, &b->history, offsetof(struct history_id, began) + sizeof(bool));
}

struct store_position kit_position(struct kit *k)
{
    struct store_position at;

    store_position(k->s, &at);
    return at;
}

bool kit_equal(struct kit *a, struct kit *b)
{
    struct store_position of_a = kit_position(a), of_b = kit_position(b);

    return memcmp(of_a.digest, of_b.digest, sizeof of_a.digest) == 0;
}

const char *kit_beside(struct kit *k, const char *name)
{
    static char paths[2][200];
    static unsigned turn;
    char *path = paths[++turn % 2];

    snprintf(path, sizeof paths[0], "%s/%s", k->dir, name);
    return path;
}

uint64_t pages_without_checksum(const char *path)
{
    FILE *f = fopen(path, "rb");
    uint8_t page[PAGE_BYTES];
    uint64_t bad = 0, number = 0;

    assert_non_null(f);
    while (fread(page, 1, sizeof page, f) == sizeof page) {
        bad += !page_sum_ok(page, ++number);
    }
    fclose(f);
    return bad;
}

uint64_t kit_checkpoint(struct kit *k)
{
    struct error e;
    uint64_t index;

    must(checkpointer_run(store_checkpointer(k->s), &index, &e), &e);
    return index;
}

void kit_build(struct kit *k, uint64_t index, struct buf *entry)
{
    struct batch batch = {
        .term = k->term,
        .index = index,
        .time_ms = k->time_ms,
        .command_version = k->command_version,
        .pinned_sqlite = command_version_has(k->command_version, ABILITY_PINNED_SQLITE) ? build_pinned() : 0,
        .budget = k->budget,
        .is_long = k->is_long,
        .instructions_max = k->instructions_max,
        .commands = k->count};

    memset(batch.seed, k->seed, sizeof batch.seed);
    batch_put_header(entry, &batch);
    buf_put_bytes(entry, k->commands.data, k->commands.len);
}

void kit_begin(struct kit *k)
{
    buf_clear(&k->commands);
    k->count = 0;
    k->time_ms += k->tick_ms;
}

int kit_try(struct kit *k, struct error *e)
{
    uint64_t index = kit_position(k).index + 1;
    struct buf entry = new_buf();

    kit_build(k, index, &entry);
    buf_clear(&k->results);
    int rc = apply_entry(k->s, index, k->term, entry.data, entry.len, &k->results, e);
    buf_close(&entry);
    if (rc == 0) {
        kit_begin(k);
    }
    return rc;
}

struct speculative_limits kit_wide_limits(void)
{
    return (struct speculative_limits){
        .write = {.elapsed_ns = UINT64_MAX, .memory = 1 << 26, .bytes = 1 << 30}, .free_bytes = UINT64_MAX};
}

struct speculative_outcome kit_run_speculatively(struct kit *k, unsigned pending,
                                                 const struct speculative_limits *limits, struct buf *entry)
{
    struct store_entry run = {.index = kit_position(k).index + pending + 1, .term = k->term};
    struct buf bytes = new_buf();
    struct buf refusals = new_buf();
    struct speculative_limits own = *limits;
    struct speculative_outcome outcome;
    struct error e;

    own.refusals = &refusals;
    kit_build(k, run.index, &bytes);
    kit_begin(k);
    run.p = bytes.data;
    run.n = bytes.len;
    must(store_run_speculatively(k->s, &run, &own, &outcome, &e), &e);
    if (entry != NULL) {
        buf_put_bytes(entry, bytes.data, bytes.len);
        buf_put_bytes(entry, refusals.data, refusals.len);
    }
    buf_close(&refusals);
    buf_close(&bytes);
    return outcome;
}

void kit_apply(struct kit *k)
{
    struct error e;

    must(kit_try(k, &e), &e);
}

static void show_value(struct buf *out, const struct value *v)
{
    switch (v->type) {
    case VALUE_NULL: buf_printf(out, "NULL"); break;
    case VALUE_INTEGER: buf_printf(out, "%" PRId64, v->integer); break;
    case VALUE_REAL: buf_printf(out, "%.17g", v->real); break;
    case VALUE_TEXT: buf_printf(out, "'%.*s'", (int)cursor_left(&v->bytes), (const char *)v->bytes.p); break;
    case VALUE_BLOB:
        buf_printf(out, "x'");
        for (size_t i = 0; i < cursor_left(&v->bytes); i++) {
            buf_printf(out, "%02x", v->bytes.p[i]);
        }
        buf_printf(out, "'");
        break;
    }
}

static void show_rows(struct buf *out, struct cursor *c, struct result_sql *item)
{
    buf_printf(out, "rows ");
    for (uint32_t i = 0; i < item->columns; i++) {
        struct cursor name = cursor_blob(&item->column), type = cursor_blob(&item->column);

        buf_printf(out, "%s%.*s%s%.*s", i ? "," : "", (int)cursor_left(&name), (const char *)name.p,
                   cursor_left(&type) ? ":" : "", (int)cursor_left(&type), (const char *)type.p);
    }
    while (result_next_row(c)) {
        buf_printf(out, " | ");
        for (uint32_t i = 0; i < item->columns; i++) {
            struct value v = value_get(c);

            buf_printf(out, "%s", i ? "," : "");
            show_value(out, &v);
        }
    }
}

static void show_sql(struct buf *out, struct cursor *c)
{
    struct result_sql item;
    const char *separator = "";

    while (result_next_item(c, &item)) {
        buf_printf(out, "%s", separator);
        separator = "; ";
        switch (item.item) {
        case RESULT_WRITE:
            buf_printf(out, "write %" PRId64 "/%" PRIu64, item.last_insert_id, item.rows_affected);
            break;
        case RESULT_ROWS: show_rows(out, c, &item); break;
        case RESULT_STATEMENT_ERROR:
            buf_printf(out, "error %.*s", (int)cursor_left(&item.text), (const char *)item.text.p);
            break;
        case RESULT_EMPTY: buf_printf(out, "empty"); break;
        case RESULT_STATUS: buf_printf(out, "status %" PRIu32, item.status.code); break;
        }
    }
}

static void show_list(struct buf *out, struct cursor *c)
{
    const char *separator = " ";

    buf_printf(out, "list");
    for (struct result_key key; result_next_key(c, &key);) {
        buf_printf(out, "%s%.*s v%" PRIu64, separator, (int)cursor_left(&key.key), (const char *)key.key.p,
                   key.version);
        if (key.has_value) {
            buf_printf(out, " '%.*s'", (int)cursor_left(&key.value), (const char *)key.value.p);
        }
        if (key.until_ms != 0) {
            buf_printf(out, " until %" PRIu64, key.until_ms);
        }
        separator = ", ";
    }
    if (cursor_u8(c)) {
        buf_printf(out, "%smore", separator);
    }
}

static const char *show(struct kit *k, const void *p, size_t n);

static const char *show_replay(struct kit *k, struct cursor *c)
{
    char answer[sizeof k->shown - 64] = "";
    enum replay replay;
    uint64_t index;

    assert_int_equal(result_get_replay(c, &replay, &index, NULL), 0);
    if (replay == REPLAY_ANSWER) {
        snprintf(answer, sizeof answer, ": %s", show(k, c->p, cursor_left(c)));
    }
    snprintf(k->shown, sizeof k->shown, "%s %" PRIu64 "%s", replay == REPLAY_OTHER ? "key of" : "done by",
             index, answer);
    return k->shown;
}

/* One result, as text. */
static const char *show(struct kit *k, const void *p, size_t n)
{
    struct cursor c = cursor_of(p, n), value;
    enum result_kind kind;
    struct error why, e;
    struct buf out;
    uint64_t version;
    bool done;

    if (result_decode(&c, &kind, &why, &e)) {
        fail_msg("result_decode: %s", e.text);
    }
    buf_init(&out, sizeof k->shown - 1);
    switch (kind) {
    case RESULT_ERROR: buf_printf(&out, "failed %s: %s", error_name((int)why.code), why.text); break;
    case RESULT_SQL: show_sql(&out, &c); break;
    case RESULT_KV_PUT:
    case RESULT_KV_DELETE:
        done = cursor_u8(&c) != 0;
        buf_printf(&out, "%s %s", kind == RESULT_KV_PUT ? "put" : "delete", done ? "done" : "refused");
        buf_printf(&out, " v%" PRIu64, cursor_u64(&c));
        if (kind == RESULT_KV_DELETE && cursor_u8(&c) && done) {
            buf_printf(&out, " existed");
        }
        break;
    case RESULT_KV_GET:
        if (cursor_u8(&c)) {
            version = cursor_u64(&c);
            value = cursor_blob(&c);
            buf_printf(&out, "get v%" PRIu64 " '%.*s'", version, (int)cursor_left(&value),
                       (const char *)value.p);
            uint64_t until_ms = result_until_ms(&c);
            if (until_ms != 0) {
                buf_printf(&out, " until %" PRIu64, until_ms);
            }
        } else {
            assert_int_equal(cursor_u64(&c), 0);
            value = cursor_blob(&c);
            buf_printf(&out, "get none");
        }
        break;
    case RESULT_KV_LIST: show_list(&out, &c); break;
    case RESULT_LOAD: buf_printf(&out, "load %s", cursor_u8(&c) ? "changed" : "as it was"); break;
    case RESULT_RECOUNT: buf_printf(&out, "digest %s", cursor_u8(&c) ? "changed" : "as it was"); break;
    case RESULT_MEMBER: buf_printf(&out, "member %s", cursor_u8(&c) ? "changed" : "as it was"); break;
    case RESULT_REPLAY: return show_replay(k, &c);
    }
    assert_false(c.bad);
    assert_int_equal(cursor_left(&c), 0);
    assert_int_equal(out.failed, Q_OK);
    if (out.len > 0) {
        memcpy(k->shown, out.data, out.len);
    }
    k->shown[out.len] = '\0';
    buf_close(&out);
    return k->shown;
}

const char *kit_result(struct kit *k, unsigned i)
{
    struct cursor c = cursor_of(k->results.data, k->results.len), result = cursor_of(NULL, 0);

    for (unsigned j = 0; j <= i; j++) {
        result = cursor_blob(&c);
    }
    assert_false(c.bad);
    return show(k, result.p, cursor_left(&result));
}

const char *kit_answer(struct kit *k, struct buf command)
{
    kit_add(k, command);
    kit_apply(k);
    return kit_result(k, 0);
}

const char *kit_execute(struct kit *k, const char *sql)
{
    return kit_answer(k, EXECUTE(sql));
}

void kit_run(struct kit *k, ...)
{
    const char *sql;
    va_list args;

    va_start(args, k);
    while ((sql = va_arg(args, const char *)) != NULL) {
        const char *shown = kit_execute(k, sql);

        if (strncmp(shown, "error", 5) == 0 || strncmp(shown, "failed", 6) == 0) {
            fail_msg("%s: %s", sql, shown);
        }
    }
    va_end(args);
}

const char *kit_put(struct kit *k, const char *ns, const char *key, const char *value)
{
    return kit_answer(k, put_command(ns, key, value, KV_ALWAYS, 0));
}

const char *kit_read(struct kit *k, struct buf bytes, uint64_t timeout_ms, uint64_t *ret_index)
{
    struct command command = kit_decode(&bytes);
    struct buf result = new_buf();
    struct error e;

    must(readers_run(store_readers(k->s), &command, (struct read_limits){.timeout_ms = timeout_ms}, &result,
                     ret_index, &e),
         &e);
    const char *shown = show(k, result.data, result.len);
    buf_close(&bytes);
    buf_close(&result);
    return shown;
}

const char *kit_query(struct kit *k, const char *sql)
{
    uint64_t index;

    return kit_read(k, QUERY(sql), 0, &index);
}

bool kit_can_read(struct kit *k, struct buf bytes)
{
    struct command command = kit_decode(&bytes);
    struct buf result = new_buf();
    struct error e;
    uint64_t index;
    int rc = readers_run(store_readers(k->s), &command, (struct read_limits){}, &result, &index, &e);

    buf_close(&bytes);
    buf_close(&result);
    return rc == 0;
}

bool kit_only_reads(struct kit *k, struct buf command)
{
    struct command decoded = kit_decode(&command);
    bool reads = readers_is_read_only(store_readers(k->s), &decoded);

    buf_close(&command);
    return reads;
}

/* Whether SHOWN is EXPECTED, in which "..." stands for any text. */
static bool matches(const char *shown, const char *expected)
{
    const char *dots = strstr(expected, "...");

    if (dots == NULL) {
        return strcmp(shown, expected) == 0;
    }
    if (strncmp(shown, expected, (size_t)(dots - expected)) != 0) {
        return false;
    }
    for (shown += dots - expected; !matches(shown, dots + 3); shown++) {
        if (*shown == '\0') {
            return false;
        }
    }
    return true;
}

static void expect(const char *what, const char *shown, const char *expected)
{
    if (!matches(shown, expected)) {
        fail_msg("%s\n  gives  %s\n  not    %s", what, shown, expected);
    }
}

void expect_answer(struct kit *k, struct buf command, const char *shown)
{
    expect("the command", kit_answer(k, command), shown);
}

void expect_write(struct kit *k, const char *sql, const char *shown)
{
    expect(sql, kit_execute(k, sql), shown);
}

void expect_read(struct kit *k, const char *sql, const char *shown)
{
    expect(sql, kit_query(k, sql), shown);
}

void expect_results(struct kit *k, ...)
{
    uint32_t commands = k->count, i = 0;
    const char *shown;
    char what[40];
    va_list results;

    kit_apply(k);
    va_start(results, k);
    for (; (shown = va_arg(results, const char *)) != NULL; i++) {
        snprintf(what, sizeof what, "command %u", i);
        expect(what, kit_result(k, i), shown);
    }
    va_end(results);
    assert_int_equal(i, commands);
}

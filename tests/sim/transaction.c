#include "tests/sim/transaction.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"

enum { ACCOUNTS = 8, PHRASE_MAX = 6, PHRASES_MAX = 4, RARE_IN = 8, ROLLBACK_IN = 8, SAVEPOINT_IN = 6 };

const char transaction_setup[] =
    "BEGIN;"
    "CREATE TABLE IF NOT EXISTS bank_account (id INTEGER PRIMARY KEY, balance INTEGER, note NOT NULL);"
    "CREATE TABLE IF NOT EXISTS bank_journal (position INTEGER PRIMARY KEY, number, rowid_before, source,"
    " target, amount);"
    "CREATE TABLE IF NOT EXISTS bank_entry (id INTEGER PRIMARY KEY, account REFERENCES bank_account,"
    " amount NOT NULL);"
    "CREATE TRIGGER IF NOT EXISTS bank_move AFTER INSERT ON bank_journal BEGIN"
    " UPDATE bank_account SET balance = balance - new.amount WHERE id = new.source;"
    " UPDATE bank_account SET balance = balance + new.amount WHERE id = new.target;"
    " DELETE FROM bank_entry WHERE id < (SELECT max(id) - 20 FROM bank_entry); END;"
    "INSERT OR IGNORE INTO bank_account SELECT value, 100, 0 FROM json_each('[0,1,2,3,4,5,6,7]');"
    "CREATE TABLE IF NOT EXISTS shop_item (id INTEGER PRIMARY KEY, stock NOT NULL, note);"
    "CREATE TABLE IF NOT EXISTS shop_order (id INTEGER PRIMARY KEY, number, item);"
    "INSERT OR IGNORE INTO shop_item SELECT id, 100, 0 FROM bank_account;"
    "COMMIT";

const char *const transaction_parameters[] = {":number", ":source", ":target", ":amount"};

#define JOURNAL                                                                                              \
    "INSERT INTO bank_journal VALUES (NULL, :number, last_insert_rowid(), :source, :target, :amount)"
static const char journal[] = JOURNAL " RETURNING position", quiet_journal[] = JOURNAL;
static const char order[] = "INSERT INTO shop_order VALUES (NULL, :number, :source) RETURNING id";
/* The position, the sum, and all content. */
static const char content[] = "SELECT (SELECT coalesce(max(position), 0) + 1 FROM bank_journal),"
                              " (SELECT sum(balance) FROM bank_account),"
                              " (SELECT group_concat(balance || ':' || note) FROM bank_account),"
                              " (SELECT sum(position * (number + rowid_before)) FROM bank_journal),"
                              " (SELECT sum(id * (account + 100 * amount)) FROM bank_entry),"
                              " (SELECT count(*) FROM sqlite_schema WHERE name = 'bank_index')";

#define READ   "SELECT balance, note FROM bank_account WHERE id IN (:source, :target)"
#define DEBIT  "UPDATE bank_account SET balance = balance - :amount WHERE id = :source"
#define CREDIT "UPDATE bank_account SET balance = balance + :amount WHERE id = :target RETURNING balance"
#define ORPHAN "INSERT INTO bank_entry VALUES (NULL, -1, :number)"

/* Statements that keep the sum together. */
typedef const char *const phrase[PHRASE_MAX];

static phrase usual[] = {
    {READ, DEBIT, CREDIT},
    {DEBIT, READ, CREDIT, "INSERT INTO bank_entry VALUES (NULL, :source, changes() + last_insert_rowid())"},
    {"SAVEPOINT s", DEBIT, content, "ROLLBACK TO s", "RELEASE s"},
    {DEBIT, "SAVEPOINT s", CREDIT, "RELEASE s"},
    {READ, "SELECT random() IS NULL",
     "UPDATE bank_account SET note = random() WHERE id = :source RETURNING note"},
    {"UPDATE bank_account SET note = now_ms() WHERE id = :target RETURNING note", content},
    {DEBIT, "UPDATE bank_account SET note = nullif(balance % 5, 0) WHERE id >= :target", CREDIT},
    {"INSERT INTO bank_entry VALUES (NULL, :source, :amount), (NULL, :target, NULL)"},
};

static phrase rare[] = {
    {DEBIT, "UPDATE OR ROLLBACK bank_account SET note = NULL"},
    {"PRAGMA defer_foreign_keys = ON", ORPHAN, "UPDATE bank_entry SET account = :source WHERE account < 0"},
    {"PRAGMA defer_foreign_keys = ON", ORPHAN},
    {ORPHAN},
    {"CREATE INDEX IF NOT EXISTS bank_index ON bank_entry (account)", content},
    {"DROP INDEX IF EXISTS bank_index"},
    {"UPDATE bank_nothing SET a = 1"},
    {"ROLLBACK TO nothing_saved"},
    {DEBIT,
     "WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c WHERE x < 100000)"
     " UPDATE bank_account SET note = (SELECT max(x) FROM c) WHERE id = :source",
     CREDIT},
};

static phrase quiet[] = {
    {NULL},
    {DEBIT, "UPDATE bank_account SET balance = balance + :amount WHERE id = :target"},
    {"INSERT INTO bank_entry VALUES (NULL, :source, (SELECT balance FROM bank_account WHERE id = :target))"},
    {"UPDATE bank_account SET note = nullif(balance % 5, 0) WHERE id >= :target"},
    {content},
};

static phrase reading[] = {{READ}, {content}, {DEBIT, content}, {"SAVEPOINT s", READ, "RELEASE s"}};

#define STOCK "SELECT stock, note FROM shop_item WHERE id = :source"
#define SELL  "UPDATE shop_item SET stock = stock - :amount WHERE id = :source"

static phrase shopping[] = {
    {SELL},
    {"UPDATE shop_item SET stock = stock + :amount WHERE id = :target"},
    {"UPDATE shop_item SET stock = stock + 1 WHERE id = :target RETURNING stock"},
    {STOCK, SELL},
    {STOCK, "UPDATE shop_item SET note = random() WHERE id = :target RETURNING note"},
    {"SAVEPOINT s", SELL, STOCK, "ROLLBACK TO s", "RELEASE s"},
    {"UPDATE shop_item SET stock = nullif(stock % 3, 0) WHERE id = :source"},
    {"UPDATE shop_item SET note = 1 WHERE stock % 4 = 0"},
    {"SELECT count(*), sum(id * number) FROM shop_order WHERE item = :target"},
    {"UPDATE OR ROLLBACK shop_item SET stock = nullif(stock % 7, 0) WHERE id = :source"},
    {"CREATE INDEX IF NOT EXISTS shop_index ON shop_order (item)", "DROP INDEX shop_index"},
};

#define DRAW(rng, table) (table)[rng_between(rng, 0, sizeof(table) / sizeof(table)[0] - 1)]

static bool one_in(struct rng *rng, unsigned n)
{
    return rng_between(rng, 1, n) == 1;
}

static void add_phrase(struct transaction *t, const char *const *sql, struct rng *rng)
{
    struct statement s = {.argument[0] = (int64_t)t->number};

    s.argument[1] = (int64_t)rng_between(rng, 0, ACCOUNTS - 1);
    s.argument[2] = (int64_t)rng_between(rng, 0, ACCOUNTS - 1);
    s.argument[3] = (int64_t)rng_between(rng, 1, 9);
    for (unsigned i = 0; i < PHRASE_MAX && sql[i] != NULL; i++) {
        s.sql = sql[i];
        t->statement[t->count++] = s;
    }
}

/* Returns its number. */
static unsigned add(struct transaction *t, const char *sql, struct rng *rng)
{
    add_phrase(t, (phrase){sql}, rng);
    return t->count - 1;
}

static void draw_first_reads(struct transaction *t, const char *read, struct rng *rng)
{
    for (uint64_t n = t->is_deferred ? rng_between(rng, 0, 2) : 0; n > 0; n--) {
        add(t, read, rng);
    }
}

static void draw_writing(struct transaction *t, struct rng *rng)
{
    static const char *const begins[] = {"BEGIN", "BEGIN IMMEDIATE"};
    bool open = t->kind == TRANSACTION_OPEN, savepoint = open && one_in(rng, SAVEPOINT_IN);
    const char *begin = savepoint ? "SAVEPOINT whole" : DRAW(rng, begins);

    t->is_deferred = t->is_deferred && open && begin != begins[1];
    add(t, begin, rng);
    draw_first_reads(t, READ, rng);
    t->first = add(t, journal, rng);
    for (uint64_t n = rng_between(rng, 1, PHRASES_MAX); n > 0; n--) {
        add_phrase(t, one_in(rng, RARE_IN) ? DRAW(rng, rare) : DRAW(rng, usual), rng);
    }
    if (!open || !one_in(rng, ROLLBACK_IN)) {
        t->commit = add(t, savepoint ? "RELEASE whole" : "COMMIT", rng);
    }
    add(t, "ROLLBACK", rng);
}

static void draw_quiet(struct transaction *t, struct rng *rng)
{
    t->kind = TRANSACTION_OPEN;
    t->is_quiet = true;
    t->is_deferred = t->is_deferred && one_in(rng, 2);
    add(t, t->is_deferred ? "BEGIN" : "BEGIN IMMEDIATE", rng);
    t->first = add(t, quiet_journal, rng);
    add_phrase(t, DRAW(rng, quiet), rng);
    if (!one_in(rng, ROLLBACK_IN)) {
        t->commit = add(t, "COMMIT", rng);
    }
    add(t, "ROLLBACK", rng);
}

static void draw_concurrent(struct transaction *t, struct rng *rng)
{
    t->is_deferred = t->is_deferred && one_in(rng, 3);
    add(t, t->is_deferred ? "BEGIN" : "BEGIN CONCURRENT", rng);
    draw_first_reads(t, STOCK, rng);
    t->first = add(t, order, rng);
    for (uint64_t n = rng_between(rng, 0, 2); n > 0; n--) {
        add_phrase(t, DRAW(rng, shopping), rng);
    }
    t->commit = add(t, "COMMIT", rng);
    add(t, "ROLLBACK", rng);
}

static void draw_reading(struct transaction *t, struct rng *rng)
{
    t->is_deferred = t->is_deferred && !one_in(rng, 4);
    add(t, t->is_deferred ? "BEGIN" : "BEGIN READONLY", rng);
    draw_first_reads(t, READ, rng);
    t->first = add(t, content, rng);
    for (uint64_t n = rng_between(rng, 1, PHRASES_MAX); n > 0; n--) {
        const char *const *next = DRAW(rng, reading);

        add_phrase(t, next + (t->is_deferred && strcmp(next[0], DEBIT) == 0), rng);
    }
    add(t, one_in(rng, 2) ? "COMMIT" : "ROLLBACK", rng);
}

struct transaction *transaction_list_add(struct transaction_list *all, enum transaction_kind kind,
                                         struct rng *rng)
{
    struct transaction *t = calloc(1, sizeof *t);

    if (t == NULL || !array_grow(&all->at, all->count, &all->capacity, sizeof(struct transaction *))) {
        abort();
    }
    all->at[all->count++] = t;
    t->number = all->count;
    t->kind = kind;
    t->is_deferred = all->defers;
    add(t, one_in(rng, 2) ? "PRAGMA foreign_keys = ON" : "PRAGMA foreign_keys = OFF", rng);
    switch (kind) {
    case TRANSACTION_OPEN:
    case TRANSACTION_BATCH: draw_writing(t, rng); break;
    case TRANSACTION_QUIET: draw_quiet(t, rng); break;
    case TRANSACTION_CONCURRENT: draw_concurrent(t, rng); break;
    case TRANSACTION_READONLY: draw_reading(t, rng); break;
    case TRANSACTION_WRITE: t->first = t->commit = add(t, journal, rng); break;
    case TRANSACTION_READ: t->first = add(t, content, rng); break;
    }
    t->cut = t->count;
    return t;
}

void transaction_list_close(struct transaction_list *all)
{
    for (size_t i = 0; i < all->count; i++) {
        free(all->at[i]);
    }
    free(all->at);
}

/* A client of an open transaction ignores errors: it sends the next statement as long as there is a
 * transaction. STEP is the number of statement I in its request. */
static void put_condition(const struct transaction *t, unsigned i, uint32_t step, struct buf *b)
{
    if (i <= 1 || step == 0) {
        return;
    }
    if (t->kind == TRANSACTION_BATCH) {
        condition_put(b, CONDITION_DONE, step - 1);
    } else {
        condition_put(b, CONDITION_AUTOCOMMIT, 0);
    }
    if (t->kind != TRANSACTION_BATCH || i > t->commit) {
        condition_put(b, CONDITION_NOT, 0);
    }
}

static void put_step(const struct statement *s, struct cursor condition, struct steps *steps)
{
    uint32_t parameters = 0;

    for (unsigned p = 0; p < TRANSACTION_PARAMETERS; p++) {
        parameters += strstr(s->sql, transaction_parameters[p]) != NULL;
    }
    steps_add(steps, 0, condition, cursor_of(s->sql, strlen(s->sql)), parameters);
    for (unsigned p = 0; p < TRANSACTION_PARAMETERS; p++) {
        const char *name = transaction_parameters[p];

        if (strstr(s->sql, name) != NULL) {
            command_put_parameter(&steps->bytes, name + 1, strlen(name + 1),
                                  &(struct value){.type = VALUE_INTEGER, .integer = s->argument[p]});
        }
    }
}

void transaction_put_steps(const struct transaction *t, unsigned from, unsigned to, struct steps *steps)
{
    struct buf condition;

    buf_init(&condition, 64);
    for (unsigned i = from; i < to; i++) {
        buf_clear(&condition);
        put_condition(t, i, i - from, &condition);
        put_step(&t->statement[i], cursor_of(condition.data, condition.len), steps);
    }
    buf_close(&condition);
}

static bool has_text(const struct command_sql *statement, const char *sql)
{
    return cursor_left(&statement->sql) == strlen(sql) && memcmp(statement->sql.p, sql, strlen(sql)) == 0;
}

/* The leader may have put a reserved id before the parameters. */
uint64_t transaction_number_in(struct command_sql statement)
{
    struct value value = {.integer = 0};
    struct cursor name = cursor_of("[", 1);
    bool is_first =
        has_text(&statement, journal) || has_text(&statement, quiet_journal) || has_text(&statement, order);

    while (is_first && *name.p == '[') {
        value = command_parameter(&statement.parameter, &name);
    }
    return (uint64_t)value.integer;
}

static bool has_row_or_error(const struct transaction *t)
{
    bool has = false;

    for (unsigned i = t->first; i < t->cut; i++) {
        const struct reply *r = &t->statement[i].reply;

        has = has || r->rows != 0 || (r->code & OUTCOME_PRIMARY) == SQLITE_CONSTRAINT;
    }
    return has;
}

int64_t transaction_position(const struct transaction *t)
{
    if (t->is_quiet) {
        return transaction_is_committed(t) || has_row_or_error(t) ? t->statement[t->first].reply.last_rowid
                                                                  : 0;
    }
    return t->kind == TRANSACTION_CONCURRENT ? 0 : t->statement[t->first].reply.first;
}

bool transaction_is_committed(const struct transaction *t)
{
    return t->commit != 0 && t->statement[t->commit].reply.end == OUTCOME_DONE;
}

void reply_add(struct reply *r, unsigned at, const struct value *value)
{
    int64_t integer = value->type == VALUE_INTEGER ? value->integer : 0;

    r->first = at == 0 ? integer : r->first;
    r->second = at == 1 ? integer : r->second;
    r->rows = crc32c(r->rows + value->type, &integer, sizeof integer);
    if (value->type == VALUE_TEXT) {
        r->rows = crc32c(r->rows, value->bytes.p, cursor_left(&value->bytes));
    }
}

struct reply reply_of(const struct outcome *outcome)
{
    struct reply r = {.end = outcome->end, .autocommit = outcome->autocommit};
    struct cursor items = outcome->items;
    struct result_sql item;
    unsigned at = 0;

    if (r.end != OUTCOME_DONE) {
        r.code = r.end == OUTCOME_FAILED ? outcome->code : 0;
        return r;
    }
    r.last_rowid = outcome->last_rowid;
    r.rows_affected = outcome->rows_affected;
    if (result_next_item(&items, &item)) {
        while (result_next_row(&items)) {
            for (uint32_t i = 0; i < item.columns; i++) {
                struct value value = value_get(&items);
                reply_add(&r, at++, &value);
            }
        }
    }
    return r;
}

bool reply_is_refusal(const struct reply *r)
{
    uint32_t code = r->code & OUTCOME_PRIMARY;

    return r->end == OUTCOME_FAILED && code != SQLITE_CONSTRAINT && code != SQLITE_ERROR &&
           code != SQLITE_READONLY;
}

#include "storage/stores/stores.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/batch.h"
#include "storage/sql/authorizer.h"
#include "storage/sql/kv_sql.h"
#include "storage/stores/named_texts.h"
#include "storage/stores/older_stores.h"

static const char audit_sql[] = {
#embed "storage/stores/audit.sql" suffix(, 0)
};
static const char queue_sql[] = {
#embed "storage/stores/queue.sql" suffix(, 0)
};
static const char log_sql[] = {
#embed "storage/stores/log.sql" suffix(, 0)
};
static const char changes_sql[] = {
#embed "storage/stores/changes.sql" suffix(, 0)
};
static const char task_sql[] = {
#embed "storage/stores/task.sql" suffix(, 0)
};
static const char usage_sql[] = {
#embed "storage/stores/usage.sql" suffix(, 0)
};
static const char kv_sql[] = {
#embed "storage/stores/kv.sql" suffix(, 0)
};
static const char job_sql[] = {
#embed "storage/stores/job.sql" suffix(, 0)
};
static const char blob_sql[] = {
#embed "storage/stores/blob.sql" suffix(, 0)
};

enum store { AUDIT, QUEUE, LOG, CHANGES, TASK, USAGE, KV, JOB, BLOB, STORES };

static const struct {
    const char *file;  /* before its names are expanded */
    enum store tables; /* the store whose file creates the tables */
} stores[STORES] = {
    [AUDIT] = {audit_sql, AUDIT}, [QUEUE] = {queue_sql, QUEUE},
    [LOG] = {log_sql, LOG},       [CHANGES] = {changes_sql, LOG},
    [TASK] = {task_sql, TASK},    [USAGE] = {usage_sql, USAGE},
    [KV] = {kv_sql, KV},          [JOB] = {job_sql, JOB},
    [BLOB] = {blob_sql, BLOB},
};

/* The named texts that C code uses too. */
static const char shared_definitions[] = "\n{expired} = " KV_SQL_EXPIRED "\n"
                                         "{first_version} = " KV_SQL_FIRST_VERSION "\n"
                                         "{next_version} = " KV_SQL_NEXT_VERSION "\n"
                                         "{raise_floor} = " KV_SQL_RAISE_FLOOR("OLD.ns", "OLD.version") "\n";

enum { PROCEDURES_MAX = 192, EXPANDED_BYTES_MAX = 128 * 1024 };

static const char begins[] = "\n-- procedure ", additions_begin[] = "\n-- additions\n";

/* True if WORD comes next at AT, which then moves behind it. */
static bool take_word(const char **at, const char *word)
{
    bool is_next = strncmp(*at, word, strlen(word)) == 0;

    *at += is_next ? strlen(word) : 0;
    return is_next;
}

static uint64_t ms_of_unit(char unit)
{
    switch (unit) {
    case 'h': return UINT64_C(3600000);
    case 'm': return UINT64_C(60000);
    default: return UINT64_C(1000);
    }
}

/* Parses the words of a heading behind its parameters, from AT to END. */
static void read_words(const char *at, const char *end, struct stores_procedure *p)
{
    char *unit;

    p->reads = take_word(&at, " reads") || stores_is_ready_procedure(p->name.p, p->name.n);
    p->is_new = take_word(&at, " new");
    if (take_word(&at, " every ")) {
        p->every = (struct stores_text){at, (size_t)(end - at)};
        p->every_ms = strtoull(at, &unit, 10);
        p->every_ms *= ms_of_unit(*unit);
    }
}

/* Parses the next procedure at or behind AT, and moves AT behind it. False: there is none. */
static bool next_procedure(const char **at, struct stores_procedure *ret_procedure)
{
    const char *heading = strstr(*at, begins);

    if (heading == NULL) {
        return false;
    }
    const char *name = heading + sizeof begins - 1, *open = strchr(name, '('), *line = strchr(name, '\n');
    const char *end = strstr(line, begins), *close = memrchr(open, ')', (size_t)(line - open));

    end = end != NULL ? end : line + strlen(line);
    *ret_procedure = (struct stores_procedure){
        .name = {name, (size_t)(open - name)},
        .parameters = {open + 1, (size_t)(close - open) - 1},
        .body = {line + 1, (size_t)(end - line) - 1},
    };
    read_words(close + 1, line, ret_procedure);
    *at = end;
    return true;
}

static bool is_named(const struct stores_procedure *p, const char *name, size_t n)
{
    return p->name.n == n && memcmp(p->name.p, name, n) == 0;
}

/* The expanded files and their headings. Each call over HTTP looks up a heading, so the files are parsed only
 * once. Call load() before reading this. */
static struct {
    const char *file[STORES];
    char expanded[EXPANDED_BYTES_MAX]; /* holds the files that have definitions */
    unsigned count;
    struct stores_procedure procedure[PROCEDURES_MAX];
} all;

static void expand_files(void)
{
    size_t used = 0;

    for (size_t k = 0; k < STORES; k++) {
        char *to = all.expanded + used;
        size_t n = named_texts_expand(stores[k].file, shared_definitions, to, sizeof all.expanded - used);

        all.file[k] = n > 0 ? to : stores[k].file;
        used += n;
    }
}

static void read_files(void)
{
    struct stores_procedure one;

    expand_files();
    for (size_t k = 0; k < STORES; k++) {
        for (const char *at = all.file[k]; next_procedure(&at, &one);) {
            assert(all.count < PROCEDURES_MAX);
            one.store = all.file[stores[k].tables];
            all.procedure[all.count++] = one;
        }
    }
}

static void load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, read_files);
}

bool stores_procedure(unsigned i, struct stores_procedure *ret_procedure)
{
    load();
    if (i < all.count) {
        *ret_procedure = all.procedure[i];
    }
    return i < all.count;
}

bool stores_find(const char *name, size_t n, struct stores_procedure *ret_procedure)
{
    load();
    for (unsigned i = 0; i < all.count; i++) {
        if (is_named(&all.procedure[i], name, n)) {
            *ret_procedure = all.procedure[i];
            return true;
        }
    }
    return false;
}

/* Replaces the parameters and the body of P if FILE has a procedure of the same name. */
static void use_older_text(const char *file, struct stores_procedure *p)
{
    struct stores_procedure old;

    for (const char *at = file; next_procedure(&at, &old);) {
        if (is_named(&old, p->name.p, p->name.n)) {
            p->parameters = old.parameters;
            p->body = old.body;
            return;
        }
    }
}

bool stores_find_by_version(const char *name, size_t n, uint8_t command_version,
                            struct stores_procedure *ret_procedure)
{
    const char *file;

    if (!stores_find(name, n, ret_procedure)) {
        return false;
    }
    for (unsigned i = 0; (file = older_stores_file(command_version, i)) != NULL; i++) {
        use_older_text(file, ret_procedure);
    }
    return ret_procedure->body.n > 0 &&
           (!ret_procedure->is_new || command_version_has(command_version, ABILITY_CORRECTED_STORES));
}

bool stores_is_ready_procedure(const char *name, size_t n)
{
    return n > strlen(".ready") && memcmp(name + n - strlen(".ready"), ".ready", strlen(".ready")) == 0;
}

bool stores_adds_rule(const char *name, size_t n)
{
    static const char add[] = "rule.add";

    return n == sizeof add - 1 && memcmp(name, add, n) == 0;
}

void stores_first_and_last_table(const struct stores_procedure *p, char ret_names[2][STORES_NAME_MAX])
{
    static const char create[] = "CREATE TABLE ";
    const char *at = p->store, *end = at + stores_tables(p).n;

    ret_names[0][0] = '\0';
    while ((at = memmem(at, (size_t)(end - at), create, sizeof create - 1)) != NULL) {
        at += sizeof create - 1;
        if (strncmp(at, "IF ", 3) == 0) {
            continue; /* other code creates this table too */
        }
        snprintf(ret_names[1], STORES_NAME_MAX, "%.*s", (int)strcspn(at, "("), at);
        if (ret_names[0][0] == '\0') {
            memcpy(ret_names[0], ret_names[1], STORES_NAME_MAX);
        }
    }
}

bool stores_owns(const char *table)
{
    return strncmp(table, AUTHORIZER_OWN_PREFIX, sizeof AUTHORIZER_OWN_PREFIX - 1) == 0;
}

struct stores_text stores_tables(const struct stores_procedure *p)
{
    const char *end = strstr(p->store, additions_begin);

    end = end != NULL ? end : strstr(p->store, begins);
    return (struct stores_text){p->store, (size_t)(end - p->store)};
}

struct stores_text stores_additions(const struct stores_procedure *p)
{
    const char *at = strstr(p->store, additions_begin);

    return (struct stores_text){at, at != NULL ? (size_t)(strstr(at, begins) - at) : 0};
}

bool stores_schema(unsigned i, struct stores_text *ret_sql)
{
    load();
    if (i < STORES) {
        const char *file = all.file[i];

        *ret_sql = (struct stores_text){file, (size_t)(strstr(file, begins) - file)};
    }
    return i < STORES;
}

bool stores_has_table(const char *name)
{
    char create[200];

    snprintf(create, sizeof create, "CREATE TABLE %s(", name);
    load();
    for (size_t i = 0; i < STORES; i++) {
        if (strstr(all.file[stores[i].tables], create) != NULL) {
            return true;
        }
    }
    return false;
}

bool stores_has_name(const char *name)
{
    static const char *const prefixes[] = {"blob_", "log_", "queue_", "stored_", "task_", "usage_"};
    bool has_prefix = false; /* most names need no search */

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        has_prefix = has_prefix || strncmp(name, prefixes[i], strlen(prefixes[i])) == 0;
    }
    return stores_owns(name) ||
           (has_prefix && (stores_has_table(name) || strcmp(name, "stored_procedures") == 0 ||
                           strcmp(name, "log_surplus") == 0));
}

#include "storage/stores/stores.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/batch.h"
#include "storage/sql/authorizer.h"
#include "storage/stores/retention.h"

extern const char stores_audit_sql[], stores_queue_sql[], stores_log_sql[], stores_task_sql[],
    stores_usage_sql[], stores_kv_sql[], stores_job_sql[], stores_blob_sql[], stores_rules_1_sql[];

static const char *const stores[] = {stores_audit_sql, stores_queue_sql, stores_log_sql, stores_task_sql,
                                     stores_usage_sql, stores_kv_sql,    stores_job_sql, stores_blob_sql};

static const char begins[] = "\n-- procedure ";

/* "every 10s" between AT and END, if it is there. */
static void read_every(const char *at, const char *end, struct stores_procedure *p)
{
    static const char every[] = " every ";
    char *unit;

    if ((size_t)(end - at) >= sizeof every && memcmp(at, every, sizeof every - 1) == 0) {
        at += sizeof every - 1;
        p->every = (struct stores_text){at, (size_t)(end - at)};
        p->every_ms = strtoull(at, &unit, 10) * 1000;
        p->every_ms *= *unit == 'h' ? 3600 : *unit == 'm' ? 60 : 1;
    }
}

/* The procedure whose heading follows at or behind AT, which moves behind it. False: there is none. */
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
    read_every(close + 1, line, ret_procedure);
    *at = end;
    return true;
}

static bool is_named(const struct stores_procedure *p, const char *name, size_t n)
{
    return p->name.n == n && memcmp(p->name.p, name, n) == 0;
}

/* The procedure NAME, or, if that is NULL, number I of all. */
static bool find_stores(const char *name, size_t n, unsigned i, struct stores_procedure *ret_procedure)
{
    for (size_t k = 0; k < sizeof stores / sizeof stores[0]; k++) {
        const char *at = stores[k];

        while (next_procedure(&at, ret_procedure)) {
            if (name != NULL ? is_named(ret_procedure, name, n) : i-- == 0) {
                ret_procedure->store = stores[k];
                return true;
            }
        }
    }
    return false;
}

bool stores_procedure(unsigned i, struct stores_procedure *ret_procedure)
{
    return find_stores(NULL, 0, i, ret_procedure);
}

bool stores_find(const char *name, size_t n, struct stores_procedure *ret_procedure)
{
    return find_stores(name, n, 0, ret_procedure);
}

bool stores_find_by_rules(const char *name, size_t n, uint8_t rules, struct stores_procedure *ret_procedure)
{
    const char *at = stores_rules_1_sql;
    struct stores_procedure old;

    if (!stores_find(name, n, ret_procedure)) {
        return false;
    }
    while (!rules_have(rules, ABILITY_CORRECTED_STORES) && next_procedure(&at, &old)) {
        if (is_named(&old, name, n)) {
            ret_procedure->parameters = old.parameters;
            ret_procedure->body = old.body;
            break;
        }
    }
    return ret_procedure->body.n > 0;
}

bool stores_asks(const char *name, size_t n)
{
    return n > strlen(".ready") && memcmp(name + n - strlen(".ready"), ".ready", strlen(".ready")) == 0;
}

bool stores_gives_way(const char *name, size_t n)
{
    static const char *const names[] = {"kv.touch", "task.forget", "task.put", "task.versions",
                                        "usage.summary"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strlen(names[i]) == n && memcmp(name, names[i], n) == 0) {
            return true;
        }
    }
    return false;
}

bool stores_reads(const struct stores_procedure *p)
{
    static const char *const readers[] = {"audit.list", "changes.read",  "queue.stats",  "log.read",
                                          "task.load",  "usage.query",   "usage.total",  "kv.get",
                                          "job.list",   "task.lost",     "blob.get",     "blob.read",
                                          "blob.list",  "task.versions", "usage.summary"};

    if (stores_asks(p->name.p, p->name.n)) {
        return true;
    }
    for (size_t i = 0; i < sizeof readers / sizeof readers[0]; i++) {
        if (is_named(p, readers[i], strlen(readers[i]))) {
            return true;
        }
    }
    return false;
}

bool stores_adds_rule(const char *name, size_t n)
{
    static const char add[] = "rule.add";

    return n == sizeof add - 1 && memcmp(name, add, n) == 0;
}

void stores_ends(const struct stores_procedure *p, char ret_names[2][STORES_NAME_MAX])
{
    static const char create[] = "CREATE TABLE ";
    const char *at = p->store;

    ret_names[0][0] = '\0';
    while ((at = strstr(at, create)) != NULL) {
        at += sizeof create - 1;
        if (strncmp(at, "IF ", 3) == 0) {
            continue; /* others make it, too */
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
    return (struct stores_text){p->store, (size_t)(strstr(p->store, begins) - p->store)};
}

bool stores_has_table(const char *name)
{
    char create[200];

    snprintf(create, sizeof create, "CREATE TABLE %s(", name);
    for (size_t i = 0; i < sizeof stores / sizeof stores[0]; i++) {
        if (strstr(stores[i], create) != NULL) {
            return true;
        }
    }
    return false;
}

bool stores_has_name(const char *name)
{
    static const char *const prefixes[] = {"blob_", "log_", "queue_", "stored_", "task_", "usage_"};
    bool may = false; /* most names need no search */

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        may = may || strncmp(name, prefixes[i], strlen(prefixes[i])) == 0;
    }
    return stores_owns(name) ||
           (may && (stores_has_table(name) || strcmp(name, "stored_procedures") == 0 ||
                    strcmp(name, "log_surplus") == 0 || strcmp(name, RETENTION_STATUS_TABLE) == 0));
}

#include "cli/import/completeness.h"

#include <stdlib.h>
#include <string.h>

#include "cli/import/records/sqlite_records.h"
#include "cli/import/writing/results.h"
#include "clients/c/memory.h"
#include "storage/sql/schema_list.h"
#include "storage/stores/inventory.h"

static int check_no_store_table(const char *path, const char *tables, struct error *e)
{
    struct buf names = {.max = SIZE_MAX};
    int rv = sqlite_records_list_store_tables(path, &names, e);

    for (size_t at = 0; rv == 0 && at < names.len; at += strlen((const char *)names.data + at) + 1) {
        if (schema_is_listed(tables, (const char *)names.data + at)) {
            rv = error_set(
                e, Q_INVALID,
                "%s is only a part of a built-in store: use quorate load for the whole file, or quorate "
                "restore --from FILE --table %s --as NAME for a copy",
                names.data + at, names.data + at);
        }
    }
    buf_close(&names);
    return rv;
}

/* SETTING has the form "NAME = VALUE". It belongs to the whole database, to which an import only adds. */
static int check_setting(struct client *client, const char *setting, struct error *e)
{
    char *name = memory_or_end(strndup(setting, strcspn(setting, " ")));
    json_t *results = nullptr;
    int rv = results_query(client, &results, e, "PRAGMA %s", name);
    long long value = results_integer(results_row(results, 0), 0);

    json_decref(results);
    free(name);
    TRY(rv);
    if (value == strtoll(strchr(setting, '=') + 1, nullptr, 10)) {
        return 0;
    }
    return error_set(
        e, Q_INVALID,
        "the file has %s, and the cluster has %lld: use quorate load for the whole file, name the "
        "tables with --table '*' or A,B, or first run quorate sql \"PRAGMA %s\"",
        setting, value, setting);
}

static int check_settings(struct client *client, const char *path, struct error *e)
{
    struct buf settings = {.max = SIZE_MAX};
    int rv = sqlite_records_list_settings(path, &settings, e);

    for (size_t at = 0; rv == 0 && at < settings.len; at += strlen((const char *)settings.data + at) + 1) {
        rv = check_setting(client, (const char *)settings.data + at, e);
    }
    buf_close(&settings);
    return rv;
}

int completeness_check(struct client *client, const char *path, const char *tables, bool merges,
                       struct error *e)
{
    struct error unreadable; /* the import reports that in its own words */
    unsigned items;

    if (sqlite_records_inventory(path, &items, &unreadable) != 0) {
        return 0;
    }
    if (tables != nullptr) {
        return check_no_store_table(path, tables, e);
    }
    /* A merge by rows would mix the messages, positions and pages of two stores. */
    unsigned left_out = items & (INVENTORY_HIDDEN_DATA | (merges ? INVENTORY_STORES : 0u));
    if (left_out != 0) {
        return error_set(
            e, Q_INVALID,
            "%s would leave out the file's %s: use quorate load for the whole file, or name what to "
            "take with --table '*', --table A,B or --namespace NS",
            merges ? "a merge" : "an import", inventory_text(left_out).text);
    }
    return client == nullptr ? 0 : check_settings(client, path, e);
}

#include "cli/import/completeness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/import/records/sqlite_records.h"
#include "cli/terminal/command.h"
#include "clients/c/answer.h"
#include "storage/sql/schema_list.h"
#include "storage/stores/inventory.h"
#include "storage/transfer/dump.h"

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
    char body[64];
    int n = snprintf(body, sizeof body, "[\"PRAGMA %.*s\"]", (int)strcspn(setting, " "), setting);
    const struct client_request request = {.method = "POST",
                                           .target = "/db/query?level=linearizable",
                                           .body = body,
                                           .len = (size_t)n,
                                           .policy = CLIENT_REPEATABLE,
                                           .reads = true};
    json_t *root = nullptr;
    json_int_t value = 0;

    TRY(answer_fetch(client, &request, &root, e));
    (void)json_unpack(root, "{s:[{s:[[I]]}]}", "results", "values", &value);
    json_decref(root);
    if (value == strtoll(strchr(setting, '=') + 1, nullptr, 10)) {
        return 0;
    }
    return error_set(
        e, Q_INVALID,
        "the file has %s, and the cluster has %lld: use quorate load for the whole file, name the "
        "tables with --table '*' or A,B, or first run quorate sql \"PRAGMA %s\"",
        setting, value, setting);
}

static int check_settings(const struct args *a, const char *path, struct error *e)
{
    struct buf settings = {.max = SIZE_MAX};
    struct client *client = nullptr;
    int rv = sqlite_records_list_settings(path, &settings, e);

    if (rv == 0 && settings.len > 0) {
        rv = command_client(a, &client, e);
    }
    for (size_t at = 0; rv == 0 && at < settings.len; at += strlen((const char *)settings.data + at) + 1) {
        rv = check_setting(client, (const char *)settings.data + at, e);
    }
    client_free(client);
    buf_close(&settings);
    return rv;
}

const char *completeness_tables(const struct args *a)
{
    const char *tables = args_text(a, "table");

    return tables != nullptr && strcmp(tables, DUMP_ALL_TABLES) != 0 ? tables : nullptr;
}

int completeness_check(const struct args *a, const char *path, bool merges, struct error *e)
{
    struct error unreadable; /* the import reports that in its own words */
    unsigned items;

    if (args_given(a, "namespace") || sqlite_records_inventory(path, &items, &unreadable) != 0) {
        return 0;
    }
    if (args_given(a, "table")) {
        return check_no_store_table(path, args_text(a, "table"), e);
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
    return args_flag(a, "dry-run") ? 0 : check_settings(a, path, e);
}

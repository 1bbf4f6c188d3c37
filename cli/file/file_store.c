#include "cli/file/file_store.h"

#include "cli/common/clock.h"
#include "cli/terminal/progress.h"
#include "clients/c/answer.h"
#include "clients/c/memory.h"
#include "clients/file/pages.h"
#include "stores/file_list.h"

static const char file_store_sql[] = {
#embed "clients/file/store.sql" suffix(, 0)
};

static const char heading[] = "\n-- procedure ";

static int post(struct client *client, const char *target, json_t *body, bool reads, json_t **ret_root,
                struct error *e)
{
    const struct client_request request = {"POST", target, .json = memory_or_end(body), .reads = reads,
                                           .policy = reads ? CLIENT_REPEATABLE : CLIENT_KEYED};

    return answer_fetch(client, &request, ret_root, e);
}

static json_t *first_row(const json_t *root)
{
    return json_array_get(json_object_get(root, "rows"), 0);
}

/* True if a procedure call failed because a table that holds the stored files is missing. A tool may have
 * dropped the table but left the procedures. */
static bool lacks_table(int rv, const struct error *e)
{
    return rv != 0 && e->reason == REASON_NO_SUCH_TABLE;
}

int file_store_check_distinct(const char *const *words, unsigned count, struct error *e)
{
    for (unsigned i = 0; i < count; i++) {
        for (unsigned before = 0; before < i; before++) {
            if (strcmp(words[before], words[i]) == 0) {
                return error_set(e, Q_INVALID, "%s is named twice", words[i]);
            }
        }
    }
    return 0;
}

int file_store_size(struct client *client, const char *name, int64_t *ret_bytes, struct error *e)
{
    char target[200];
    json_t *root = NULL;

    snprintf(target, sizeof target, "/v1/call/file.%s.read.head?level=linearizable", name);
    int rv = post(client, target, json_pack("{s:i,s:i}", "version", 0, "tag", 0), true, &root, e);
    bool is_missing =
        rv == Q_NOT_FOUND || lacks_table(rv, e) || (rv == 0 && answer_number(first_row(root), "format") == 0);

    if (rv == 0 && !is_missing) {
        *ret_bytes = (int64_t)answer_number(first_row(root), "size");
    }
    json_decref(root);
    return is_missing ? error_set(e, Q_NOT_FOUND, "there is no file %s", name) : rv;
}

int file_store_find(struct client *client, const char *name, struct error *e)
{
    int64_t ignored;

    return file_store_size(client, name, &ignored, e);
}

int file_store_read_states(struct client *client, const char *const *names, unsigned count,
                           struct pages_state *ret_states, struct error *e)
{
    json_t *calls = json_array(), *root = nullptr;

    for (unsigned i = 0; i < count; i++) {
        json_array_append_new(calls, json_sprintf("CALL \"file.%s.read.head\"(0, 0)", names[i]));
    }
    int rv = post(client, "/db/query?associative&level=linearizable&transaction", json_incref(calls), true,
                  &root, e);
    if (rv == Q_DENIED) { /* an account that may only call procedures */
        rv = post(client, "/db/request?associative&level=linearizable&transaction", json_incref(calls), true,
                  &root, e);
    }
    for (unsigned i = 0; rv == 0 && i < count; i++) {
        const json_t *result = json_array_get(json_object_get(root, "results"), i), *row = first_row(result);

        if (answer_number(row, "format") != PAGES_FORMAT) {
            rv = error_set(e, Q_CONFLICT, "cannot read the file %s: %s", names[i],
                           row != nullptr ? "it was deleted" : answer_text(result, "error"));
        }
        ret_states[i] = (struct pages_state){.version = (int64_t)answer_number(row, "version"),
                                             .tag = (int64_t)answer_number(row, "tag"),
                                             .size = (int64_t)answer_number(row, "size")};
    }
    json_decref(calls);
    json_decref(root);
    return rv;
}

/* Returns the SQL template between FROM and END as a JSON string. Replaces {name} with the stored file's
 * NAME, {now} with an SQL expression for the current time, and {list} with the query of file_list.h. */
static json_t *text_for(const char *name, const char *from, const char *end)
{
    static const char now[] = "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)";
    struct buf text = {.max = SIZE_MAX};

    for (const char *at; (at = memchr(from, '{', (size_t)(end - from))) != NULL; from = strchr(at, '}') + 1) {
        const char *value = strncmp(at, "{now}", 5) == 0 ? now : name;

        buf_printf(&text, "%.*s%s", (int)(at - from), from,
                   strncmp(at, "{list}", 6) == 0 ? FILE_LIST_SQL : value);
    }
    buf_printf(&text, "%.*s%c", (int)(end - from), from, 0);
    done_or_end(text.failed == Q_OK);
    json_t *string = json_string((const char *)text.data);
    buf_close(&text);
    return string;
}

/* Deploys the procedures of the file NAME, or if it is NULL those that all files share. */
static int deploy(struct client *client, const char *name, struct error *e)
{
    const char *own = name != NULL ? name : "";
    json_t *procedures = json_array();

    for (const char *at = strstr(file_store_sql, heading), *next; at != NULL; at = next) {
        const char *called = at + strlen(heading), *open = strchr(at, '('), *body = strchr(open, '\n');

        next = strstr(body, heading);
        if ((strncmp(called, "file.{name}.", 12) == 0) == (name != NULL)) {
            json_array_append_new(
                procedures, json_pack("{s:o,s:o,s:o}", "name", text_for(own, called, open), "parameters",
                                      text_for(own, open + 1, body - 1), "body",
                                      text_for(own, body + 1, next != NULL ? next : strchr(body, '\0'))));
        }
    }
    return post(client, "/v1/procedures", procedures, false, NULL, e);
}

/* Creates the missing tables for storing SQLite files in the cluster, and installs the stored procedures that
 * all those files share. */
static int install(struct client *client, struct error *e)
{
    json_t *tables = text_for("", file_store_sql, strstr(file_store_sql, heading));

    /* A failure to create the tables comes with HTTP status 200 and is not noticed here. It shows in
     * deploy(), because the stored procedures that use the tables do not compile. */
    TRY(post(client, "/db/execute?transaction", json_pack("[o]", tables), false, NULL, e));
    return deploy(client, NULL, e);
}

int file_store_create(struct client *client, const char *name, bool *ret_is_new, struct error *e)
{
    json_t *root = NULL;
    int rv = file_store_find(client, name, e);

    *ret_is_new = false;
    if (rv != Q_NOT_FOUND) {
        return rv;
    }
    if (strcmp(name, "sweep") == 0) {
        return error_set(e, Q_INVALID,
                         "the name sweep is reserved: the permission call:file.sweep.* covers the procedures "
                         "of all files");
    }
    TRY(install(client, e));
    TRY(post(client, "/v1/call/file.create", json_pack("{s:s}", "name", name), false, &root, e));
    *ret_is_new = answer_number(first_row(root), "version") == 0;
    json_decref(root);
    /* Install the file's stored procedures last: file_store_find() takes them as proof that the file
     * exists. */
    return deploy(client, name, e);
}

int file_store_renew(struct client *client, const char *name, struct error *e)
{
    bool is_new;

    TRY(file_store_create(client, name, &is_new, e));
    return is_new ? 0 : deploy(client, name, e);
}

int file_store_upgrade(struct client *client, const char *name, struct error *e)
{
    char target[200];

    snprintf(target, sizeof target, "/v1/call/file.%s.read.wanted?level=linearizable", name);
    int rv = post(client, target, json_pack("{s:i}", "owner", 0), true, nullptr, e);
    if (rv == Q_NOT_FOUND && (rv = deploy(client, nullptr, e)) == 0) {
        rv = deploy(client, name, e);
    }
    return rv == Q_DENIED ? 0 : rv;
}

/* A connection that has not asked for the lease yet names 0 as its last one, so it can take this one at once.
 * The earlier owner cannot. */
int file_store_fence(struct client *client, const char *name, struct error *e)
{
    static const char sql[] =
        "UPDATE stored_files SET owner = 0, lease = 'held', until = now_ms() + 7000 WHERE name = ?";

    return post(client, "/db/execute", json_pack("[[s,s]]", sql, name), false, NULL, e);
}

int file_store_list(struct client *client, json_t **ret_files, struct error *e)
{
    json_t *root = NULL;
    int rv = post(client, "/v1/call/file.list?level=linearizable", json_object(), true, &root, e);

    /* A missing procedure or table means that the cluster stores no files. */
    if (rv != 0 && rv != Q_NOT_FOUND && !lacks_table(rv, e)) {
        return rv;
    }
    *ret_files = rv == 0 ? json_incref(json_object_get(root, "rows")) : json_array();
    json_decref(root);
    return 0;
}

/* Deletes the file's stored procedures before its pages, so that no procedure outlives the file. */
int file_store_delete(struct client *client, const char *name, struct error *e)
{
    struct progress progress;
    int rv = 0;

    for (const char *at = file_store_sql;
         rv == 0 && (at = strstr(at + 1, "procedure file.{name}.")) != NULL;) {
        json_t *called = text_for(name, strchr(at, ' ') + 1, strchr(at, '('));

        rv = answer_manage(client, "DELETE", "/v1/procedures/", json_string_value(called), NULL, NULL, e);
        json_decref(called);
    }
    progress_begin(&progress, "pages", "deleted");
    for (uint64_t pages = 0, more = 1; rv == 0 && more; pages += 250) {
        json_t *root = NULL;

        rv = post(client, "/v1/call/file.delete", json_pack("{s:s}", "name", name), false, &root, e);
        more = answer_number(first_row(root), "more");
        if (pages == 0 && lacks_table(rv, e)) {
            rv = install(client, e);
            more = 1;
        }
        json_decref(root);
        progress_step(&progress, pages, 0, 0);
    }
    progress_end(&progress);
    return rv == Q_NOT_FOUND ? error_set(e, Q_NOT_FOUND, "there is no file %s", name) : rv;
}

/* Deletes the old pages of NAME that were replaced before SINCE_MS, a time of clock_ms(). */
static int sweep_file(struct client *client, const char *name, uint64_t since_ms, struct error *e)
{
    for (;;) {
        json_int_t age = (json_int_t)(clock_ms() - since_ms);
        json_t *root = NULL;

        TRY(post(client, "/v1/call/file.sweep.count?level=linearizable",
                 json_pack("{s:s,s:I}", "name", name, "age", age), true, &root, e));
        json_int_t count = json_integer_value(json_object_iter_value(json_object_iter(first_row(root))));
        json_decref(root);
        if (count == 0) {
            return 0;
        }
        TRY(post(client, "/v1/call/file.sweep", json_pack("{s:s,s:I}", "name", name, "age", age), false, NULL,
                 e));
    }
}

int file_store_sweep(struct client *client, struct error *e)
{
    uint64_t since_ms = clock_ms();
    json_t *files = NULL;
    int rv = file_store_list(client, &files, e);

    for (size_t i = 0; rv == 0 && i < json_array_size(files); i++) {
        rv = sweep_file(client, answer_text(json_array_get(files, i), "name"), since_ms, e);
    }
    json_decref(files);
    return rv;
}

void file_store_warn(struct client *client, const char *what)
{
    struct error ignored; /* ignore errors, because the account may lack the permission to list files */
    json_t *files = NULL;

    if (file_store_list(client, &files, &ignored) == 0 && json_array_size(files) > 0) {
        progress_note("warning: %s does not reach the rows in files (quorate file list)", what);
    }
    json_decref(files);
}

#include "cli/file/file_store.h"

#include "cli/common/memory.h"
#include "cli/common/progress.h"
#include "cli/net/answer.h"

extern const char file_store_sql[];

static const char heading[] = "\n-- procedure ";

static int post(struct client *client, const char *target, json_t *body, bool reads, json_t **ret_root,
                struct error *e)
{
    const struct client_request request = {"POST", target, .json = memory_or_end(body), .reads = reads,
                                           .policy = reads ? CLIENT_REPEATABLE : CLIENT_KEYED};

    return answer_fetch(client, &request, ret_root, e);
}

int file_store_find(struct client *client, const char *name, struct error *e)
{
    char target[200];

    snprintf(target, sizeof target, "/v1/call/file.%s.read.head?level=linearizable", name);
    int rv = post(client, target, json_pack("{s:i,s:i}", "version", 0, "tag", 0), true, NULL, e);
    return rv == Q_NOT_FOUND ? error_set(e, Q_NOT_FOUND, "there is no file %s", name) : rv;
}

/* The text from FROM to END, with the values of {name} and {now}. */
static json_t *text_for(const char *name, const char *from, const char *end)
{
    static const char now[] = "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)";
    struct buf text = {.max = SIZE_MAX};

    for (const char *at; (at = memchr(from, '{', (size_t)(end - from))) != NULL; from = strchr(at, '}') + 1) {
        buf_printf(&text, "%.*s%s", (int)(at - from), from, strncmp(at, "{now}", 5) == 0 ? now : name);
    }
    buf_printf(&text, "%.*s%c", (int)(end - from), from, 0);
    done_or_end(text.failed == Q_OK);
    json_t *string = json_string((const char *)text.data);
    buf_close(&text);
    return string;
}

int file_store_create(struct client *client, const char *name, bool *ret_is_new, struct error *e)
{
    const char *at = strstr(file_store_sql, heading);
    int rv = file_store_find(client, name, e);

    *ret_is_new = rv == Q_NOT_FOUND;
    if (!*ret_is_new) {
        return rv;
    }
    /* If this fails with status 200, the procedures do not compile. */
    TRY(post(client, "/db/execute?transaction", json_pack("[o]", text_for("", file_store_sql, at)), false,
             NULL, e));
    json_t *own = json_array(), *shared = json_array();
    for (const char *next; at != NULL; at = next) {
        const char *called = at + strlen(heading), *open = strchr(at, '('), *body = strchr(open, '\n');

        next = strstr(body, heading);
        json_array_append_new(strncmp(called, "file.{name}.", 12) == 0 ? own : shared,
                              json_pack("{s:o,s:o,s:o}", "name", text_for(name, called, open), "parameters",
                                        text_for(name, open + 1, body - 1), "body",
                                        text_for(name, body + 1, next != NULL ? next : strchr(body, '\0'))));
    }
    rv = post(client, "/v1/procedures", shared, false, NULL, e);
    if (rv == 0) {
        rv = post(client, "/v1/call/file.create", json_pack("{s:s}", "name", name), false, NULL, e);
    }
    if (rv == 0) { /* last: with them the file can be found */
        rv = post(client, "/v1/procedures", json_incref(own), false, NULL, e);
    }
    json_decref(own);
    return rv;
}

int file_store_list(struct client *client, json_t **ret_files, struct error *e)
{
    json_t *root = NULL;
    int rv = post(client, "/v1/call/file.list?level=linearizable", json_object(), true, &root, e);

    if (rv != 0 && rv != Q_NOT_FOUND) { /* else no file was ever created */
        return rv;
    }
    *ret_files = rv == 0 ? json_incref(json_object_get(root, "rows")) : json_array();
    json_decref(root);
    return 0;
}

/* The procedures go first, so that none stays without its file. */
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
        more = answer_number(json_array_get(json_object_get(root, "rows"), 0), "more");
        json_decref(root);
        progress_step(&progress, pages, 0, 0);
    }
    progress_end(&progress);
    return rv == Q_NOT_FOUND ? error_set(e, Q_NOT_FOUND, "there is no file %s", name) : rv;
}

void file_store_warn(struct client *client, const char *what)
{
    struct error ignored; /* the account may not list them */
    json_t *files = NULL;

    if (file_store_list(client, &files, &ignored) == 0 && json_array_size(files) > 0) {
        progress_note("warning: %s does not reach the rows in files (quorate file list)", what);
    }
    json_decref(files);
}

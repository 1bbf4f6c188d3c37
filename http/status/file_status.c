#include "http/status/file_status.h"

#include <inttypes.h>

#include "cluster/requests/request.h"
#include "http/access/accounts.h"
#include "http/api/deferred.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "storage/command/metric_label.h"
#include "stores/call_sql.h"
#include "stores/file_list.h"
#include "stores/json_tree.h"

enum { NAME_BYTES_MAX = 64, COMMAND_BYTES_MAX = 16 * 1024 };

/* One read of the list. It outlives its HTTP request if the reader thread is late:
 *
 *     submitted ── the replica answers ──> RESPOND, free
 *         `── FILE_STATUS_WAIT_MS ──> RESPOND ── the replica answers ──> free */
struct listing {
    struct deferred x; /* x.http is NULL after RESPOND */
    file_status_callback *respond;
    struct replica_request request;
    struct buf command;
    struct file_status status; /* belongs to the reader thread until the replica answers */
};

static const struct file_status late = {
    .failed = {.code = Q_TIMEOUT, .text = "the files cannot be listed: the readers or the disk are busy"}};

/* ---- reading ---- */

/* Returns NULL for a row that is no file. Clients can write any name into stored_files. */
static json_t *take_row(const struct result_sql *item, struct cursor *row)
{
    struct cursor column = item->column, name;
    json_t *file = json_object();

    for (uint32_t i = 0; i < item->columns; i++) {
        struct value v = call_sql_next_value(&column, row, &name);

        if (v.type == VALUE_INTEGER) {
            json_object_setn_new(file, (const char *)name.p, cursor_left(&name), json_integer(v.integer));
        } else if (v.type == VALUE_TEXT && cursor_left(&v.bytes) <= NAME_BYTES_MAX &&
                   memchr(v.bytes.p, 0, cursor_left(&v.bytes)) == NULL) {
            json_object_setn_new(file, (const char *)name.p, cursor_left(&name),
                                 json_stringn((const char *)v.bytes.p, cursor_left(&v.bytes)));
        }
    }
    if (json_object_size(file) != item->columns) {
        json_decref(file);
        return NULL;
    }
    return file;
}

/* Runs on the reader thread. */
static void take_result(struct replica_request *request, const uint8_t *result, size_t n)
{
    struct file_status *s = &CONTAINER_OF(request, struct listing, request)->status;
    struct result_sql item;
    struct cursor rows;
    int rv = call_sql_open(result, n, &item, &rows, &s->failed);

    /* A cluster without files lacks the tables, or has a client's table of the same name. */
    if (rv != 0 && s->failed.reason != REASON_NO_SUCH_TABLE && s->failed.reason != REASON_NO_SUCH_COLUMN) {
        return;
    }
    s->files = json_array();
    if (s->files == NULL) {
        error_set(&s->failed, Q_NOMEM, "out of memory for the list of files");
        return;
    }
    s->failed.code = Q_OK;
    for (unsigned i = 0; rv == 0 && !s->more && result_next_row(&rows); i++) {
        s->more = i == FILE_STATUS_FILES_MAX;
        json_array_append_new(s->files, s->more ? NULL : take_row(&item, &rows));
    }
}

static void respond_once(struct listing *l, const struct file_status *status)
{
    if (l->x.api->closed) {
        refuse_text(l->x.http, 503, ERROR_OF(Q_CLOSED, "this node is stopping"));
    } else {
        l->respond(l->x.api, l->x.http, status);
    }
    l->x.http = NULL;
}

static void on_late(void *x)
{
    struct listing *l = deferred_of(x);

    l->x.api->late_listings++;
    respond_once(l, &late);
}

static void on_answer(struct replica_request *request, const struct replica_answer *answer)
{
    struct listing *l = deferred_of(CONTAINER_OF(request, struct listing, request));

    if (l->x.http == NULL) {
        l->x.api->late_listings--;
    } else {
        respond_once(l, answer->error.code == Q_OK ? &l->status
                                                   : &(struct file_status){.failed = answer->error});
    }
    json_decref(l->status.files);
    buf_close(&l->command);
    deferred_free(&l->x);
}

static bool may_list(struct http_request *r)
{
    static const char procedure[] = "file.list";
    const struct account *account = http_client(r);

    return account == NULL || rights_have(&account->rights, RIGHT_QUERY) ||
           rights_name_call(&account->rights, procedure, sizeof procedure - 1);
}

void file_status_read(struct api *api, struct http_request *r, file_status_callback *respond)
{
    static const struct file_status denied = {
        .failed = {.code = Q_DENIED, .text = "missing permission: query, or call:file.list"}};
    const struct value limit = call_sql_number(FILE_STATUS_FILES_MAX + 1);

    /* Reads must not pile up behind one that hangs. */
    if (!may_list(r) || api->late_listings > 0) {
        respond(api, r, may_list(r) ? &late : &denied);
        return;
    }
    struct listing *l = deferred_new(sizeof *l, api, r, on_late);
    if (l == NULL) {
        return;
    }
    l->respond = respond;
    buf_init(&l->command, COMMAND_BYTES_MAX);
    call_sql_put(&l->command, COMMAND_SQL_QUERY, FILE_LIST_SQL " LIMIT ?", &limit, 1);
    if (api->login != NULL) {
        command_set_rights(&l->command, &(struct rights){.bits = RIGHT_QUERY});
    }
    l->request = (struct replica_request){.command = l->command.data,
                                          .len = l->command.len,
                                          .level = READ_NONE,
                                          .timeout_ms = FILE_STATUS_WAIT_MS,
                                          .is_monitoring = true,
                                          .format = take_result,
                                          .done = on_answer};
    if (buf_check(&l->command, "the list of files", &l->status.failed) != 0) {
        on_answer(&l->request, &(struct replica_answer){.error = l->status.failed});
        return;
    }
    deferred_start_timer(&l->x, FILE_STATUS_WAIT_MS);
    replica_submit(api->config.replica, &l->request);
}

/* ---- showing ---- */

/* A series without COLUMN is 1 while the file's state is "writing". */
static const struct {
    const char *column, *name, *type, *help;
} series[] = {
    {"bytes", "quorate_file_bytes", "gauge", "Size of a file of quorate run."},
    {"old_pages", "quorate_file_old_pages", "gauge",
     "Replaced pages of 4096 bytes that a file keeps for its readers."},
    {"commits", "quorate_file_commits_total", "counter", "Commits to a file since it was created."},
    {NULL, "quorate_file_writing", "gauge", "1 while a program holds the write lease of a file."},
};

void file_status_render(const struct file_status *status, struct buf *out)
{
    struct buf label = {.max = SIZE_MAX};
    const json_t *file;
    size_t k;

    for (size_t i = 0; json_array_size(status->files) > 0 && i < sizeof series / sizeof series[0]; i++) {
        buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", series[i].name, series[i].help, series[i].name,
                   series[i].type);
        json_array_foreach(status->files, k, file)
        {
            const char *name = json_tree_text(file, "name");
            uint64_t value = series[i].column != NULL ? json_tree_number(file, series[i].column)
                                                      : strcmp(json_tree_text(file, "state"), "writing") == 0;

            buf_clear(&label);
            metric_label_put(&label, "file", cursor_of(name, strlen(name)));
            if (label.failed == Q_OK) {
                buf_printf(out, "%s{%.*s} %" PRIu64 "\n", series[i].name, (int)label.len,
                           (const char *)label.data, value);
            }
        }
    }
    buf_close(&label);
}

/* A missing permission is no refusal, which would be logged as a warning: `quorate status` and the status
 * page ask with every account. */
static void respond_with_list(UNUSED struct api *api, struct http_request *r,
                              const struct file_status *status)
{
    struct buf body;
    struct json j;

    api_begin_json(r, &body, &j);
    js_key(&j, "files");
    if (status->files != NULL) {
        json_tree_write(&j, status->files);
        js_put_bool(&j, "more", status->more);
    } else {
        js_null(&j);
        js_put_bool(&j, "denied", status->failed.code == Q_DENIED);
        js_put_string(&j, "error", status->failed.text);
    }
    api_respond_json(r, 200, &j);
}

void file_status_handle(void *ctx, struct http_request *r)
{
    file_status_read(ctx, r, respond_with_list);
}

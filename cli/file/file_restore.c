#include "cli/file/file_restore.h"

#include <inttypes.h>

#include "cli/backup/restore_command.h"
#include "cli/common/clock.h"
#include "cli/file/file_source.h"
#include "cli/file/file_store.h"
#include "cli/file/run_command.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"

enum {
    FENCES_MAX = 20, /* a connection that opens the file can win the lease after a fence */
    /* A writer trusts its lease and its cache for 2 s without asking (clients/file/lease.c). */
    FENCED_MS = 2000,
};

struct file_restore {
    const struct args *args;
    struct client *client;
    const char *name, *target; /* the file's name in the backup, and in the cluster */
    bool replaces;             /* true if the target had data */
    int64_t bytes, pages_written;
    uint64_t commit_ms; /* the earliest time for the commit, by clock_ms() */
    struct file_source from;
};

struct restores {
    struct file_restore file[FILE_STORE_TOGETHER_MAX];
    struct pages *to[FILE_STORE_TOGETHER_MAX];
    unsigned count;
};

static int check_size(struct file_restore *r, int64_t bytes, struct error *e)
{
    r->replaces = bytes > 0;
    return !r->replaces || args_flag(r->args, "replace")
               ? 0
               : error_set(e, Q_CONFLICT,
                           "the file %s exists: --replace discards its later commits, and --as NAME restores "
                           "a copy",
                           r->target);
}

static int check(void *ctx, struct client *client, struct error *e)
{
    struct restores *all = ctx;

    for (struct file_restore *r = all->file; r < all->file + all->count; r++) {
        int64_t bytes = 0;
        int rv = file_store_size(client, r->target, &bytes, e);

        r->client = client;
        TRY(rv == Q_NOT_FOUND ? 0 : rv);
        TRY(check_size(r, bytes, e));
    }
    return run_pass_settings(all->file->args, &client->endpoints, e);
}

/* Begins a write transaction on the target. With --replace it ends that of another writer, whose commit the
 * restore would discard anyway. The caller frees *RET_PAGES, also after an error. */
static int begin_write(struct file_restore *r, struct pages **ret_pages, struct error *e)
{
    for (unsigned fences = 0;; fences++) {
        TRY(pages_new(r->target, 0, ret_pages, e));
        TRY(pages_begin(*ret_pages, 0, e));
        TRY(check_size(r, (*ret_pages)->size, e));
        int rv = pages_reserve(*ret_pages, e);
        if ((rv != Q_BUSY && rv != Q_CONFLICT) || !args_flag(r->args, "replace") || fences == FENCES_MAX) {
            return rv;
        }
        pages_free(*ret_pages);
        *ret_pages = NULL;
        TRY(file_store_fence(r->client, r->target, e));
        r->commit_ms = clock_ms() + FENCED_MS;
    }
}

/* True if PRESENT has PAGE at the offset AT. A restore must repair a damaged file, so after an error PRESENT
 * is closed, and all further pages count as different. */
static bool has_page(struct file_source *present, int64_t at, const uint8_t page[PAGES_BYTES])
{
    uint8_t own[PAGES_BYTES];
    struct error ignored;

    if (at + PAGES_BYTES > present->size) {
        return false;
    }
    if (file_source_read(present, at, own, &ignored) != 0) {
        file_source_close(present);
        return false;
    }
    return memcmp(own, page, PAGES_BYTES) == 0;
}

static int write_pages(struct file_restore *r, const struct file_source *from, struct pages *to,
                       struct error *e)
{
    uint8_t page[PAGES_BYTES];
    struct file_source present;
    struct progress progress;
    /* The lease is held, so this reads the state that the commit replaces. */
    int rv = file_source_open(&present, r->target, NULL, e);

    progress_begin(&progress, "pages", "restored");
    for (int64_t at = 0; rv == 0 && at < from->size; at += PAGES_BYTES) {
        rv = file_source_read(from, at, page, e);
        if (rv == 0 && !has_page(&present, at, page)) {
            rv = pages_write(to, page, PAGES_BYTES, at, e);
            r->pages_written++;
        }
        progress_step(&progress, (uint64_t)at / PAGES_BYTES, (uint64_t)at, (uint64_t)from->size);
    }
    progress_end(&progress);
    file_source_close(&present);
    return rv;
}

static int upload(struct file_restore *r, struct pages **ret_to, struct error *e)
{
    uint8_t page[PAGES_BYTES] = {};

    TRY(file_store_renew(r->client, r->target, e));
    TRY(begin_write(r, ret_to, e));
    TRY(pages_write_special(*ret_to, PAGES_RESTORE_MARK, page, e));
    TRY(file_source_read_origin(&r->from, page, e));
    TRY(pages_write_special(*ret_to, PAGES_ORIGIN, page, e));
    TRY(write_pages(r, &r->from, *ret_to, e));
    return pages_truncate(*ret_to, r->from.size, e);
}

static int commit_all(struct restores *all, struct error *e)
{
    uint64_t commit_ms = 0;

    for (unsigned i = 0; i < all->count; i++) {
        if (upload(&all->file[i], &all->to[i], e) != 0) {
            return error_wrap(e, "file %s", all->file[i].target);
        }
        commit_ms = all->file[i].commit_ms > commit_ms ? all->file[i].commit_ms : commit_ms;
    }
    uint64_t now_ms = clock_ms();
    clock_pause(commit_ms > now_ms ? commit_ms - now_ms : 0);
    return pages_commit_together(all->to, all->count, e);
}

static int copy(void *ctx, const char *path, struct error *e)
{
    struct restores *all = ctx;
    int rv = 0;

    for (struct file_restore *r = all->file; rv == 0 && r < all->file + all->count; r++) {
        rv = file_source_open(&r->from, r->name, path, e);
        r->bytes = r->from.size;
        if (rv == Q_NOT_FOUND) {
            error_set(e, Q_NOT_FOUND, "no file \"%s\" to restore", r->name);
        }
    }
    if (rv == 0 && (rv = commit_all(all, e)) == Q_NOT_FOUND) {
        /* Q_NOT_FOUND would blame the backup for a target that was deleted meanwhile. */
        rv = e->code = Q_CONFLICT;
    }
    for (unsigned i = 0; i < all->count; i++) {
        pages_free(all->to[i]);
        file_source_close(&all->file[i].from);
    }
    return rv;
}

static json_t *describe(const struct file_restore *r)
{
    return json_pack("{s:s,s:I,s:I,s:b}", "file", r->target, "bytes", (json_int_t)r->bytes, "pages_written",
                     (json_int_t)r->pages_written, "replaced", r->replaces);
}

static void report_json(const struct restores *all, json_t *object)
{
    if (all->count == 1) {
        json_object_update_new(object, describe(all->file));
        return;
    }
    json_t *files = json_array();
    for (unsigned i = 0; i < all->count; i++) {
        json_array_append_new(files, describe(&all->file[i]));
    }
    json_object_set_new(object, "files", files);
}

static void report(void *ctx, json_t *object)
{
    const struct restores *all = ctx;
    bool replaces = false;

    if (object != NULL) {
        report_json(all, object);
        return;
    }
    for (const struct file_restore *r = all->file; r < all->file + all->count; r++) {
        printf("restored the file %s: %" PRId64 " bytes, pages written: %" PRId64 "\n", r->target, r->bytes,
               r->pages_written);
        replaces = replaces || r->replaces;
    }
    if (replaces) {
        printf("Restart the programs that have %s open.\n", all->count > 1 ? "them" : "it");
    }
}

static int read_names(const struct args *a, struct restores *all, struct error *e)
{
    const char *targets[FILE_STORE_TOGETHER_MAX];

    if (args_given(a, "as") &&
        (args_value(a, "as", all->count - 1) == nullptr || args_value(a, "as", all->count) != nullptr)) {
        return error_set(e, Q_INVALID, "give --as once for each file, in their order");
    }
    for (unsigned i = 0; i < all->count; i++) {
        targets[i] = args_given(a, "as") ? args_value(a, "as", i) : a->words[i];
        all->file[i] = (struct file_restore){.args = a, .name = a->words[i], .target = targets[i]};
        TRY(calls_check_name(a->words[i], e));
        TRY(calls_check_name(targets[i], e));
    }
    return file_store_check_distinct(targets, all->count, e);
}

int file_restore_run(const struct args *a, struct env *env, struct error *e)
{
    struct restores all = {.count = a->word_count};

    if (read_names(a, &all, e) != 0) {
        return OUTCOME_USAGE;
    }
    return restore_into_cluster(a, env, &(struct restore_part){check, copy, report, &all}, e);
}

/* quorate_dump(): the node writes the dump to a file in its own directory, as it does for a dump requested
 * over HTTP. That file is then copied to the caller's path. */
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cluster/replica/replica_dump.h"
#include "library/export.h"
#include "library/library.h"
#include "node/credentials/encryption.h"
#include "node/host/caller_files.h"
#include "node/host/output_path.h"

enum { PIECE_BYTES = 1024 * 1024, TABLES_MAX = 4096 };

struct dump_job {
    struct quorate *node;
    bool vacuum;
    const char *tables, *path;
    /* The node writes the dump to this spool file, from which it is copied to the caller's path. */
    struct caller_file *file;
    uint64_t index, bytes;
    struct buf piece; /* the part of the dump that is being copied */
};

/* ---- functions that run on the node's event loop ---- */

struct dump_call {
    struct call call;
    struct replica_dump dump;
    struct caller_file *file;
    char path[WHOLE_FILE_PATH_MAX], tables[TABLES_MAX];
};

static void dump_call_close(struct call *call)
{
    caller_file_release(CONTAINER_OF(call, struct dump_call, call)->file);
}

static void on_dumped(struct replica_dump *dump, const struct error *failed)
{
    struct dump_call *c = CONTAINER_OF(dump, struct dump_call, dump);

    if (failed != NULL || call_is_left(&c->call)) {
        caller_file_release_later(c->file);
        c->file = NULL;
    }
    call_end_with(&c->call, failed);
}

static void dump_call_enter(struct loop_queue_item *visit)
{
    struct dump_call *c = CONTAINER_OF(visit, struct dump_call, call.visit);
    struct replica *replica = node_replica(c->call.node);
    struct error e;

    c->file = caller_file_new(node_caller_files(c->call.node), replica_disk_needed(replica), &e);
    if (c->file != NULL) {
        caller_file_name(c->file, c->path);
    }
    if (c->file == NULL || replica_dump(replica, &c->dump, &e) != 0) {
        on_dumped(&c->dump, &e);
    }
}

/* ---- on the thread of the export ---- */

static int dump_in_node(struct dump_job *job, struct error *e)
{
    struct dump_call *c = call_new(sizeof *c, job->node, dump_call_enter, EXPORT_NO_TIMEOUT, e);

    if (c == NULL) {
        return Q_NOMEM;
    }
    c->call.close = dump_call_close;
    snprintf(c->tables, sizeof c->tables, "%s", job->tables != NULL ? job->tables : "");
    c->dump =
        (struct replica_dump){.vacuum = job->vacuum, .path = c->path, .tables = c->tables, .done = on_dumped};
    int rv = call_wait(&c->call, e);
    if (rv == 0) {
        job->file = c->file;
        job->index = c->dump.index;
        job->bytes = c->dump.bytes;
        c->file = NULL;
    }
    call_release(&c->call);
    return rv;
}

/* Makes the dump in the node's directory, and copies it durably to TO. */
static int copy_dump(struct dump_job *job, struct env *files, struct env_file *to, struct error *e)
{
    TRY(dump_in_node(job, e));
    for (uint64_t at = 0; at < job->bytes; at += PIECE_BYTES) {
        size_t n = job->bytes - at < PIECE_BYTES ? (size_t)(job->bytes - at) : PIECE_BYTES;

        TRY(export_check_cancel(e));
        TRY(caller_file_read(job->file, at, n, &job->piece, e));
        TRY(env_write(files, to, at, job->piece.data, n, e));
    }
    return env_sync(files, to, e);
}

/* Refuses a path at which the final rename would replace a device, a symbolic link, or a file of the node. */
static int check_path(const struct dump_job *job, struct error *e)
{
    const char *dir = options_text(node_options(job->node), OPTION_dir);
    char copy[WHOLE_FILE_PATH_MAX];
    struct output_path output;
    struct stat file, above, own;

    if (lstat(job->path, &file) == 0 && !S_ISREG(file.st_mode)) {
        return error_set(e, Q_INVALID, "cannot replace %s by a dump: it is not a regular file", job->path);
    }
    snprintf(copy, sizeof copy, "%s", job->path);
    if (stat(dirname(copy), &above) == 0 && stat(dir, &own) == 0 && above.st_dev == own.st_dev &&
        above.st_ino == own.st_ino) {
        return error_set(e, Q_INVALID, "cannot write a dump to %s: that is the directory of the node",
                         job->path);
    }
    TRY(output_path_find(job->path, &output, e));
    return output_path_check_journals(&output, false, e);
}

/* Writes the dump to a temporary file, and renames it. Opens the file first, so that no dump is made for a
 * wrong path. */
static int write_dump(void *ctx, struct env *files, struct error *e)
{
    struct dump_job *job = ctx;
    char partial[WHOLE_FILE_PATH_MAX];
    struct env_file *to;
    uint32_t number;

    env_random(files, &number, sizeof number);
    if (snprintf(partial, sizeof partial, "%s.%08" PRIx32 ".tmp", job->path, number) >= (int)sizeof partial) {
        return error_set(e, Q_TOO_BIG, "the path of the dump is longer than %zu bytes", sizeof partial - 14);
    }
    TRY(check_path(job, e));
    buf_init(&job->piece, PIECE_BYTES);
    TRY(env_open(files, partial, ENV_CREATE | ENV_WRITE, &to, e));
    int rv = copy_dump(job, files, to, e);
    buf_close(&job->piece);
    caller_file_release(job->file);
    env_close(files, to);
    if (rv == 0) {
        rv = env_rename(files, partial, job->path, e);
    }
    if (rv != 0) {
        (void)env_unlink(files, partial, NULL);
        return rv;
    }
    return env_sync_dir(files, dirname(partial), e);
}

static int check_dump(const struct dump_job *job, enum quorate_dump_format format, struct error *e)
{
    if (job->node == NULL || job->path == NULL || job->path[0] == '\0') {
        return error_set(e, Q_INVALID, "there is no node, or no path for the dump");
    }
    if ((unsigned)format > QUORATE_DUMP_SQLITE) {
        return error_set(e, Q_INVALID, "unknown format %d of a dump", (int)format);
    }
    if (job->tables != NULL && (job->vacuum || strlen(job->tables) >= TABLES_MAX)) {
        return error_set(e, Q_INVALID,
                         "tables can be chosen with QUORATE_DUMP_SQL alone, in at most %d bytes",
                         TABLES_MAX - 1);
    }
    if (encryption_forbids_dumps(node_options(job->node))) {
        return error_set(e, Q_DENIED,
                         "this node encrypts, but a dump is not encrypted: use quorate_backup() with "
                         "the option backup-key-file, or set the option backup-plain");
    }
    return 0;
}

int quorate_dump(struct quorate *node, const struct quorate_call_options *options,
                 enum quorate_dump_format format, const char *tables, const char *path, uint64_t *ret_index,
                 struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct dump_job job = {
        .node = node, .vacuum = format == QUORATE_DUMP_SQLITE, .tables = tables, .path = path};
    struct error e;
    int rv = check_dump(&job, format, &e);

    if (rv == 0) {
        rv = export_run(node, options, write_dump, &job, &e);
    }
    if (ret_index != NULL) {
        *ret_index = rv == 0 ? job.index : 0;
    }
    return library_report(error, rv, &e);
}

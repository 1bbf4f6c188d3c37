/* `quorate import`: writes the rows of a file to a table, a key-value namespace, or both. */
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/percent.h"
#include "base/utf8.h"
#include "cli/common/clock.h"
#include "cli/copy/copy_command.h"
#include "cli/import/completeness.h"
#include "cli/import/merge/merge.h"
#include "cli/import/records/records_options.h"
#include "cli/import/records/sqlite_records.h"
#include "cli/import/writing/import.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"
#include "clients/c/answer.h"
#include "clients/c/cluster_view.h"
#include "clients/c/memory.h"
#include "storage/transfer/stored_columns.h"

enum { DEPTH = 8, JOBS_PER_PLACE = 4, ATTEMPT_MS = 1500, NODE_MS = 10000 };

static const struct args_option options[] = {
    COMMAND_QUIET,
    {"format", ARGS_TEXT, "FORMAT",
     .help = "csv, tsv, json, bson, deb822, sql or sqlite (default: by name and content)"},
    {"csv", ARGS_TEXT, "FILE", .help = "the same as FILE --format csv"},
    {"deb822", ARGS_TEXT, "FILE", .help = "the same as FILE --format deb822: a Debian package list"},
    {"jsonl", ARGS_TEXT, "FILE", .help = "the same as FILE --format json"},
    RECORDS_OPTIONS,
    {"table", ARGS_LIST, "TABLE", .help = "table for the rows; of a whole database: only these, as A,B"},
    {"namespace", ARGS_TEXT, "NS", .help = "key-value namespace for the entries"},
    {"key", ARGS_TEXT, "FIELD", .help = "field that is the key; in a merge also A,B; not for deb822"},
    {"dry-run", .help = "list the keys that differ, and change nothing; exit status 3 if there are any"},
    {"on-conflict", ARGS_TEXT, "RULE",
     .help = "merge; what to do if a key's values differ: fail, keep, replace or newer=COLUMN"},
    {"append", .help = "without --key: add all rows, even if the file was imported already"},
    {"replace", .help = "delete the rows that an earlier import of this file added, then add all"},
    {"limit", ARGS_NUMBER, "N", NULL, 1, INT64_MAX, "read at most N rows, objects or stanzas"},
    {"rate", ARGS_NUMBER, "N", NULL, 1, INT64_MAX, "write at most N rows and entries a second"},
    {"connections", ARGS_NUMBER, "N", "16", 1, 1024,
     "number of connections, with up to 8 requests at a time on each"},
    {"progress", ARGS_TIME, "TIME", "3s", 10, 3600000,
     "time between lines of progress, if the output is no terminal"},
    {"timeout", ARGS_TIME, "TIME", "60s", 1, 86400000,
     "give up if a write is not acknowledged for this long"},
};

struct request {
    const char *path;
    enum import_format format; /* the file's format; FORMAT_UNKNOWN if only its content can tell */
    struct records_options reading;
    struct source source;
    /* True if the import is a merge, which compares the file's rows with the cluster's before it writes
     * (merge.h). */
    bool merges;
    struct merge_options merging;
    bool differs; /* True if the merge found differences between the file and the cluster. */
};

static int read_path(const struct args *a, struct request *r, struct error *e)
{
    static const char *const names[] = {"csv", "deb822", "jsonl"};
    unsigned given = a->word_count;

    r->path = given > 0 ? a->words[0] : NULL;
    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (args_given(a, names[i])) {
            given++;
            r->path = args_text(a, names[i]);
            r->format = import_format_of(names[i]);
        }
    }
    if (given != 1) {
        return error_set(e, Q_INVALID,
                         "give one input: quorate import FILE --table TABLE (- is standard input)");
    }
    r->source.kind =
        r->format == FORMAT_UNKNOWN && !args_given(a, "format") ? source_kind_of(r->path) : SOURCE_TEXT;
    if (r->source.kind != SOURCE_TEXT ||
        (args_given(a, "format") && strcasecmp(args_text(a, "format"), "bson") == 0)) {
        r->source.kind = source_kind_of(r->path) == SOURCE_MONGODUMP ? SOURCE_MONGODUMP : SOURCE_BSON;
        r->format = FORMAT_JSON; /* Use the JSON reader, because BSON input is converted to JSON first. */
    } else if (args_given(a, "format")) {
        r->format = import_format_of(args_text(a, "format"));
        if (r->format == FORMAT_UNKNOWN) {
            return error_set(e, Q_INVALID,
                             "unknown --format \"%s\" (known: csv, tsv, json, bson, deb822, sql, sqlite)",
                             args_text(a, "format"));
        }
    }
    return 0;
}

/* Returns the first option in the NULL-terminated list NAMES that the user gave, or NULL. */
static const char *first_given(const struct args *a, const char *const *names)
{
    while (*names != NULL && !args_given(a, *names)) {
        names++;
    }
    return *names;
}

#define FIRST_GIVEN(a, ...) first_given(a, (const char *const[]){__VA_ARGS__, NULL})

/* True if the input is a whole database (mongodump or TinyDB), which defines its own table names and keys. */
static bool is_database(const struct request *r)
{
    return r->source.kind == SOURCE_MONGODUMP || r->source.kind == SOURCE_TINYDB;
}

static int import_check(const struct args *a, struct request *r, struct error *e)
{
    TRY(read_path(a, r, e));
    TRY(records_options_read(a, &r->reading, e));
    if (args_given(a, "on-conflict")) {
        TRY(merge_read_rule(args_text(a, "on-conflict"), &r->merging, e));
    }
    if (r->source.kind == SOURCE_TEXT && (r->format == FORMAT_UNKNOWN || r->format == FORMAT_JSON) &&
        FIRST_GIVEN(a, "table", "key", "rows", "plain-json") == NULL &&
        source_is_tinydb(r->path, args_text(a, "encoding"))) {
        r->source.kind = SOURCE_TINYDB;
        r->format = FORMAT_JSON;
    }
    r->merges = FIRST_GIVEN(a, "dry-run", "on-conflict") != NULL || is_database(r);
    if (r->merges) { /* An import that merges refuses --replace, so its hints must not suggest that option. */
        r->reading.csv.again = r->reading.json.again = "";
    }
    if (args_flag(a, "append") && args_flag(a, "replace")) {
        return error_set(e, Q_INVALID, "give --append or --replace, not both");
    }
    return args_flag(a, "append") && args_given(a, "key")
               ? error_set(e, Q_INVALID,
                           "--append is for imports without --key: rows of a key replace each other")
               : 0;
}

static int check_script(const struct args *a, const struct request *r, struct error *e)
{
    const char *wrong =
        r->merges ? NULL : FIRST_GIVEN(a, "namespace", "key", "append", "replace", "limit", "rate");

    if (wrong != NULL) {
        return error_set(e, Q_INVALID, "--%s is not for %s", wrong,
                         r->format == FORMAT_SQL ? "SQL, which runs as it is"
                                                 : "SQLite files that are added; --on-conflict merges one");
    }
    if (args_given(a, "namespace") && (wrong = FIRST_GIVEN(a, "table", "key")) != NULL) {
        return error_set(e, Q_INVALID,
                         "--namespace takes the keys that a dump has in that namespace: leave out --%s",
                         wrong);
    }
    if (r->format == FORMAT_SQL && args_given(a, "table")) {
        return error_set(e, Q_INVALID, "--table is not for SQL, which names its tables itself");
    }
    if (a->word_count != 1 || (r->format == FORMAT_SQLITE && strcmp(r->path, "-") == 0)) {
        return error_set(e, Q_INVALID, "give the SQLite file by its name");
    }
    return 0;
}

static int check_merge(const struct args *a, const struct request *r, struct error *e)
{
    const char *wrong = FIRST_GIVEN(a, "append", "replace", "limit");

    if (r->format == FORMAT_SQL || r->format == FORMAT_DEB822) {
        return error_set(e, Q_INVALID, "--%s is not for %s", FIRST_GIVEN(a, "dry-run", "on-conflict"),
                         r->format == FORMAT_SQL ? "SQL, which runs as it is" : "package lists");
    }
    if (wrong != NULL) {
        return error_set(e, Q_INVALID,
                         "--%s is not for %s, which compares all rows by their keys (see --on-conflict)",
                         wrong, is_database(r) ? "the import of a whole database" : "a merge");
    }
    return 0;
}

static int check_format(const struct args *a, const struct request *r, struct error *e)
{
    TRY(records_options_check(a, r->format, r->path, e));
    if (r->merges) {
        TRY(check_merge(a, r, e));
    }
    if (r->source.kind != SOURCE_TEXT && args_given(a, "rows")) {
        return error_set(e, Q_INVALID, "--rows is for JSON: each document of BSON is a row");
    }
    if (is_database(r)) {
        return 0;
    }
    if (r->format == FORMAT_SQL || r->format == FORMAT_SQLITE) {
        return check_script(a, r, e);
    }
    if (args_check_one(a, "table", e) != 0) {
        return Q_INVALID;
    }
    if (!args_given(a, "table") && !args_given(a, "namespace")) {
        return error_set(e, Q_INVALID, "give --table, --namespace or both");
    }
    if (r->format == FORMAT_DEB822 && (args_given(a, "key") || args_flag(a, "append"))) {
        return error_set(e, Q_INVALID,
                         "--%s is not for package lists, whose key is name/version/architecture",
                         args_given(a, "key") ? "key" : "append");
    }
    if (r->format != FORMAT_DEB822 && args_given(a, "namespace") && !args_given(a, "key")) {
        return error_set(e, Q_INVALID, "--namespace needs --key: the field that is the key of an entry");
    }
    return 0;
}

/* Lists the leader, then the other nodes that answer. The connections try the nodes in this order. */
static int find_nodes(struct client *client, struct endpoints *ret_nodes, struct error *e)
{
    struct endpoints nodes = {0};
    struct cluster_view view;
    int rv = cluster_view_await(client, &view, e);

    if (rv == 0 && cluster_view_leader_url(&view)[0] != 0) {
        rv = endpoints_add(&nodes, cluster_view_leader_url(&view), e);
    }
    for (unsigned i = 0; rv == 0 && i < view.count; i++) {
        rv = view.nodes[i].url[0] != 0 ? endpoints_add(&nodes, view.nodes[i].url, e) : 0;
    }
    cluster_view_close(&view);
    for (unsigned i = 0; i < nodes.count && client->endpoints.count < ENDPOINTS_MAX; i++) {
        /* Give the client the other nodes' URLs, in case the user's endpoint fails. */
        (void)endpoints_add(&client->endpoints, nodes.url[i], NULL);
    }
    /* If the account may not read the cluster's status, use the endpoints that the user gave. Any node
     * forwards writes to the leader. */
    *ret_nodes = rv == Q_DENIED ? client->endpoints : nodes;
    return rv == Q_DENIED ? 0 : rv;
}

static void print_count(const char *name, uint64_t count, const char *behind)
{
    if (count > 0) {
        printf("%-13s %" PRIu64 "%s\n", name, count, behind);
    }
}

static void print_totals(const struct import *im, bool json, bool failed)
{
    const struct loader_totals *t = loader_totals(im->loader);
    double seconds = (double)(clock_us() - im->begin_us) / 1e6, gap_ms = (double)t->longest_gap_us / 1000;
    uint64_t replaced = t->replaced + im->replaced;
    double rate = seconds > 0 ? (double)t->rows / seconds : 0;

    if (json) {
        json_t *root = json_pack(
            "{s:I,s:I,s:I,s:I,s:I,s:f,s:f,s:f,s:I,s:I,s:I,s:I}", "read", (json_int_t)im->read, "sql_rows",
            (json_int_t)im->rows, "kv_entries", (json_int_t)im->entries, "acknowledged", (json_int_t)t->rows,
            "retried", (json_int_t)t->retried, "longest_gap_ms", gap_ms, "seconds", seconds,
            "rows_per_second", rate, "bytes", (json_int_t)t->bytes, "skipped", (json_int_t)im->skipped,
            "present", (json_int_t)im->present, "replaced", (json_int_t)replaced);
        json_dumpf(root, stdout, JSON_COMPACT | JSON_REAL_PRECISION(6));
        putchar('\n');
        json_decref(root);
        return;
    }
    if (failed && t->rows == 0) {
        return; /* Print no totals if the import failed before it wrote anything. */
    }
    printf("read          %" PRIu64 "\n", im->read);
    print_count("rows", im->rows, "");
    print_count("entries", im->entries, "");
    printf("acknowledged  %" PRIu64 "\n", t->rows);
    print_count("present", im->present, "");
    print_count("skipped", im->skipped, "");
    print_count("replaced", replaced, t->replaced_more ? " or more" : "");
    print_count("retried", t->retried, "");
    printf("longest gap   %.1f ms\n", gap_ms);
    printf("rows/s        %.0f\n", rate);
}

static void say_how_to_continue(int signal_number)
{
    static const char text[] = "\nquorate: interrupted: repeat the command to continue\n";

    if (write(STDERR_FILENO, text, sizeof text - 1) >= 0) {
        /* Raising the signal again ends the process, because SA_RESETHAND has restored the default action. */
        raise(signal_number);
    }
    _exit(EXIT_FAILURE);
}

static void tell_when_interrupted(void)
{
    const struct sigaction once = {.sa_handler = say_how_to_continue,
                                   .sa_flags = (int)SA_RESETHAND | SA_NODEFER};
    struct sigaction now;

    if (sigaction(SIGINT, NULL, &now) == 0 && now.sa_handler != SIG_IGN) {
        sigaction(SIGINT, &once, NULL);
    }
}

/* Asks the cluster whether the namespace has entries, and sets im->ns_has_entries. */
static int look_at_namespace(struct import *im, struct error *e)
{
    struct buf target;
    json_t *root;

    buf_init(&target, LOADER_TARGET_MAX);
    percent_add(&target, "/v1/kv/", im->ns);
    buf_put_text(&target, "?limit=1");
    const struct client_request request = {
        .method = "GET", .path = &target, .named = "the name of the namespace", .policy = CLIENT_REPEATABLE};
    TRY(answer_fetch(im->client, &request, &root, e));
    im->ns_has_entries = json_array_size(json_object_get(root, "keys")) > 0;
    json_decref(root);
    return 0;
}

/* Imports RECORDS and prints the totals. If RECORDS is NULL, merges r->source into the cluster instead
 * (merge.h). */
static int write_records(struct import *im, const struct args *a, struct request *r, struct records *records,
                         struct error *e)
{
    int rv = 0;

    if (args_given(a, "limit")) {
        im->limit = (uint64_t)args_number(a, "limit");
        /* With --limit, the number of bytes to import is unknown, so the progress has no total. */
        im->bytes_total = 0;
    }
    im->node_ms = args_number(a, "timeout") < NODE_MS ? (uint64_t)args_number(a, "timeout") : 0;
    im->rate = (uint64_t)args_number(a, "rate");
    im->begin_us = clock_us();
    /* An import with --append or --dry-run cannot be resumed. */
    if (!im->append && !args_flag(a, "dry-run")) {
        tell_when_interrupted();
    }
    progress_init(&im->progress, stderr, isatty(STDERR_FILENO), (uint64_t)args_number(a, "progress"),
                  im->begin_us);
    if (im->ns != NULL) {
        rv = look_at_namespace(im, e);
    }
    if (records == NULL) {
        im->client->patient = !args_given(a, "timeout");
        if (rv != 0) {
            return rv;
        }
        return merge_run(im, &r->source, a, &r->merging, &r->differs, e);
    }
    im->skipped = records->skipped;
    if (rv == 0) {
        rv = import_records(im, records, args_text(a, "key"), e);
    }
    progress_end(&im->progress);
    print_totals(im, args_flag(a, "json"), rv != 0);
    return rv;
}

/* Creates im->client, lists the cluster's nodes in NODES, and creates im->loader. CONFIG must already point
 * to NODES. The caller frees im->client, even after an error. */
static int start_loader(struct import *im, const struct args *a, const struct loader_config *config,
                        struct endpoints *nodes, struct error *e)
{
    TRY(command_client(a, &im->client, e));
    TRY(find_nodes(im->client, nodes, e));
    return loader_new(config, &im->loader, e);
}

static int import_load(struct import *im, const struct args *a, struct request *r, struct records *records,
                       struct error *e)
{
    unsigned connections = (unsigned)args_number(a, "connections");
    struct endpoints nodes;
    const struct loader_config config = {.endpoints = &nodes,
                                         .connections = connections,
                                         .depth = DEPTH,
                                         .jobs = connections * DEPTH * JOBS_PER_PLACE,
                                         .timeout_ms = (uint64_t)args_number(a, "timeout"),
                                         .attempt_ms = ATTEMPT_MS};
    int rv = start_loader(im, a, &config, &nodes, e);

    if (rv == 0) {
        rv = write_records(im, a, r, records, e);
    }
    loader_free(im->loader);
    client_free(im->client);
    row_batch_close(&im->batch);
    return rv;
}

static void warn_of_stored_columns(const struct args *a, const char *path)
{
    struct error e; /* If the file cannot be read, the import reports that elsewhere. */

    if (FIRST_GIVEN(a, "namespace") == NULL &&
        stored_columns_compare_file(path, completeness_tables(a), &e) == Q_MISMATCH) {
        progress_note("warning: %s, and imported rows get those", e.text);
    }
}

static int run_script(const struct args *a, const struct request *r, FILE *from, struct error *e)
{
    struct dump_file_facts facts = {0};
    uint64_t bytes = 0;
    int rv = r->format == FORMAT_SQL ? import_sql(a, from, &bytes, e)
                                     : import_sqlite(a, r->path, completeness_tables(a), &facts, &bytes, e);

    if (rv == Q_SQL && e->reason == REASON_EXISTS && r->format == FORMAT_SQLITE) {
        error_append(
            e, "; for tables that are there, --dry-run compares the rows and --on-conflict merges them");
    }
    if (rv == Q_SQL) {
        return error_wrap(e, "nothing was changed");
    }
    if (rv != 0) {
        return rv;
    }
    if (args_flag(a, "json")) {
        printf("{\"bytes\":%" PRIu64 ",\"tables\":%" PRIu64 ",\"rows\":%" PRIu64 "}\n", bytes, facts.tables,
               facts.rows);
    } else if (r->format == FORMAT_SQL) {
        printf("%" PRIu64 " bytes of SQL were run as one transaction\n", bytes);
    } else {
        printf("tables  %" PRIu64 "\nrows    %" PRIu64 "\n", facts.tables, facts.rows);
    }
    return 0;
}

/* Appends TEXT for the history tables, which need UTF-8. If TEXT is not UTF-8, non-ASCII bytes become %XX. */
static void put_noted(struct buf *to, const char *text)
{
    bool is_utf8 = utf8_valid(text, strlen(text));

    for (const unsigned char *p = (const unsigned char *)text; *p != 0; p++) {
        buf_printf(to, is_utf8 || *p < 0x80 ? "%c" : "%%%02X", *p);
    }
}

/* Sets im->path to the file's absolute path, and im->options to the parsing options that the user gave, for
 * the import history. Both strings are stored in the buffer NOTED. */
static void describe_file(struct import *im, const struct args *a, const char *path, struct buf *noted)
{
    static const struct args_option reading[] = {{.name = "format"}, RECORDS_OPTIONS};
    char real[PATH_MAX];
    struct stat st;

    if (strcmp(path, "-") != 0 && realpath(path, real) != NULL && stat(real, &st) == 0 &&
        S_ISREG(st.st_mode)) {
        put_noted(noted, real);
    }
    buf_put_u8(noted, 0);
    size_t at = noted->len;
    for (unsigned i = 0; i < sizeof reading / sizeof reading[0]; i++) {
        const char *name = reading[i].name, *value;

        /* Do not record --skip-bad among the import's options, because it changes no imported value. */
        if (args_given(a, name) && strcmp(name, "skip-bad") != 0) {
            buf_printf(noted, "%s--%s", noted->len > at ? " " : "", name);
            for (unsigned k = 0; (value = args_value(a, name, k)) != NULL; k++) {
                buf_put_u8(noted, ' ');
                put_noted(noted, value);
            }
        }
    }
    buf_put_u8(noted, 0);
    done_or_end(noted->failed == Q_OK);
    im->path = (const char *)noted->data;
    im->options = im->path + at;
}

static int run_source(const struct args *a, struct request *r, struct error *e)
{
    struct buf noted = {.max = SIZE_MAX};
    struct import im = {.table = r->format == FORMAT_SQLITE ? completeness_tables(a) : args_text(a, "table"),
                        .ns = args_text(a, "namespace"),
                        .append = args_flag(a, "append"),
                        .replace = args_flag(a, "replace"),
                        .only_reads = args_flag(a, "dry-run"),
                        .limit = UINT64_MAX,
                        .skip_bad = args_flag(a, "skip-bad"),
                        .bytes_total = r->merges ? 0 : r->source.input->text.bytes};
    struct records *records = NULL;

    if (r->format == FORMAT_SQLITE) {
        r->source.kind = im.ns != NULL ? SOURCE_KEYS : SOURCE_SQLITE;
    }
    describe_file(&im, a, r->path, &noted);
    int rv = source_open(&r->source, r->source.kind == SOURCE_KEYS ? im.ns : im.table, e);
    if (rv == 0 && !r->merges) {
        rv = source_read(&r->source, 0, false, &records, e);
    }
    if (rv == 0) {
        rv = import_load(&im, a, r, records, e);
    }
    source_close(&r->source);
    buf_close(&noted);
    return rv;
}

static bool is_script(const struct request *r)
{
    return !r->merges && (r->format == FORMAT_SQL || r->format == FORMAT_SQLITE);
}

static void warn_of_unused(const struct args *a, const struct request *r)
{
    if (r->format == FORMAT_SQLITE || r->source.kind == SOURCE_BSON || r->source.kind == SOURCE_MONGODUMP) {
        command_warn_unused(a, "encoding", "with BSON and SQLite files");
    }
    if (is_script(r)) {
        command_warn_unused(a, "connections", "here: the file is sent in one request");
        command_warn_unused(a, "progress", "here: the file is sent in one request");
    }
}

static int check_replace(const struct args *a, const struct request *r, struct error *e)
{
    bool changes_types = (r->format == FORMAT_CSV || r->format == FORMAT_TSV) && args_given(a, "table");

    if (args_given(a, "replace") && !changes_types && (args_given(a, "key") || r->format == FORMAT_DEB822)) {
        return error_set(e, Q_INVALID,
                         "--replace deletes no rows that have a key: leave it out, and delete the old rows "
                         "first if they must not stay");
    }
    return 0;
}

static int import_run(const struct args *a, struct error *e)
{
    struct text_input input = {0};
    struct request r = {.source = {.options = &r.reading, .input = &input}};

    if (import_check(a, &r, e) != 0 || (r.format != FORMAT_UNKNOWN && check_format(a, &r, e) != 0)) {
        return OUTCOME_USAGE;
    }
    bool is_text = r.source.kind == SOURCE_TEXT || r.source.kind == SOURCE_TINYDB;
    int rv = is_text ? text_input_open(r.path, args_text(a, "encoding"), &input, e) : 0;
    if (rv != 0) {
        return text_reader_close(&input.text, rv, e);
    }
    r.source.path = r.path;
    r.source.format = r.format;
    r.format = r.format != FORMAT_UNKNOWN ? r.format : input.suggested;
    if (check_format(a, &r, e) != 0 || check_replace(a, &r, e) != 0) {
        rv = OUTCOME_USAGE;
    } else {
        warn_of_unused(a, &r);
        rv = r.format == FORMAT_SQLITE ? completeness_check(a, r.path, r.merges, e) : 0;
    }
    if (rv == 0) {
        rv = is_script(&r) ? run_script(a, &r, input.text.from, e) : run_source(a, &r, e);
    }
    if (rv == 0 && r.format == FORMAT_SQLITE) {
        warn_of_stored_columns(a, r.path);
    }
    rv = text_reader_close(&input.text, rv, e);
    if (rv == 0 && r.differs && args_flag(a, "dry-run")) {
        return OUTCOME_DIFFERS;
    }
    return rv;
}

const struct command import_commands[] = {
    {"import", "FILE --table TABLE",
     "add the rows of a file to a table: CSV, JSON, BSON, SQL, SQLite, package lists",
     "Each row, object or stanza becomes a row of --table, an entry of --namespace, or both. Missing\n"
     "tables and columns are created. FILE - is standard input. With --key, a row or entry replaces the\n"
     "one with the same key. Without, a file is added once: repeat the command to complete an\n"
     "interrupted import. SQL runs as one transaction. Of an SQLite file, all tables are added, or\n"
     "those that --table names; they must not exist yet.\n"
     "A merge (--dry-run or --on-conflict) first compares all rows by their keys, also with tables\n"
     "that exist; it then adds the missing rows and deletes none. A folder of mongodump, and a file\n"
     "of TinyDB without --table, are merged, each collection into the table of its name.\n",
     COMMAND_OPTIONS(options), .words_max = 1, .run = import_run},
    {.name = NULL},
};

/* `quorate dump` writes the whole database to a file. `quorate load` replaces the database with the content
 * of an SQLite file, or runs an SQL script. */
#include "cli/copy/copy_command.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/percent.h"
#include "cli/access/download.h"
#include "cli/common/input.h"
#include "cli/import/records/text_input.h"
#include "cli/sql/sql_result.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"
#include "clients/c/answer.h"
#include "clients/c/memory.h"
#include "env/temporary_file.h"
#include "node/host/output_path.h"
#include "storage/command/statement_error.h"
#include "storage/statement/token.h"
#include "storage/stores/store_tables.h"
#include "storage/transfer/dump.h"
#include "storage/transfer/script.h"

enum { PATH_LONGEST = 4096, TARGET_LONGEST = 1000, ANSWER_LONGEST = 64 * 1024, FILE_NAMES_MAX = 256 };

enum { LARGE_FILE_BYTES = 1000 * 1000 * 1000 };

static const struct args_option dump_options[] = {
    COMMAND_QUIET,
    {"sql", .help = "write SQL text instead of an SQLite file"},
    {"tables", ARGS_LIST, "A,B",
     .help = "with --sql: only these tables; '*': all but the keys and the audit"},
    {"vacuum", .help = "leave out unused pages"},
    {"local", .help = "copy what the node has, even if there is no leader"},
    {"plain", .help = "write the dump, which is never encrypted, although the nodes encrypt"},
    {"replace", .help = "replace FILE even if it is not an earlier dump"},
};
static const struct args_option load_options[] = {
    COMMAND_QUIET,
    TEXT_READER_OPTION,
    {"replace", .help = "replace the database even if it has tables"},
    {"replace-files", .help = "as --replace, and also replace the files of quorate run by those in FILE"},
    {"replace-all", .help = "as --replace-files, and also replace all stores, and keys if FILE is a dump"},
};

/* What every SQLite file begins with. */
static const char sqlite_head[16] = "SQLite format 3";

static int config_of(const struct args *a, const char *target, struct endpoints *endpoints,
                     struct transfer_config *ret_config, struct error *e)
{
    *ret_config = (struct transfer_config){
        .reporter = progress_request_reporter(),
        .endpoints = endpoints,
        .target = target,
        .file = strcmp(a->words[0], "-") == 0 ? "standard output" : a->words[0],
        .connect_ms = (uint64_t)args_number(a, "timeout"),
    };
    return command_endpoints(a, endpoints, e);
}

static int put_target(const struct args *a, char target[TARGET_LONGEST], struct error *e)
{
    struct buf b;
    int rv;

    buf_init(&b, TARGET_LONGEST - 1);
    buf_printf(&b, "/db/backup%s%s%s%s", args_flag(a, "plain") ? "&plain" : "",
               args_flag(a, "sql") ? "&fmt=sql" : "", args_flag(a, "vacuum") ? "&vacuum" : "",
               args_flag(a, "local") ? "&noleader" : "");
    percent_add(&b, "&tables=", args_text(a, "tables"));
    buf_put_u8(&b, 0);
    rv = buf_check(&b, "the names of tables", e);
    if (rv == 0) {
        char *first = memchr(b.data, '&', b.len);
        if (first != NULL) {
            *first = '?';
        }
        memcpy(target, b.data, b.len);
    }
    buf_close(&b);
    return rv;
}

/* Reads the first N bytes of FROM into HEAD, padded with zeros, and rewinds FROM. */
static void peek(FILE *from, char *head, size_t n)
{
    rewind(from); /* NOLINT(clang-analyzer-unix.Stream): keep() fails without a temporary file */
    size_t got = fread(head, 1, n, from);
    memset(head + got, 0, n - got);
    rewind(from);
}

/* Returns Q_CONFLICT if PATH holds anything but an earlier dump. A dump is an SQLite file that reserves eight
 * bytes in each page for a checksum, or text with the header of all SQL dumps. */
static int check_replaceable(const char *path, struct error *e)
{
    static const char sql_head[] = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;";
    enum { RESERVED_AT = 20, RESERVED = 8 };
    char head[sizeof sql_head - 1];
    FILE *file = fopen(path, "rbe");
    bool ours;

    if (file == NULL) {
        return errno == ENOENT ? 0 : error_errno(e, errno, "%s", path);
    }
    peek(file, head, sizeof head);
    ours = fgetc(file) == EOF || memcmp(head, sql_head, sizeof head) == 0 ||
           (memcmp(head, sqlite_head, sizeof sqlite_head) == 0 && head[RESERVED_AT] == RESERVED);
    fclose(file);
    return ours ? 0
                : error_set(e, Q_CONFLICT,
                            "%s exists and is not an earlier dump: choose another name, or use --replace to "
                            "overwrite it",
                            path);
}

static int dump_to_file(const struct args *a, const struct transfer_config *config, struct error *e)
{
    const char *path = a->words[0];
    struct output_path output;
    uint64_t bytes;

    TRY(output_path_find(path, &output, e));
    bool is_file = !output.is_stream;
    TRY(is_file ? output_path_check_journals(&output, true, e) : 0);
    if (is_file && !args_flag(a, "replace")) {
        TRY(check_replaceable(path, e));
    }
    int rv = transfer_get_file(config, path, &bytes, e);
    if (rv == 0 && is_file) {
        size_t n = strlen(path);

        command_print_bytes(a, path, bytes);
        if (n > 4 && strcmp(path + n - 4, ".sql") == 0 && !args_flag(a, "sql") && !args_flag(a, "quiet")) {
            fprintf(stderr, "%s is an SQLite file; for SQL text use --sql\n", path);
        }
    }
    return rv;
}

static int run_dump(const struct args *a, struct error *e)
{
    char target[TARGET_LONGEST], tail[TRANSFER_TAIL_BYTES] = "";
    struct transfer_config config;
    struct endpoints endpoints;
    uint64_t bytes;

    if (args_given(a, "tables") && !args_flag(a, "sql")) {
        error_set(e, Q_INVALID, "--tables belongs to --sql");
        return OUTCOME_USAGE;
    }
    if (args_flag(a, "vacuum") && args_flag(a, "sql")) {
        error_set(e, Q_INVALID, "--vacuum is for an SQLite file: SQL has no unused room");
        return OUTCOME_USAGE;
    }
    if (put_target(a, target, e) != 0 || config_of(a, target, &endpoints, &config, e) != 0) {
        return OUTCOME_USAGE;
    }
    config.tail = args_flag(a, "sql") ? tail : NULL;
    TRY(!transfer_names_stdout(a->words[0]) ? dump_to_file(a, &config, e) : transfer_get(&config, &bytes, e));
    if (memmem(tail, sizeof tail, SCRIPT_LONG_ROW_NOTE, sizeof SCRIPT_LONG_ROW_NOTE - 1) != NULL) {
        fputs("warning: " SCRIPT_LONG_ROW_NOTE "\n", stderr);
    }
    return 0;
}

/* Copies FROM, which may be a pipe, to a temporary file, so that it can be sent again. */
static int keep(FILE *from, const char *path, FILE **ret_kept, uint64_t *ret_bytes, struct error *e)
{
    FILE *kept = temporary_file();
    int rv = 0;

    if (kept == NULL || !input_copy(from, kept, ret_bytes) || fflush(kept) != 0) {
        rv = error_errno(e, errno, "copying %s to a temporary file", path);
    } else if (*ret_bytes == 0) {
        rv = error_set(e, Q_INVALID, "%s is empty", path);
    }
    if (rv != 0 && kept != NULL) {
        fclose(kept);
        kept = NULL;
    }
    *ret_kept = kept;
    return rv;
}

/* Returns the error for a PATH that is a directory, with special advice for a backup directory. */
static int refuse_directory(const char *path, struct error *e)
{
    char manifests[PATH_MAX];
    bool fits = (size_t)snprintf(manifests, sizeof manifests, "%s/manifests", path) < sizeof manifests;

    return fits && access(manifests, F_OK) == 0
               ? error_set(e, Q_INVALID,
                           "%s is a directory of backups: run quorate restore --from %s --file "
                           "old.db, then quorate load old.db",
                           path, path)
               : error_set(e, Q_INVALID, "%s is a directory: give an SQLite file or a file of SQL", path);
}

/* Opens the file to load as INPUT. If that cannot be sent as it is, RET_KEPT gets a copy. */
static int open_source(const struct args *a, struct text_input *input, FILE **ret_kept, struct error *e)
{
    const char *path = a->words[0];
    bool is_input = strcmp(path, "-") == 0;
    struct text_reader *text = &input->text;
    struct stat st = {};

    if (!is_input && stat(path, &st) == 0 && S_ISDIR(st.st_mode)) {
        return refuse_directory(path, e);
    }
    TRY(S_ISREG(st.st_mode) ? input_check_alone(path, e) : 0);
    TRY(text_input_open(path, args_text(a, "encoding"), input, e));
    if (text->bytes > 0 && ftello(text->from) == 0) {
        return 0;
    }
    return keep(text->from, is_input ? "standard input" : path, ret_kept, &text->bytes, e);
}

static const json_t *first_value(const json_t *root, size_t statement)
{
    const json_t *result = json_array_get(json_object_get(root, "results"), statement);

    return json_array_get(json_array_get(json_object_get(result, "values"), 0), 0);
}

/* Counts the tables and views, except the cluster's internal ones. RET_FILES gets the first few names of the
 * stored files, or "" if there are none. */
static int count_tables(const struct args *a, int64_t *ret_count, char ret_files[FILE_NAMES_MAX],
                        struct error *e)
{
    static const char body[] = "[\"SELECT count(*) FROM sqlite_schema WHERE type IN ('table', 'view') AND "
                               "name NOT LIKE 'sqlite\\\\_%' ESCAPE '\\\\' AND name NOT LIKE 'quorate\\\\_%' "
                               "ESCAPE '\\\\'\", \"" STORE_TABLES_FILES_SQL "\"]";
    struct client_request request = {.method = "POST",
                                     .target = "/db/query?level=linearizable",
                                     .body = body,
                                     .len = strlen(body),
                                     .policy = CLIENT_REPEATABLE,
                                     .reads = true};
    struct client *client = NULL;
    json_t *root = NULL;
    int rv = command_client(a, &client, e);

    if (rv == 0) {
        rv = answer_fetch(client, &request, &root, e);
    }
    client_free(client);
    if (rv == 0) {
        const json_t *count = first_value(root, 0), *files = first_value(root, 1);

        snprintf(ret_files, FILE_NAMES_MAX, "%s", json_is_string(files) ? json_string_value(files) : "");
        *ret_count = json_integer_value(count);
        rv = json_is_integer(count)
                 ? 0
                 : error_set(e, Q_CORRUPT, "the answer does not say how many tables there are");
    }
    json_decref(root);
    return rv;
}

/* Refuses a load that would delete data, unless the user allowed it: --replace for tables, --replace-files
 * also for the files of `quorate file`. The node checks the other stores. */
static int check_content(const struct args *a, int64_t *ret_tables, struct error *e)
{
    char files[FILE_NAMES_MAX];

    TRY(count_tables(a, ret_tables, files, e));
    if (args_flag(a, "replace-files") || args_flag(a, "replace-all")) {
        return 0;
    }
    if (files[0] != '\0') {
        return error_set(e, Q_CONFLICT,
                         "the load would delete the stored files (%s): use --replace-files to replace them "
                         "too, or quorate import FILE to add its tables",
                         files);
    }
    if (*ret_tables > 0 && !args_flag(a, "replace")) {
        return error_set(
            e, Q_CONFLICT,
            "the database has %" PRId64
            " table%s, and an SQLite file replaces all: use --replace to delete what is there, or quorate "
            "import FILE to add its tables",
            *ret_tables, *ret_tables == 1 ? "" : "s");
    }
    return 0;
}

static void print_load(const struct args *a, uint64_t bytes, int64_t before)
{
    struct error ignored;
    char files[FILE_NAMES_MAX];
    int64_t after;

    if (before == 0 || count_tables(a, &after, files, &ignored) != 0) {
        command_print_bytes(a, a->words[0], bytes);
    } else if (args_flag(a, "json")) {
        printf("{\"bytes\":%" PRIu64 ",\"tables_before\":%" PRId64 ",\"tables\":%" PRId64 "}\n", bytes,
               before, after);
    } else {
        command_print_bytes(a, a->words[0], bytes);
        printf("replaced %" PRId64 " tables with %" PRId64 "\n", before, after);
    }
}

enum { DIALECT_BYTES = 1024 * 1024 };

/* Error messages for SQL dumps of other database systems, such as PostgreSQL, and the strings that identify
 * such a dump by its first bytes. */
static const char of_postgres[] =
    "this is a dump of PostgreSQL, whose SQL is not that of SQLite: export each "
    "table with psql -c \"\\copy TABLE TO 'TABLE.csv' CSV HEADER\", and import "
    "that file";
static const char of_mysql[] =
    "this is a dump of MySQL, whose SQL is not that of SQLite: export each table with mysql --batch "
    "-e 'SELECT * FROM TABLE' DATABASE >TABLE.tsv, and import that file with --quote none --escape "
    "'\\' --null NULL";
static const char of_other[] =
    "this is the SQL of another database than SQLite: export each table as CSV, and import that file";
static const struct {
    const char *sign, *advice;
} foreign[] = {
    {"PostgreSQL database", of_postgres},
    {"PGDMP", of_postgres},
    {"phpMyAdmin",
     "this is a dump of MySQL, whose SQL is not that of SQLite: export each table as CSV, with the column "
     "names in the first row, and import that file with --null NULL"},
    {"MySQL dump", of_mysql},
    {"MariaDB dump",
     "this is a dump of MariaDB, whose SQL is not that of SQLite: export each table with mariadb "
     "--batch -e 'SELECT * FROM TABLE' DATABASE >TABLE.tsv, and import that file with --quote none "
     "--escape '\\' --null NULL"},
};

/* Pairs of adjacent tokens that occur only in the SQL of other databases. They identify a dump that has no
 * known header. "" matches any token. */
static const struct {
    const char *first, *second, *advice;
} dialects[] = {
    {"auto_increment", "", of_mysql},        {")", "engine", of_mysql},
    {"default", "charset", of_mysql},        {"lock", "tables", of_mysql},
    {"set", "foreign_key_checks", of_mysql}, {"set", "sql_mode", of_mysql},
    {"from", "stdin", of_postgres},          {"owner", "to", of_postgres},
    {"set", "search_path", of_postgres},     {"set", "client_encoding", of_postgres},
    {"create", "sequence", of_other},        {"create", "database", of_other},
    {"create", "schema", of_other},          {"drop", "database", of_other},
};

static bool is_token(const struct token *t, const char *text)
{
    return text[0] == 0 || (text[1] == 0 ? token_is_byte(t, text[0]) : token_is(t, text));
}

/* Looks for another database system's SQL syntax in the first DIALECT_BYTES of FROM, outside of strings and
 * comments. Returns advice for the user on such a file, or NULL if it finds no such syntax. */
static const char *advice_by_tokens(FILE *from)
{
    char *text = memory_or_end(malloc(DIALECT_BYTES));
    const char *advice = NULL, *at = text;
    struct token before = {.kind = TOKEN_OTHER, .p = ";", .n = 1}, t;

    rewind(from);
    const char *end = text + fread(text, 1, DIALECT_BYTES, from);
    for (; (advice == NULL || advice == of_other) && token_next(&at, end, &t); before = t) {
        for (unsigned i = 0; i < sizeof dialects / sizeof dialects[0]; i++) {
            if (is_token(&before, dialects[i].first) && is_token(&t, dialects[i].second)) {
                advice = dialects[i].advice;
            }
        }
    }
    free(text);
    return advice;
}

/* True if FROM contains TEXT. The first character of TEXT must not occur again in TEXT. */
static bool has_text(FILE *from, const char *text)
{
    size_t matched = 0;

    rewind(from);
    for (int c; text[matched] != 0 && (c = getc_unlocked(from)) != EOF;) {
        matched = c == text[matched] ? matched + 1 : (size_t)(c == text[0]);
    }
    return text[matched] == 0;
}

static void add_advice(FILE *from, struct error *e)
{
    char head[1024];

    peek(from, head, sizeof head);
    for (unsigned i = 0; i < sizeof foreign / sizeof foreign[0]; i++) {
        if (memmem(head, sizeof head, foreign[i].sign, strlen(foreign[i].sign)) != NULL) {
            error_append(e, "; %s", foreign[i].advice);
            return;
        }
    }
    const char *advice = e->reason == REASON_SYNTAX ? advice_by_tokens(from) : NULL;
    if (advice != NULL) {
        error_append(e, "; %s", advice);
    } else if (has_text(from, "\n-- " SCRIPT_LONG_ROW_NOTE)) {
        error_append(e, "; " SCRIPT_LONG_ROW_NOTE);
    } else if (e->reason == REASON_NO_SUCH_TABLE && has_text(from, "PRAGMA defer_foreign_keys")) {
        error_append(e,
                     "; if rows come before the table that they refer to, as in an export of D1, begin the "
                     "file with PRAGMA foreign_keys = OFF;");
    } else if (has_text(from, "CREATE TABLE quorate_")) {
        error_append(e,
                     "; this SQL is of the file of a whole cluster: use quorate import FILE for its tables, "
                     "or the SQL of quorate dump --sql");
    } else if (e->reason == REASON_EXISTS && has_text(from, "CREATE TABLE _import")) {
        error_append(e, "; the table _imports says which files a cluster has imported, and each has its own: "
                        "name the other tables, quorate dump --sql --tables A,B");
    }
}

/* Posts FROM to /db/load and checks the answer. If TIMEOUT_MS is 0, the node uses its default timeout. ALLOWS
 * is the parameter that lets the load delete more than tables, or NULL. */
static int post(const struct args *a, FILE *from, uint64_t bytes, int64_t timeout_ms, const char *allows,
                struct error *e)
{
    char target[TARGET_LONGEST] = "/db/load";
    struct transfer_config config;
    struct endpoints endpoints;
    struct buf answer;

    if (timeout_ms != 0) {
        snprintf(target, sizeof target, "/db/load?timeout=%" PRId64 "ms%s%s%s", timeout_ms,
                 args_given(a, "timeout") ? "" : "&patient", allows != NULL ? "&" : "",
                 allows != NULL ? allows : "");
    } else if (allows != NULL) {
        snprintf(target, sizeof target, "/db/load?%s", allows);
    }
    buf_init(&answer, ANSWER_LONGEST);
    int rv = config_of(a, target, &endpoints, &config, e);
    if (rv == 0) {
        rv = transfer_send(&config, from, bytes, &answer, e);
    }
    /* Q_IO means that the node refused the request as a whole, rather than one statement. */
    if (rv == 0 && (rv = sql_result_check(&answer, e)) == Q_IO) {
        const struct error whole = *e;
        rv = statement_error_of(e, whole.text);
    }
    if (rv == (int)Q_SQL) {
        add_advice(from, e);
    }
    buf_close(&answer);
    return rv;
}

/* Returns Q_INVALID if the file's NAME or its first bytes, HEAD, show that it is CSV or JSON. */
static int check_sql(const char *name, const char *head, struct error *e)
{
    bool json = head[0] == '{' || head[0] == '[';
    const char *end = strrchr(name, '.');
    bool csv = end != NULL && (strcasecmp(end, ".csv") == 0 || strcasecmp(end, ".tsv") == 0);

    if (json || csv) {
        return error_set(e, Q_INVALID, "%s is %s, not SQL: use quorate import %s --table TABLE", name,
                         json ? "JSON" : "CSV", name);
    }
    return 0;
}

static const char *allowing_parameter(const struct args *a)
{
    if (args_flag(a, "replace-all")) {
        return "replace_all";
    }
    return args_flag(a, "replace-files") ? "replace_files" : NULL;
}

/* SQL adds to the tables that exist, so it cannot do what --replace asks for, unless there are none. */
static int check_adds(const struct args *a, struct error *e)
{
    char files[FILE_NAMES_MAX];
    int64_t tables = 0;

    if (args_flag(a, "replace") || allowing_parameter(a) != NULL) {
        TRY(count_tables(a, &tables, files, e));
    }
    return tables == 0
               ? 0
               : error_set(
                     e, Q_INVALID,
                     "SQL replaces nothing, but runs beside the tables that exist: leave out the option "
                     "--replace, or make an SQLite file with sqlite3 new.db <%s, and load that",
                     a->words[0]);
}

static int load_file(const struct args *a, FILE *from, uint64_t bytes, struct error *e)
{
    char head[sizeof sqlite_head];
    int64_t before = 0;
    int rv;

    peek(from, head, sizeof head);
    if (memcmp(head, sqlite_head, sizeof head) == 0) {
        if (bytes >= LARGE_FILE_BYTES) {
            progress_note("each node inserts each row of this large file. For a new cluster, quorate restore "
                          "--from FILE is several times faster (docs/use/migration.md)");
        }
        rv = check_content(a, &before, e);
    } else if ((rv = check_sql(a->words[0], head, e)) == 0) {
        rv = check_adds(a, e);
    }
    if (rv == 0) {
        rv = post(a, from, bytes, args_given(a, "timeout") ? args_number(a, "timeout") : 0,
                  allowing_parameter(a), e);
    }
    if (rv == 0) {
        print_load(a, bytes, before);
    }
    return rv;
}

static int run_load(const struct args *a, struct error *e)
{
    struct text_input input = {};
    struct endpoints checked;
    FILE *kept = NULL;

    if (command_endpoints(a, &checked, e) != 0) {
        return OUTCOME_USAGE;
    }
    int rv = open_source(a, &input, &kept, e);
    if (rv == 0) {
        rv = load_file(a, kept != NULL ? kept : input.text.from, input.text.bytes, e);
    }
    if (kept != NULL) {
        fclose(kept);
    }
    return text_reader_close(&input.text, rv, e);
}

const struct command copy_commands[] = {
    {"dump", "FILE", "write the whole database to a file",
     "The file is an SQLite database, or with --sql the SQL text that creates it. It has every\n"
     "write that was acknowledged before the command started. FILE - is standard output. An\n"
     "earlier dump is replaced when the new one is complete. For regular backups, use quorate\n"
     "backup.\n",
     COMMAND_OPTIONS(dump_options), .words_min = 1, .run = run_dump},
    {"load", "FILE", "load an SQLite file in place of all tables, or run a file of SQL",
     "An SQLite file replaces all tables, on all nodes at the same moment; if that fails, the old\n"
     "ones stay. A file of quorate dump also brings its keys, stores and settings, and its audit if\n"
     "the cluster has none. If that would delete keys or stores of the cluster, the load needs\n"
     "--replace-all. Any other file is SQL that runs as one transaction. FILE - is\n"
     "standard input. If you give --timeout, SQL of up to 16 MiB must finish within it; other files\n"
     "may take longer while they make progress. To begin a new cluster with a large SQLite file,\n"
     "quorate restore --from FILE is several times faster.\n",
     COMMAND_OPTIONS(load_options), .words_min = 1, .run = run_load},
    {.name = NULL},
};

/* ---- scripts ---- */

int import_sql(const struct args *a, FILE *from, uint64_t *ret_bytes, struct error *e)
{
    struct stat st;
    FILE *file;

    if (ftello(from) == 0 && fstat(fileno(from), &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0) {
        *ret_bytes = (uint64_t)st.st_size;
        return post(a, from, *ret_bytes, args_number(a, "timeout"), NULL, e);
    }
    int rv = keep(from, a->words[0], &file, ret_bytes, e);
    if (rv != 0) {
        return rv;
    }
    rv = post(a, file, *ret_bytes, args_number(a, "timeout"), NULL, e);
    fclose(file);
    return rv;
}

static int copy_put(void *ctx, const void *p, size_t n, struct error *e)
{
    return fwrite(p, 1, n, ctx) == n ? 0 : error_errno(e, errno, "writing a temporary file");
}

int import_sqlite(const struct args *a, const char *path, const char *tables,
                  struct dump_file_facts *ret_facts, uint64_t *ret_bytes, struct error *e)
{
    TRY(input_check_alone(path, e));
    struct dump_out out = {.put = copy_put, .ctx = temporary_file()};
    if (out.ctx == NULL) {
        return error_errno(e, errno, "creating a temporary file");
    }
    int rv = dump_file(path, tables, &out, ret_facts, e);
    if (rv == 0 && fflush(out.ctx) != 0) {
        rv = error_errno(e, errno, "writing a temporary file");
    }
    *ret_bytes = (uint64_t)ftello(out.ctx);
    if (rv == 0) {
        rv = post(a, out.ctx, *ret_bytes, args_number(a, "timeout"), NULL, e);
    }
    fclose(out.ctx);
    return rv;
}

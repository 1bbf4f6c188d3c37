/* `quorate file ...`: manages the SQLite databases that the cluster stores for `quorate run`. */
#include "cli/access/answer_print.h"
#include "cli/backup/restore_command.h"
#include "cli/file/file_export.h"
#include "cli/file/file_import.h"
#include "cli/file/file_link.h"
#include "cli/file/file_restore.h"
#include "cli/file/file_store.h"
#include "cli/file/run_command.h"
#include "cli/terminal/command.h"
#include "clients/file/calls.h"

static int check_name(const struct args *a, struct error *e)
{
    return calls_check_name(a->words[0], e) == 0 ? 0 : OUTCOME_USAGE;
}

/* The words NAME PATH NAME PATH ... of a command. */
struct pairs {
    const char *names[FILE_STORE_TOGETHER_MAX], *paths[FILE_STORE_TOGETHER_MAX];
    unsigned count;
};

static int read_pairs(const struct args *a, struct pairs *ret_pairs, struct error *e)
{
    if (a->word_count % 2 != 0) {
        error_set(e, Q_INVALID, "unexpected word \"%s\": give a NAME and a PATH for each file",
                  a->words[a->word_count - 1]);
        return OUTCOME_USAGE;
    }
    ret_pairs->count = a->word_count / 2;
    for (size_t i = 0; i < ret_pairs->count; i++) {
        ret_pairs->names[i] = a->words[2 * i];
        ret_pairs->paths[i] = a->words[2 * i + 1];
        TRY(calls_check_name(ret_pairs->names[i], e) == 0 ? 0 : OUTCOME_USAGE);
    }
    TRY(file_store_check_distinct(ret_pairs->names, ret_pairs->count, e) == 0 ? 0 : OUTCOME_USAGE);
    return file_store_check_distinct(ret_pairs->paths, ret_pairs->count, e) == 0 ? 0 : OUTCOME_USAGE;
}

/* With --json, several files give one object, which lists them. */
static bool lists_files(const struct args *a, const struct pairs *p)
{
    return p->count > 1 && args_flag(a, "json");
}

static json_t *describe_file(const struct pairs *p, unsigned i, const char *key, json_t *value)
{
    return json_pack("{s:s,s:o?,s:o}", "name", p->names[i], "path", json_string(p->paths[i]), key, value);
}

static int tell_files(json_t *files)
{
    return answer_print(json_pack("{s:o}", "files", files));
}

/* SHOWN has the name or the path of each file. */
static int tell_bytes(const struct args *a, const struct pairs *p, const char *const *shown,
                      const int64_t *bytes)
{
    json_t *files = lists_files(a, p) ? json_array() : nullptr;

    for (unsigned i = 0; i < p->count; i++) {
        if (files != nullptr) {
            json_array_append_new(files, describe_file(p, i, "bytes", json_integer(bytes[i])));
        } else {
            command_print_bytes(a, shown[i], (uint64_t)bytes[i]);
        }
    }
    return files != nullptr ? tell_files(files) : 0;
}

static int file_link(const struct args *a, struct client *client, struct error *e)
{
    bool is_new[FILE_STORE_TOGETHER_MAX] = {};
    struct pairs p;

    TRY(read_pairs(a, &p, e));
    for (unsigned i = 0; i < p.count; i++) {
        TRY(file_link_check(p.names[i], p.paths[i], e));
    }
    for (unsigned i = 0; i < p.count; i++) {
        TRY(file_link_make(client, p.names[i], p.paths[i], &is_new[i], e));
        if (!lists_files(a, &p)) {
            TRY(answer_tell(a, json_pack("{s:b}", "created", is_new[i]), "%s is a link to the %sfile %s",
                            p.paths[i], is_new[i] ? "new, empty " : "", p.names[i]));
        }
    }
    json_t *files = lists_files(a, &p) ? json_array() : nullptr;
    for (unsigned i = 0; files != nullptr && i < p.count; i++) {
        json_array_append_new(files, describe_file(&p, i, "created", json_boolean(is_new[i])));
    }
    return files != nullptr ? tell_files(files) : 0;
}

static int file_unlink(const struct args *a, struct error *e)
{
    TRY(file_link_remove(a->words[0], e));
    return answer_tell(a, json_pack("{s:b}", "unlinked", true), "%s can be a local database now",
                       a->words[0]);
}

static int file_import(const struct args *a, struct client *client, struct error *e)
{
    int64_t bytes[FILE_STORE_TOGETHER_MAX];
    struct pairs p;

    TRY(read_pairs(a, &p, e));
    TRY(run_pass_settings(a, &client->endpoints, e));
    TRY(file_import_all(client, p.names, p.paths, p.count, bytes, e));
    return tell_bytes(a, &p, p.names, bytes);
}

static int file_export(const struct args *a, struct client *client, struct error *e)
{
    int64_t bytes[FILE_STORE_TOGETHER_MAX];
    struct pairs p;

    TRY(read_pairs(a, &p, e));
    TRY(run_pass_settings(a, &client->endpoints, e));
    const struct file_export x = {client,  args_text(a, "from"),  p.names, p.paths,
                                  p.count, args_flag(a, "unlink")};
    TRY(file_export_all(&x, bytes, e));
    return tell_bytes(a, &p, p.paths, bytes);
}

static int file_shell(const struct args *a, struct client *client, struct error *e)
{
    char library[PATH_MAX], load[PATH_MAX + 10], open[2 * CALLS_NAME_MAX + 50];

    TRY(check_name(a, e));
    TRY(file_store_find(client, a->words[0], e));
    TRY(run_find_library(library, e));
    TRY(run_pass_settings(a, &client->endpoints, e));
    snprintf(load, sizeof load, ".load '%s'", library);
    snprintf(open, sizeof open, ".open file:%s?quorate=%s", a->words[0], a->words[0]);
    const char *sql = a->word_count > 1 ? a->words[1] : NULL,
               *mode = args_flag(a, "json") ? "-json" : "-list";
    const char *words[] = {"sqlite3", "-bail",          "-cmd", load,       "-cmd", open,
                           "-cmd",    ".timeout 10000", mode,   ":memory:", sql,    NULL};
    return run_execute(words, e);
}

static int file_list(const struct args *a, struct client *client, struct error *e)
{
    json_t *files;

    TRY(file_store_list(client, &files, e));
    return answer_print_member(a, json_pack("{s:o}", "files", files), "files", "changed_at", "", e);
}

static int file_delete(const struct args *a, struct client *client, struct error *e)
{
    TRY(check_name(a, e));
    TRY(file_store_delete(client, a->words[0], e));
    return answer_tell(a, json_pack("{s:b}", "deleted", true), "deleted %s", a->words[0]);
}

static const struct args_option quiet[] = {COMMAND_QUIET};

static const struct args_option export_options[] = {
    COMMAND_QUIET,
    {"from", ARGS_TEXT, "FILE", .help = "read this file of quorate restore --file, and not the cluster"},
    {"unlink", .help = "replace the link at PATH, to return to a local database; stop its programs first"},
};

static const struct args_option restore_options[] = {
    RESTORE_MOMENT_OPTIONS,
    {"as", ARGS_TEXTS, "NAME", .help = "its name in the cluster; repeat it for each file"},
    {"replace", .help = "replace a file of this name, and discard its later commits"},
    RESTORE_LOG_OPTIONS,
    PLACE_OPTIONS,
};

enum { PAIR_WORDS_MAX = 2 * FILE_STORE_TOGETHER_MAX };

const struct command file_commands[] = {
    {"file link", "NAME PATH [NAME PATH]...",
     "write the small file that a program opens in place of its database",
     "If the cluster has no file NAME, an empty one is created. A link works only at its PATH.\n"
     "PATH must be missing, empty, or a link to NAME: that renews an old link, or one that was moved.\n",
     COMMAND_OPTIONS(quiet), .words_min = 2, .words_max = PAIR_WORDS_MAX, .ask = file_link},
    {"file unlink", "PATH", "remove a link and its mark, so that PATH can be a local database",
     "The file stays in the cluster. A database that has replaced the link stays, too.\n",
     COMMAND_OPTIONS(quiet), .words_min = 1, .offline = true, .run = file_unlink},
    {"file import", "NAME PATH [NAME PATH]...", "copy an SQLite database into the cluster, for quorate run",
     "Each file NAME must be new or empty. All are imported in one commit. No program may have a PATH "
     "open.\n",
     COMMAND_OPTIONS(quiet), .words_min = 2, .words_max = PAIR_WORDS_MAX, .ask = file_import},
    {"file export", "NAME PATH [NAME PATH]...",
     "write a consistent copy of a file as a plain SQLite database",
     "All files are of one moment, and programs may write meanwhile. PATH must not exist.\n"
     "It gets the journal mode, owner and permissions that the database had at its import.\n",
     COMMAND_OPTIONS(export_options), .words_min = 2, .words_max = PAIR_WORDS_MAX, .ask = file_export},
    {"file restore", "NAME [NAME]... --from DIR|FILE [--at TIME]",
     "restore a file from the backups, to any moment",
     "The files get their state of one moment in one commit; other files and tables stay as they are.\n"
     "Programs that have it open fail with \"restored or replaced\" until they open it again.\n"
     "The moment is chosen as for quorate restore. FILE is a dump, or the result of quorate restore "
     "--file.\n",
     COMMAND_OPTIONS(restore_options), .words_min = 1, .words_max = FILE_STORE_TOGETHER_MAX,
     .files = file_restore_run},
    {"file shell", "NAME [SQL]", "open a file in the program sqlite3", .words_min = 1, .words_max = 2,
     .ask = file_shell},
    {"file list", "", "list the files, with their size and last commit", .ask = file_list},
    {"file delete", "NAME", "delete a file with all its pages; its links stay", COMMAND_OPTIONS(quiet),
     .words_min = 1, .ask = file_delete},
    {.name = NULL},
};

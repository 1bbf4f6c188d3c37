/* `quorate file ...`: manages the SQLite databases that the cluster stores for `quorate run`. */
#include "cli/backup/restore_command.h"
#include "cli/common/command.h"
#include "cli/file/file_copy.h"
#include "cli/file/file_link.h"
#include "cli/file/file_restore.h"
#include "cli/file/file_store.h"
#include "cli/file/run_command.h"
#include "cli/net/answer.h"
#include "clients/file/calls.h"

static int check_name(const struct args *a, struct error *e)
{
    return calls_check_name(a->words[0], e) == 0 ? 0 : OUTCOME_USAGE;
}

static int file_link(const struct args *a, struct client *client, struct error *e)
{
    const char *name = a->words[0], *path = a->words[1];
    bool is_new = false;

    TRY(check_name(a, e));
    TRY(file_link_make(client, name, path, &is_new, e));
    return answer_tell(a, json_pack("{s:b}", "created", is_new), "%s is a link to the %sfile %s", path,
                       is_new ? "new, empty " : "", name);
}

static int file_unlink(const struct args *a, struct error *e)
{
    TRY(file_link_remove(a->words[0], e));
    return answer_tell(a, json_pack("{s:b}", "unlinked", true), "%s can be a local database now",
                       a->words[0]);
}

static int file_import(const struct args *a, struct client *client, struct error *e)
{
    int64_t bytes;

    TRY(check_name(a, e));
    TRY(run_pass_settings(a, &client->endpoints, e));
    TRY(file_copy_in(client, a->words[0], a->words[1], &bytes, e));
    command_print_bytes(a, a->words[0], (uint64_t)bytes);
    return 0;
}

static int file_export(const struct args *a, struct client *client, struct error *e)
{
    int64_t bytes;

    TRY(check_name(a, e));
    /* Look the file up in the cluster first, so that the command fails if no node is reachable. The client
     * library that copies the file would keep waiting instead. */
    TRY(args_given(a, "from") ? 0 : file_store_find(client, a->words[0], e));
    TRY(run_pass_settings(a, &client->endpoints, e));
    TRY(file_copy_out(a->words[0], args_text(a, "from"), a->words[1], &bytes, e));
    command_print_bytes(a, a->words[1], (uint64_t)bytes);
    return 0;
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
};

static const struct args_option restore_options[] = {
    RESTORE_MOMENT_OPTIONS,
    {"as", ARGS_TEXT, "NAME", .help = "its name in the cluster"},
    {"replace", .help = "replace a file of this name, and discard its later commits"},
    RESTORE_LOG_OPTIONS,
    PLACE_OPTIONS,
};

const struct command file_commands[] = {
    {"file link", "NAME PATH", "write the small file that a program opens in place of its database",
     "If the cluster has no file NAME, an empty one is created. A link works only at its PATH.\n"
     "PATH must be missing, empty, or a link to NAME: that renews an old link, or one that was moved.\n",
     COMMAND_OPTIONS(quiet), .words_min = 2, .ask = file_link},
    {"file unlink", "PATH", "remove a link and its mark, so that PATH can be a local database",
     "The file stays in the cluster. A database that has replaced the link stays, too.\n",
     COMMAND_OPTIONS(quiet), .words_min = 1, .offline = true, .run = file_unlink},
    {"file import", "NAME PATH", "copy an SQLite database into the cluster, for quorate run",
     "The file NAME must be new or empty. It gets a copy of PATH, atomically. No program may have PATH "
     "open.\n",
     COMMAND_OPTIONS(quiet), .words_min = 2, .ask = file_import},
    {"file export", "NAME PATH", "write a consistent copy of a file as a plain SQLite database",
     "Programs may write meanwhile. PATH must not exist, and gets the mode 0600.\n",
     COMMAND_OPTIONS(export_options), .words_min = 2, .ask = file_export},
    {"file restore", "NAME --from DIR|FILE [--at TIME]", "restore a file from the backups, to any moment",
     "The file gets the earlier state in one commit; other files and tables stay as they are.\n"
     "Programs that have it open fail with \"restored or replaced\" until they open it again.\n"
     "The moment is chosen as for quorate restore. FILE is a dump, or the result of quorate restore "
     "--file.\n",
     COMMAND_OPTIONS(restore_options), .words_min = 1, .files = file_restore_run},
    {"file shell", "NAME [SQL]", "open a file in the program sqlite3", .words_min = 1, .words_max = 2,
     .ask = file_shell},
    {"file list", "", "list the files, with their size and last commit", .ask = file_list},
    {"file delete", "NAME", "delete a file with all its pages; its links stay", COMMAND_OPTIONS(quiet),
     .words_min = 1, .ask = file_delete},
    {.name = NULL},
};

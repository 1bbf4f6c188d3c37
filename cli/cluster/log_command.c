/* log verify: reports damage in the Raft log of a stopped node. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/access/answer_print.h"
#include "cli/terminal/command.h"
#include "cli/terminal/node_directory.h"
#include "raft_glue/repair/offline.h"

static const struct args_option options[] = {
    {"dir", ARGS_TEXT, "DIR", .help = "directory of the node"},
    NODE_KEY_OPTION,
};

/* The damage that was found. It is printed at once or, with --json, collected for one JSON document. */
struct findings {
    bool json;
    uint64_t places;
    json_t *damages, *lost;
};

static void on_damage(void *ctx, const struct error *what)
{
    struct findings *f = ctx;
    f->places++;
    if (f->json) {
        json_array_append_new(f->damages, json_string(what->text));
    } else {
        printf("damaged: %s\n", what->text);
    }
}

static void on_hole(void *ctx, const struct log_hole *hole)
{
    struct findings *f = ctx;

    if (f->json) {
        json_array_append_new(f->lost, json_pack("{s:I,s:I,s:I}", "first", (json_int_t)hole->first, "last",
                                                 (json_int_t)hole->last, "term", (json_int_t)hole->term));
    } else if (hole->term != 0) {
        printf("lost: entries %" PRIu64 " to %" PRIu64 ", the last of term %" PRIu64 "\n", hole->first,
               hole->last, hole->term);
    } else {
        printf("lost: entries %" PRIu64 " to %" PRIu64 ", of unknown term\n", hole->first, hole->last);
    }
}

static void log_tell(const struct findings *f, const char *dir, const struct log_report *report)
{
    printf("%s: entries %" PRIu64 " to %" PRIu64 " in %" PRIu64 " segments", dir, report->first, report->last,
           report->segments);
    if (report->torn_bytes > 0) {
        printf(", and %" PRIu64 " bytes of unfinished writes", report->torn_bytes);
    }
    if (f->places == 0) {
        printf(": whole\n");
    } else {
        printf(": %" PRIu64 " damaged places, %" PRIu64 " entries are lost\n"
               "The node repairs this itself when it is started and the other members are reached.\n",
               f->places, report->lost);
    }
}

static void print_json(struct findings *f, const char *dir, const struct log_report *report)
{
    answer_print(json_pack("{s:s,s:I,s:I,s:I,s:I,s:b,s:I,s:O,s:O}", "dir", dir, "first",
                           (json_int_t)report->first, "last", (json_int_t)report->last, "segments",
                           (json_int_t)report->segments, "torn_bytes", (json_int_t)report->torn_bytes,
                           "damaged", report->damaged, "lost_entries", (json_int_t)report->lost, "damages",
                           f->damages, "lost", f->lost));
}

static int log_run(const struct args *a, struct env *env, struct error *e)
{
    struct findings f = {.json = args_flag(a, "json"), .damages = json_array(), .lost = json_array()};
    const char *dir = args_text(a, "dir");
    struct crypt_dir files = {.env = NULL};
    struct log_report report;
    int rv = OUTCOME_USAGE;

    if (dir == NULL) {
        error_set(e, Q_INVALID, "--dir DIR is missing: the directory of a node");
    } else if ((rv = node_directory_open(a, env, dir, CRYPT_DIR_AS_IT_IS, &files, e)) == 0 &&
               (rv = log_verify(files.env, dir, on_damage, on_hole, &f, &report, e)) == 0) {
        if (f.json) {
            print_json(&f, dir, &report);
        } else {
            log_tell(&f, dir, &report);
        }
        rv = report.damaged ? OUTCOME_SILENT : 0;
    }
    crypt_dir_close(&files);
    json_decref(f.damages);
    json_decref(f.lost);
    return rv;
}

const struct command log_commands[] = {
    {"log verify", "", "check the log files of a stopped node",
     "Reads all records and changes nothing. Exits with 1 if something is damaged.\n",
     COMMAND_OPTIONS(options), .files = log_run},
    {.name = NULL},
};

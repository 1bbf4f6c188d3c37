/* backup log: lists the writes in the archived log, with the index and time that quorate restore takes. */
#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/format/archive_reader.h"
#include "backup/restore/restore_point.h"
#include "base/utf8.h"
#include "cli/backup/backup_log_text.h"
#include "cli/backup/place.h"
#include "cli/backup/time_option.h"
#include "cli/backup/whose.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"
#include "clients/c/memory.h"

enum {
    SHOWN_BYTES = 200, /* Without --full, the listing shows at most this many bytes of each statement. */
    BEFORE_MATCH_BYTES = 60,
};

static const struct args_option options[] = {
    {"find", ARGS_TEXT, "TEXT", .help = "only writes with this text, in any case and with any spacing"},
    {"since", ARGS_TEXT, "TIME", .help = "only from this time on: \"2026-03-05 14:00 UTC\", \"2h ago\""},
    {"until", ARGS_TEXT, "TIME", .help = "only up to this time"},
    {"full", .help = "do not shorten long statements"},
    PLACE_HISTORY_OPTION,
    WHOSE_OPTION,
    PLACE_OPTIONS,
};

struct listing {
    const char *find; /* Only writes that contain this text (--find) are listed; NULL lists all writes. */
    uint64_t since_ms, until_ms;
    bool json, full;
    struct backup_place *place;
    struct whose whose;
    struct archive_entry entry; /* the archived log entry that was read last */
    uint64_t printed, bytes;
    bool damaged;
    struct buf line;
    struct progress progress;
};

/* ---- one write ---- */

static bool begins_with(const uint8_t *p, const uint8_t *end, const char *wanted)
{
    while (*wanted != '\0') {
        if (p < end && isspace(*p) && isspace((unsigned char)*wanted)) {
            while (p < end && isspace(*p)) {
                p++;
            }
            wanted += strspn(wanted, " \t\n\v\f\r");
        } else if (p == end || tolower(*p++) != tolower((unsigned char)*wanted++)) {
            return false;
        }
    }
    return true;
}

/* Returns the first occurrence of the string WANTED in TEXT, or NULL. */
static const uint8_t *find_text(struct cursor text, const char *wanted)
{
    for (const uint8_t *p = text.p; p < text.end; p++) {
        if (begins_with(p, text.end, wanted)) {
            return p;
        }
    }
    return NULL;
}

/* The length of the UTF-8 sequence that begins with this byte. */
static size_t sequence_bytes(uint8_t first)
{
    if (first < 0x80) {
        return 1;
    }
    if (first < 0xe0) {
        return 2;
    }
    return first < 0xf0 ? 3 : 4;
}

/* Returns the length in bytes of the UTF-8 character at P, or 0 if it is invalid. */
static size_t character_bytes(const uint8_t *p, const uint8_t *end)
{
    size_t n = sequence_bytes(*p);

    return n <= (size_t)(end - p) && (n == 1 || utf8_valid(p, n)) ? n : 0;
}

/* Appends the bytes, and escapes invalid UTF-8. Unless KEEPS_CONTROLS, also escapes control characters, so
 * that the text is one line and cannot control a terminal. */
static void put_printable(struct buf *b, const uint8_t *p, const uint8_t *end, bool keeps_controls)
{
    while (p < end) {
        size_t n = character_bytes(p, end);
        bool is_control = *p < ' ' || *p == 0x7f || (n == 2 && p[0] == 0xc2 && p[1] < 0xa0);

        if (n > 0 && (!is_control || keeps_controls)) {
            buf_put_bytes(b, p, n);
            p += n;
        } else if (*p == '\n' || *p == '\t') {
            buf_put_text(b, *p++ == '\n' ? "\\n" : "\\t");
        } else {
            buf_printf(b, "\\x%02x", *p++);
        }
    }
}

static const uint8_t *next_character(const uint8_t *p, const uint8_t *end)
{
    while (p < end && (*p & 0xc0) == 0x80) {
        p++;
    }
    return p;
}

/* Appends TEXT to L->line. A long TEXT is cut to its beginning. If MATCH, the position of the text that
 * --find has found, lies far into TEXT, the part around MATCH is kept instead. */
static void put_short(struct listing *l, struct cursor text, const uint8_t *match)
{
    const uint8_t *from = text.p, *to = text.end;

    if (!l->full && cursor_left(&text) > SHOWN_BYTES) {
        if (match != NULL && match - from > SHOWN_BYTES / 2) {
            from = next_character(match - BEFORE_MATCH_BYTES, match);
        }
        to = to - from > SHOWN_BYTES ? next_character(from + SHOWN_BYTES, to) : to;
    }
    buf_put_text(&l->line, from != text.p ? "..." : "");
    put_printable(&l->line, from, to, l->json);
    buf_put_text(&l->line, to != text.end ? "..." : "");
}

static void print_json(struct listing *l, const struct logged_write *write)
{
    json_t *row = memory_or_end(json_pack("{s:I,s:I,s:s,s:s,s:s%}", "index", (json_int_t)l->entry.index,
                                          "time_ms", (json_int_t)l->entry.time_ms, "time",
                                          time_text(l->entry.time_ms).text, "kind", write->kind, "text",
                                          l->line.len > 0 ? (const char *)l->line.data : "", l->line.len));

    if (cursor_left(&write->sender) > 0) {
        buf_clear(&l->line);
        put_printable(&l->line, write->sender.p, write->sender.end, true);
        json_object_set_new(row, "sender", json_stringn((const char *)l->line.data, l->line.len));
    }
    putchar(l->printed == 0 ? '[' : ',');
    whose_put_json(&l->whose, row);
    place_put_history(l->place, row);
    json_dumpf(row, stdout, JSON_COMPACT);
    json_decref(row);
}

static void on_write(void *ctx, const struct logged_write *write)
{
    struct listing *l = ctx;
    const uint8_t *match = NULL;

    if (l->entry.time_ms < l->since_ms || l->entry.time_ms > l->until_ms ||
        (l->find != NULL && (match = find_text(write->text, l->find)) == NULL)) {
        return;
    }
    buf_clear(&l->line);
    put_short(l, write->text, match);
    done_or_end(l->line.failed == Q_OK);
    progress_end(&l->progress);
    if (l->json) {
        print_json(l, write);
    } else {
        buf_put_u8(&l->line, '\n');
        printf("%" PRIu64 "  %s  %s", l->entry.index, time_text(l->entry.time_ms).text,
               strcmp(write->kind, "transaction") == 0 ? "[transaction] " : "");
        fwrite(l->line.data, 1, l->line.len, stdout);
    }
    l->printed++;
}

/* ---- scanning the archived log ---- */

/* Finds the log indexes that may lie between --since and --until, from the names of the archive files. A name
 * has only the file's latest time, so the first file dated after --until is included, too. */
static void bound_entries(const struct listing *l, const struct archive_list *log, uint64_t *ret_first,
                          uint64_t *ret_last)
{
    uint64_t early_last = 0; /* the last log index in the archive files dated up to --until */

    *ret_first = UINT64_MAX;
    for (const struct archive_name *o = log->object; o < log->object + log->objects; o++) {
        if (o->time_ms >= l->since_ms && o->first < *ret_first) {
            *ret_first = o->first;
        }
        if (o->time_ms <= l->until_ms && o->last > early_last) {
            early_last = o->last;
        }
    }
    *ret_last = early_last;
    for (const struct archive_name *o = log->object; o < log->object + log->objects; o++) {
        if (o->last > early_last) {
            *ret_last = o->last;
            break;
        }
    }
}

/* Reads the next archived log entry into l->entry, whose index is 0 after the last. Reports and skips missing
 * and damaged parts of the log. */
static int next_entry(struct listing *l, struct archive_reader *reader, struct error *e)
{
    int rv;

    while ((rv = archive_reader_next(reader, &l->entry, e)) == Q_NOT_FOUND || rv == Q_CORRUPT ||
           rv == Q_MISMATCH) {
        progress_end(&l->progress);
        fflush(stdout);
        progress_note("%s", e->text);
        l->damaged = l->damaged || rv != Q_NOT_FOUND;
        if (!archive_reader_skip(reader)) {
            l->entry.index = 0;
            return 0;
        }
    }
    return rv;
}

static int list_entries(struct listing *l, const struct restore_source *s, uint64_t first, uint64_t last,
                        struct error *e)
{
    const struct archive_reader_config config = {.env = s->env, .dir = s->dir, .after = first - 1};
    struct log_text *text = log_text_new(on_write, l);
    struct archive_reader *reader = NULL;
    bool shows_progress = progress_is_shown(l->find != NULL && !l->json ? NULL : stdout);
    int rv = archive_reader_open(&config, &reader, e);

    progress_begin(&l->progress, "entries", "read");
    while (rv == 0 && l->entry.index < last && !ferror(stdout) && (rv = next_entry(l, reader, e)) == 0 &&
           l->entry.index != 0) {
        uint64_t done = l->entry.index - first + 1;

        if (l->entry.type == ARCHIVE_COMMANDS) {
            log_text_add(text, l->entry.data, l->entry.len);
        }
        l->bytes += l->entry.len;
        if (shows_progress) {
            progress_step(&l->progress, done, l->bytes,
                          (uint64_t)((double)l->bytes / (double)done * (double)(last - first + 1)));
        }
    }
    progress_end(&l->progress);
    archive_reader_close(reader);
    log_text_free(text);
    return rv;
}

static int list_source(struct listing *l, const struct restore_source *s, struct error *e)
{
    uint64_t first, last;

    if (s->log.objects == 0) {
        return error_set(e, Q_NOT_FOUND,
                         "%s has no archived log behind its oldest backup: nodes write one into their "
                         "backup-dir (see backup-log-every)",
                         s->dir);
    }
    if (!l->json) {
        progress_note("the archived log of %s", l->whose.text);
    }
    if (!l->json && s->history.text[0] != '\0') {
        progress_note("to restore the state before a line, use --before INDEX%s", s->history.text);
    }
    bound_entries(l, &s->log, &first, &last);
    int rv = first <= last ? list_entries(l, s, first, last, e) : 0;
    if (rv == 0 && l->json) {
        puts(l->printed == 0 ? "[]" : "]");
    } else if (rv == 0 && l->printed == 0) {
        progress_note("no such write; the archived log ends at %s",
                      time_text(s->log.range[s->log.ranges - 1].time_ms).text);
    }
    return rv;
}

static int take_options(const struct args *a, uint64_t now_ms, struct listing *l, struct error *e)
{
    TRY(time_option(a, "since", now_ms, &l->since_ms, e));
    TRY(time_option(a, "until", now_ms, &l->until_ms, e));
    l->until_ms = l->until_ms != 0 ? l->until_ms : UINT64_MAX;
    return l->since_ms <= l->until_ms ? 0
                                      : error_set(e, Q_INVALID, "--since %s is later than --until %s",
                                                  time_text(l->since_ms).text, time_text(l->until_ms).text);
}

static int run_backup_log(const struct args *a, struct env *env, struct error *e)
{
    struct listing l = {
        .find = args_text(a, "find"), .json = args_flag(a, "json"), .full = args_flag(a, "full")};
    struct restore_source source = {.backup = NULL};

    if (take_options(a, env_wall_ms(env), &l, e) != 0) {
        return OUTCOME_USAGE;
    }
    buf_init(&l.line, SIZE_MAX / 2);
    const struct restore_target target = {.at_ms = l.until_ms != UINT64_MAX ? l.until_ms : 0};
    int rv = place_open_history(a, env, a->words[0], &target, BACKUP_READ, &l.place, NULL, e);
    if (rv == 0) {
        rv = restore_source_open(l.place, BACKUP_READ, &source, e);
    }
    if (rv == 0) {
        rv = whose_read(l.place, NULL, &l.whose, e);
    }
    if (rv == 0) {
        rv = whose_check(&l.whose, a, a->words[0], BACKUP_READ, e);
    }
    if (rv == 0) {
        rv = list_source(&l, &source, e);
    }
    restore_source_close(&source);
    backup_place_close(l.place);
    buf_close(&l.line);
    if (rv == 0 && l.damaged) {
        return OUTCOME_SILENT;
    }
    return rv;
}

const struct command backup_log_commands[] = {
    {"backup log", "DIR", "show the writes in the archived log, each with its index and time",
     "quorate restore --before INDEX restores the state before a line. Lines with the same index were\n"
     "committed together. Statements that failed are shown, too. Exits with 1 if a part of the log\n"
     "is damaged.\n",
     COMMAND_OPTIONS(options), .words_min = 1, .files = run_backup_log},
    {.name = NULL},
};

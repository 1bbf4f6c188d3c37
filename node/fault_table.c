#include "node/fault_table.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/word.h"
#include "node/options/options.h"

enum { COUNT_MAX = 1000000 };

constexpr int64_t TIME_MAX_MS = 3600000;
constexpr int64_t OFFSET_MAX_MS = INT64_C(3650) * 86400000;

static const struct fault_row rows[] = {
#define X(id, name, arguments, help) {name, arguments, help},
    FAULTS(X)
#undef X
};

const struct fault_row *fault_row(enum fault_kind kind)
{
    return &rows[kind];
}

static bool takes(enum fault_kind kind, unsigned arguments)
{
    return (rows[kind].arguments & arguments) != 0;
}

void fault_usage(enum fault_kind kind, char ret_text[FAULT_TEXT_MAX])
{
    snprintf(ret_text, FAULT_TEXT_MAX, "%s%s%s%s%s%s%s", rows[kind].name,
             takes(kind, FAULT_TAKES_TIME) ? " TIME" : "",
             takes(kind, FAULT_TAKES_OFFSET) ? " +TIME|-TIME" : "",
             takes(kind, FAULT_TAKES_PEER) ? " [PEER]" : "", takes(kind, FAULT_TAKES_COUNT) ? " [N]" : "",
             takes(kind, FAULT_TAKES_CALLS) ? " [file=PART] [calls=rws]" : "",
             takes(kind, FAULT_TAKES_MOMENT) ? " [skip=N] [kill]" : "");
}

static int find_kind(const char *name, enum fault_kind *ret_kind, struct error *e)
{
#define X(id, name, arguments, help) ", " name
    static const char names[] = FAULTS(X);
#undef X

    for (enum fault_kind kind = 0; kind < FAULT_KINDS; kind++) {
        if (strcmp(name, rows[kind].name) == 0) {
            *ret_kind = kind;
            return 0;
        }
    }
    return error_set(e, Q_INVALID, "unknown fault \"%s\": the faults are %s", name, &names[2]);
}

/* A time needs its unit: options take a bare number as milliseconds, but commands as seconds. */
static bool read_time(const char *word, int64_t max_ms, int64_t *ret_ms)
{
    return word[0] >= '0' && word[0] <= '9' && strchr("smhd", word[strlen(word) - 1]) != NULL &&
           options_read_time(word, ret_ms) && *ret_ms > 0 && *ret_ms <= max_ms;
}

static const char *next_word(char **rest)
{
    const char *word = strtok_r(NULL, " \t\r\n", rest);

    return word != NULL ? word : "";
}

/* The letters of enum disk_fault_calls, from its lowest bit. */
static const char call_letters[] = "rws";

static const char *value_of(const char *word, const char *key)
{
    return strncmp(word, key, strlen(key)) == 0 ? word + strlen(key) : NULL;
}

/* Returns what is wrong with WORD, an optional word of a disk's fault, or NULL. */
static const char *read_disk_word(const char *word, struct fault *f)
{
    const char *file = value_of(word, "file="), *calls = value_of(word, "calls="),
               *skip = value_of(word, "skip=");

    if (file != NULL) {
        int n = snprintf(f->disk.file, sizeof f->disk.file, "%s", file);

        return n > 0 && n < (int)sizeof f->disk.file && strpbrk(file, "\"\\") == NULL
                   ? NULL
                   : "PART has 1 to 31 bytes of a file's path";
    }
    if (calls != NULL) {
        for (unsigned i = 0; call_letters[i] != '\0'; i++) {
            f->disk.calls |= strchr(calls, call_letters[i]) != NULL ? 1U << i : 0;
        }
        return calls[0] != '\0' && calls[strspn(calls, call_letters)] == '\0'
                   ? NULL
                   : "calls has some of the letters r, w and s";
    }
    if (takes(f->kind, FAULT_TAKES_MOMENT) && skip != NULL) {
        return word_number(skip, 0, COUNT_MAX, &f->disk.skip) ? NULL : "N is from 0 to 1000000";
    }
    f->disk.kills = takes(f->kind, FAULT_TAKES_MOMENT) && strcmp(word, "kill") == 0;
    return f->disk.kills ? NULL : "nothing else may follow";
}

/* Returns what is wrong with the words in REST, or NULL. */
static const char *read_arguments(char **rest, struct fault *f)
{
    const char *word = next_word(rest);

    if (takes(f->kind, FAULT_TAKES_TIME)) {
        if (!read_time(word, TIME_MAX_MS, &f->ms)) {
            return "TIME is from 1ms to 1h, with a unit";
        }
        word = next_word(rest);
    }
    if (takes(f->kind, FAULT_TAKES_OFFSET)) {
        if ((word[0] != '+' && word[0] != '-') || !read_time(word + 1, OFFSET_MAX_MS, &f->ms)) {
            return "TIME is from 1ms to 3650d, with a sign and a unit";
        }
        f->ms = word[0] == '-' ? -f->ms : f->ms;
        word = next_word(rest);
    }
    if (takes(f->kind, FAULT_TAKES_PEER) && word[0] != '\0') {
        if (!word_number(word, 1, INT64_MAX, &f->peer)) {
            return "PEER is the id of a node";
        }
        word = next_word(rest);
    }
    if (takes(f->kind, FAULT_TAKES_COUNT)) {
        if (!word_number(word[0] != '\0' ? word : "1", 1, COUNT_MAX, &f->count)) {
            return "N is from 1 to 1000000";
        }
        word = next_word(rest);
    }
    for (; takes(f->kind, FAULT_TAKES_CALLS) && word[0] != '\0'; word = next_word(rest)) {
        const char *wrong = read_disk_word(word, f);

        if (wrong != NULL) {
            return wrong;
        }
    }
    return word[0] != '\0' ? "nothing may follow" : NULL;
}

int fault_parse(const char *text, struct fault *ret_fault, struct error *e)
{
    char words[FAULT_TEXT_MAX], usage[FAULT_TEXT_MAX], *rest = NULL;
    struct fault fault = {};

    if (snprintf(words, sizeof words, "%s", text) >= (int)sizeof words) {
        return error_set(e, Q_INVALID, "the fault is longer than %d bytes", FAULT_TEXT_MAX - 1);
    }
    const char *name = strtok_r(words, " \t\r\n", &rest);
    TRY(find_kind(name != NULL ? name : "", &fault.kind, e));
    const char *wrong = read_arguments(&rest, &fault);
    if (wrong != NULL) {
        fault_usage(fault.kind, usage);
        return error_set(e, Q_INVALID, "invalid fault \"%s\": the form is \"%s\", and %s", text, usage,
                         wrong);
    }
    *ret_fault = fault;
    return 0;
}

static void append_disk_words(const struct disk_fault *disk, char text[FAULT_TEXT_MAX])
{
    char calls[sizeof call_letters] = "", skip[32] = "";
    size_t n = strlen(text);

    for (unsigned i = 0; call_letters[i] != '\0'; i++) {
        if ((disk->calls & 1U << i) != 0) {
            calls[strlen(calls)] = call_letters[i];
        }
    }
    if (disk->skip != 0) {
        snprintf(skip, sizeof skip, " skip=%" PRIu64, disk->skip);
    }
    snprintf(text + n, FAULT_TEXT_MAX - n, "%s%s%s%s%s%s", disk->file[0] != '\0' ? " file=" : "", disk->file,
             calls[0] != '\0' ? " calls=" : "", calls, skip, disk->kills ? " kill" : "");
}

void fault_format(const struct fault *fault, char ret_text[FAULT_TEXT_MAX])
{
    bool is_seconds = fault->ms % 1000 == 0;
    char time[32] = "", number[24] = "";

    if (fault->ms != 0) {
        snprintf(time, sizeof time, " %s%" PRId64 "%s",
                 takes(fault->kind, FAULT_TAKES_OFFSET) && fault->ms > 0 ? "+" : "",
                 is_seconds ? fault->ms / 1000 : fault->ms, is_seconds ? "s" : "ms");
    }
    if (fault->peer != 0 || fault->count != 0) {
        snprintf(number, sizeof number, " %" PRIu64, fault->peer != 0 ? fault->peer : fault->count);
    }
    snprintf(ret_text, FAULT_TEXT_MAX, "%s%s%s", rows[fault->kind].name, time, number);
    append_disk_words(&fault->disk, ret_text);
}

#include "node/options/options.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/shorten.h"
#include "base/spelling.h"
#include "base/word.h"
#include "env/address.h"
#include "env/ini.h"
#include "env/text_file.h"
#include "node/options/secret.h"

/* The maximum lengths, in bytes, of an option's name and of the text of a numeric value. */
enum { NAME_MAX_BYTES = 40, NUMBER_MAX_BYTES = 64 };

#define ROW(field, name, kind, initial, min, max, help, change)                                              \
    [OPTION_##field] = {name, kind, initial, min, max, help, change},
static const struct option_row rows[OPTION_COUNT] = {OPTIONS(ROW)};
#undef ROW

/* The titles of the groups in --help, indexed by the first option of each. */
static const char *const groups[OPTION_COUNT] = {
    [OPTION_config] = "This node",     [OPTION_members] = "Cluster",
    [OPTION_http] = "Clients",         [OPTION_foreign_keys] = "SQL",
    [OPTION_election] = "Replication", [OPTION_segment_bytes] = "Log and disk",
    [OPTION_key_file] = "Encryption",  [OPTION_backup_dir] = "Backups",
};

struct unit {
    const char *name;
    int64_t factor;
};

static const struct unit sizes[] = {{"", 1},        {"B", 1},       {"K", 1 << 10},
                                    {"M", 1 << 20}, {"G", 1 << 30}, {NULL, 0}};
static const struct unit times[] = {{"", 1},        {"ms", 1},       {"s", 1000}, {"m", 60000},
                                    {"h", 3600000}, {"d", 86400000}, {NULL, 0}};
static const struct unit plain[] = {{"", 1}, {NULL, 0}};

static const struct unit *const units[] = {
    [OPTION_NUMBER] = plain,
    [OPTION_SIZE] = sizes,
    [OPTION_TIME] = times,
};

static const char *const kinds[] = {
    [OPTION_TEXT] = "TEXT", [OPTION_NUMBER] = "N",        [OPTION_SIZE] = "BYTES",
    [OPTION_TIME] = "TIME", [OPTION_FLAG] = "true|false",
};

/* Copies VALUE to TO without the _ that TOML allows between digits, and returns TO. Returns VALUE if it is
 * too long for a number. */
static const char *join_digits(const char *value, char to[NUMBER_MAX_BYTES])
{
    size_t n = 0;

    if (strlen(value) >= NUMBER_MAX_BYTES) {
        return value;
    }
    for (const char *p = value; *p != 0; p++) {
        to[n] = *p;
        n += *p != '_' || p == value || !isdigit((unsigned char)p[-1]) || !isdigit((unsigned char)p[1]);
    }
    to[n] = 0;
    return to;
}

/* Each backup pushes the oldest one out, so an interval that is meant as hours but taken as milliseconds
 * would delete them all. */
static bool needs_unit(const struct option_row *row)
{
    return row == &rows[OPTION_backup_every];
}

static int parse_number(const struct option_row *row, const char *value, int64_t *ret_number, struct error *e)
{
    const struct unit *unit = units[row->kind];
    char joined[NUMBER_MAX_BYTES], *end;
    const char *digits = join_digits(value, joined);
    int64_t number;

    errno = 0;
    number = strtoll(digits, &end, 10);
    while (unit->name != NULL && strcasecmp(unit->name, end) != 0) {
        unit++;
    }
    if (end == digits || errno != 0 || unit->name == NULL || ckd_mul(&number, number, unit->factor) ||
        number < row->min || number > row->max) {
        const char *noun = "a number", *suffix = "";

        if (row->kind == OPTION_SIZE) {
            noun = "a size";
            suffix = " bytes (K, M and G are understood)";
        } else if (row->kind == OPTION_TIME) {
            noun = "a time";
            suffix = " milliseconds (ms, s, m, h and d are understood)";
        }
        return error_set(e, Q_INVALID, "option %s: \"%s\" is not %s from %" PRId64 " to %" PRId64 "%s",
                         row->name, value, noun, row->min, row->max, suffix);
    }
    if (needs_unit(row) && number != 0 && (*end == '\0' || strcmp(end, "M") == 0)) {
        return error_set(
            e, Q_INVALID,
            "option %s: \"%s\" has no clear unit: write ms, s, m, h or d after the number, such as 1h",
            row->name, value);
    }
    *ret_number = number;
    return 0;
}

bool options_read_time(const char *text, int64_t *ret_ms)
{
    static const struct option_row any_time = {.name = "", .kind = OPTION_TIME, .max = INT64_MAX};

    return parse_number(&any_time, text, ret_ms, NULL) == 0;
}

static bool read_flag(const char *value, int64_t *ret_number)
{
    static const char *const words[] = {"false", "true", "no", "yes", "0", "1", "off", "on"};
    for (unsigned i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (strcasecmp(words[i], value) == 0) {
            *ret_number = i % 2;
            return true;
        }
    }
    return false;
}

/* The values that a text option may have, if it has a fixed choice. */
static const char *const *const choices[OPTION_COUNT] = {
    [OPTION_storage] = WORD_LIST("sqlite", "memory"),
    [OPTION_transactions] = WORD_LIST("exclusive", "concurrent", "deferred"),
    [OPTION_lost_disk] = WORD_LIST("wait", "rejoin"),
    [OPTION_http_socket_mode] = WORD_LIST("0600", "0660", "0666"),
    [OPTION_peer_security] = WORD_LIST("auto", "tls", "certificate"),
};

static int check_text(enum option option, const char *value, struct error *e)
{
    const struct option_row *row = &rows[option];
    size_t n = strlen(value);

    if ((int64_t)n < row->min || (int64_t)n > row->max) {
        return error_set(e, Q_INVALID, "option %s: %zu bytes are not between %" PRId64 " and %" PRId64,
                         row->name, n, row->min, row->max);
    }
    if (choices[option] == NULL || word_is_any(value, n, choices[option])) {
        return 0;
    }
    error_set(e, Q_INVALID, "option %s: \"%s\" is not one of", row->name, value);
    for (size_t i = 0; choices[option][i] != NULL; i++) {
        error_append(e, "%s %s", i == 0 ? ":" : ",", choices[option][i]);
    }
    return Q_INVALID;
}

/* Checks VALUE for OPTION. RET_NUMBER gets its number, unless it is a text. E may be NULL. */
static int parse(enum option option, const char *value, int64_t *ret_number, struct error *e)
{
    const struct option_row *row = &rows[option];

    if (row->kind == OPTION_TEXT) {
        return check_text(option, value, e);
    }
    if (row->kind != OPTION_FLAG) {
        return parse_number(row, value, ret_number, e);
    }
    return read_flag(value, ret_number)
               ? 0
               : error_set(e, Q_INVALID, "option %s: \"%s\" is not true or false", row->name, value);
}

bool options_is_secret(enum option option)
{
    return option == OPTION_secret || option == OPTION_key;
}

static void forget_text(struct options *o, enum option option)
{
    if (options_is_secret(option) && o->text[option] != NULL) {
        explicit_bzero(o->text[option], strlen(o->text[option]));
    }
    free(o->text[option]);
    o->text[option] = NULL;
}

static int assign(struct options *o, enum option option, const char *value, enum option_source source,
                  struct error *e)
{
    int64_t number = 0;
    int rv = parse(option, value, &number, e);

    if (rv != 0 || source < o->source[option]) {
        return rv;
    }
    char *copy = strdup(value);
    if (copy == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for option %s", rows[option].name);
    }
    forget_text(o, option);
    o->text[option] = copy;
    o->number[option] = number;
    o->source[option] = source;
    return 0;
}

void options_init(struct options *o)
{
    memset(o, 0, sizeof *o);
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        if (rows[i].kind != OPTION_TEXT && rows[i].initial[0] != '0') {
            parse(i, rows[i].initial, &o->number[i], NULL);
        }
    }
}

void options_close(struct options *o)
{
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        forget_text(o, i);
    }
    memset(o, 0, sizeof *o);
}

int options_copy(const struct options *from, struct options *ret_copy, struct error *e)
{
    struct options copy = *from;
    bool failed = false;

    for (enum option i = 0; i < OPTION_COUNT; i++) {
        copy.text[i] = from->text[i] ? strdup(from->text[i]) : NULL;
        failed = failed || (from->text[i] && !copy.text[i]);
    }
    if (failed) {
        options_close(&copy);
        return error_set(e, Q_NOMEM, "out of memory for the options");
    }
    *ret_copy = copy;
    return 0;
}

/* Normalizes a character of an option's name: lower case, and - for the _ of environment variables. */
static char letter(char c)
{
    return c == '_' ? '-' : (char)tolower((unsigned char)c);
}

static bool options_find(const char *name, size_t n, enum option *ret_option)
{
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        size_t same = 0;

        while (same < n && rows[i].name[same] != 0 &&
               (name[same] == '_' ? '-' : name[same]) == rows[i].name[same]) {
            same++;
        }
        if (same == n && rows[i].name[n] == 0) {
            *ret_option = i;
            return true;
        }
    }
    return false;
}

/* Reports the unknown option NAME, of N bytes, and suggests a similar one. The message shows NAME between the
 * strings BEFORE and BEHIND. */
static int refuse_name(const char *name, size_t n, const char *before, const char *behind, struct error *e)
{
    char word[NAME_MAX_BYTES];
    struct spelling meant = {.word = word, .n = n};

    for (size_t i = 0; i < n && n <= NAME_MAX_BYTES; i++) {
        word[i] = letter(name[i]);
    }
    for (enum option i = 0; i < OPTION_COUNT && n > 0 && n <= NAME_MAX_BYTES; i++) {
        spelling_try(&meant, rows[i].name);
    }
    const char *list = *before == '-' ? "--help" : "docs/reference/options.md";

    return meant.best != NULL ? error_set(e, Q_INVALID, "unknown option %s%.*s%s (did you mean %s? see %s)",
                                          before, (int)n, name, behind, meant.best, list)
                              : error_set(e, Q_INVALID, "unknown option %s%.*s%s (see %s)", before, (int)n,
                                          name, behind, list);
}

int options_set(struct options *o, const char *name, const char *value, enum option_source source,
                struct error *e)
{
    enum option option;
    if (!options_find(name, strlen(name), &option)) {
        return refuse_name(name, strlen(name), "\"", "\"", e);
    }
    return assign(o, option, value, source, e);
}

struct reading {
    struct options *o;
    unsigned line[OPTION_COUNT]; /* number of the INI file's line that set each option; 0: none */
};

/* True if SOURCE (the INI file, the environment or the flags) has already set OPTION to a value other than
 * VALUE. Earlier releases accepted that, so it is no error: the last value wins, and the operator gets a
 * notice. */
static bool differs(const struct options *o, enum option option, const char *value, enum option_source source)
{
    int64_t number = 0;

    if (o->source[option] != source) {
        return false;
    }
    if (rows[option].kind == OPTION_TEXT) {
        return strcmp(o->text[option], value) != 0;
    }
    return parse(option, value, &number, NULL) == 0 && number != o->number[option];
}

/* Returns where to append the next warning in O->notice, and in RET_ROOM the bytes that are left there. */
static char *next_notice(struct options *o, size_t *ret_room)
{
    size_t n = strlen(o->notice);

    snprintf(o->notice + n, OPTIONS_NOTICE_MAX - n, "%s", n > 0 ? "; " : "");
    n = strlen(o->notice);
    *ret_room = OPTIONS_NOTICE_MAX - n;
    return o->notice + n;
}

/* Ignoring the first of two values would start another database or cluster, or admit other accounts. */
static int check_not_repeated(const struct reading *r, enum option option, const char *value, struct error *e)
{
    bool allows_one = option == OPTION_dir || option == OPTION_members || option == OPTION_auth;

    return allows_one && r->line[option] != 0 && differs(r->o, option, value, FROM_FILE)
               ? error_set(e, Q_INVALID,
                           "option %s has another value in line %u: keep one line (up to 0.6.0, the last one "
                           "counted)",
                           rows[option].name, r->line[option])
               : 0;
}

static void note_repeated(struct reading *r, enum option option, const char *value, unsigned line)
{
    size_t room;

    if (r->line[option] != 0 && differs(r->o, option, value, FROM_FILE)) {
        char *notice = next_notice(r->o, &room);

        shorten_printf(notice, room, "%s is in line %u and in line %u, which counts", rows[option].name,
                       r->line[option], line);
    }
    r->line[option] = line;
}

/* Returns the value that the INI line PAIR gives to OPTION. A secret keeps its quotes and # comment, which
 * settings.c interprets. No-break spaces are kept only in an existing path or an s3:// URL, because an
 * earlier release may have stored data under that exact name. */
static const char *value_of(enum option option, const struct ini_pair *pair)
{
    if (options_is_secret(option)) {
        return pair->plain;
    }
    bool is_used = strcmp(pair->spaced, pair->value) != 0 &&
                   (access(pair->spaced, F_OK) == 0 || strncmp(pair->spaced, "s3://", strlen("s3://")) == 0);
    return is_used ? pair->spaced : pair->value;
}

/* True if the INI comment COMMENT looks like further items of the option's list, separated by semicolons
 * instead of commas, as in "; 2=db2:7001 ; 3=db3:7001". */
static bool continues_list(enum option option, const char *comment)
{
    char item[ADDRESS_TEXT_MAX + 24]; /* ITEM holds one list item, such as "2=db2:7001". */

    if ((option != OPTION_members && option != OPTION_join && option != OPTION_http_allow_origin) ||
        *comment != ';') {
        return false;
    }
    comment += strspn(comment, "; \t\r\"'");
    snprintf(item, sizeof item, "%.*s", (int)strcspn(comment, ",;# \t\r\"'"), comment);
    const char *id_end = strchr(item, '=');
    if (option == OPTION_http_allow_origin) {
        return strstr(item, "://") != NULL;
    }
    return address_with_port(id_end != NULL ? id_end + 1 : item, NULL) == 0;
}

static int on_pair(void *ctx, const struct ini_pair *pair, struct error *e)
{
    struct reading *r = ctx;
    enum option option;

    if (!options_find(pair->name, strlen(pair->name), &option)) {
        return refuse_name(pair->name, strlen(pair->name), "\"", "\"", e);
    }
    const char *value = value_of(option, pair);
    TRY(check_not_repeated(r, option, value, e));
    note_repeated(r, option, value, pair->line);
    r->o->cut[option] = continues_list(option, pair->comment) ? pair->line : 0;
    return assign(r->o, option, value, FROM_FILE, e);
}

int options_file(struct options *o, const char *path, struct error *e)
{
    struct stat st;
    struct reading reading = {.o = o};

    TRY(ini_read(path, on_pair, &reading, e));
    bool has_secret = o->source[OPTION_secret] == FROM_FILE;

    if ((has_secret || o->source[OPTION_key] == FROM_FILE) && stat(path, &st) == 0 &&
        !text_file_is_private(&st)) {
        return error_set(e, Q_DENIED,
                         "configuration file %s holds the %s and can be read by others (mode %03o): chmod "
                         "600 it",
                         path, has_secret ? "secret" : "key", (unsigned)(st.st_mode & 0777));
    }
    return 0;
}

int options_environment(struct options *o, struct error *e)
{
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        char name[64] = "QUORATE_";
        const char *value;
        size_t n = strlen(name);
        for (const char *p = rows[i].name; *p != 0 && n + 1 < sizeof name; p++) {
            name[n++] = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
        }
        name[n] = 0;
        value = getenv(name);
        if (value != NULL && assign(o, i, value, FROM_ENVIRONMENT, e) != 0) {
            return error_wrap(e, "environment variable %s", name);
        }
    }
    return 0;
}

static int assign_flag(struct options *o, enum option option, const char *value, struct error *e)
{
    size_t room;

    if (differs(o, option, value, FROM_FLAG)) {
        char *notice = next_notice(o, &room);

        shorten_printf(notice, room, "--%s is given twice, and the last one counts", rows[option].name);
    }
    return assign(o, option, value, FROM_FLAG, e);
}

/* Parses the flag at WORDS. RET_TAKEN gets the number of words that it used. */
static int take_flag(struct options *o, int left, char **words, int *ret_taken, struct error *e)
{
    const char *name = words[0] + 2, *equals = strchr(name, '=');
    size_t n = equals ? (size_t)(equals - name) : strlen(name);
    const char *value = equals ? equals + 1 : NULL;
    enum option option;
    int64_t ignored;

    *ret_taken = 1;
    if (n > 3 && value == NULL && strncmp(name, "no-", 3) == 0 && options_find(name + 3, n - 3, &option) &&
        rows[option].kind == OPTION_FLAG) {
        return assign_flag(o, option, "false", e);
    }
    if (!options_find(name, n, &option)) {
        return refuse_name(name, n, "--", "", e);
    }
    if (options_is_secret(option)) {
        return error_set(e, Q_INVALID,
                         "the %s is not taken from the command line, where others can read it: "
                         "use --%s-file or the environment variable QUORATE_%s",
                         rows[option].name, rows[option].name, option == OPTION_key ? "KEY" : "SECRET");
    }
    if (value == NULL && rows[option].kind == OPTION_FLAG && (left < 2 || !read_flag(words[1], &ignored))) {
        value = "true";
    } else if (value == NULL && left < 2) {
        return error_set(e, Q_INVALID, "option --%s needs a value", rows[option].name);
    } else if (value == NULL) {
        value = words[1];
        *ret_taken = 2;
    }
    return assign_flag(o, option, value, e);
}

int options_arguments(struct options *o, int argc, char **argv, bool *ret_help, bool *ret_version,
                      struct error *e)
{
    int taken;

    *ret_help = *ret_version = false;
    for (int i = 1; i < argc; i += taken) {
        taken = 1;
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
            *ret_help = true;
        } else if (strcmp(argv[i], "--version") == 0) {
            *ret_version = true;
        } else if (strncmp(argv[i], "--", 2) != 0) {
            return error_set(
                e, Q_INVALID,
                "unexpected word \"%s\": options begin with --, and a switch takes true or false "
                "(see --help)",
                argv[i]);
        } else {
            TRY(take_flag(o, argc - i, argv + i, &taken, e));
        }
    }
    TRY(options_environment(o, e));
    return options_text(o, OPTION_config)[0] != 0 ? options_file(o, options_text(o, OPTION_config), e) : 0;
}

const char *options_text(const struct options *o, enum option option)
{
    return o->text[option] ? o->text[option] : rows[option].initial;
}

int64_t options_number(const struct options *o, enum option option)
{
    return o->number[option];
}

const char *options_name(enum option option)
{
    return rows[option].name;
}

const struct option_row *options_row(enum option option)
{
    return &rows[option];
}

const char *options_value(enum option_kind kind)
{
    return kinds[kind];
}

const char *options_group(enum option option)
{
    return groups[option];
}

void options_help(FILE *to)
{
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        char flag[64];
        if (groups[i] != NULL) {
            fprintf(to, "%s%s:\n", i > 0 ? "\n" : "", groups[i]);
        }
        if (options_is_secret(i)) {
            continue; /* Omit secret options from --help, because they cannot be given as flags. */
        }
        snprintf(flag, sizeof flag, "--%s %s", rows[i].name, kinds[rows[i].kind]);
        fprintf(to, "  %-32s %s", flag, rows[i].help);
        if (rows[i].initial[0] != 0 && strcmp(rows[i].initial, "0") != 0) {
            fprintf(to, " [%s]", rows[i].initial);
        }
        fputc('\n', to);
    }
}

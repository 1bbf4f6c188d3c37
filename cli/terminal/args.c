#include "cli/terminal/args.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/spelling.h"
#include "clients/c/memory.h"
#include "env/variable.h"

static const struct args_option common[] = {
    {"endpoint", ARGS_TEXTS, "URL",
     .help =
         "HTTP address of a node, or unix:PATH; repeatable (default: QUORATE_ENDPOINT, comma separated, or "
         "http://127.0.0.1:4001)"},
    {"database", ARGS_TEXT, "NAME",
     .help = "use this database of the directory in QUORATE_DIRECTORY, with its endpoints and its login"},
    {"ca-cert", ARGS_TEXT, "FILE",
     .help = "CA certificates for https, PEM (default: QUORATE_CA_CERT, or those of the system)"},
    {"cert", ARGS_TEXT, "FILE", .help = "client certificate for https, PEM (default: QUORATE_CERT)"},
    {"cert-key", ARGS_TEXT, "FILE", .help = "its key (default: QUORATE_CERT_KEY, or the file of --cert)"},
    {"user", ARGS_TEXT, "NAME",
     .help = "log in with this name; prompts for the password, unless QUORATE_PASSWORD is set and "
             "QUORATE_USER names no other user"},
    {"password-file", ARGS_TEXT, "FILE", .help = "file with the password of --user"},
    {"token-file", ARGS_TEXT, "FILE", .help = "log in with the token in this file (default: QUORATE_TOKEN)"},
    {"timeout", ARGS_TIME, "TIME", "10s", 1, 86400000, "give up after this long"},
    {"json", .help = "print JSON for programs"},
    {"exit-codes",
     .help = "after a failure, exit with the status of its reason (docs/reference/errors.md), not with 1"},
    {"help", .help = "show this help"},
};
enum { COMMON_COUNT = sizeof common / sizeof common[0] };

/* The short forms of options. Each works in every command that has the long option. */
static const struct {
    char letter;
    const char *name;
} letters[] = {{'h', "help"}, {'f', "file"}, {'q', "quiet"}};
enum { LETTER_COUNT = sizeof letters / sizeof letters[0] };

struct unit {
    const char *name;
    double factor;
};

static const struct unit plain[] = {{"", 1}, {NULL, 0}};
static const struct unit sizes[] = {{"", 1},        {"B", 1},       {"K", 1 << 10},
                                    {"M", 1 << 20}, {"G", 1 << 30}, {NULL, 0}};
static const struct unit times[] = {{"", 1000},     {"ms", 1},       {"s", 1000}, {"m", 60000},
                                    {"h", 3600000}, {"d", 86400000}, {NULL, 0}};

static bool overridden(const struct args_option *table, unsigned count, const char *name)
{
    for (unsigned i = 0; i < count; i++) {
        if (strcmp(table[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static int args_find(const struct args *a, const char *name, size_t n)
{
    for (unsigned i = 0; i < a->option_count; i++) {
        if (strlen(a->option[i]->name) == n && strncmp(a->option[i]->name, name, n) == 0) {
            return (int)i;
        }
    }
    return -1;
}

static int parse_number(const struct args_option *o, const char *value, int64_t *ret_number, struct error *e)
{
    const struct unit *unit = plain;
    const char *noun = "a number", *hint = "";
    char *end, *whole_end;
    double v = strtod(value, &end);
    int64_t number;

    if (o->kind == ARGS_SIZE) {
        unit = sizes;
        noun = "a size";
        hint = " bytes (K, M and G are understood)";
    } else if (o->kind == ARGS_TIME) {
        unit = times;
        noun = "a time";
        hint = " milliseconds (write 250ms, 10s or 2m)";
    }
    if (o->kind == ARGS_TIME && strcmp(end, "M") == 0) {
        return error_set(e, Q_INVALID,
                         "--%s: \"%s\" may mean minutes or months: write m for minutes, or d for days",
                         o->name, value);
    }
    /* Integers are parsed with strtoll(), because a double cannot hold every 64-bit value. */
    errno = 0;
    number = strtoll(value, &whole_end, 10);
    while (unit->name != NULL && strcasecmp(unit->name, end) != 0) {
        unit++;
    }
    if (unit->name != NULL && unit->factor != 1) {
        v *= unit->factor;
        number = fabs(v) < 9e15 ? (int64_t)llround(v) : INT64_MAX;
    } else if (end != whole_end || errno != 0) {
        unit = &plain[1];
    }
    if (end == value || unit->name == NULL || isnan(v) || number < o->min || number > o->max) {
        return error_set(e, Q_INVALID, "--%s: \"%s\" is not %s from %" PRId64 " to %" PRId64 "%s", o->name,
                         value, noun, o->min, o->max, hint);
    }
    *ret_number = number;
    return 0;
}

static bool is_numeric(const struct args_option *o)
{
    return o->kind == ARGS_NUMBER || o->kind == ARGS_SIZE || o->kind == ARGS_TIME;
}

static int assign(struct args *a, unsigned i, const char *value, struct error *e)
{
    const struct args_option *o = a->option[i];

    if (is_numeric(o)) {
        TRY(parse_number(o, value, &a->number[i], e));
    }
    a->text[i] = value;
    if (strcmp(o->name, "endpoint") == 0) {
        if (a->endpoint_count == ARGS_ENDPOINTS_MAX) {
            return error_set(e, Q_INVALID, "more than %d endpoints", ARGS_ENDPOINTS_MAX);
        }
        a->endpoints[a->endpoint_count++] = value;
    }
    return 0;
}

static void adopt(struct args *a, const struct args_option *o)
{
    unsigned i = a->option_count++;

    assert(i < ARGS_OPTIONS_MAX);
    a->option[i] = o;
    if (o->initial != NULL) {
        struct error e;
        int rv = assign(a, i, o->initial, &e);
        assert(rv == 0);
        (void)rv;
    }
}

static int unknown_option(const struct args *a, const char *name, size_t n, struct error *e)
{
    struct spelling meant = {.word = name, .n = n};

    for (unsigned i = 0; i < a->option_count; i++) {
        spelling_try(&meant, a->option[i]->name);
    }
    return meant.best != NULL ? error_set(e, Q_INVALID, "unknown option --%.*s: did you mean --%s?", (int)n,
                                          name, meant.best)
                              : error_set(e, Q_INVALID, "unknown option --%.*s", (int)n, name);
}

static int refuse_second(const char *name, const char *first, const char *second, struct error *e)
{
    return error_set(e, Q_INVALID, "--%s is given twice, as \"%s\" and as \"%s\": give only one", name, first,
                     second);
}

static bool has_value(const struct args *a, const char *name, const char *value)
{
    const char *earlier;

    for (unsigned k = 0; (earlier = args_value(a, name, k)) != NULL; k++) {
        if (strcmp(earlier, value) == 0) {
            return true;
        }
    }
    return false;
}

/* Handles a repeated command-line option, a->option[I]. RET_VALUE gets the text to store: VALUE, or for a
 * list all values joined by commas. It gets NULL if VALUE is a duplicate to ignore. */
static int take_again(struct args *a, unsigned i, const char *value, const char **ret_value, struct error *e)
{
    const struct args_option *o = a->option[i];
    int64_t number = 0;
    char *joined;

    *ret_value = NULL;
    if (o->kind == ARGS_TEXTS) {
        *ret_value = value;
    } else if (has_value(a, o->name, value)) {
        return 0;
    } else if (o->kind == ARGS_LIST) {
        done_or_end(asprintf(&joined, "%s,%s", a->text[i], value) >= 0);
        free(a->joined[i]);
        *ret_value = a->joined[i] = joined;
    } else if (is_numeric(o) && parse_number(o, value, &number, e) != 0) {
        return Q_INVALID;
    } else if (!is_numeric(o) || number != a->number[i]) {
        return refuse_second(o->name, a->text[i], value, e);
    }
    return 0;
}

/* Parses ARGV[0] as the option a->option[I]. ATTACHED is the value in the form --name=value, or NULL. */
static int args_take(struct args *a, int i, const char *attached, int left, char **argv, int *ret_taken,
                     struct error *e)
{
    const struct args_option *o = a->option[i];
    const char *next_word = left > 1 ? argv[1] : NULL;
    const char *value = attached != NULL ? attached : next_word;
    const char *text = value;
    bool is_again = a->given[i];

    a->given[i] = true;
    if (o->kind == ARGS_FLAG) {
        return attached == NULL ? 0 : error_set(e, Q_INVALID, "--%s takes no value", o->name);
    }
    if (value == NULL) {
        return error_set(e, Q_INVALID, "--%s needs a value (%s)", o->name, o->value);
    }
    *ret_taken = attached != NULL ? 1 : 2;
    if (is_again) {
        TRY(take_again(a, (unsigned)i, value, &text, e));
    }
    if (text == NULL) {
        return 0;
    }
    a->values[a->value_count++] = (struct args_value){.text = value, .option = (unsigned)i};
    return assign(a, (unsigned)i, text, e);
}

/* Parses the long option at ARGV[0]. RET_TAKEN is the number of arguments that it occupies. */
static int take_option(struct args *a, int left, char **argv, int *ret_taken, struct error *e)
{
    const char *name = argv[0] + 2;
    size_t n = strcspn(name, "=");
    int i = args_find(a, name, n);

    if (i < 0) {
        return unknown_option(a, name, n, e);
    }
    return args_take(a, i, name[n] == '=' ? name + n + 1 : NULL, left, argv, ret_taken, e);
}

/* Parses the short option, such as -h, at ARGV[0]. RET_TAKEN is the number of arguments that it occupies. */
static int take_letter(struct args *a, int left, char **argv, int *ret_taken, struct error *e)
{
    const char *word = argv[0];
    int i = -1;

    for (unsigned k = 0; k < LETTER_COUNT && word[2] == 0; k++) {
        i = letters[k].letter == word[1] ? args_find(a, letters[k].name, strlen(letters[k].name)) : i;
    }
    if (i >= 0) {
        return args_take(a, i, NULL, left, argv, ret_taken, e);
    }
    return args_find(a, word + 1, strcspn(word + 1, "=")) >= 0
               ? error_set(e, Q_INVALID, "unknown option %s: write -%s", word, word)
               : error_set(e, Q_INVALID, "unknown option %s (write -- before words that begin with -)", word);
}

int args_parse(struct args *a, const struct args_option *table, unsigned count, int argc, char **argv,
               struct error *e)
{
    bool ended = false;
    int rv = 0, taken;

    *a = (struct args){.words = memory_or_end(calloc((size_t)argc + 1, sizeof *a->words)),
                       .values = memory_or_end(calloc((size_t)argc + 1, sizeof *a->values))};
    for (unsigned i = 0; i < count; i++) {
        adopt(a, &table[i]);
    }
    for (unsigned i = 0; i < COMMON_COUNT; i++) {
        if (!overridden(table, count, common[i].name)) {
            adopt(a, &common[i]);
        }
    }
    for (int i = 0; i < argc && rv == 0; i += taken) {
        const char *word = argv[i];
        taken = 1;
        if (ended || word[0] != '-' || word[1] == 0 || (word[1] >= '0' && word[1] <= '9')) {
            a->words[a->word_count++] = word;
        } else if (strcmp(word, "--") == 0) {
            ended = true;
            a->tail = a->word_count;
        } else if (word[1] == '-') {
            rv = take_option(a, argc - i, argv + i, &taken, e);
        } else {
            rv = take_letter(a, argc - i, argv + i, &taken, e);
        }
    }
    if (!ended) {
        a->tail = a->word_count;
    }
    return rv;
}

void args_close(struct args *a)
{
    for (unsigned i = 0; i < a->option_count; i++) {
        free(a->joined[i]);
    }
    free(a->words);
    free(a->values);
    *a = (struct args){0};
}

bool args_knows(const struct args *a, const char *name)
{
    return args_find(a, name, strlen(name)) >= 0;
}

static unsigned index_of(const struct args *a, const char *name)
{
    int i = args_find(a, name, strlen(name));
    assert(i >= 0);
    return (unsigned)i;
}

bool args_flag(const struct args *a, const char *name)
{
    return a->given[index_of(a, name)];
}

bool args_given(const struct args *a, const char *name)
{
    return a->given[index_of(a, name)];
}

const char *args_text(const struct args *a, const char *name)
{
    return a->text[index_of(a, name)];
}

int64_t args_number(const struct args *a, const char *name)
{
    return a->number[index_of(a, name)];
}

const char *args_value(const struct args *a, const char *name, unsigned i)
{
    unsigned option = index_of(a, name);

    for (unsigned k = 0; k < a->value_count; k++) {
        if (a->values[k].option == option && i-- == 0) {
            return a->values[k].text;
        }
    }
    return NULL;
}

int args_check_one(const struct args *a, const char *name, struct error *e)
{
    const char *first = args_value(a, name, 0), *other;

    for (unsigned k = 1; (other = args_value(a, name, k)) != NULL; k++) {
        if (strcmp(first, other) != 0) {
            return refuse_second(name, first, other, e);
        }
    }
    return 0;
}

const char *args_text_or_variable(const struct args *a, const char *name, const char *variable)
{
    return args_given(a, name) ? args_text(a, name) : variable_get(variable);
}

int args_common(int argc, char *const *argv)
{
    const char *name = argc > 0 && strncmp(argv[0], "--", 2) == 0 ? argv[0] + 2 : "";
    size_t n = strcspn(name, "=");

    if (argc > 0 && strcmp(argv[0], "-h") == 0) {
        return 1;
    }
    for (unsigned i = 0; i < COMMON_COUNT && n > 0; i++) {
        if (strlen(common[i].name) == n && strncmp(common[i].name, name, n) == 0) {
            return common[i].kind == ARGS_FLAG || name[n] == '=' || argc == 1 ? 1 : 2;
        }
    }
    return 0;
}

const struct args_option *args_common_options(unsigned *ret_count)
{
    *ret_count = COMMON_COUNT;
    return common;
}

char args_letter(const char *name)
{
    for (unsigned i = 0; i < LETTER_COUNT; i++) {
        if (strcmp(letters[i].name, name) == 0) {
            return letters[i].letter;
        }
    }
    return 0;
}

enum { HELP_COLUMN = 25, HELP_WIDTH = 100 };

static void help_row(const struct args_option *o, FILE *to)
{
    char left[64], letter[8] = "", text[256];
    const char *word = text;
    size_t at, n;

    if (args_letter(o->name) != 0) {
        snprintf(letter, sizeof letter, "-%c, ", args_letter(o->name));
    }
    snprintf(left, sizeof left, "%s--%s%s%s", letter, o->name, o->value != NULL ? " " : "",
             o->value != NULL ? o->value : "");
    snprintf(text, sizeof text, "%s%s%s%s", o->help, o->initial != NULL ? " [" : "",
             o->initial != NULL ? o->initial : "", o->initial != NULL ? "]" : "");
    at = (size_t)fprintf(to, "  %-22s", left);
    for (; *word != 0; word += n + strspn(word + n, " ")) {
        n = strcspn(word, " ");
        if (at + 1 + n > HELP_WIDTH) {
            at = (size_t)fprintf(to, "\n%*s", HELP_COLUMN - 1, "") - 1;
        }
        at += (size_t)fprintf(to, " %.*s", (int)n, word);
    }
    fputc('\n', to);
}

void args_help(const struct args_option *table, unsigned count, FILE *to)
{
    int at = 0;

    for (unsigned i = 0; i < count; i++) {
        help_row(&table[i], to);
    }
    for (unsigned i = 0; i < COMMON_COUNT; i++) {
        if (!overridden(table, count, common[i].name)) {
            if (at + (int)strlen(common[i].name) + 4 > HELP_WIDTH - 20) {
                fputs(",\n", to);
                at = 0;
            }
            at += fprintf(to, "%s--%s", at == 0 ? "  " : ", ", common[i].name);
        }
    }
    fprintf(to, at > 0 ? ": see quorate --help\n" : "");
}

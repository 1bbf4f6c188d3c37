/* args: parses the arguments of a command according to a table of options. The same table supplies the
 * defaults and the help.
 *
 * An option is --name value, --name=value, or --name for a flag. Any other argument is a word (a positional
 * argument), as are a lone "-", a negative number and everything after "--". Options and words may be mixed.
 * Every command also has the common options, such as --endpoint (repeatable), --json, --timeout and --help; a
 * row of the same name in its table overrides them. -h, -f and -q stand for --help, --file and --quiet. Times
 * are "1500ms", "10s", "2m", "1h", "7d" or seconds ("1.5"); sizes take K, M and G.
 *
 * No value is silently dropped: only ARGS_TEXTS and ARGS_LIST may be repeated with a different value. */
#ifndef QUORATE_CLI_TERMINAL_ARGS_H
#define QUORATE_CLI_TERMINAL_ARGS_H

#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

enum args_kind {
    ARGS_FLAG,
    ARGS_TEXT,
    ARGS_TEXTS, /* The option may be repeated, and args_value() returns each of its values. */
    /* The option is a comma-separated list, and may be repeated. args_text() joins all values with commas. */
    ARGS_LIST,
    ARGS_NUMBER,
    ARGS_SIZE, /* The option's value is a size such as "4M", which is converted to bytes. */
    ARGS_TIME, /* The option's value is a duration such as "10s", which is converted to milliseconds. */
};

struct args_option {
    const char *name; /* the option's name without "--" */
    enum args_kind kind;
    const char *value;   /* what the help calls the value, such as "FILE"; NULL for a flag */
    const char *initial; /* the option's default value, as a user would type it; NULL if it has none */
    int64_t min, max;    /* the allowed range of the option's value, if that is a number, size or time */
    const char *help;
};

enum { ARGS_OPTIONS_MAX = 48, ARGS_ENDPOINTS_MAX = 16 };

struct args_value {
    const char *text;
    unsigned option;
};

struct args {
    /* If several commands share a function, this text tells it which one to run. main() sets it. */
    const char *how;
    const struct args_option *option[ARGS_OPTIONS_MAX];
    const char *text[ARGS_OPTIONS_MAX]; /* each option's value as typed, or its default, or NULL */
    int64_t number[ARGS_OPTIONS_MAX];
    bool given[ARGS_OPTIONS_MAX];
    /* For each list option that was repeated, its values joined with commas. This struct owns the strings. */
    char *joined[ARGS_OPTIONS_MAX];
    unsigned option_count;
    const char *endpoints[ARGS_ENDPOINTS_MAX]; /* the values of --endpoint, in order */
    unsigned endpoint_count;
    struct args_value *values; /* owned array: each value of each option, in the order of the command line */
    unsigned value_count;
    const char **words; /* The positional arguments. This struct owns the array, but not the strings. */
    unsigned word_count;
    unsigned tail; /* The index of the first positional argument after "--"; word_count if there is none. */
};

/* Parses ARGC arguments, starting with ARGV[0]. TABLE describes the COUNT options of the command. TABLE and
 * ARGV must outlive A. Errors: Q_INVALID for an unknown option, or a missing, invalid or conflicting value.
 * Call args_close() even after an error. */
[[nodiscard]] int args_parse(struct args *a, const struct args_option *table, unsigned count, int argc,
                             char **argv, struct error *e);
void args_close(struct args *a);

/* True if the command accepts the option NAME, whether or not the user gave it. */
bool args_knows(const struct args *a, const char *name);
/* These functions query the parsed option NAME, which must be one of the command's own options or one that
 * all commands accept. */
bool args_flag(const struct args *a, const char *name);
bool args_given(const struct args *a, const char *name);
const char *args_text(const struct args *a, const char *name);
int64_t args_number(const struct args *a, const char *name);
/* Returns value number I, from 0, of a repeatable option, or NULL if it has fewer values. */
const char *args_value(const struct args *a, const char *name, unsigned i);
/* Returns Q_INVALID if the repeatable option NAME was given with two different values. */
[[nodiscard]] int args_check_one(const struct args *a, const char *name, struct error *e);

/* Returns the option NAME if it is given, and otherwise variable_get(VARIABLE). */
const char *args_text_or_variable(const struct args *a, const char *name, const char *variable);

/* If ARGV begins with a common option, returns how many arguments that option occupies, and otherwise 0. */
int args_common(int argc, char *const *argv);

/* Returns the table of the options that every command accepts, such as --help. */
const struct args_option *args_common_options(unsigned *ret_count);
/* Returns the short form of the option NAME, such as 'h' for help, or 0 if it has none. */
char args_letter(const char *name);
/* Prints the help for each option of TABLE, then the names of the common options that TABLE lacks. */
void args_help(const struct args_option *table, unsigned count, FILE *to);

#endif

/* args: the words behind a command, read by a table of options. One table feeds parsing, defaults and help.
 * It does not know what the options do.
 *
 * Forms: --name value, --name=value, --name for a flag, and anything else is a word. A lone "-" is a word;
 * behind "--" everything is. Options may stand before, between and behind the words. Besides the command's
 * own table each command knows: --endpoint (repeatable), --json, --timeout, --help. A row of the command's
 * table with one of these names takes its place. -h, -f and -q stand for --help, --file and --quiet. Times
 * are "1500ms", "10s", "2m", "1h", "7d" or seconds ("1.5"); sizes take K, M and G.
 *
 * No value is dropped: an option may come again only with the same value, unless its kind says otherwise. */
#ifndef QUORATE_CLI_COMMON_ARGS_H
#define QUORATE_CLI_COMMON_ARGS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

enum args_kind {
    ARGS_FLAG,
    ARGS_TEXT,
    ARGS_TEXTS, /* repeatable: args_value() has each */
    ARGS_LIST,  /* A,B. Repeatable: args_text() has all values, with commas between */
    ARGS_NUMBER,
    ARGS_SIZE, /* bytes */
    ARGS_TIME, /* milliseconds */
};

struct args_option {
    const char *name; /* without "--" */
    enum args_kind kind;
    const char *value;   /* what the help calls the value, such as "FILE"; NULL for a flag */
    const char *initial; /* the default, as it would be typed; NULL: none */
    int64_t min, max;    /* of numbers, sizes and times */
    const char *help;
};

enum { ARGS_OPTIONS_MAX = 48, ARGS_ENDPOINTS_MAX = 16 };

struct args_value {
    const char *text;
    unsigned option;
};

struct args {
    const char *how; /* struct command; set by main() */
    const struct args_option *option[ARGS_OPTIONS_MAX];
    const char *text[ARGS_OPTIONS_MAX]; /* as typed or the default; NULL: not given */
    int64_t number[ARGS_OPTIONS_MAX];
    bool given[ARGS_OPTIONS_MAX];
    char *joined[ARGS_OPTIONS_MAX]; /* owned: the text of a repeated ARGS_LIST */
    unsigned option_count;
    const char *endpoints[ARGS_ENDPOINTS_MAX]; /* --endpoint, in order */
    unsigned endpoint_count;
    struct args_value *values; /* owned array: each value of each option, in the order of the command line */
    unsigned value_count;
    const char **words; /* owned array of borrowed words */
    unsigned word_count;
    unsigned tail; /* the first word behind "--"; word_count if there is none */
};

/* Reads ARGC words of ARGV (the first one counts) by TABLE of COUNT rows, which is kept, as is ARGV. Errors:
 * Q_INVALID (an unknown option, a value that is missing or refused, a second value: the text says which). To
 * be closed also after an error. */
int args_parse(struct args *a, const struct args_option *table, unsigned count, int argc, char **argv,
               struct error *e);
void args_close(struct args *a);

/* Whether the command has this option. */
bool args_knows(const struct args *a, const char *name);
/* NAME must be in the table or one of the common options. */
bool args_flag(const struct args *a, const char *name);
bool args_given(const struct args *a, const char *name);
const char *args_text(const struct args *a, const char *name);
int64_t args_number(const struct args *a, const char *name);
/* Value number I, from 0, of an option that may be repeated; NULL if it was given less often. */
const char *args_value(const struct args *a, const char *name, unsigned i);
/* For a repeatable option where it takes one value. Errors: Q_INVALID it has two that differ. */
int args_check_one(const struct args *a, const char *name, struct error *e);

/* The environment variable NAME; NULL: it is not set, or empty. */
const char *args_variable(const char *name);

/* How many words of ARGV the common option takes that it begins with; 0: it begins with none. */
int args_common(int argc, char *const *argv);

/* The options that every command knows. */
const struct args_option *args_common_options(unsigned *ret_count);
/* The letter that stands for this option, such as h for help; 0: none. */
char args_letter(const char *name);
/* A line for each option of TABLE, and one that names the common ones that are not in it. */
void args_help(const struct args_option *table, unsigned count, FILE *to);

#endif

#include "cli/copy/records_options.h"

#include <string.h>

#include "cli/import/records/csv.h"

/* Parses a command-line OPTION that takes one character. The user may also give the word NAME, such as "tab",
 * which yields VALUE. */
static int read_character(const struct args *a, const char *option, const char *name, int value,
                          int *ret_character, struct error *e)
{
    const char *text = args_text(a, option);

    if (text == NULL) {
        return 0;
    }
    if (strcmp(text, name) == 0 || (value == '\t' && strcmp(text, "\\t") == 0)) {
        *ret_character = value;
    } else if (value == '\t' && strcmp(text, "none") == 0) {
        *ret_character = CSV_NO_SEPARATOR;
    } else if (strlen(text) == 1 && (unsigned char)text[0] < 128 && strchr("\r\n", text[0]) == NULL) {
        *ret_character = (unsigned char)text[0];
    } else {
        return error_set(e, Q_INVALID, "--%s \"%s\" is neither one character nor \"%s\"", option, text, name);
    }
    return 0;
}

/* Parses a value of --type: COLUMN=TYPE, or TYPE for all columns. */
static int read_type(const char *text, struct records_type *ret_type, struct error *e)
{
    static const char *const names[] = {
        [COLUMN_INTEGER] = "integer", [COLUMN_REAL] = "real", [COLUMN_ANY] = "any", [COLUMN_TEXT] = "text"};
    const char *equals = strrchr(text, '='), *name = equals != NULL ? equals + 1 : text;

    for (enum column_kind kind = COLUMN_INTEGER; kind <= COLUMN_TEXT; kind++) {
        if (strcasecmp(name, names[kind]) == 0) {
            *ret_type = (struct records_type){.column = equals != NULL ? text : NULL,
                                              .len = equals != NULL ? (size_t)(equals - text) : 0,
                                              .kind = kind};
            return 0;
        }
    }
    return error_set(e, Q_INVALID, "unknown type \"%s\" in --type (known: text, integer, real, any)", name);
}

static int read_lists(const struct args *a, struct records_options *o, struct records_type *types,
                      struct error *e)
{
    const char *text;
    int rv = 0;

    if (args_value(a, "null", RECORDS_NULLS_MAX) != NULL ||
        args_value(a, "type", INSERT_COLUMNS_MAX) != NULL) {
        return error_set(e, Q_INVALID, "--null may be given %d times, and --type %d times", RECORDS_NULLS_MAX,
                         INSERT_COLUMNS_MAX);
    }
    for (unsigned i = 0; i < RECORDS_NULLS_MAX; i++) {
        o->csv.null_texts[i] = args_value(a, "null", i);
    }
    while (rv == 0 && (text = args_value(a, "type", o->csv.type_count)) != NULL) {
        rv = read_type(text, &types[o->csv.type_count++], e);
    }
    o->csv.types = types;
    return rv;
}

int records_options_read(const struct args *a, struct records_type types[INSERT_COLUMNS_MAX],
                         struct records_options *ret_options, struct error *e)
{
    struct records_csv_options *csv = &ret_options->csv;
    *csv = (struct records_csv_options){.header = args_given(a, "header") ? args_number(a, "header") : -1,
                                        .last_line = (uint64_t)args_number(a, "last-line"),
                                        .skip_bad = args_flag(a, "skip-bad")};
    ret_options->json =
        (struct records_json_options){.rows = args_text(a, "rows"), .is_plain = args_flag(a, "plain-json")};
    TRY(read_character(a, "separator", "tab", '\t', &csv->separator, e));
    TRY(read_character(a, "quote", "none", -1, &csv->quote, e));
    TRY(read_character(a, "escape", "none", 0, &csv->escape, e));
    TRY(read_character(a, "decimal", ".", '.', &csv->decimal, e));
    if (csv->decimal != 0 && csv->decimal != '.' && csv->decimal != ',') {
        return error_set(e, Q_INVALID, "--decimal \"%c\" is neither . nor ,", csv->decimal);
    }
    const char *empty = args_given(a, "empty-rows") ? args_text(a, "empty-rows") : "";
    csv->empty_rows = (strcmp(empty, "keep") == 0) - (strcmp(empty, "skip") == 0);
    if (csv->empty_rows == 0 && args_given(a, "empty-rows")) {
        return error_set(e, Q_INVALID, "--empty-rows \"%s\" is neither keep nor skip", empty);
    }
    if (csv->last_line > 0 && csv->header > (int64_t)csv->last_line) {
        return error_set(e, Q_INVALID, "--last-line is above the line of --header");
    }
    return read_lists(a, ret_options, types, e);
}

int records_options_check(const struct args *a, enum import_format format, const char *path, struct error *e)
{
    static const struct args_option options[] = {RECORDS_OPTIONS};

    for (unsigned i = 0; i < sizeof options / sizeof options[0]; i++) {
        const struct args_option *o = &options[i];
        bool of_csv = strncmp(o->help, "CSV:", 4) == 0, of_json = strncmp(o->help, "JSON:", 5) == 0;

        if (args_given(a, o->name) && ((of_csv && format != FORMAT_CSV && format != FORMAT_TSV) ||
                                       (of_json && format != FORMAT_JSON))) {
            const char *kind = of_csv ? "CSV" : "JSON";
            return error_set(e, Q_INVALID, "--%s is for %s, and %s is not read as %s (--format %s)", o->name,
                             kind, path, kind, of_csv ? "csv" : "json");
        }
    }
    return 0;
}

void records_options_put(const struct args *a, struct buf *to)
{
    static const struct args_option reading[] = {{.name = "format"}, RECORDS_OPTIONS};

    for (unsigned i = 0; i < sizeof reading / sizeof reading[0]; i++) {
        const char *name = reading[i].name, *value;

        if (args_given(a, name) && strcmp(name, "skip-bad") != 0) {
            buf_printf(to, "%s--%s", to->len > 0 ? " " : "", name);
            for (unsigned k = 0; (value = args_value(a, name, k)) != NULL; k++) {
                buf_printf(to, " %s", value);
            }
        }
    }
}

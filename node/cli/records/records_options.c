#include "node/cli/records/records_options.h"

#include <string.h>

/* One character, or one of the NAMES, which stands for VALUE. */
static int read_character(const struct args *a, const char *option, const char *name, int value,
                          int *ret_character, struct error *e)
{
    const char *text = args_text(a, option);

    if (text == NULL) {
        return 0;
    }
    if (strcmp(text, name) == 0 || (value == '\t' && strcmp(text, "\\t") == 0)) {
        *ret_character = value;
    } else if (strlen(text) == 1 && (unsigned char)text[0] < 128 && strchr("\r\n", text[0]) == NULL) {
        *ret_character = (unsigned char)text[0];
    } else {
        return error_set(e, Q_INVALID, "--%s \"%s\" is neither one character nor \"%s\"", option, text, name);
    }
    return 0;
}

int records_options_read(const struct args *a, struct records_options *ret_options, struct error *e)
{
    struct records_csv_options csv = {.header = args_given(a, "header") ? args_number(a, "header") : -1,
                                      .null_text = args_text(a, "null"),
                                      .skip_bad = args_flag(a, "skip-bad"),
                                      .wants_text = args_given(a, "namespace")};

    if (read_character(a, "separator", "tab", '\t', &csv.separator, e) != 0 ||
        read_character(a, "quote", "none", -1, &csv.quote, e) != 0 ||
        read_character(a, "escape", "none", 0, &csv.escape, e) != 0 ||
        read_character(a, "decimal", ".", '.', &csv.decimal, e) != 0) {
        return (int)e->code;
    }
    if (csv.decimal != 0 && csv.decimal != '.' && csv.decimal != ',') {
        return error_set(e, Q_INVALID, "--decimal \"%c\" is neither . nor ,", csv.decimal);
    }
    *ret_options = (struct records_options){.csv = csv};
    return 0;
}

int records_options_check(const struct args *a, enum import_format format, const char *path, struct error *e)
{
    static const char *const of_csv[] = {"separator", "quote",    "header", "decimal",
                                         "null",      "skip-bad", "escape"};

    for (unsigned i = 0; format != FORMAT_CSV && format != FORMAT_TSV && i < sizeof of_csv / sizeof of_csv[0];
         i++) {
        if (args_given(a, of_csv[i])) {
            return error_set(e, Q_INVALID, "--%s is for CSV, and %s is not read as CSV (--format csv)",
                             of_csv[i], path);
        }
    }
    return 0;
}

int records_open(const struct text_input *input, enum import_format format,
                 const struct records_options *options, struct records **ret_records, struct error *e)
{
    struct records_csv_options csv = options->csv;

    if (format == FORMAT_TSV && csv.separator == 0) {
        csv.separator = '\t';
    }
    format = format != FORMAT_UNKNOWN ? format : input->suggested;
    if (format == FORMAT_JSON || format == FORMAT_DEB822) {
        *ret_records =
            format == FORMAT_JSON ? records_json_new(input->from) : records_deb822_new(input->from);
        return 0;
    }
    csv.likely_separator = format == FORMAT_TSV ? '\t' : 0; /* the name may be wrong */
    csv.for_spreadsheets = input->marked;
    return records_csv_new(input->from, &csv, ret_records, e);
}

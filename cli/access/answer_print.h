/* answer_print: prints the JSON responses of nodes as tables or, with --json, as JSON. */
#ifndef QUORATE_CLI_ACCESS_ANSWER_PRINT_H
#define QUORATE_CLI_ACCESS_ANSWER_PRINT_H

#include "cli/terminal/args.h"
#include "clients/c/answer.h"

struct table;

/* Prints ROOT as one line on standard output, and releases it. Returns 0. */
int answer_print(json_t *root);
/* Prints ROOT if --json is given, and otherwise the sentence FORMAT. Releases ROOT. Returns 0. */
int answer_tell(const struct args *a, json_t *root, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Prints ROOT if --json is given, and otherwise T. Releases ROOT, and closes T. Errors: as table_end(). */
[[nodiscard]] int answer_tell_table(const struct args *a, json_t *root, struct table *t, struct error *e);
/* Prints ROWS, an array of objects with the same keys, as a table. TIME, unless NULL, names a column of Unix
 * milliseconds to print as dates. A null is printed as NULL_TEXT. Errors: as table_end(). */
[[nodiscard]] int answer_print_rows(const json_t *rows, const char *time, const char *null_text,
                                    struct error *e);
/* Prints the JSON response ROOT if --json is given, and otherwise prints the array under its key MEMBER as a
 * table. Releases ROOT. */
[[nodiscard]] int answer_print_member(const struct args *a, json_t *root, const char *member,
                                      const char *time, const char *null_text, struct error *e);

#endif

/* tool: runs the command line tool as its users do, and keeps what it says. It asks the fake nodes that there
 * are, unless --endpoint names others. */
#ifndef QUORATE_TESTS_UNIT_CLI_TOOL_H
#define QUORATE_TESTS_UNIT_CLI_TOOL_H

#include "tests/unit/cli/fake_node.h"

enum { TOOL_OUTPUT_MAX = 64 * 1024 };

struct tool_run {
    int status; /* what it exited with */
    char out[TOOL_OUTPUT_MAX], err[TOOL_OUTPUT_MAX];
};

/* The last one. */
extern struct tool_run run;

/* Runs it with these words; returns its status. */
#define TOOL(...) tool_run((const char *const[]){__VA_ARGS__, NULL})
int tool_run(const char *const *argv);

/* These fail unless the last run ended with status 0 and printed exactly TEXT, or text with this PART, or
 * failed with this PART in its error, with status 1. */
void expect_printed(const char *text);
void expect_done(const char *part);
void expect_failed(const char *part);

#endif

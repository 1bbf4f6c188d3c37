/* generate: writes the manual pages and the shell completions from the tables of options and commands, so
 * that they always match the programs. Runs during the build. */
#ifndef QUORATE_PACKAGING_GENERATE_GENERATE_H
#define QUORATE_PACKAGING_GENERATE_GENERATE_H

#include <stdio.h>

#include "cli/terminal/args.h"
#include "cli/terminal/command.h"

/* quorated(8), quorated.ini(5) included, and quorate(1). DATE is shown as it is. */
void manual_quorated(FILE *to, const char *date);
void manual_quorate(FILE *to, const char *date);

void completion_bash(FILE *to, const char *date);
void completion_zsh(FILE *to, const char *date);
void completion_fish(FILE *to, const char *date);

/* The length of the first word of a command's name: "kv" of "kv get". */
int family_length(const struct command *command);
/* Whether COMMAND number I is the first one of its family. */
bool begins_family(unsigned i);

#endif

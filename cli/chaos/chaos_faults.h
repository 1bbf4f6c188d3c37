/* chaos_faults: the kinds of faults that need no privileges. docs/reference/chaos.md describes them. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_FAULTS_H
#define QUORATE_CLI_CHAOS_CHAOS_FAULTS_H

#include "cli/chaos/chaos_kind.h"

/* A table for chaos_kinds_add(). */
extern const struct chaos_kind chaos_faults[];

#endif

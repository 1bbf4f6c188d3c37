/* instruction_limit: how many instructions of SQLite one write may take (storage/sqlite/budget.h).
 *
 * The limit in force is the database's setting, which a PRAGMA changes; without a setting, the option
 * sql-instructions; without that, a default that grows with the database. The size of the file differs
 * between nodes, so only a leader uses the limit in force: in trials, in open transactions, and in the
 * entries that it writes (batch.h). Applying an entry never depends on it. */
#ifndef QUORATE_STORAGE_COMMAND_INSTRUCTION_LIMIT_H
#define QUORATE_STORAGE_COMMAND_INSTRUCTION_LIMIT_H

#include "storage/command/command.h"

#define INSTRUCTION_LIMIT_PRAGMA "cluster_sql_instructions"
/* Ends the message of a write that exceeded the limit. */
#define INSTRUCTION_LIMIT_NAMES "(option sql-instructions; PRAGMA " INSTRUCTION_LIMIT_PRAGMA " changes it)"

constexpr uint64_t INSTRUCTION_LIMIT_MAX = UINT64_C(1) << 50;

/* A setting is a limit, or one of these. */
constexpr uint64_t INSTRUCTIONS_AS_OPTION = 0;
constexpr uint64_t INSTRUCTIONS_GROWING = UINT64_MAX;

enum {
    /* For each byte of the database. A row of 20 bytes gets 320: a pass over it takes 10 to 60, and a rebuild
     * of its table with five indexes about 100. */
    INSTRUCTION_LIMIT_PER_BYTE = 16,
    INSTRUCTION_SETTING_TEXT_MAX = 24,
};

/* Returns the limit in force. OPTION is 0 if the option is not given. */
uint64_t instruction_limit_of(uint64_t setting, uint64_t option, uint64_t database_bytes);

/* The text of SETTING, which is not INSTRUCTIONS_AS_OPTION, in the PRAGMA and in quorate_state. */
void instruction_setting_format(uint64_t setting, char ret_text[INSTRUCTION_SETTING_TEXT_MAX]);
/* Returns INSTRUCTIONS_AS_OPTION unless TEXT is "default" or a limit within the range. */
uint64_t instruction_setting_read(const char *text);

#endif

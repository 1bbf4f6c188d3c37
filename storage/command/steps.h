/* steps: one request of a stream: statements that run one after the other, each if its condition holds.
 * Steps are numbered from 0.
 *
 * Format, little-endian; for each step, until the end of the bytes:
 *     u8  kind            enum step_kind (step_words.h)
 *     u8  options         enum step_options
 *     blob condition      empty: always. Else operations in postfix order: u8 enum condition_op, and after
 *                         CONDITION_DONE and CONDITION_FAILED u32 step
 *     a statement         its SQL and parameters, as in a command (command.h) */
#ifndef QUORATE_STORAGE_COMMAND_STEPS_H
#define QUORATE_STORAGE_COMMAND_STEPS_H

#include "storage/command/step_words.h"

enum {
    STEPS_MAX = 100000,
    CONDITION_DEPTH_MAX = 64, /* values on the stack of a condition */
};

enum step_options {
    STEP_DROPS_ROWS = 1, /* its outcome has the columns, but no rows */
    STEP_DESCRIBES = 2,  /* it is only compiled: its outcome has its columns and parameters */
    STEP_MAY_BE_LOST =
        4, /* a STEP_SETTING whose client may close the stream while its program relies on it */
};

enum condition_op : uint8_t {
    CONDITION_TRUE,
    CONDITION_DONE,       /* that step ran and succeeded */
    CONDITION_FAILED,     /* that step ran and failed */
    CONDITION_AUTOCOMMIT, /* no transaction is open, nor FAILED */
    CONDITION_NOT,        /* of the last value */
    CONDITION_AND,        /* of the last two */
    CONDITION_OR,
};

/* ---- writing steps; failures are the buffers' sticky ones; any thread ---- */

struct steps {
    struct buf bytes;
    uint32_t count;
};

/* STEP is used only for CONDITION_DONE and CONDITION_FAILED. */
void condition_put(struct buf *condition, enum condition_op op, uint32_t step);

/* Adds one statement; its PARAMETERS follow, with command_put_parameter() into BYTES. */
void steps_add(struct steps *steps, unsigned options, struct cursor condition, struct cursor sql,
               uint32_t parameters);
/* Adds a step for each statement of SQL, which runs if the one before it succeeded. */
void steps_add_script(struct steps *steps, unsigned options, struct cursor sql);
/* Sets STEP_MAY_BE_LOST if STEPS are a single STEP_SETTING. */
void steps_mark_lone_setting(struct steps *steps);
/* Adds a step that rolls a transaction back if there is one. */
void steps_add_close(struct steps *steps);

/* ---- reading steps ---- */

struct step {
    enum step_kind kind;
    unsigned options;
    struct cursor condition;
    struct cursor bytes; /* of STATEMENT, as a command has them */
    struct command_sql statement;
};

struct steps_summary {
    uint32_t count;
    bool opens;             /* a step may begin a transaction that is not a batch */
    bool commits;           /* a step may commit one */
    uint32_t writes_before; /* no step of this number or a higher one may write */
    uint32_t unused_from;   /* from here to the stream's close, steps only prepare it; or UINT32_MAX */
    bool is_lone_keys;      /* all steps are such steps or may be lost, and one sets PRAGMA foreign_keys */
    bool writes_after_end;  /* a step that may write follows one that may end a transaction */
};

static inline bool step_may_write(const struct step *step)
{
    return step_is_statement(step->kind) && step->kind != STEP_READ && (step->options & STEP_DESCRIBES) == 0;
}

/* Errors: Q_CORRUPT; Q_TOO_BIG more than STEPS_MAX. */
[[nodiscard]] int steps_check(struct cursor steps, struct steps_summary *ret_summary, struct error *e);
/* Gets the next step of bytes that steps_check() has accepted. Returns false at the end. */
bool steps_next(struct cursor *steps, struct step *ret_step);

/* A batch is a whole transaction that needs no turn, because no client decides anything in it: BEGIN,
 * statements and COMMIT, each only if the one before it succeeded, and a ROLLBACK if the COMMIT did not. A
 * transaction with writes and an EXPLAIN is not a batch, unless a CALL requires one: the answer of a batch is
 * stored, and that of EXPLAIN differs between nodes. Step NUMBER is a BEGIN, and REST are the steps after it.
 * Returns the number of statements in its batch, or 0 if it begins none. */
uint32_t steps_batch(struct cursor rest, uint32_t number);

/* Step NUMBER, the first of STEPS, opens a transaction. Returns true if the client may continue with it even
 * if that step fails: a later write has no condition, or the step cannot fail in SQLite and the next one does
 * not ask for its outcome. */
bool steps_trust_begin(struct cursor steps, uint32_t number);

/* ENDS: the enum outcome_end of the COUNT steps so far. */
bool condition_holds_for(struct cursor condition, const uint8_t *ends, uint32_t count, bool autocommit);

#endif

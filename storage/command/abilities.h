/* abilities: the rules of log entries, and what each adds. Code asks for an ability by name, and compares no
 * number of rules with a constant. Without an ability, a command does what it did in the release before. */
#ifndef QUORATE_STORAGE_COMMAND_ABILITIES_H
#define QUORATE_STORAGE_COMMAND_ABILITIES_H

#include <stdbool.h>

/* A release that changes what a command does to the database adds a value here and keeps the code for those
 * below it: nodes of both releases work side by side during an upgrade, and must stay identical. A leader
 * uses the highest that all members know (cluster/context/rules.h); once used, an older one never returns. */
enum batch_rules {
    BATCH_RULES_0, /* the first release */
    BATCH_RULES_1, /* the second */
    BATCH_RULES_2, /* the third */
    BATCH_RULES_3,
    BATCH_RULES_MAX = BATCH_RULES_3,
};

/* The value of each is the first rules that have it. It never changes after a release. */
enum ability {
    ABILITY_ANY_TEXT = BATCH_RULES_1,          /* text that is not UTF-8 fails only its statement */
    ABILITY_ARCHITECTURE = BATCH_RULES_1,      /* the description of SQLite's build names the CPU */
    ABILITY_BUDGET = BATCH_RULES_1,            /* an entry limits instructions, and has BATCH_SAVES */
    ABILITY_CHANGE_FEED = BATCH_RULES_1,       /* writes are recorded in the change feed */
    ABILITY_ERROR_PLACES = BATCH_RULES_1,      /* a failure names its line, statement and parameter */
    ABILITY_EXACT_DIGEST = BATCH_RULES_1,      /* the digest counts all tables correctly */
    ABILITY_EXPANSION_LIMIT = BATCH_RULES_1,   /* a statement that expands too much fails */
    ABILITY_FALLING_TIME = BATCH_RULES_1,      /* an entry's time may be before that of the last */
    ABILITY_HIDDEN_TABLES = BATCH_RULES_1,     /* lists of the schema leave out quorate_* */
    ABILITY_IDEMPOTENCY_KEYS = BATCH_RULES_1,  /* a command with a key is done once */
    ABILITY_OWN_STATEMENTS = BATCH_RULES_1,    /* CALL, ANALYZE of all tables, ROLLBACK at the end */
    ABILITY_PARTS = BATCH_RULES_1,             /* a command larger than an entry (parts.h) */
    ABILITY_PERMISSIONS = BATCH_RULES_1,       /* a command says what its sender may do */
    ABILITY_PRAGMAS = BATCH_RULES_1,           /* foreign_keys, optimize and others work in a write */
    ABILITY_PROCEDURES = BATCH_RULES_1,        /* procedures, jobs, their functions, a trusted schema */
    ABILITY_QUALIFIED_COLUMNS = BATCH_RULES_1, /* COMMAND_QUALIFY */
    ABILITY_RECOUNT = BATCH_RULES_1,           /* COMMAND_RECOUNT */
    ABILITY_STAGED_LOAD = BATCH_RULES_1,       /* a load fills twin tables piece by piece */
    ABILITY_STATISTICS = BATCH_RULES_1,        /* readers learn the results of ANALYZE */
    ABILITY_TOKENIZER_CHECK = BATCH_RULES_1,   /* only tokenizers that are equal on all nodes */

    ABILITY_BODY_CHECKS = BATCH_RULES_2,          /* of a procedure: no unlisted parameter */
    ABILITY_CALL_KEEPS_COUNTERS = BATCH_RULES_2,  /* last_insert_rowid() and changes() stay */
    ABILITY_CORRECTED_STORES = BATCH_RULES_2,     /* the stores' procedures, and not rules_1/ */
    ABILITY_DEPLOYMENTS = BATCH_RULES_2,          /* procedures have versions, and jobs a time of day */
    ABILITY_DEPTH_LIMIT = BATCH_RULES_2,          /* a statement that is nested too deeply fails */
    ABILITY_FIRST_STATEMENT_LINE = BATCH_RULES_2, /* a script's first statement names its line, too */
    ABILITY_FLAG_PRAGMAS = BATCH_RULES_2,         /* legacy_alter_table and recursive_triggers */
    ABILITY_KEPT_PARAMETERS = BATCH_RULES_2,      /* a replaced procedure can keep its parameters */
    ABILITY_KEY_CHANGES = BATCH_RULES_2,          /* writes of keys are recorded in the change feed */
    ABILITY_NAMED_ARGUMENTS = BATCH_RULES_2,      /* CALL NAME(PARAMETER => VALUE) */
    ABILITY_NAMED_RIGHTS = BATCH_RULES_2,         /* rights name procedures, tables and keys */
    ABILITY_NESTED_CALLS = BATCH_RULES_2,         /* a procedure may CALL others */
    ABILITY_NEWER_FUNCTIONS = BATCH_RULES_2,      /* unistr(), REGEXP, those of Django and others */
    ABILITY_PACKED_ROWS = BATCH_RULES_2,          /* COMMAND_ROWS_PARAMETER */
    ABILITY_READ_HELP = BATCH_RULES_2,            /* members answer reads for each other, with their term */
    ABILITY_SCRIPT_IN_PARTS = BATCH_RULES_2,      /* script_parts.h */
    ABILITY_STORE_ADDITIONS = BATCH_RULES_2,      /* the additions to the tables of stores */
    ABILITY_STREAMS = BATCH_RULES_2,              /* streams, open transactions and their base */
    ABILITY_TUNING_PRAGMAS = BATCH_RULES_2,       /* PRAGMAs that succeed without effect */

    ABILITY_ADVICE = BATCH_RULES_3, /* an error names the SQLite that a statement needs */
    ABILITY_BULK = BATCH_RULES_3,   /* COMMAND_MANY_PARAMETER; a COMMIT in parts, with shared texts */
    ABILITY_CALLS_AT_COMMIT = BATCH_RULES_3,  /* a COMMIT may end with calls of the stores' procedures */
    ABILITY_CHAIN = BATCH_RULES_3,            /* a COMMIT names the change that it follows */
    ABILITY_CHECKED_COMMIT = BATCH_RULES_3,   /* a COMMIT whose effect differs does nothing */
    ABILITY_FOLLOWED_TABLES = BATCH_RULES_3,  /* a change of the schema cannot end a feed unnoticed */
    ABILITY_GIVEN_IDS = BATCH_RULES_3,        /* an INSERT can use reserved row ids (given_ids.h) */
    ABILITY_HAZARDS = BATCH_RULES_3,          /* run_hazards.h; schema tools cannot drop the stores' tables */
    ABILITY_HISTORY = BATCH_RULES_3,          /* the database has the random identity of its history */
    ABILITY_KEPT_FAILURES = BATCH_RULES_3,    /* a repeated request gets its first failure or skip */
    ABILITY_KEY_AGE = BATCH_RULES_3,          /* no wrong clock ends an idempotency key early */
    ABILITY_KEYS_DEFAULT = BATCH_RULES_3,     /* foreign_keys_default.h */
    ABILITY_MORE_FLAGS = BATCH_RULES_3,       /* STREAM_MORE_FLAGS */
    ABILITY_NEWER_ARGUMENTS = BATCH_RULES_3,  /* 'subsec' and JSON paths of a later SQLite */
    ABILITY_PROTECTED_STORES = BATCH_RULES_3, /* schema tools do not see the stores' tables */
    ABILITY_REVISED_STORES = BATCH_RULES_3,   /* the stores' procedures, and not rules_2/ */
    ABILITY_SETTLED_STATEMENTS = BATCH_RULES_3, /* no state of a connection outlives its statement */
    ABILITY_STATE_SUM = BATCH_RULES_3,          /* quorate_state has a checksum of its own */
};

static inline bool rules_have(unsigned rules, enum ability ability)
{
    return rules >= (unsigned)ability;
}

#endif

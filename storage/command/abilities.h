/* abilities: the command versions of log entries, and what each version adds. Code asks for an ability by
 * name, and never compares a version with a constant. Without an ability, a command does what it did in the
 * previous release. */
#ifndef QUORATE_STORAGE_COMMAND_ABILITIES_H
#define QUORATE_STORAGE_COMMAND_ABILITIES_H

/* A release that changes what a command does to the database adds a value here and keeps the code for the
 * lower ones: nodes of both releases run together during an upgrade, and must stay identical. A leader uses
 * the highest version that all members know (cluster/context/command_version.h); once used, an older one
 * never returns. */
enum command_version {
    COMMAND_VERSION_0, /* the first release */
    COMMAND_VERSION_1, /* the second */
    COMMAND_VERSION_2, /* the third */
    COMMAND_VERSION_3, /* the fourth */
    COMMAND_VERSION_4, /* the fifth */
    COMMAND_VERSION_5, /* the sixth */
    COMMAND_VERSION_6,
    COMMAND_VERSION_MAX = COMMAND_VERSION_6,
};

/* The value of each ability is the first command version that has it. It never changes after a release. */
enum ability {
    ABILITY_ANY_TEXT = COMMAND_VERSION_1,          /* text that is not UTF-8 fails only its statement */
    ABILITY_ARCHITECTURE = COMMAND_VERSION_1,      /* the description of SQLite's build names the CPU */
    ABILITY_BUDGET = COMMAND_VERSION_1,            /* an entry limits instructions, and has BATCH_SAVES */
    ABILITY_CHANGE_FEED = COMMAND_VERSION_1,       /* writes are recorded in the change feed */
    ABILITY_ERROR_PLACES = COMMAND_VERSION_1,      /* a failure names its line, statement and parameter */
    ABILITY_EXACT_DIGEST = COMMAND_VERSION_1,      /* the digest counts all tables correctly */
    ABILITY_EXPANSION_LIMIT = COMMAND_VERSION_1,   /* a statement that expands too much fails */
    ABILITY_FALLING_TIME = COMMAND_VERSION_1,      /* an entry's time may be before that of the last */
    ABILITY_HIDDEN_TABLES = COMMAND_VERSION_1,     /* lists of the schema leave out quorate_* */
    ABILITY_IDEMPOTENCY_KEYS = COMMAND_VERSION_1,  /* a command with a key is done once */
    ABILITY_OWN_STATEMENTS = COMMAND_VERSION_1,    /* CALL, ANALYZE of all tables, ROLLBACK at the end */
    ABILITY_PARTS = COMMAND_VERSION_1,             /* a command larger than an entry (parts.h) */
    ABILITY_PERMISSIONS = COMMAND_VERSION_1,       /* a command carries its sender's permissions */
    ABILITY_PRAGMAS = COMMAND_VERSION_1,           /* foreign_keys, optimize and others work in a write */
    ABILITY_PROCEDURES = COMMAND_VERSION_1,        /* procedures, jobs, their functions, a trusted schema */
    ABILITY_QUALIFIED_COLUMNS = COMMAND_VERSION_1, /* COMMAND_QUALIFY */
    ABILITY_RECOUNT = COMMAND_VERSION_1,           /* COMMAND_RECOUNT */
    ABILITY_STAGED_LOAD = COMMAND_VERSION_1,       /* a load fills twin tables piece by piece */
    ABILITY_STATISTICS = COMMAND_VERSION_1,        /* readers learn the results of ANALYZE */
    ABILITY_TOKENIZER_CHECK = COMMAND_VERSION_1,   /* only tokenizers that are equal on all nodes */

    ABILITY_BODY_CHECKS = COMMAND_VERSION_2,          /* a procedure may use no unlisted parameter */
    ABILITY_CALL_KEEPS_COUNTERS = COMMAND_VERSION_2,  /* last_insert_rowid() and changes() stay */
    ABILITY_CORRECTED_STORES = COMMAND_VERSION_2,     /* newer store procedures than rules_1/ */
    ABILITY_DEPLOYMENTS = COMMAND_VERSION_2,          /* procedures have versions, and jobs a time of day */
    ABILITY_DEPTH_LIMIT = COMMAND_VERSION_2,          /* a statement that is nested too deeply fails */
    ABILITY_FIRST_STATEMENT_LINE = COMMAND_VERSION_2, /* a script's first statement names its line, too */
    ABILITY_FLAG_PRAGMAS = COMMAND_VERSION_2,         /* legacy_alter_table and recursive_triggers */
    ABILITY_KEPT_PARAMETERS = COMMAND_VERSION_2,      /* a replaced procedure can keep its parameters */
    ABILITY_KEY_CHANGES = COMMAND_VERSION_2,          /* writes of keys are recorded in the change feed */
    ABILITY_NAMED_ARGUMENTS = COMMAND_VERSION_2,      /* CALL NAME(PARAMETER => VALUE) */
    ABILITY_NAMED_RIGHTS = COMMAND_VERSION_2,         /* rights name procedures, tables and keys */
    ABILITY_NESTED_CALLS = COMMAND_VERSION_2,         /* a procedure may CALL others */
    ABILITY_NEWER_FUNCTIONS = COMMAND_VERSION_2,      /* unistr(), REGEXP, those of Django and others */
    ABILITY_PACKED_ROWS = COMMAND_VERSION_2,          /* COMMAND_ROWS_PARAMETER */
    ABILITY_READ_HELP = COMMAND_VERSION_2,       /* members answer reads for each other, with their term */
    ABILITY_SCRIPT_IN_PARTS = COMMAND_VERSION_2, /* script_parts.h */
    ABILITY_STORE_ADDITIONS = COMMAND_VERSION_2, /* the additions to the tables of stores */
    ABILITY_STREAMS = COMMAND_VERSION_2,         /* streams, open transactions and their base */
    ABILITY_TUNING_PRAGMAS = COMMAND_VERSION_2,  /* PRAGMAs that succeed without effect */

    ABILITY_ADVICE = COMMAND_VERSION_3, /* an error names the SQLite that a statement needs */
    ABILITY_BULK = COMMAND_VERSION_3,   /* COMMAND_MANY_PARAMETER; a COMMIT in parts, with shared texts */
    ABILITY_CALLS_AT_COMMIT = COMMAND_VERSION_3, /* a COMMIT may end with calls of the stores' procedures */
    ABILITY_CHAIN = COMMAND_VERSION_3,           /* a COMMIT names the change that it follows */
    ABILITY_CHECKED_COMMIT = COMMAND_VERSION_3,  /* a COMMIT whose effect differs does nothing */
    ABILITY_FOLLOWED_TABLES = COMMAND_VERSION_3, /* a change of the schema cannot end a feed unnoticed */
    ABILITY_GIVEN_IDS = COMMAND_VERSION_3,       /* an INSERT can use reserved row ids (given_ids.h) */
    ABILITY_HAZARDS = COMMAND_VERSION_3, /* run_hazards.h; schema tools cannot drop the stores' tables */
    ABILITY_HISTORY = COMMAND_VERSION_3, /* the database has the random identity of its history */
    ABILITY_KEPT_FAILURES = COMMAND_VERSION_3,      /* a repeated request gets its first failure or skip */
    ABILITY_KEY_AGE = COMMAND_VERSION_3,            /* no wrong clock ends an idempotency key early */
    ABILITY_KEYS_DEFAULT = COMMAND_VERSION_3,       /* foreign_keys_default.h */
    ABILITY_MORE_FLAGS = COMMAND_VERSION_3,         /* STREAM_MORE_FLAGS */
    ABILITY_NEWER_ARGUMENTS = COMMAND_VERSION_3,    /* 'subsec' and JSON paths of a later SQLite */
    ABILITY_PROTECTED_STORES = COMMAND_VERSION_3,   /* schema tools do not see the stores' tables */
    ABILITY_REVISED_STORES = COMMAND_VERSION_3,     /* newer store procedures than rules_2/ */
    ABILITY_SETTLED_STATEMENTS = COMMAND_VERSION_3, /* no state of a connection outlives its statement */
    ABILITY_STATE_SUM = COMMAND_VERSION_3,          /* quorate_state has a checksum of its own */

    ABILITY_SIGNED_WAL = COMMAND_VERSION_4,        /* no commit leaves unsigned frames (wal_chain.h) */
    ABILITY_AUDITED_RETURNING = COMMAND_VERSION_4, /* the audit counts the rows of a write with RETURNING */
    ABILITY_IDS_AS_SQLITE = COMMAND_VERSION_4,     /* given ids suit BEFORE triggers, FTS5 and R-tree */
    ABILITY_PROTECTED_FILES = COMMAND_VERSION_4,   /* schema tools and loads spare the stored files */
    ABILITY_STORE_IDENTITY = COMMAND_VERSION_4,    /* a store's table is known by its definition */
    ABILITY_ATTEMPT_REPORTS = COMMAND_VERSION_4,   /* members say whether a client's request runs */
    ABILITY_DUE_TIMES = COMMAND_VERSION_4,         /* they move back when the time falls (due_times.h) */
    ABILITY_TWINS_BY_PIECE = COMMAND_VERSION_4,    /* the digest checks new tables of a load once a piece */
    ABILITY_LARGE_RECORDS = COMMAND_VERSION_4,     /* newer log.take than rules_3/; a call names its limit */
    ABILITY_TABLE_FUNCTIONS = COMMAND_VERSION_4,   /* no client's table hides one (table_function.h) */
    ABILITY_PINNED_SQLITE = COMMAND_VERSION_4,     /* an entry can change the SQLite (sqlite_choice.h) */
    ABILITY_WIDER_GUARDS = COMMAND_VERSION_4,      /* they see past rare spaces (token.h), and FROM (WITH */
    ABILITY_STABLE_SUMS = COMMAND_VERSION_4,       /* a new column or name keeps the sum of a table */
    ABILITY_CHANGING_LIMIT = COMMAND_VERSION_4,    /* an entry carries its limit of instructions */
    ABILITY_LONG_WRITES = COMMAND_VERSION_4,       /* the leader applies a long entry first (batch.h) */

    ABILITY_BACKUP_DIFFERENCES = COMMAND_VERSION_4, /* all members can read backups with differences */
    ABILITY_DEFERRED = COMMAND_VERSION_4,           /* a stream can have STREAM_BEGINS_DEFERRED */
    ABILITY_KNOWN_STATE = COMMAND_VERSION_4,        /* no stale deferral, count or cookie of FTS5 is used */
    ABILITY_ROW_WEIGHTS = COMMAND_VERSION_4,        /* large rows count against an estimate (budget.h) */

    ABILITY_EXTENSION_ADVICE = COMMAND_VERSION_5, /* the refusal of an extension names quorate run */
    ABILITY_LIVING_REPORTS = COMMAND_VERSION_5,   /* members report which processes live (rivals.h) */
    ABILITY_TABLE_REBUILDS = COMMAND_VERSION_5,   /* table_rebuilds.h; STREAM_FOREIGN_KEYS_UNASKED */

    ABILITY_COMPLETE_BASE = COMMAND_VERSION_6, /* the side effects of the node's own writes move the base */
    ABILITY_FAILED_PREDECESSOR = COMMAND_VERSION_6, /* a stream can have STREAM_ORPHANED */
    ABILITY_SKIPPED_MARKS = COMMAND_VERSION_6,      /* a byte order mark hides no statement from the checks */
    ABILITY_CHECKED_STACK = COMMAND_VERSION_6, /* the leader has checked the depth; no result depends on it */
    ABILITY_UNICODE_17 = COMMAND_VERSION_6,    /* REGEXP refuses the letters that Unicode 17 has added */
    ABILITY_READ_LEASE = COMMAND_VERSION_6,    /* a batch names its leader's read lease */
    ABILITY_COPY_ADVICE = COMMAND_VERSION_6,   /* a refused table rebuild says to drop the copy */
    ABILITY_ADDED_COUNTERS = COMMAND_VERSION_6, /* a load that adds tables keeps only the source's counters */
};

static inline bool command_version_has(unsigned command_version, enum ability ability)
{
    return command_version >= (unsigned)ability;
}

#endif

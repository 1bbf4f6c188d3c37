#include "storage/command/step_words.h"

#include <xxhash.h>

#include "storage/command/transaction_control.h"

/* False: there is none, or it has more words than are kept. */
static bool read_short(struct cursor sql, struct token_statement *ret_statement)
{
    const char *at = (const char *)sql.p;

    return token_next_statement(&at, (const char *)sql.end, ret_statement) &&
           ret_statement->words <= TOKEN_STATEMENT_WORDS;
}

/* As SQLite reads the value of a PRAGMA. */
static bool is_on(struct token value)
{
    size_t zeros = 0;

    value = token_unquoted(value);
    while (zeros < value.n && value.p[zeros] == '0') {
        zeros++;
    }
    return (zeros < value.n && value.p[zeros] >= '1' && value.p[zeros] <= '9') ||
           token_is_one_of(&value, "on yes true");
}

/* PRAGMA [SCHEMA.]NAME [= VALUE], or with (VALUE). */
static bool read_setting(const struct token_statement *s, struct step_setting *ret_setting)
{
    static const struct step_setting settings[] = {
        {.name = "foreign_keys", .flag = STREAM_FOREIGN_KEYS_ON},
        {.name = "defer_foreign_keys", .flag = STREAM_DEFER_FOREIGN_KEYS},
        {.name = "legacy_alter_table", .flag = STREAM_LEGACY_ALTER_TABLE},
        {.name = "recursive_triggers", .flag = STREAM_RECURSIVE_TRIGGERS},
        {.name = "query_only", .flag = STREAM_QUERY_ONLY},
    };

    if (s->words < 2 || !token_is(&s->word[0], "pragma")) {
        return false;
    }
    unsigned at = s->words > 3 && token_is_byte(&s->word[2], '.') ? 3 : 1, rest = s->words - at - 1;
    struct token name = token_unquoted(s->word[at]);
    bool sets = (rest == 2 && token_is_byte(&s->word[at + 1], '=')) ||
                (rest == 3 && token_is_byte(&s->word[at + 1], '('));
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        if ((sets || rest == 0) && token_is(&name, settings[i].name)) {
            *ret_setting = settings[i];
            ret_setting->sets = sets;
            ret_setting->on = sets && is_on(s->word[at + 2]);
            return true;
        }
    }
    return false;
}

bool step_setting_of(struct cursor sql, struct step_setting *ret_setting)
{
    const char *at = (const char *)sql.p;
    struct token_statement s;

    return token_next_statement(&at, (const char *)sql.end, &s) && read_setting(&s, ret_setting);
}

/* SAVEPOINT NAME; RELEASE [SAVEPOINT] NAME; ROLLBACK [TRANSACTION] TO [SAVEPOINT] NAME. Of anything else
 * SQLite says what is wrong. */
static enum step_kind savepoint_kind(const struct token_statement *s)
{
    enum step_kind kind = token_is(&s->word[0], "savepoint") ? STEP_SAVEPOINT
                          : token_is(&s->word[0], "release") ? STEP_RELEASE
                                                             : STEP_ROLLBACK_TO;
    unsigned at = kind != STEP_ROLLBACK_TO ? 1 : token_is(&s->word[1], "to") ? 2 : 3;

    at += kind != STEP_SAVEPOINT && s->words == at + 2 && token_is(&s->word[at], "savepoint");
    return s->words == at + 1 && s->word[at].kind != TOKEN_OTHER ? kind : STEP_OTHER;
}

/* As libSQL's clients write it. */
static bool begins_readonly(const struct token_statement *s)
{
    return token_is(&s->word[0], "begin") &&
           (s->words == 2 || (s->words == 3 && token_is(&s->word[1], "transaction"))) &&
           token_is(&s->word[s->words - 1], "readonly");
}

enum step_kind step_kind_of(struct cursor sql)
{
    const char *at = (const char *)sql.p, *end = (const char *)sql.end;
    struct token_statement s, second;
    struct step_setting setting;

    if (!token_next_statement(&at, end, &s)) {
        return STEP_NOTHING;
    }
    if (token_next_statement(&at, end, &second)) {
        return STEP_SEVERAL;
    }
    if (token_is(&s.word[0], "call") || (token_is(&s.word[0], "explain") && token_is(&s.word[1], "call"))) {
        return STEP_CALL;
    }
    if (token_is_one_of(&s.word[0], "select values explain")) {
        return STEP_READ;
    }
    if (token_is_one_of(&s.word[0],
                        "insert update delete replace create drop alter analyze reindex vacuum")) {
        return STEP_WRITE;
    }
    if (begins_readonly(&s)) {
        return STEP_BEGIN_READONLY;
    }
    switch (transaction_control_of(&s)) {
    case CONTROL_BEGIN: return STEP_BEGIN;
    case CONTROL_COMMIT: return STEP_COMMIT;
    case CONTROL_ROLLBACK: return STEP_ROLLBACK;
    case CONTROL_SAVEPOINT: return savepoint_kind(&s);
    case CONTROL_NONE: break;
    }
    return read_setting(&s, &setting) ? STEP_SETTING : STEP_OTHER;
}

struct step_savepoint step_savepoint_of(struct cursor sql)
{
    struct token_statement s;
    struct token name = read_short(sql, &s) ? token_unquoted(s.word[s.words - 1]) : (struct token){.p = ""};
    struct step_savepoint savepoint = {.name = cursor_of(name.p, name.n)};

    for (size_t i = 0; i < name.n; i++) {
        char letter = name.p[i] >= 'A' && name.p[i] <= 'Z' ? (char)(name.p[i] | 0x20) : name.p[i];

        savepoint.hash = XXH3_64bits_withSeed(&letter, 1, savepoint.hash);
    }
    return savepoint;
}

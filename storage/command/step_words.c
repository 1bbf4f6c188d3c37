#include "storage/command/step_words.h"

#include "storage/command/pragma_value.h"
#include "storage/statement/sql_text.h"
#include "storage/statement/token.h"

static enum stream_begins begins_of(struct cursor value)
{
    unsigned i = 0;

    while (i < STREAM_BEGINS && !text_is(value, stream_begins_names[i])) {
        i++;
    }
    return (enum stream_begins)i;
}

bool step_only_tunes(struct cursor sql)
{
    struct sql_pragma p;

    return sql_text_pragma(sql_text_in(sql), &p) &&
           text_is_one_of(p.name,
                          "analysis_limit auto_vacuum automatic_index busy_timeout cache_size cache_spill "
                          "cell_size_check checkpoint_fullfsync encoding fullfsync journal_mode "
                          "journal_size_limit locking_mode mmap_size page_size read_uncommitted "
                          "secure_delete soft_heap_limit synchronous temp_store threads trusted_schema "
                          "wal_autocheckpoint wal_checkpoint default_cache_size hard_heap_limit");
}

bool step_setting_of(struct cursor sql, struct step_setting *ret_setting)
{
    static const struct step_setting settings[] = {
        {.name = "foreign_keys", .flag = STREAM_FOREIGN_KEYS_ON},
        {.name = "defer_foreign_keys", .flag = STREAM_DEFER_FOREIGN_KEYS},
        {.name = "legacy_alter_table", .flag = STREAM_LEGACY_ALTER_TABLE},
        {.name = "recursive_triggers", .flag = STREAM_RECURSIVE_TRIGGERS},
        {.name = "query_only", .flag = STREAM_QUERY_ONLY},
        {.name = "case_sensitive_like", .flag = STREAM_CASE_SENSITIVE_LIKE},
        {.name = "transactions"},
    };
    struct sql_pragma p;

    if (!sql_text_pragma(sql_text_in(sql), &p) || p.has_more) {
        return false;
    }
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        if (text_is(p.name, settings[i].name)) {
            *ret_setting = settings[i];
            ret_setting->sets = p.opens != 0;
            ret_setting->on = pragma_value_is_on(p.value);
            ret_setting->begins = p.opens != 0 ? begins_of(p.value) : STREAM_BEGINS;
            return true;
        }
    }
    return false;
}

/* The parser's state in a transaction control statement. */
struct control_words {
    struct words w;
    struct token name; /* of its savepoint */
    enum stream_begins begins;
};

/* [TRANSACTION [NAME]]: SQLite ignores the name. */
static void accept_transaction(struct control_words *c)
{
    if (words_take(&c->w, "transaction") && !token_is(&c->w.next, "to")) {
        words_take_name(&c->w, &c->name);
    }
}

/* [SAVEPOINT] NAME */
static bool accept_savepoint(struct control_words *c)
{
    return words_take_name(&c->w, &c->name) &&
           (!token_is(&c->name, "savepoint") || c->w.next.n == 0 || words_take_name(&c->w, &c->name));
}

/* Returns STEP_OTHER if SQL is not transaction control, or has a syntax error at the next token of
 * RET_CONTROL. */
static enum step_kind control_of(struct cursor sql, struct control_words *ret_control)
{
    const char *end = (const char *)sql.end, *from = token_skip((const char *)sql.p, end, TOKEN_AS_GUARDS);
    struct control_words c = {.w = words_of(from, end, TOKEN_AS_SQLITE), .name.p = ""};
    enum step_kind kind = STEP_OTHER;

    if (words_take(&c.w, "begin")) {
        if (words_take(&c.w, "immediate exclusive")) {
            c.begins = STREAM_BEGINS_EXCLUSIVE;
        } else if (words_take(&c.w, "concurrent")) {
            c.begins = STREAM_BEGINS_CONCURRENT;
        } else {
            words_take(&c.w, "deferred");
        }
        accept_transaction(&c);
        kind = STEP_BEGIN;
    } else if (words_take(&c.w, "commit end")) {
        accept_transaction(&c);
        kind = STEP_COMMIT;
    } else if (words_take(&c.w, "rollback")) {
        accept_transaction(&c);
        kind = STEP_ROLLBACK;
        if (words_take(&c.w, "to")) {
            kind = accept_savepoint(&c) ? STEP_ROLLBACK_TO : STEP_OTHER;
        }
    } else if (words_take(&c.w, "savepoint")) {
        kind = words_take_name(&c.w, &c.name) ? STEP_SAVEPOINT : STEP_OTHER;
    } else if (words_take(&c.w, "release")) {
        kind = accept_savepoint(&c) ? STEP_RELEASE : STEP_OTHER;
    }
    *ret_control = c;
    return c.w.next.n == 0 ? kind : STEP_OTHER;
}

/* As libSQL's clients write it. */
static bool begins_readonly(struct sql_text begin)
{
    struct words w = words_of(begin.at, begin.end, TOKEN_AS_SQLITE);

    words_advance(&w);
    words_take(&w, "transaction");
    return words_take(&w, "readonly") && w.next.n == 0;
}

enum step_kind step_kind_of(struct cursor sql)
{
    struct sql_text script = sql_text_in(sql), s;
    struct step_setting setting;
    struct control_words control;

    if (!sql_text_next(&script, &s)) {
        return STEP_NOTHING;
    }
    if (sql_text_next(&script, &s)) {
        return STEP_SEVERAL;
    }
    enum verb verb = sql_text_verb(s);
    if ((verb & VERBS_CALL) != 0) {
        return STEP_CALL;
    }
    if ((verb & (VERBS_QUERY | VERB_EXPLAIN)) != 0) {
        return STEP_READ;
    }
    if ((verb & (VERBS_CHANGE | VERBS_SCHEMA | VERB_VACUUM)) != 0) {
        return STEP_WRITE;
    }
    if (verb == VERB_BEGIN && begins_readonly(s)) {
        return STEP_BEGIN_READONLY;
    }
    return verb == VERB_PRAGMA && step_setting_of(sql, &setting) ? STEP_SETTING : control_of(sql, &control);
}

bool step_is_wrong_control(struct cursor sql, struct cursor *ret_near)
{
    struct control_words c;

    if (!sql_text_is(sql_text_in(sql), VERBS_CONTROL) || control_of(sql, &c) != STEP_OTHER) {
        return false;
    }
    *ret_near = token_bytes(c.w.next);
    return true;
}

bool step_opens_without_lock(struct cursor sql)
{
    struct control_words c;
    enum step_kind kind = control_of(sql, &c);

    return kind == STEP_SAVEPOINT || (kind == STEP_BEGIN && c.begins != STREAM_BEGINS_EXCLUSIVE);
}

enum stream_begins step_begins(struct cursor sql)
{
    struct control_words c;

    control_of(sql, &c);
    return c.begins;
}

bool step_counts_changes(enum step_kind kind, struct cursor sql)
{
    return kind != STEP_READ && sql_text_is(sql_text_in(sql), VERBS_CHANGE | VERB_WITH);
}

struct step_savepoint step_savepoint_of(struct cursor sql)
{
    struct control_words c;

    control_of(sql, &c);
    return (struct step_savepoint){token_bytes(token_unquoted(c.name)), token_hash_name(&c.name)};
}

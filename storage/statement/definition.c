#include "storage/statement/definition.h"

#include <string.h>

#include "storage/statement/token.h"

static struct words words_in(struct sql_text text)
{
    return words_of(text.at, text.end, text.is_frozen ? TOKEN_FROZEN : TOKEN_AS_SQLITE);
}

const char *definition_arguments(struct sql_text definition, const char *module)
{
    struct words w = words_in(definition);
    bool is_virtual = words_take(&w, "create") && words_take(&w, "virtual") && words_find(&w, "using");

    return is_virtual && token_names(&w.next, module) ? w.at : NULL;
}

/* FTS5 accepts any prefix of "content" as the name of the option. */
enum definition_content definition_content(const char *sql, char *ret_table)
{
    struct sql_text text = sql_text_whole(sql);
    const char *arguments = definition_arguments(text, "fts5");

    text.at = arguments != NULL ? arguments : text.end;
    for (struct words w = words_in(text); w.next.n > 0;) {
        const struct token option = w.next;

        words_advance(&w);
        if (option.kind != TOKEN_WORD || option.n > strlen("content") ||
            token_compare_names(&option, &(struct token){TOKEN_WORD, "content", option.n}) != 0 ||
            !words_take_byte(&w, '=')) {
            continue;
        }
        if (w.next.kind == TOKEN_OTHER || token_names(&w.next, "")) {
            return CONTENT_NONE;
        }
        if (ret_table != NULL) {
            token_copy_name(&w.next, ret_table);
        }
        return CONTENT_EXTERNAL;
    }
    return CONTENT_OWN;
}

/* Without the word AFTER, a trigger fires before its statement. That word can also be the trigger's name. */
enum definition_trigger definition_trigger(struct sql_text trigger)
{
    struct words w = words_in(trigger);
    struct token earlier = {.kind = TOKEN_OTHER}, before = earlier;

    for (; w.next.n > 0 && !token_is_one_of(&w.next, "insert update delete"); words_advance(&w)) {
        earlier = before;
        before = w.next;
    }
    if (!token_is(&w.next, "insert")) {
        return TRIGGER_ON_CHANGE;
    }
    return token_is(&before, "after") && !token_is(&earlier, "trigger") ? TRIGGER_AFTER_INSERT
                                                                        : TRIGGER_BEFORE_INSERT;
}

bool definition_inserts_into(struct sql_text trigger, const char *table)
{
    for (struct words w = words_in(trigger); w.at < w.end;) {
        if (!words_find(&w, "into")) {
            words_advance(&w);
        } else if (token_names(&w.next, table)) {
            return true;
        }
    }
    return false;
}

bool definition_alters_column(struct sql_text script)
{
    struct token_statement s;

    return token_read_statement(&script.at, script.end, words_in(script).rules, &s) && s.words > 4 &&
           token_is(&s.word[0], "alter") && token_is(&s.word[3], "alter");
}

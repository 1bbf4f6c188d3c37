#include "storage/command/list_stop.h"

#include <string.h>

#include "storage/statement/sql_text.h"

static bool is_same(struct cursor a, struct cursor b)
{
    return cursor_left(&a) == cursor_left(&b) && cursor_left(&a) > 0 &&
           memcmp(a.p, b.p, cursor_left(&a)) == 0;
}

static bool inserts_only(struct sql_text insert)
{
    const char *verb = sql_text_start(insert);

    return text_lower(*verb) == 'i' /* not REPLACE */ && !sql_text_has_pair(insert, "or", "replace") &&
           !sql_text_has_pair(insert, "do", "update");
}

static bool keeps_data(struct sql_text statement)
{
    const struct sql_text text = sql_text_after_with(statement);
    struct sql_pragma pragma;

    if (sql_text_pragma(text, &pragma)) {
        return pragma.opens != '=';
    }
    return sql_text_is(text, VERB_INSERT) ? inserts_only(text)
                                          : sql_text_is(text, VERBS_QUERY | VERB_EXPLAIN | VERB_CREATE |
                                                                  VERB_ANALYZE | VERB_REINDEX | VERB_VACUUM);
}

void list_stop_note_failure(struct list_stop *stop, struct cursor sql)
{
    stop->failed = !stop->has_failure || is_same(stop->failed, sql) ? sql : cursor_of(NULL, 0);
    stop->has_failure = true;
}

bool list_stop_refuses(struct list_stop *stop, struct cursor sql)
{
    if (stop->has_failure && !is_same(stop->failed, sql)) {
        struct sql_text script = sql_text_in(sql), statement;

        while (!stop->has_stopped && sql_text_next(&script, &statement)) {
            stop->has_stopped = !keeps_data(statement);
        }
    }
    return stop->has_stopped;
}

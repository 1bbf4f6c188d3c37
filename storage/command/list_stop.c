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

/* SQLite has no form that tells a PRAGMA's argument from its new value. */
static bool pragma_reads(const struct sql_pragma *p)
{
    return p->opens == 0 ||
           text_is_one_of(p->name, "table_info table_xinfo table_list index_list index_info index_xinfo "
                                   "foreign_key_list foreign_key_check integrity_check quick_check");
}

static bool keeps_data(struct sql_text statement, bool may_add)
{
    const struct sql_text text = sql_text_after_with(statement);
    struct sql_pragma pragma;

    if (sql_text_pragma(text, &pragma)) {
        return pragma_reads(&pragma);
    }
    if (sql_text_is(text, VERB_INSERT)) {
        return may_add && inserts_only(text);
    }
    return sql_text_is(text, VERBS_QUERY | VERB_EXPLAIN | VERB_CREATE | VERB_VACUUM);
}

static bool follows_failure(const struct list_stop *stop, struct cursor sql)
{
    return stop->has_failure && !is_same(stop->failed, sql);
}

void list_stop_note_failure(struct list_stop *stop, struct cursor sql)
{
    stop->failed = !stop->has_failure || is_same(stop->failed, sql) ? sql : cursor_of(NULL, 0);
    stop->has_failure = true;
}

void list_stop_end(struct list_stop *stop)
{
    stop->has_stopped = true;
}

bool list_stop_refuses(struct list_stop *stop, struct cursor sql)
{
    if (follows_failure(stop, sql)) {
        struct sql_text script = sql_text_in(sql), statement;

        while (!stop->has_stopped && sql_text_next(&script, &statement)) {
            stop->has_stopped = !keeps_data(statement, !stop->sees_no_rows);
        }
    }
    return stop->has_stopped;
}

bool list_stop_refuses_change(struct list_stop *stop, struct cursor sql)
{
    stop->has_stopped = stop->has_stopped || follows_failure(stop, sql);
    return stop->has_stopped;
}

#include "storage/execute/slow.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/command/batch.h"
#include "storage/statement/sql_values.h"

enum { LINE_BYTES = 128, NS_PER_MS = 1000000 };

/* ---- the list ---- */

void slow_list_init(struct slow_list *list, const struct store_config *config)
{
    list->config = config;
    list->count = 0;
    pthread_mutex_init(&list->lock, NULL);
}

void slow_list_close(struct slow_list *list)
{
    pthread_mutex_destroy(&list->lock);
}

void slow_list_add(struct slow_list *list, const char *sql, size_t n, bool writes, uint64_t ms,
                   uint64_t now_ns, uint64_t index)
{
    struct slow_statement *s = list->statement, *oldest = s;
    char shape[SLOW_SQL_MAX];

    sql_values_hide(sql, n, shape, sizeof shape);
    pthread_mutex_lock(&list->lock);
    for (; s < list->statement + list->count && (s->writes != writes || strcmp(s->sql, shape) != 0); s++) {
        oldest = s->last_ns < oldest->last_ns ? s : oldest;
    }
    if (s == list->statement + list->count) {
        s = list->count < SLOW_LIST_MAX ? &list->statement[list->count++] : oldest;
        *s = (struct slow_statement){.writes = writes};
        memcpy(s->sql, shape, sizeof shape);
    }
    s->count++;
    s->max_ms = ms > s->max_ms ? ms : s->max_ms;
    s->last_ns = now_ns;
    s->index = index;
    pthread_mutex_unlock(&list->lock);
}

unsigned slow_list_copy(struct slow_list *list, struct slow_statement ret_statements[SLOW_LIST_MAX])
{
    unsigned n = 0;

    pthread_mutex_lock(&list->lock);
    for (unsigned i = 0; i < list->count; i++) {
        unsigned at = n++;

        for (; at > 0 && ret_statements[at - 1].last_ns < list->statement[i].last_ns; at--) {
            ret_statements[at] = ret_statements[at - 1];
        }
        ret_statements[at] = list->statement[i];
    }
    pthread_mutex_unlock(&list->lock);
    return n;
}

/* ---- log lines ---- */

static bool is_slow(struct slow_list *list, uint64_t elapsed_ns)
{
    return list->config->say != NULL && elapsed_ns / NS_PER_MS >= SLOW_MS;
}

static void log_slow(struct slow_list *list, const char *what, uint64_t elapsed_ns, uint64_t index)
{
    char line[LINE_BYTES];

    snprintf(line, sizeof line, "%s ms=%" PRIu64 " index=%" PRIu64, what, elapsed_ns / NS_PER_MS, index);
    list->config->say(list->config->say_ctx, line);
}

/* Adds statement I of COMMAND to the list, if the command has such an SQL statement. */
static void add_to_list(struct slow_list *list, const struct command *command, unsigned i, bool writes,
                        uint64_t elapsed_ns, uint64_t index)
{
    struct cursor at = command->statement;
    struct command_sql sql = {.parameters = 0};

    if (i >= command->statements) {
        return;
    }
    for (unsigned n = 0; n <= i; n++) {
        sql = command_statement(&at);
    }
    slow_list_add(list, (const char *)sql.sql.p, cursor_left(&sql.sql), writes, elapsed_ns / NS_PER_MS,
                  store_now_ns(list->config), index);
}

/* Logs and lists the slow statements of one result. Returns their number. */
static unsigned log_statements(struct slow_list *list, const char *what, uint64_t index,
                               const struct command *command, bool writes, struct cursor result)
{
    enum result_kind kind;
    struct result_sql item;
    struct error ignored;
    unsigned logged = 0, at = 0;

    if (result_decode(&result, &kind, &ignored, &ignored) != 0 || kind != RESULT_SQL) {
        return 0;
    }
    for (; result_next_item(&result, &item); at++) {
        if (is_slow(list, item.elapsed_ns)) {
            log_slow(list, what, item.elapsed_ns, index);
            add_to_list(list, command, at, writes, item.elapsed_ns, index);
            logged++;
        }
        result_skip_rows(&result, &item);
    }
    return logged;
}

void slow_record_write(struct slow_list *list, uint64_t elapsed_ns, uint64_t index, struct cursor entry,
                       struct cursor results)
{
    struct batch batch;
    struct error ignored;
    unsigned logged = 0;

    if (!is_slow(list, elapsed_ns) || batch_decode(entry.p, cursor_left(&entry), &batch, &ignored) != 0) {
        return;
    }
    while (!results.bad && cursor_left(&results) > 0) {
        struct cursor bytes = cursor_blob(&batch.command);
        struct command command = {.statements = 0};

        if (command_decode(bytes.p, cursor_left(&bytes), &command, &ignored) != 0) {
            command.statements = 0;
        }
        logged +=
            log_statements(list, "slow_statement kind=write", index, &command, true, cursor_blob(&results));
    }
    if (logged == 0) {
        log_slow(list, "slow_entry", elapsed_ns, index);
    }
}

void slow_record_read(struct slow_list *list, uint64_t elapsed_ns, uint64_t index,
                      const struct command *command, struct cursor result)
{
    if (is_slow(list, elapsed_ns) &&
        log_statements(list, "slow_statement kind=read", index, command, false, result) == 0) {
        log_slow(list, "slow_statement kind=read", elapsed_ns, index);
    }
}

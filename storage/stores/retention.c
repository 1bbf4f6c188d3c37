#include "storage/stores/retention.h"

#include <sqlite3.h>
#include <string.h>

#include "storage/command/batch.h"
#include "storage/command/command.h"

/* A number is taken to have the unit in which it is a time between the year 2001 and ten years from now. The
 * rule is accepted if at least one time has the rule's unit. */
#define UNIT_SQL                                                                                             \
    "SELECT assert(ifnull(max(unit = %.*Q), 1), 'invalid', 'the times in ' || %.*Q || ' have the unit ' || " \
    "min(unit) || ', such as ' || min(time) FILTER (WHERE unit NOTNULL) || ': give the rule that unit') "    \
    "FROM (SELECT time, CASE"                                                                                \
    " WHEN typeof(time) = 'text' THEN iif(time GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-*', 'iso', NULL)"       \
    " WHEN time BETWEEN 1e9 AND (now_ms() + ms('3650d')) / 1000 THEN 's'"                                    \
    " WHEN time BETWEEN 1e12 AND now_ms() + ms('3650d') THEN 'ms' END AS unit"                               \
    " FROM (SELECT t.\"%.*w\" AS time FROM main.\"%.*w\" AS t ORDER BY t._rowid_ LIMIT 1000)); "

#define TEXT_OF(value) (int)cursor_left(&(value).bytes), (const char *)(value).bytes.p

char *retention_trial(struct cursor parameters, uint8_t command_version)
{
    struct cursor ignored;
    struct value name = command_parameter(&parameters, &ignored);
    struct value source = command_parameter(&parameters, &ignored);
    struct value time = command_parameter(&parameters, &ignored);
    struct value unit = command_parameter(&parameters, &ignored);
    sqlite3_str *sql = sqlite3_str_new(NULL);

    if (command_version_has(command_version, ABILITY_CORRECTED_STORES) && time.type == VALUE_TEXT &&
        source.type == VALUE_TEXT) {
        sqlite3_str_appendf(sql, UNIT_SQL, TEXT_OF(unit), TEXT_OF(time), TEXT_OF(time), TEXT_OF(source));
    }
    sqlite3_str_appendf(sql, "CALL \"rule:%.*s.check\"; EXPLAIN CALL \"rule:%.*s.ready\"", TEXT_OF(name),
                        TEXT_OF(name));
    return sqlite3_str_finish(sql);
}

bool retention_has_procedure(const char *name, size_t n)
{
    return n >= strlen(RETENTION_PREFIX) && memcmp(name, RETENTION_PREFIX, strlen(RETENTION_PREFIX)) == 0;
}

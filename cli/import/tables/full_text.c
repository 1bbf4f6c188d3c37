#include "cli/import/tables/full_text.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "clients/c/memory.h"
#include "storage/statement/definition.h"

static bool is_of_type(const json_t *object, const char *type)
{
    return strcmp(results_text(object, OBJECT_TYPE), type) == 0;
}

/* True if the view NAME may read TABLE, also indirectly. SEEN flags visited views, which may form a cycle. */
static bool reads(const json_t *objects, const char *name, const char *table, bool *seen)
{
    const char *sql = NULL;

    for (size_t i = 0; sql == NULL && i < json_array_size(objects); i++) {
        const json_t *view = json_array_get(objects, i);

        if (!seen[i] && is_of_type(view, "view") && strcasecmp(results_text(view, OBJECT_NAME), name) == 0) {
            seen[i] = true;
            sql = results_text(view, OBJECT_SQL);
        }
    }
    bool found = sql != NULL && sql_text_has_name(sql_text_whole(sql), table);
    for (size_t i = 0; sql != NULL && !found && i < json_array_size(objects); i++) {
        const json_t *view = json_array_get(objects, i);
        const char *other = results_text(view, OBJECT_NAME);

        found = !seen[i] && is_of_type(view, "view") && sql_text_has_name(sql_text_whole(sql), other) &&
                reads(objects, other, table, seen);
    }
    return found;
}

bool full_text_indexes(const json_t *objects, const json_t *object, const char *table)
{
    const char *sql = results_text(object, OBJECT_SQL);
    char *content = memory_or_end(strdup(sql));
    bool *seen = memory_or_end(calloc(json_array_size(objects), sizeof *seen));
    bool found = definition_content(sql, content) == CONTENT_EXTERNAL &&
                 (strcasecmp(content, table) == 0 || reads(objects, content, table, seen));

    free(seen);
    free(content);
    return found;
}

bool full_text_is_fed_by(const json_t *objects, const json_t *object, const char *table)
{
    bool is_full_text = definition_is_full_text(results_text(object, OBJECT_SQL));

    for (size_t i = 0; is_full_text && i < json_array_size(objects); i++) {
        const json_t *trigger = json_array_get(objects, i);

        if (is_of_type(trigger, "trigger") && strcasecmp(results_text(trigger, OBJECT_TABLE), table) == 0 &&
            sql_text_has_name(sql_text_whole(results_text(trigger, OBJECT_SQL)),
                              results_text(object, OBJECT_NAME))) {
            return true;
        }
    }
    return false;
}

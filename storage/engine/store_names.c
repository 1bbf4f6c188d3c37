#include "storage/engine/store_names.h"

#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "storage/command/token.h"
#include "storage/sqlite/statement.h"
#include "storage/stores/stores.h"

/* A view, a virtual table, or a table with triggers. */
struct store_name {
    char *name;
    bool by_trigger; /* true if only a statement that writes reaches USE */
    struct store_use use;
};

void store_use_init(struct store_use *use)
{
    *use = (struct store_use){.stores = false};
    touched_init_tables(&use->tables);
}

void store_use_add(struct store_use *use, const struct store_use *more)
{
    use->stores = use->stores || more->stores;
    use->schema = use->schema || more->schema;
    use->header = use->header || more->header;
    touched_add_tables(&use->tables, &more->tables);
}

static bool is_same(const struct store_use *a, const struct store_use *b)
{
    return a->stores == b->stores && a->schema == b->schema && a->header == b->header &&
           a->tables.any == b->tables.any && a->tables.count == b->tables.count;
}

/* A table that does not exist counts too: its store may be created at any time. */
static bool is_of_store(const struct store_names *names, const char *table)
{
    return stores_has_name(table) &&
           !(names->base_covers_namesakes && digest_is_namesake(names->digest, table));
}

/* Adds WORD to USE if it names a table of the stores, the schema or a header field. All such names have an
 * underscore. */
static void add_own_name(const struct store_names *names, const struct token *word, struct store_use *use)
{
    char name[STORES_NAME_MAX];

    if (word->n >= sizeof name || memchr(word->p, '_', word->n) == NULL) {
        return;
    }
    for (size_t i = 0; i < word->n; i++) {
        name[i] = (char)(word->p[i] >= 'A' && word->p[i] <= 'Z' ? word->p[i] - 'A' + 'a' : word->p[i]);
    }
    name[word->n] = '\0';
    if (is_of_store(names, name)) {
        use->stores = true;
        use->tables.any = use->tables.any || strcmp(name, "quorate_state") == 0; /* each entry changes it */
        touched_add_table(&use->tables, name);
    }
    if (strcmp(name, "quorate_kv") == 0) { /* own_tables.h hides the keys that have expired */
        touched_add_table(&use->tables, "quorate_kv_expiry");
    }
    use->header = use->header || token_is_one_of(word, "user_version application_id pragma_user_version "
                                                       "pragma_application_id");
    use->schema = use->schema || token_is_one_of(word, "sqlite_master sqlite_schema sqlite_stat1 table_list "
                                                       "pragma_table_list");
}

struct store_use store_names_find(const struct store_names *names, struct cursor sql, bool writes)
{
    const char *at = (const char *)sql.p;
    struct store_use use;
    struct token t;

    store_use_init(&use);
    while (token_next(&at, (const char *)sql.end, &t)) {
        if (t.kind == TOKEN_OTHER) {
            continue;
        }
        const struct token word = token_unquoted(t);
        add_own_name(names, &word, &use);
        for (const struct store_name *n = names->name; n != NULL && n < names->name + names->count; n++) {
            if ((writes || !n->by_trigger) && token_is(&word, n->name)) {
                store_use_add(&use, &n->use);
            }
        }
    }
    return use;
}

void store_names_close(struct store_names *names)
{
    for (size_t i = 0; i < names->count; i++) {
        free(names->name[i].name);
    }
    free(names->name);
    *names = (struct store_names){.known = false};
}

/* Returns NULL if there is no memory. */
static struct store_name *find_or_add(struct store_names *names, const char *name, bool by_trigger)
{
    for (size_t i = 0; i < names->count; i++) {
        if (names->name[i].by_trigger == by_trigger && strcmp(names->name[i].name, name) == 0) {
            return &names->name[i];
        }
    }
    struct store_name added = {.name = strdup(name), .by_trigger = by_trigger};
    if (added.name == NULL || !array_grow(&names->name, names->count, &names->cap, sizeof added)) {
        free(added.name);
        return NULL;
    }
    store_use_init(&added.use);
    names->name[names->count] = added;
    return &names->name[names->count++];
}

/* Makes one pass over the OBJECTS of the schema. Sets *RET_GREW if the use of some name has grown. */
static int add_objects(struct store_names *names, sqlite3_stmt *objects, bool *ret_grew, struct error *e)
{
    int rv = 0;

    while (statement_next(objects, "reading the schema", &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(objects, 0);
        bool by_trigger = sqlite3_column_int(objects, 1) != 0;

        if (name != NULL && by_trigger && is_of_store(names, name)) {
            continue;
        }
        const struct store_use use = store_names_find(names, statement_bytes(objects, 2), by_trigger);
        if (!use.stores && !use.schema && !use.header) {
            continue;
        }
        struct store_name *n = name != NULL ? find_or_add(names, name, by_trigger) : NULL;
        if (n == NULL) {
            return error_set(e, Q_NOMEM, "out of memory for the names of the schema");
        }
        const struct store_use before = n->use;
        store_use_add(&n->use, &use);
        *ret_grew = *ret_grew || !is_same(&before, &n->use);
    }
    return rv;
}

int store_names_update(struct store_names *names, sqlite3 *db, const struct digest *digest,
                       bool base_covers_namesakes, struct error *e)
{
    uint64_t schema = digest_schema_sum(digest);
    sqlite3_stmt *objects = NULL;

    if (names->known && names->schema == schema && names->base_covers_namesakes == base_covers_namesakes) {
        return 0;
    }
    store_names_close(names);
    names->digest = digest;
    names->base_covers_namesakes = base_covers_namesakes;
    int rv = statement_new(
        db, "SELECT tbl_name, type = 'trigger', sql FROM main.sqlite_schema WHERE ifnull(rootpage, 0) = 0",
        &objects, e);
    for (bool grew = true; rv == 0 && grew; sqlite3_reset(objects)) {
        grew = false;
        rv = add_objects(names, objects, &grew, e);
    }
    sqlite3_finalize(objects);
    names->known = rv == 0;
    names->schema = schema;
    return rv;
}

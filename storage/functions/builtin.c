#include "storage/functions/builtin.h"

#include <pthread.h>
#include <string.h>

#include "storage/sqlite/dispatch.h"

enum {
    OLDEST_KNOWN = 3040000,
    NEWEST_KNOWN = 3040999,
    FLAG_BUILTIN = 0x00800000,
};

/* How SQLite's struct sqlite3_context begins. */
struct known_context {
    sqlite3_value *result;
    void *function, *aggregate, *program;
    int instruction;
    int error; /* -1 is none: the function has cached something */
};

/* How an instruction begins. */
struct known_instruction {
    uint8_t code;
    int8_t operand_type;
    uint16_t in_definition; /* of a call: P5 */
};

/* Debian's library exports these; other builds do not. */
static const struct known_function *(*find_function)(sqlite3 *, const char *, int, uint8_t, uint8_t);
static const struct known_instruction *(*get_instruction)(void *, int);
static pthread_once_t looked_up = PTHREAD_ONCE_INIT;

static void look_up(const char *name, void *ret_function)
{
    void *found = dispatch_find(name);

    memcpy(ret_function, (const void *)&found, sizeof found);
}

/* At most one SQLite of the process has a known version. */
static void look_up_all(void)
{
    look_up("sqlite3FindFunction", (void *)&find_function);
    look_up("sqlite3VdbeGetOp", (void *)&get_instruction);
}

static const struct known_context *known(sqlite3_context *context)
{
    return (const struct known_context *)(void *)context;
}

const struct known_function *builtin_find(sqlite3 *db, const char *name, int arguments)
{
    if (sqlite3_libversion_number() < OLDEST_KNOWN || sqlite3_libversion_number() > NEWEST_KNOWN) {
        return NULL;
    }
    pthread_once(&looked_up, look_up_all);
    if (find_function == NULL || get_instruction == NULL) {
        return NULL;
    }
    const struct known_function *f = find_function(db, name, arguments, SQLITE_UTF8, 0);
    return f != NULL && (f->flags & FLAG_BUILTIN) != 0 ? f : NULL;
}

sqlite3_value *builtin_call(const struct known_function *f, sqlite3_context *context, int n,
                            sqlite3_value **arguments)
{
    sqlite3_result_null(context);
    f->call(context, n, arguments);
    return known(context)->error <= 0 ? known(context)->result : NULL;
}

bool builtin_is_in_definition(sqlite3_context *context)
{
    const struct known_context *c = known(context);

    return c->program == NULL || get_instruction(c->program, c->instruction)->in_definition != 0;
}

sqlite3_value *builtin_new_text(sqlite3_context *context, const char *text)
{
    sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
    if (known(context)->error > 0) {
        return NULL;
    }
    sqlite3_value *value = sqlite3_value_dup(known(context)->result);
    if (value == NULL) {
        sqlite3_result_error_nomem(context);
    }
    return value;
}

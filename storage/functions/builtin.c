#include "storage/functions/builtin.h"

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

/* Debian's library exports these; the amalgamation does not. */
extern const struct known_function *sqlite3FindFunction(sqlite3 *, const char *, int, uint8_t, uint8_t)
    __attribute__((weak));
extern const struct known_instruction *sqlite3VdbeGetOp(void *, int) __attribute__((weak));

static const struct known_context *known(sqlite3_context *context)
{
    return (const struct known_context *)(void *)context;
}

const struct known_function *builtin_find(sqlite3 *db, const char *name, int arguments)
{
    int version = sqlite3_libversion_number();

    if (version < OLDEST_KNOWN || version > NEWEST_KNOWN || sqlite3FindFunction == NULL ||
        sqlite3VdbeGetOp == NULL) {
        return NULL;
    }
    const struct known_function *f = sqlite3FindFunction(db, name, arguments, SQLITE_UTF8, 0);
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

    return c->program == NULL || sqlite3VdbeGetOp(c->program, c->instruction)->in_definition != 0;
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

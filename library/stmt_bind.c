/* The functions of quorate.h that bind values to the parameters of a statement. */
#include <stdlib.h>

#include "library/stmt.h"
#include "storage/functions/determinism.h"

static int check_index(struct quorate_stmt *s, int index)
{
    if (s == NULL) {
        return QUORATE_DB_MISUSE;
    }
    if (!stmt_is_reset(s)) {
        return db_refuse(quorate_db_handle(s), QUORATE_DB_MISUSE,
                         "the statement has run: call quorate_reset() before a value is bound");
    }
    if (index < 1 || index > quorate_bind_parameter_count(s)) {
        return db_refuse(quorate_db_handle(s), QUORATE_DB_RANGE,
                         "invalid parameter %d: the statement has %d, which count from 1", index,
                         quorate_bind_parameter_count(s));
    }
    return db_succeed(quorate_db_handle(s));
}

static int bind_value(struct quorate_stmt *s, int index, struct value value)
{
    TRY(check_index(s, index));
    bindings_set(stmt_bindings(s), (uint32_t)index - 1, &value, NULL);
    return 0;
}

int quorate_bind_null(struct quorate_stmt *s, int index)
{
    return bind_value(s, index, (struct value){.type = VALUE_NULL});
}

int quorate_bind_int(struct quorate_stmt *s, int index, int value)
{
    return quorate_bind_int64(s, index, value);
}

int quorate_bind_int64(struct quorate_stmt *s, int index, long long value)
{
    return bind_value(s, index, (struct value){.type = VALUE_INTEGER, .integer = value});
}

int quorate_bind_double(struct quorate_stmt *s, int index, double value)
{
    return bind_value(s, index, (struct value){.type = VALUE_REAL, .real = value});
}

static int check_length(struct quorate_stmt *s, int index, int64_t len)
{
    if (len < 0) {
        return db_refuse(quorate_db_handle(s), QUORATE_DB_MISUSE, "parameter %d has a negative length",
                         index);
    }
    if (len >= DETERMINISM_LENGTH_MAX) {
        return db_refuse(quorate_db_handle(s), QUORATE_DB_TOOBIG,
                         "parameter %d has %lld bytes: a row cannot be larger than %d bytes", index,
                         (long long)len, DETERMINISM_LENGTH_MAX);
    }
    return 0;
}

static int bind_copy(struct quorate_stmt *s, int index, struct value value)
{
    size_t n = cursor_left(&value.bytes);
    void *copy = malloc(n + 1);

    if (copy == NULL) {
        bindings_set(stmt_bindings(s), (uint32_t)index - 1, &(struct value){.type = VALUE_NULL}, NULL);
        return db_fail(quorate_db_handle(s), ERROR_OF(Q_NOMEM, "out of memory for a parameter"));
    }
    value.bytes = cursor_of(memcpy(copy, value.bytes.p, n), n);
    bindings_set(stmt_bindings(s), (uint32_t)index - 1, &value, free);
    return 0;
}

static int bind_bytes(struct quorate_stmt *s, int index, enum value_type type, const void *bytes, int64_t len,
                      void (*release)(void *))
{
    const bool copies = release == QUORATE_TRANSIENT; /* NOLINT(performance-no-int-to-ptr) */

    if (bytes == NULL) {
        return quorate_bind_null(s, index);
    }
    int rv = check_index(s, index);

    if (rv == 0) {
        rv = check_length(s, index, len);
        if (rv != 0) { /* as in SQLite, the value of an earlier run does not stay */
            bindings_set(stmt_bindings(s), (uint32_t)index - 1, &(struct value){.type = VALUE_NULL}, NULL);
        }
    }
    if (rv != 0) {
        if (!copies && release != NULL) {
            release((void *)(uintptr_t)bytes); /* NOLINT(performance-no-int-to-ptr) */
        }
        return rv;
    }
    const struct value value = {.type = type, .bytes = cursor_of(bytes, (size_t)len)};
    if (copies) {
        return bind_copy(s, index, value);
    }
    bindings_set(stmt_bindings(s), (uint32_t)index - 1, &value, release);
    return 0;
}

int quorate_bind_text(struct quorate_stmt *s, int index, const char *text, int len, void (*release)(void *))
{
    return bind_bytes(s, index, VALUE_TEXT, text, len < 0 && text != NULL ? (int64_t)strlen(text) : len,
                      release);
}

int quorate_bind_blob(struct quorate_stmt *s, int index, const void *bytes, int len, void (*release)(void *))
{
    return bind_bytes(s, index, VALUE_BLOB, bytes, len, release);
}

int quorate_clear_bindings(struct quorate_stmt *s)
{
    if (s == NULL) {
        return QUORATE_DB_MISUSE;
    }
    bindings_clear(stmt_bindings(s));
    return QUORATE_DB_OK;
}

int quorate_bind_parameter_count(struct quorate_stmt *s)
{
    return s != NULL ? (int)stmt_bindings(s)->count : 0;
}

const char *quorate_bind_parameter_name(struct quorate_stmt *s, int index)
{
    return index >= 1 && index <= quorate_bind_parameter_count(s) ? stmt_bindings(s)->binding[index - 1].name
                                                                  : NULL;
}

int quorate_bind_parameter_index(struct quorate_stmt *s, const char *name)
{
    for (int index = 1; name != NULL && index <= quorate_bind_parameter_count(s); index++) {
        const char *has = quorate_bind_parameter_name(s, index);

        if (has != NULL && strcmp(has, name) == 0) {
            return index;
        }
    }
    return 0;
}

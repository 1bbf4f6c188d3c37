#include "stores/blob_calls.h"

#include <openssl/evp.h>
#include <sodium.h>
#include <stdio.h>

#include "base/utf8.h"
#include "stores/call_sql.h"

void blob_calls_put_add(struct buf *command, uint64_t content, uint64_t piece, struct cursor data)
{
    const struct value values[] = {
        call_sql_number(content), call_sql_number(piece), {.type = VALUE_BLOB, .bytes = data}};

    call_sql_put(command, COMMAND_SQL_EXECUTE, "CALL blob.add", values, 3);
}

void blob_calls_put_name(struct buf *command, const char *name, const struct blob_content *content,
                         const char *type, const char *match)
{
    const struct value values[] = {
        call_sql_text(name),
        call_sql_number(content->number),
        call_sql_number(content->bytes),
        call_sql_text(content->sha256),
        call_sql_text(type),
        call_sql_text(match),
    };

    call_sql_put(command, COMMAND_SQL_EXECUTE, "CALL blob.put", values, 6);
}

void blob_calls_put_get(struct buf *command, const char *name)
{
    const struct value value = call_sql_text(name);

    call_sql_put(command, COMMAND_SQL_QUERY, "CALL blob.get", &value, 1);
}

void blob_calls_put_read(struct buf *command, uint64_t content, uint64_t at)
{
    const struct value values[] = {call_sql_number(content), call_sql_number(at / BLOB_PIECE_BYTES)};

    call_sql_put(command, COMMAND_SQL_QUERY, "CALL blob.read", values, 2);
}

int blob_calls_open(const uint8_t *result, size_t n, struct cursor *ret_rows, struct error *e)
{
    struct result_sql item;
    int rv = call_sql_open(result, n, &item, ret_rows, e);

    if (item.item != RESULT_STATEMENT_ERROR) {
        return rv;
    }
    rv = call_sql_explain(e);
    if (e->reason == REASON_GONE) {
        e->code = Q_CONFLICT;
        return Q_CONFLICT;
    }
    return rv;
}

void blob_calls_copy_text(char *to, size_t size, const struct value *v)
{
    bool is_valid = v->type == VALUE_TEXT && cursor_left(&v->bytes) < size &&
                    utf8_is_plain((const char *)v->bytes.p, cursor_left(&v->bytes), true);

    snprintf(to, size, "%.*s", is_valid ? (int)cursor_left(&v->bytes) : 0,
             is_valid ? (const char *)v->bytes.p : "");
}

bool blob_calls_next_content(struct cursor *rows, struct blob_content *ret_content,
                             char ret_type[BLOB_TYPE_MAX + 1])
{
    if (!result_next_row(rows)) {
        return false;
    }
    struct value content = value_get(rows), size = value_get(rows), sha256 = value_get(rows),
                 type = value_get(rows);

    ret_content->number = (uint64_t)content.integer;
    ret_content->bytes = (uint64_t)size.integer;
    blob_calls_copy_text(ret_content->sha256, sizeof ret_content->sha256, &sha256);
    blob_calls_copy_text(ret_type, BLOB_TYPE_MAX + 1, &type);
    return true;
}

static bool has_hash(const struct cursor *data, const struct cursor *hash)
{
    unsigned char made[EVP_MAX_MD_SIZE];
    char digits[2 * EVP_MAX_MD_SIZE + 1] = "";
    unsigned n = 0;

    if (EVP_Digest(data->p, cursor_left(data), made, &n, EVP_sha256(), NULL) != 1) {
        return false;
    }
    sodium_bin2hex(digits, sizeof digits, made, n);
    return cursor_left(hash) == BLOB_HASH_DIGITS && memcmp(hash->p, digits, BLOB_HASH_DIGITS) == 0;
}

int blob_calls_read_piece(const uint8_t *result, size_t n, uint64_t at, struct cursor *ret_data,
                          struct error *e)
{
    struct cursor rows;
    TRY(blob_calls_open(result, n, &rows, e));
    if (!result_next_row(&rows)) {
        return error_set(e, Q_NOT_FOUND, "the piece is not there");
    }
    struct value hash = value_get(&rows), data = value_get(&rows);
    size_t skipped = at % BLOB_PIECE_BYTES, size = cursor_left(&data.bytes);
    if (rows.bad || size <= skipped || !has_hash(&data.bytes, &hash.bytes)) {
        return error_set(e, Q_CORRUPT, "the piece is damaged");
    }
    *ret_data = cursor_of(data.bytes.p + skipped, size - skipped);
    return 0;
}

int blob_calls_end_hash(EVP_MD_CTX *hash, struct blob_content *content, struct error *e)
{
    unsigned char made[EVP_MAX_MD_SIZE];
    unsigned n = 0;

    if (EVP_DigestFinal_ex(hash, made, &n) != 1 || 2 * n != BLOB_HASH_DIGITS) {
        return error_set(e, Q_NOMEM, "the SHA-256 of the blob cannot be computed");
    }
    sodium_bin2hex(content->sha256, sizeof content->sha256, made, n);
    return 0;
}

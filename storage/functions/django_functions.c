/* The functions on text and numbers, and the aggregates, that Django's SQLite back end registers in its own
 * process and SQLite lacks. Numbers are computed as in math_functions.c. */
#include "storage/functions/functions.h"

#include <assert.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "base/hex.h"
/* The calls that need no provider: a machine's policy may forbid MD5 and SHA-1 to the others. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/md5.h>
#include <openssl/sha.h>
#include <string.h>

#include "base/buf.h"
#include "base/object.h"
#include "base/rng.h"
#include "storage/functions/call_functions.h"
#include "storage/sqlite/sql_error.h"

/* ---- text ---- */

struct text {
    const char *p;
    size_t n;
};

/* Also of a blob, which stays one. */
static struct text text_of(sqlite3_value *value)
{
    const char *p = sqlite3_value_blob(value);

    return (struct text){p != NULL ? p : "", p != NULL ? (size_t)sqlite3_value_bytes(value) : 0};
}

static bool continues(struct text t, size_t i)
{
    return i > 0 && i < t.n && (t.p[i] & 0xc0) == 0x80;
}

static int64_t count_characters(struct text t)
{
    int64_t count = 0;

    for (size_t i = 0; i < t.n; i++) {
        count += !continues(t, i);
    }
    return count;
}

/* The first COUNT characters. */
static struct text first_characters(struct text t, int64_t count)
{
    size_t n = 0;

    for (; n < t.n && (count > 0 || continues(t, n)); n++) {
        count -= !continues(t, n);
    }
    return (struct text){t.p, n};
}

/* A count that is too large for any result becomes one that is just too large. False: the result is an error.
 */
static bool read_count(sqlite3_context *context, sqlite3_value *value, int64_t *ret_count)
{
    int64_t count = sqlite3_value_int64(value);

    *ret_count = count < INT32_MAX ? count : INT32_MAX;
    return sqlite3_value_type(value) == SQLITE_INTEGER ||
           function_fail(context, "the length or count must be an integer");
}

static void put_repeated(struct buf *b, struct text t, int64_t count)
{
    size_t n = count > 0 ? t.n * (size_t)count : 0;
    uint8_t *to = n > 0 ? buf_reserve(b, n) : NULL;

    for (size_t i = 0; to != NULL && i < n; i += t.n) {
        memcpy(to + i, t.p, t.n);
        b->len += t.n;
    }
}

static void sql_repeat(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    struct buf result = function_result(context);
    int type = sqlite3_value_type(arguments[0]);
    int64_t count;

    if (!function_has_null(n, arguments) && read_count(context, arguments[1], &count)) {
        put_repeated(&result, text_of(arguments[0]), count);
        function_answer(context, &result, 0, type);
        buf_close(&result);
    }
}

/* lpad(TEXT, LENGTH, FILL), rpad(). A negative length takes characters off the end. */
static void sql_pad(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    const char *side = sqlite3_user_data(context);
    struct buf result = function_result(context);
    int64_t length;

    if (function_has_null(n, arguments) || !read_count(context, arguments[1], &length)) {
        return;
    }
    struct text text = text_of(arguments[0]), fill = text_of(arguments[2]);
    int64_t has = count_characters(text), fill_has = count_characters(fill);

    text = first_characters(text, length < 0 ? has + length : length);
    buf_put_bytes(&result, text.p, *side == 'r' ? text.n : 0);
    if (length > has && fill_has > 0) {
        put_repeated(&result, fill, (length - has) / fill_has);
        put_repeated(&result, first_characters(fill, (length - has) % fill_has), 1);
    }
    buf_put_bytes(&result, text.p, *side == 'l' ? text.n : 0);
    function_answer(context, &result, 0, SQLITE_TEXT);
    buf_close(&result);
}

/* Of a blob, its bytes. */
static void sql_reverse(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    struct buf result = function_result(context);
    int type = sqlite3_value_type(arguments[0]);
    struct text text = text_of(arguments[0]);

    if (function_has_null(n, arguments)) {
        return;
    }
    for (size_t i = text.n, end = text.n; i-- > 0;) {
        if (type == SQLITE_BLOB || !continues(text, i)) {
            buf_put_bytes(&result, text.p + i, end - i);
            end = i;
        }
    }
    function_answer(context, &result, 0, type);
    buf_close(&result);
}

/* md5(), sha1() and so on. The data is the length of the hash. */
static void sql_hash(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    const size_t *bytes = sqlite3_user_data(context);
    struct text t = text_of(arguments[0]);
    uint8_t hash[SHA512_DIGEST_LENGTH];
    char hex[2 * sizeof hash + 1];
    int good = 0;
    union {
        MD5_CTX md5;
        SHA_CTX sha1;
        SHA256_CTX sha256;
        SHA512_CTX sha512;
    } s;

    if (function_has_null(n, arguments)) {
        return;
    }
#define HASH(name, state) (name##_Init(state) && name##_Update(state, t.p, t.n) && name##_Final(hash, state))
    switch (*bytes) {
    case MD5_DIGEST_LENGTH: good = HASH(MD5, &s.md5); break;
    case SHA_DIGEST_LENGTH: good = HASH(SHA1, &s.sha1); break;
    case SHA224_DIGEST_LENGTH: good = HASH(SHA224, &s.sha256); break;
    case SHA256_DIGEST_LENGTH: good = HASH(SHA256, &s.sha256); break;
    case SHA384_DIGEST_LENGTH: good = HASH(SHA384, &s.sha512); break;
    default: good = HASH(SHA512, &s.sha512); break;
    }
    assert(good);
    hex_text(hash, *bytes, hex);
    sqlite3_result_text64(context, hex, 2 * *bytes, SQLITE_TRANSIENT, SQLITE_UTF8);
}

/* ---- numbers ---- */

static void sql_bitxor(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    if (sqlite3_value_type(arguments[0]) == SQLITE_INTEGER &&
        sqlite3_value_type(arguments[1]) == SQLITE_INTEGER) {
        sqlite3_result_int64(context, sqlite3_value_int64(arguments[0]) ^ sqlite3_value_int64(arguments[1]));
    } else if (!function_has_null(n, arguments)) {
        function_fail(context, "bitxor() takes only integers");
    }
}

static void sql_cot(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    if (sqlite3_value_numeric_type(arguments[0]) <= SQLITE_FLOAT && sqlite3_value_double(arguments[0]) != 0) {
        sqlite3_result_double(context, 1 / (double)tanl(sqlite3_value_double(arguments[0])));
    } else if (!function_has_null(n, arguments)) {
        function_fail(context, "cot() takes only numbers other than 0");
    }
}

/* RNG is NULL on a reader. */
static uint64_t draw(struct rng *rng)
{
    uint64_t drawn;

    if (rng != NULL) {
        drawn = rng_next(rng);
    } else {
        sqlite3_randomness(sizeof drawn, &drawn);
    }
    return drawn;
}

/* At least 0, and less than 1. */
static void sql_rand(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    sqlite3_result_double(context, (double)(draw(sqlite3_user_data(context)) >> 11) * 0x1p-53);
}

/* ---- UUIDs (RFC 9562) ---- */

/* Overwrites the bits of the version and the variant. Django stores 32 digits without hyphens. */
static void answer_uuid(sqlite3_context *context, uint64_t version, uint64_t high, uint64_t low)
{
    char text[33];

    snprintf(text, sizeof text, "%016" PRIx64 "%016" PRIx64, (high & ~UINT64_C(0xf000)) | version << 12,
             (low & UINT64_MAX >> 2) | UINT64_C(1) << 63);
    sqlite3_result_text64(context, text, sizeof text - 1, SQLITE_TRANSIENT, SQLITE_UTF8);
}

static void sql_uuidv4(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    const struct uuid_source *source = sqlite3_user_data(context);
    struct rng *rng = source != nullptr ? source->rng : nullptr;
    uint64_t high = draw(rng); /* not as an argument, whose order the compiler chooses */

    answer_uuid(context, 4, high, draw(rng));
}

/* 48 bits of time, a counter of 42 bits that begins at a random number, and 32 random bits. The clock stands
 * still during a command, so the counter orders the UUIDs of its rows. */
static void sql_uuidv7(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    struct uuid_source unordered = {}, *source = sqlite3_user_data(context);
    uint64_t now_ms = (uint64_t)call_functions_now_ms(sqlite3_context_db_handle(context));

    source = source != nullptr ? source : &unordered;
    source->counter = 1 + (source->counter != 0 ? source->counter : draw(source->rng) >> 23);
    answer_uuid(context, 7, now_ms << 16 | source->counter >> 30,
                source->counter << 32 | draw(source->rng) >> 32);
}

/* ---- aggregates ---- */

struct spread_kind {
    bool of_sample, is_root;
};

/* The sums are of the distances to the first value, which keeps them small. SQLite aligns this memory for no
 * long double: it is copied. */
struct spread {
    long double count, first, sum, squares;
};

static void spread_row(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    int type = sqlite3_value_numeric_type(arguments[0]);
    struct spread s;

    if (type == SQLITE_TEXT || type == SQLITE_BLOB) {
        function_fail(context, "a variance or standard deviation takes only numbers");
        return;
    }
    void *kept = type != SQLITE_NULL ? sqlite3_aggregate_context(context, sizeof s) : NULL;
    if (kept == NULL) {
        return;
    }
    long double x = type == SQLITE_INTEGER ? (long double)sqlite3_value_int64(arguments[0])
                                           : (long double)sqlite3_value_double(arguments[0]);
    memcpy(&s, kept, sizeof s);
    s.first = s.count++ == 0 ? x : s.first;
    s.sum += x - s.first;
    s.squares += (x - s.first) * (x - s.first);
    memcpy(kept, &s, sizeof s);
}

static void spread_end(sqlite3_context *context)
{
    const struct spread_kind *kind = sqlite3_user_data(context);
    const void *kept = sqlite3_aggregate_context(context, 0);
    struct spread s = {0};

    if (kept != NULL) {
        memcpy(&s, kept, sizeof s);
    }
    if (s.count > kind->of_sample) {
        long double variance =
            (s.count * s.squares - s.sum * s.sum) / (s.count * (s.count - kind->of_sample));
        sqlite3_result_double(context, (double)(kind->is_root ? sqrtl(variance) : variance));
    }
}

static void any_value_row(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    sqlite3_value **first = sqlite3_aggregate_context(context, sizeof(sqlite3_value *));

    if (first != NULL && *first == NULL && (*first = sqlite3_value_dup(arguments[0])) == NULL) {
        sqlite3_result_error_nomem(context);
    }
}

static void any_value_end(sqlite3_context *context)
{
    sqlite3_value **first = sqlite3_aggregate_context(context, 0);

    if (first != NULL && *first != NULL) {
        sqlite3_result_value(context, *first);
        sqlite3_value_free(*first);
    }
}

/* bit_and(), bit_or() and bit_xor(). The data is the operator. NULL is skipped. */
static void bits_row(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    const char *operator = sqlite3_user_data(context);
    bool is_first = sqlite3_aggregate_context(context, 0) == nullptr;
    int64_t x = sqlite3_value_int64(arguments[0]), *bits;

    if (function_has_null(n, arguments)) {
        return;
    }
    if (sqlite3_value_type(arguments[0]) != SQLITE_INTEGER) {
        function_fail(context, "bit_and(), bit_or() and bit_xor() take only integers");
    } else if ((bits = sqlite3_aggregate_context(context, sizeof *bits)) == nullptr) {
        sqlite3_result_error_nomem(context);
    } else if (*operator == '&') {
        *bits = is_first ? x : *bits & x;
    } else {
        *bits = *operator == '|' ? *bits | x : *bits ^ x;
    }
}

static void bits_end(sqlite3_context *context)
{
    const int64_t *bits = sqlite3_aggregate_context(context, 0);

    if (bits != nullptr) {
        sqlite3_result_int64(context, *bits);
    }
}

static int add_aggregates(sqlite3 *db, struct error *e)
{
    static const struct {
        const char *name;
        void (*row)(sqlite3_context *, int, sqlite3_value **);
        void (*end)(sqlite3_context *);
        struct spread_kind kind;
    } aggregates[] = {
        {"any_value", any_value_row, any_value_end, {false, false}},
        {"stddev_pop", spread_row, spread_end, {false, true}},
        {"stddev_samp", spread_row, spread_end, {true, true}},
        {"var_pop", spread_row, spread_end, {false, false}},
        {"var_samp", spread_row, spread_end, {true, false}},
    };
    int rc = SQLITE_OK;

    for (size_t i = 0; rc == SQLITE_OK && i < sizeof aggregates / sizeof aggregates[0]; i++) {
        rc = sqlite3_create_function(db, aggregates[i].name, 1, FUNCTION_PURE, (void *)&aggregates[i].kind,
                                     NULL, aggregates[i].row, aggregates[i].end);
    }
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "adding a function", e);
}

int django_functions_attach(sqlite3 *db, struct rng *rng, struct error *e)
{
    static const size_t bytes[] = {MD5_DIGEST_LENGTH,    SHA_DIGEST_LENGTH,    SHA224_DIGEST_LENGTH,
                                   SHA256_DIGEST_LENGTH, SHA384_DIGEST_LENGTH, SHA512_DIGEST_LENGTH};
    static const struct sql_function pure[] = {
        {"bitxor", 2, sql_bitxor, NULL, 0},    {"cot", 1, sql_cot, NULL, 0},
        {"lpad", 3, sql_pad, "l", 0},          {"rpad", 3, sql_pad, "r", 0},
        {"repeat", 2, sql_repeat, NULL, 0},    {"reverse", 1, sql_reverse, NULL, 0},
        {"md5", 1, sql_hash, &bytes[0], 0},    {"sha1", 1, sql_hash, &bytes[1], 0},
        {"sha224", 1, sql_hash, &bytes[2], 0}, {"sha256", 1, sql_hash, &bytes[3], 0},
        {"sha384", 1, sql_hash, &bytes[4], 0}, {"sha512", 1, sql_hash, &bytes[5], 0},
    };
    const struct sql_function drawn = {"rand", 0, sql_rand, rng, 0};

    TRY(function_list_add(db, pure, sizeof pure / sizeof pure[0], FUNCTION_PURE, e));
    TRY(function_list_add(db, &drawn, 1, SQLITE_UTF8 | SQLITE_INNOCUOUS, e));
    return add_aggregates(db, e);
}

int django_functions_set_later(sqlite3 *db, bool exist, struct uuid_source *source, struct error *e)
{
    static const char *const aggregates[][2] = {{"bit_and", "&"}, {"bit_or", "|"}, {"bit_xor", "^"}};
    const struct sql_function drawn[] = {{"uuidv4", 0, exist ? sql_uuidv4 : nullptr, source, 0},
                                         {"uuidv7", 0, exist ? sql_uuidv7 : nullptr, source, 0}};
    int rc = SQLITE_OK;

    TRY(function_list_add(db, drawn, sizeof drawn / sizeof drawn[0], SQLITE_UTF8 | SQLITE_INNOCUOUS, e));
    for (size_t i = 0; rc == SQLITE_OK && i < sizeof aggregates / sizeof aggregates[0]; i++) {
        rc = sqlite3_create_function(db, aggregates[i][0], 1, FUNCTION_PURE, (void *)aggregates[i][1],
                                     nullptr, exist ? bits_row : nullptr, exist ? bits_end : nullptr);
    }
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "adding a function", e);
}

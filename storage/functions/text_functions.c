/* SQLite's functions on text that take the product of their arguments' lengths, made anew: they answer the
 * same, in a time that grows with the length. One call on a value of the largest size takes about a second at
 * most, and calls cannot be interrupted. */
#include "storage/functions/functions.h"

#include <stdint.h>
#include <string.h>
#include <xxhash.h>

#include "base/object.h"

/* False: more than a value may have, and the result is an error. */
static bool check_size(sqlite3_context *context, size_t bytes)
{
    if (bytes <= (size_t)sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)) {
        return true;
    }
    sqlite3_result_error_toobig(context);
    return false;
}

/* Memory for BYTES, at least one; NULL: the result is an error. */
static void *allocate(sqlite3_context *context, size_t bytes)
{
    void *p = sqlite3_malloc64(bytes);

    if (p == NULL) {
        sqlite3_result_error_nomem(context);
    }
    return p;
}

/* ---- upper, lower ---- */

static void change_case(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    const char *from = sqlite3_user_data(context); /* "a" or "A" */
    const char *text = (const char *)sqlite3_value_text(arguments[0]);
    int bytes = sqlite3_value_bytes(arguments[0]);

    /* SQLite counts the NUL behind some results and not behind others. */
    char *changed =
        text != NULL && check_size(context, (size_t)bytes + 1) ? allocate(context, (size_t)bytes + 1) : NULL;
    if (changed == NULL) {
        return;
    }
    for (int i = 0; i < bytes; i++) {
        changed[i] = (char)(text[i] >= *from && text[i] < *from + 26 ? text[i] ^ 0x20 : text[i]);
    }
    sqlite3_result_text(context, changed, bytes, sqlite3_free);
}

/* ---- instr ---- */

static bool is_inside_character(const char *p)
{
    return (*p & 0xc0) == 0x80;
}

/* Where NEEDLE begins in TEXT, from 1; 0: nowhere. By characters it is found only where one begins. */
static sqlite3_int64 text_functions_find(const char *text, int text_bytes, const char *needle,
                                         int needle_bytes, bool by_characters)
{
    const char *found = memmem(text, (size_t)text_bytes, needle, (size_t)needle_bytes);
    sqlite3_int64 characters = 1;

    if (found == NULL || (by_characters && found != text && is_inside_character(needle))) {
        return 0;
    }
    if (!by_characters) {
        return found - text + 1;
    }
    for (const char *p = text; p < found; p++) {
        characters += !is_inside_character(p + 1);
    }
    return characters;
}

/* A blob that is asked for its text is no blob any more to the functions that see it later. */
static const char *bytes_of(sqlite3_value *value, int type)
{
    return type == SQLITE_BLOB ? sqlite3_value_blob(value) : (const char *)sqlite3_value_text(value);
}

static void sql_instr(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    int text_type = sqlite3_value_type(arguments[0]), needle_type = sqlite3_value_type(arguments[1]);
    bool blobs = text_type == SQLITE_BLOB && needle_type == SQLITE_BLOB;

    if (text_type == SQLITE_NULL || needle_type == SQLITE_NULL) {
        return;
    }
    const char *text = bytes_of(arguments[0], text_type), *needle = bytes_of(arguments[1], needle_type);
    int text_bytes = sqlite3_value_bytes(arguments[0]), needle_bytes = sqlite3_value_bytes(arguments[1]);
    if (needle_bytes == 0) {
        sqlite3_result_int(context, 1);
    } else if (needle == NULL || (text == NULL && text_bytes > 0)) {
        sqlite3_result_error_nomem(context);
    } else {
        sqlite3_result_int64(
            context,
            text_bytes <= 0 ? 0 : text_functions_find(text, text_bytes, needle, needle_bytes, !blobs));
    }
}

/* ---- replace ---- */

struct bytes {
    const char *p;
    size_t n;
};

/* The first PATTERN in TEXT; NULL: none. Often one follows the other. */
static const char *next_match(struct bytes text, struct bytes pattern)
{
    if (text.n >= pattern.n && memcmp(text.p, pattern.p, pattern.n) == 0) {
        return text.p;
    }
    return memmem(text.p, text.n, pattern.p, pattern.n);
}

static struct bytes behind(struct bytes text, const char *p)
{
    return (struct bytes){p, (size_t)(text.p + text.n - p)};
}

static size_t count_matches(struct bytes text, struct bytes pattern)
{
    size_t count = 0;

    for (const char *p; (p = next_match(text, pattern)) != NULL; count++) {
        text = behind(text, p + pattern.n);
    }
    return count;
}

static size_t replace(struct bytes text, struct bytes pattern, struct bytes with, char *to)
{
    char *begin = to;

    for (const char *p; (p = next_match(text, pattern)) != NULL;) {
        to = (char *)memcpy(to, text.p, (size_t)(p - text.p)) + (p - text.p);
        to = (char *)memcpy(to, with.p, with.n) + with.n;
        text = behind(text, p + pattern.n);
    }
    memcpy(to, text.p, text.n);
    return (size_t)(to - begin) + text.n;
}

static struct bytes text_of(sqlite3_value *value)
{
    const char *p = (const char *)sqlite3_value_text(value);

    return (struct bytes){p, (size_t)sqlite3_value_bytes(value)};
}

static void sql_replace(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    enum { TEXT_FOR_NOTHING = 3046000 }; /* since then what has nothing to replace becomes text, too */
    struct bytes text = text_of(arguments[0]), pattern = text_of(arguments[1]), with;

    if (text.p == NULL || pattern.p == NULL) {
        return;
    }
    if (pattern.p[0] == '\0') {
        if (sqlite3_libversion_number() >= TEXT_FOR_NOTHING) {
            sqlite3_result_text64(context, text.p, text.n, SQLITE_TRANSIENT, SQLITE_UTF8);
        } else {
            sqlite3_result_value(context, arguments[0]);
        }
        return;
    }
    with = text_of(arguments[2]);
    if (with.p == NULL) {
        return;
    }
    size_t more = with.n > pattern.n ? count_matches(text, pattern) * (with.n - pattern.n) : 0;
    bool fits = check_size(context, text.n + (more > 0 ? more : 1));
    char *replaced = fits ? allocate(context, text.n + more + 1) : NULL;
    if (replaced != NULL) {
        sqlite3_result_text64(context, replaced, replace(text, pattern, with, replaced), sqlite3_free,
                              SQLITE_UTF8);
    }
}

/* ---- trim, ltrim, rtrim ---- */

enum { LEFT = 1, RIGHT = 2, LENGTHS_MAX = 8, TRIM_BYTES_OF_CHARACTER = 12 /* of SQLite's memory */ };

/* The characters to trim. Of two that fit, which needs text that is no UTF-8, the first one is taken. */
struct trimmed {
    const char *list;
    uint32_t single[256]; /* where each is in the list, from 1; 0: not in it */
    size_t lengths;       /* of the others, each once */
    size_t length[LENGTHS_MAX];
    struct slot {
        uint32_t at, bytes; /* as above; 0: free */
    } *slots;
    size_t mask;
};

static size_t character_bytes(const char *p)
{
    size_t n = 1;

    while ((uint8_t)p[0] >= 0xc0 && is_inside_character(p + n)) {
        n++;
    }
    return n;
}

/* The slot that holds the N bytes at P, or the free one for them. */
static struct slot *slot_of(const struct trimmed *t, const char *p, size_t n)
{
    size_t i = XXH3_64bits(p, n) & t->mask;

    while (t->slots[i].at != 0 &&
           (t->slots[i].bytes != n || memcmp(t->list + t->slots[i].at - 1, p, n) != 0)) {
        i = (i + 1) & t->mask;
    }
    return &t->slots[i];
}

static bool note_length(struct trimmed *t, size_t n)
{
    for (size_t i = 0; i < t->lengths; i++) {
        if (t->length[i] == n) {
            return true;
        }
    }
    if (t->lengths == LENGTHS_MAX) {
        return false;
    }
    t->length[t->lengths++] = n;
    return true;
}

/* False: the result is an error. */
static bool read_list(sqlite3_context *context, struct trimmed *t)
{
    size_t characters = 0, longer = 0;

    for (const char *p = t->list; *p != '\0'; characters++) {
        size_t n = character_bytes(p);
        longer += n > 1;
        p += n;
    }
    if (!check_size(context, characters * TRIM_BYTES_OF_CHARACTER)) {
        return false;
    }
    if (longer > 0) {
        for (t->mask = 1; t->mask < 2 * longer; t->mask = 2 * t->mask + 1) {
        }
        size_t bytes = (t->mask + 1) * sizeof *t->slots;
        t->slots = allocate(context, bytes);
        if (t->slots == NULL) {
            return false;
        }
        memset(t->slots, 0, bytes);
    }
    for (const char *p = t->list; *p != '\0';) {
        size_t n = character_bytes(p);
        uint32_t at = (uint32_t)(p - t->list) + 1;

        if (n == 1) {
            t->single[(uint8_t)*p] = t->single[(uint8_t)*p] > 0 ? t->single[(uint8_t)*p] : at;
        } else if (!note_length(t, n)) {
            sqlite3_result_error(context, "the characters to trim are not UTF-8", -1);
            return false;
        } else {
            struct slot *slot = slot_of(t, p, n);
            *slot = slot->at > 0 ? *slot : (struct slot){at, (uint32_t)n};
        }
        p += n;
    }
    return true;
}

/* How many bytes go at the begin of TEXT, or at its end; 0: none. */
static size_t trimmed_bytes(const struct trimmed *t, struct bytes text, int side)
{
    uint32_t at = t->single[(uint8_t)(side == LEFT ? text.p[0] : text.p[text.n - 1])];
    size_t bytes = at > 0;

    for (size_t i = 0; i < t->lengths; i++) {
        size_t n = t->length[i];
        const struct slot *slot = NULL;

        if (n <= text.n) {
            slot = slot_of(t, side == LEFT ? text.p : text.p + text.n - n, n);
        }

        if (slot != NULL && slot->at > 0 && (at == 0 || slot->at < at)) {
            at = slot->at;
            bytes = n;
        }
    }
    return bytes;
}

static void sql_trim(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    const int *sides = sqlite3_user_data(context);
    struct trimmed t = {.list = n > 1 ? (const char *)sqlite3_value_text(arguments[1]) : " "};
    struct bytes text = text_of(arguments[0]);
    size_t bytes;

    if (text.p == NULL || t.list == NULL || !read_list(context, &t)) {
        sqlite3_free(t.slots);
        return;
    }
    while ((*sides & LEFT) != 0 && text.n > 0 && (bytes = trimmed_bytes(&t, text, LEFT)) > 0) {
        text = behind(text, text.p + bytes);
    }
    while ((*sides & RIGHT) != 0 && text.n > 0 && (bytes = trimmed_bytes(&t, text, RIGHT)) > 0) {
        text.n -= bytes;
    }
    sqlite3_free(t.slots);
    sqlite3_result_text64(context, text.p, text.n, SQLITE_TRANSIENT, SQLITE_UTF8);
}

int text_functions_attach(sqlite3 *db, struct error *e)
{
    static const int both = LEFT | RIGHT, left = LEFT, right = RIGHT;
    const struct sql_function replaced[] = {
        {"instr", 2, sql_instr, NULL, 0},     {"lower", 1, change_case, "A", 0},
        {"ltrim", 1, sql_trim, &left, 0},     {"ltrim", 2, sql_trim, &left, 0},
        {"replace", 3, sql_replace, NULL, 0}, {"rtrim", 1, sql_trim, &right, 0},
        {"rtrim", 2, sql_trim, &right, 0},    {"trim", 1, sql_trim, &both, 0},
        {"trim", 2, sql_trim, &both, 0},      {"upper", 1, change_case, "a", 0},
    };

    TRY(function_list_add(db, replaced, sizeof replaced / sizeof replaced[0], FUNCTION_PURE, e));
    TRY(json_patch_attach(db, false, e));
    return like_attach(db, e);
}

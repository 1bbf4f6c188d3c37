#include "cli/import/writing/affinity.h"

#include <ctype.h>
#include <math.h>
#include <string.h>

#include "cli/import/records/csv.h"
#include "cli/import/records/numeral.h"

enum affinity affinity_of(const char *type)
{
    /* The first match counts, in the order of SQLite's rules. */
    static const struct {
        const char *part;
        enum affinity affinity;
    } rules[] = {
        {"INTERVAL", AFFINITY_OTHER},  {"POINT", AFFINITY_OTHER},    {"INT", AFFINITY_INTEGER},
        {"CHAR", AFFINITY_TEXT},       {"CLOB", AFFINITY_TEXT},      {"TEXT", AFFINITY_TEXT},
        {"BLOB", AFFINITY_BLOB},       {"REAL", AFFINITY_REAL},      {"FLOA", AFFINITY_REAL},
        {"DOUB", AFFINITY_REAL},       {"BOOL", AFFINITY_BOOLEAN},   {"DEC", AFFINITY_DECIMAL},
        {"NUMERIC", AFFINITY_DECIMAL}, {"NUMBER", AFFINITY_DECIMAL}, {"MONEY", AFFINITY_DECIMAL},
    };

    for (unsigned i = 0; type[0] != 0 && i < sizeof rules / sizeof rules[0]; i++) {
        if (strcasestr(type, rules[i].part) != NULL) {
            return rules[i].affinity;
        }
    }
    return type[0] != 0 ? AFFINITY_OTHER : AFFINITY_NONE;
}

/* Returns the text of V without the white space that SQLite ignores around a number. */
static struct column_cell trimmed(const struct insert_value *v)
{
    struct column_cell x = {.p = v->text, .len = (uint32_t)v->len};

    for (; x.len > 0 && isspace((unsigned char)x.p[0]); x.len--) {
        x.p++;
    }
    while (x.len > 0 && isspace((unsigned char)x.p[x.len - 1])) {
        x.len--;
    }
    return x;
}

static void set_number(struct insert_value *v, const struct numeral *n)
{
    v->type = n->is_integer ? INSERT_INTEGER : INSERT_REAL;
    v->integer = n->integer;
    v->real = n->real;
}

/* True if the number N, written X, would be exported in another spelling that may matter: 007, +49, 1.10. */
static bool has_own_spelling(struct column_cell x, const struct numeral *n)
{
    return n->is_padded || n->sign == '+' || numeral_is_doubtful(n) ||
           (n->decimals > 1 && n->exponent == 0 && x.p[x.len - 1] == '0');
}

/* A column without a type stores each value as it comes. In an export, a bare number was a number, whatever
 * the other values of its column are. */
static void restore_type(struct insert_value *v)
{
    struct column_cell x = {.p = v->text, .len = (uint32_t)v->len};
    struct numeral n;

    if ((v->type == INSERT_TEXT || (v->type == INSERT_REAL && memchr(x.p, '.', x.len) == NULL)) &&
        numeral_read(x.p, x.len, 0, &n) && !has_own_spelling(x, &n) &&
        (n.is_word ? memmem(x.p, x.len, "Infinity", 8) != NULL : n.is_integer || numeral_is_exact(&n))) {
        set_number(v, &n);
    }
}

static enum affinity_fit fit_number(enum affinity affinity, const struct insert_value *v)
{
    if (v->type == INSERT_INTEGER) {
        return affinity != AFFINITY_REAL || (long double)(double)v->integer == (long double)v->integer
                   ? FIT_EXACT
                   : FIT_CHANGES;
    }
    if (v->is_exact || (v->facts != NULL && v->facts->is_given)) {
        return FIT_EXACT;
    }
    /* Such a REAL becomes an INTEGER, whose last digits are not those of the file. */
    bool gains_digits = affinity != AFFINITY_REAL && fabs(v->real) > 0x1p53 && fabs(v->real) < 0x1p63;
    bool loses_zero = affinity == AFFINITY_OTHER && v->len > 2 && v->text != NULL &&
                      memchr(v->text, 'e', v->len) == NULL && v->text[v->len - 1] == '0' &&
                      memchr(v->text, '.', v->len - 2) != NULL;
    return v->is_rounded || gains_digits || loses_zero ? FIT_CHANGES : FIT_EXACT;
}

/* Converts the text V, which is the number N, written X. */
static enum affinity_fit convert_numeral(enum affinity affinity, struct insert_value *v, struct column_cell x,
                                         const struct numeral *n)
{
    bool is_code = n->is_padded || n->sign == '+' || (numeral_is_doubtful(n) && affinity != AFFINITY_REAL);

    if (is_code || (affinity == AFFINITY_OTHER && has_own_spelling(x, n)) ||
        !(n->is_integer || n->is_word || numeral_is_double(n))) {
        return FIT_CHANGES;
    }
    set_number(v, n);
    return fit_number(affinity, v);
}

/* Converts the text V, which is no number, for a column of numbers or booleans. */
static enum affinity_fit convert_word(enum affinity affinity, struct insert_value *v, struct column_cell x)
{
    struct numeral n;

    if (v->facts == NULL || v->is_text) {
        return FIT_AS_TEXT;
    }
    if (x.len == 0) {
        v->type = INSERT_NULL;
        return FIT_EXACT;
    }
    int truth = affinity == AFFINITY_BOOLEAN || v->facts->is_boolean ? column_cell_truth(x) : -1;
    if (truth >= 0) {
        v->type = INSERT_INTEGER;
        v->integer = truth;
        return FIT_EXACT;
    }
    if (numeral_read(x.p, x.len, ',', &n) || numeral_read(x.p, x.len, '.', &n)) {
        return FIT_NOTATION;
    }
    return column_cell_means_null(x) ? FIT_NULL_WORD : FIT_AS_TEXT;
}

static enum affinity_fit convert_text(enum affinity affinity, struct insert_value *v)
{
    struct column_cell x = trimmed(v);
    int decimal = v->facts != NULL ? v->facts->decimal : 0;
    struct numeral n;

    if (numeral_read(x.p, x.len, decimal, &n)) {
        if (!n.is_word || (affinity != AFFINITY_OTHER && !v->is_text)) {
            return convert_numeral(affinity, v, x, &n);
        }
    } else if (decimal == ',' && numeral_read(x.p, x.len, 0, &n)) {
        return FIT_NOTATION;
    } else if (x.len > NUMERAL_MAX_BYTES && strspn(x.p, "0123456789+-.eE") >= x.len) {
        return FIT_CHANGES;
    }
    return affinity == AFFINITY_OTHER ? FIT_EXACT : convert_word(affinity, v, x);
}

/* True if V is a blob as the cluster writes it, x'00ff', or in a BLOB column as PostgreSQL and MySQL do. */
static bool is_blob(enum affinity affinity, const struct insert_value *v)
{
    return insert_is_blob(v->text, v->len) || (affinity == AFFINITY_BLOB && insert_is_hex(v->text, v->len));
}

/* A TEXT column stores a number as the file spells it. */
static void keep_spelling(struct insert_value *v)
{
    if (v->type == INSERT_REAL && v->spelling != NULL) {
        v->text = v->spelling;
        v->len = strcspn(v->spelling, ",}");
    }
    v->type = v->text != NULL && !v->is_exact ? INSERT_TEXT : v->type;
}

enum affinity_fit affinity_convert(enum affinity affinity, bool restores_types, struct insert_value *value)
{
    bool is_bare = !value->is_text && !value->is_exact;

    if (affinity == AFFINITY_TEXT && value->type != INSERT_NULL) {
        keep_spelling(value);
    } else if (value->type == INSERT_TEXT && is_bare && is_blob(affinity, value)) {
        value->type = INSERT_BLOB;
    } else if (value->type == INSERT_NULL || value->type == INSERT_BLOB) {
        return FIT_EXACT;
    } else if (affinity >= AFFINITY_OTHER) {
        return value->type == INSERT_TEXT ? convert_text(affinity, value) : fit_number(affinity, value);
    } else if (restores_types && is_bare && value->facts != NULL && value->facts->has_bare_numbers) {
        restore_type(value);
    }
    return affinity == AFFINITY_BLOB && value->type == INSERT_TEXT ? FIT_AS_TEXT : FIT_EXACT;
}

void affinity_match_keys(enum stored_keys stored, struct insert_value *value)
{
    struct numeral n;

    if (stored == STORED_TEXTS && (value->type == INSERT_INTEGER || value->type == INSERT_REAL)) {
        value->type = INSERT_TEXT;
    }
    if ((stored & STORED_NUMBERS) == 0 || value->type != INSERT_TEXT) {
        return;
    }
    const struct column_cell x = trimmed(value);
    if (!numeral_read(x.p, x.len, value->facts->decimal, &n) || n.is_word || n.is_padded || n.sign == '+' ||
        numeral_is_doubtful(&n) || !(n.is_integer || numeral_is_exact(&n))) {
        return;
    }
    /* An export marks a text that looks like a number, and for spreadsheets also a long integer. */
    if (stored == STORED_NUMBERS || !value->is_text || (n.is_integer && n.whole > CSV_SPREADSHEET_DIGITS)) {
        set_number(value, &n);
    }
}

bool affinity_doubts_points(enum affinity affinity, const struct column_facts *facts)
{
    if (facts->thousands == NULL || affinity == AFFINITY_TEXT) {
        return false;
    }
    return affinity == AFFINITY_INTEGER ||
           (facts->has_likely_comma && (affinity >= AFFINITY_OTHER || facts->kind == COLUMN_REAL));
}

bool affinity_may_refuse(enum affinity affinity, const struct column_facts *facts)
{
    if (affinity < AFFINITY_OTHER || facts->is_boolean || facts->kind == COLUMN_BLOB) {
        return false;
    }
    if (affinity == AFFINITY_OTHER) {
        return facts->has_numerals && facts->kind != COLUMN_INTEGER;
    }
    return facts->has_large || facts->kind == COLUMN_TEXT || facts->kind == COLUMN_ANY;
}

#include "cli/import/records/column_type.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/quote.h"
#include "base/text.h"
#include "cli/import/records/numeral.h"
#include "clients/c/memory.h"

enum {
    PHONE_DIGITS = 7,
    /* Type inference stops parsing a column's values once non-numbers outnumber numbers by this many. */
    SURELY_TEXT = 100,
    NULL_WORDS_MAX = 4,
    MAJORS = 256,
    UNIT_MAX = 3,
    NOTES_MAX = 20,
};

/* Properties of the values in a CSV column. For each property before the enumerator EXAMPLES, the column
 * remembers the first value that has it, to show it in messages. */
enum trait {
    WORD,      /* The value is not a number. */
    NOTATION,  /* The value would be a number with another setting of --decimal. */
    PADDED,    /* The value has leading zeros, as in 007. */
    TOO_LONG,  /* The value would lose digits if it were stored as a double. */
    DOUBTFUL,  /* The value may be a number or an identifier, such as 1E5. */
    PHONE,     /* The value looks like a phone number, such as +4930123456. */
    PLUS,      /* The value has a plus sign, as in +5. */
    FRACTION,  /* The value has a decimal point, or an exponent that clearly makes it a number. */
    ROUNDED,   /* The value's last digit changes if it is stored as a double. */
    QUOTED,    /* The value is a number, in quotes that mark it as text. */
    EMPTY,     /* The value is empty, in such quotes. */
    ZERO,      /* The value has a trailing zero, as in 1.50. */
    VERSION,   /* The value looks like a version, such as 1.10 in a column that also has 1.1. */
    THOUSANDS, /* The point in the value may separate thousands, as in 1.234. */
    EXAMPLES,
    MARKED = EXAMPLES,
    REAL,
    FINITE,
    NEGATIVE,
    DECIMALS_VARY,
    NO_THOUSANDS, /* The value is a number whose point cannot separate thousands. */
    NO_PLUS,
    NO_VERSION,
    NO_BLOB,
    NO_BOOLEAN,
    NO_COMMA, /* The value is not a number if the decimal separator is a comma. */
    NO_POINT, /* The value is not a number if the decimal separator is a point. */
    NO_NULL,  /* The value is neither a number nor a word that may stand for NULL, such as N/A. */
    NO_REASON,
};

#define BIT(trait) (1U << (trait))

/* The traits of a number that an export never writes without quotes. */
#define OWN_SPELLING (BIT(PADDED) | BIT(TOO_LONG) | BIT(DOUBTFUL) | BIT(PLUS) | BIT(ZERO))

struct column_type {
    const char *name;
    struct column_facts facts;
    /* The property of the values, such as leading zeros, that made the column's inferred type text. */
    enum trait reason;
    unsigned traits;
    struct column_example first[EXAMPLES];
    uint64_t numbers, words;
    double sum, last;   /* the sum of the numbers, and the last of them */
    uint64_t last_line; /* the line of the last value */
    /* Among the column's non-numeric values, AMOUNTS counts numbers with a unit ($5) and words for a missing
     * value (N/A). DATES counts dates. */
    uint64_t amounts, dates;
    int decimals; /* the number of decimal places in the column's latest value that had any */
    /* Element N is a bit mask of the minor versions seen with the major version N: 3.1 and 3.10 set different
     * bits of element 3. learn_version() uses it to tell version numbers from decimals. */
    uint16_t minors[MAJORS];
    char null_words[NULL_WORDS_MAX][QUOTING_EXCERPT_MAX];
};

struct column_type *column_type_new(enum column_kind given, int decimal, bool has_exact_quotes)
{
    struct column_type *c = memory_or_end(calloc(1, sizeof *c));

    c->facts = (struct column_facts){.kind = given,
                                     .decimal = decimal,
                                     .is_given = given != COLUMN_UNKNOWN,
                                     .has_bare_numbers =
                                         has_exact_quotes && decimal == 0 && given == COLUMN_UNKNOWN};
    return c;
}

void column_type_free(struct column_type *c)
{
    if (c != NULL) {
        free(c->facts.note);
    }
    free(c);
}

const struct column_facts *column_type_facts(const struct column_type *c)
{
    return &c->facts;
}

static bool column_type_has(const struct column_type *c, enum trait trait)
{
    return (c->traits & BIT(trait)) != 0;
}

/* ---- cells ---- */

static bool is_date(struct column_cell x)
{
    size_t n = 0;

    while (n < x.len && (isdigit((unsigned char)x.p[n]) || (n > 0 && strchr("-+/.,: TZ", x.p[n]) != NULL))) {
        n++;
    }
    return n == x.len && n > 0;
}

static bool is_any_number(struct column_cell x)
{
    struct numeral n;
    return (numeral_read(x.p, x.len, '.', &n) || numeral_read(x.p, x.len, ',', &n)) && !n.is_word;
}

static bool is_uuid(struct column_cell x)
{
    static const char form[] = "00000000-0000-0000-0000-000000000000";
    bool is = x.len == strlen(form);

    for (uint32_t i = 0; is && i < x.len; i++) {
        is = form[i] == '-' ? x.p[i] == '-' : isxdigit((unsigned char)x.p[i]);
    }
    return is;
}

/* True for a URL, an email address or a UUID. */
static bool is_address(struct column_cell x)
{
    const char *at = memchr(x.p, '@', x.len);

    return memchr(x.p, ' ', x.len) == NULL &&
           (is_uuid(x) || memmem(x.p, x.len, "://", 3) != NULL ||
            (at != NULL && at > x.p && memchr(at, '.', x.len - (size_t)(at - x.p)) != NULL));
}

bool column_cell_is_figure(struct column_cell x)
{
    x = column_cell_trim(x);
    return is_date(x) || is_any_number(x) || is_address(x);
}

bool column_cell_is_amount(struct column_cell x)
{
    static const char *const signs[] = {"-", "(", "$", "€", "£", "¥", " ", "\u00a0", "%", ")"};
    const char *blank = memrchr(x.p, ' ', x.len);

    if (blank != NULL && x.p + x.len - blank <= UNIT_MAX + 1 && !isdigit((unsigned char)blank[1])) {
        x.len = (uint32_t)(blank - x.p);
    }
    for (unsigned i = 0; i < 2 * sizeof signs / sizeof signs[0]; i++) {
        const char *sign = signs[i % (sizeof signs / sizeof signs[0])];
        uint32_t n = (uint32_t)strlen(sign);
        if (x.len > n && memcmp(x.p, sign, n) == 0) {
            x.p += n;
            x.len -= n;
        }
        x.len -= x.len > n && memcmp(x.p + x.len - n, sign, n) == 0 ? n : 0;
    }
    return is_any_number(x);
}

bool column_cell_means_null(struct column_cell x)
{
    struct cursor text = cursor_of(x.p, x.len);

    return text_is(text, "\\N") ||
           text_is_one_of(text, "na n/a n.a. #n/a #na <na> null (null) none nil nan -nan - -- – — ? . ..");
}

int column_cell_truth(struct column_cell x)
{
    struct cursor text = cursor_of(x.p, x.len);

    if (text_is_one_of(text, "t true y yes wahr vrai verdadero verdadeiro vero waar")) {
        return 1;
    }
    return text_is_one_of(text, "f false n no falsch faux falso onwaar") ? 0 : -1;
}

bool column_cell_needs_quotes(struct column_cell x, bool is_typed)
{
    static const bool is_special[256] = {['"'] = true,  [','] = true,  [';'] = true, ['|'] = true,
                                         ['\t'] = true, ['\r'] = true, ['\n'] = true};
    bool needs = x.len == 0 || x.p[0] == ' ' || x.p[x.len - 1] == ' ';
    struct numeral n;

    for (uint32_t i = 0; i < x.len; i++) {
        needs |= is_special[(uint8_t)x.p[i]];
    }
    return needs ||
           ((x.p[0] <= '9' || (x.p[0] & 0x80) != 0 || text_lower(x.p[0]) == 'i') &&
            numeral_read(x.p, x.len, 0, &n)) ||
           insert_is_blob(x.p, x.len) ||
           (is_typed &&
            (column_cell_truth(x) >= 0 || column_cell_means_null(x) || insert_is_hex(x.p, x.len)));
}

/* ---- collecting the traits of values ---- */

/* True if a double holds every integer up to the magnitude of REAL exactly. */
static bool is_small(double real)
{
    return fabs(real) < 0x1p53;
}

/* Returns the bits of enum trait that say whether the cell X, such as 1.10, may be a version number. */
static unsigned learn_version(struct column_type *c, struct column_cell x, const struct numeral *n)
{
    /* A bit mask records the minor versions seen for each major version N: bits 1 to 9 stand for N.1 to N.9,
     * and bits 11 to 13 for N.10, N.20 and N.30. A column with both N.1 and N.10 probably holds versions.
     * N.40 and above are ignored, because a column of prices may have both 2.50 and 2.5. */
    enum { TENS = 10, TENS_MAX = 3, WHOLE_MAX = 4, DECIMALS_MAX = 3 };
    const char *minor = x.p + x.len - n->decimals;

    if (n->sign != 0 || n->exponent != 0 || n->whole == 0 || n->whole > WHOLE_MAX || n->decimals == 0 ||
        n->decimals > DECIMALS_MAX || (n->decimals > 1 && minor[0] == '0')) {
        return BIT(NO_VERSION);
    }
    uint16_t *seen = &c->minors[(unsigned)n->real % MAJORS];
    unsigned digit = (unsigned)(minor[0] - '0');
    if (n->decimals == 1) {
        *seen |= (uint16_t)BIT(digit);
    } else if (n->decimals == 2 && minor[1] == '0' && digit <= TENS_MAX) {
        *seen |= (uint16_t)BIT(TENS + digit);
    }
    bool twins = (*seen & *seen >> TENS) != 0,
         neighbours = (*seen & BIT(9)) != 0 && (*seen & BIT(TENS + 1)) != 0;
    return (twins || neighbours ? BIT(VERSION) : 0) |
           (n->decimals > 1 && x.p[x.len - 1] == '0' ? BIT(ZERO) : 0);
}

static unsigned learn_number(struct column_type *c, struct column_cell x, const struct numeral *n)
{
    unsigned traits = n->is_word ? 0 : BIT(FINITE);

    c->numbers++;
    c->sum += n->real;
    c->last = n->real;
    c->facts.has_large = c->facts.has_large || !is_small(n->real);
    traits |= x.is_quoted ? BIT(QUOTED) : 0;
    traits |= n->is_padded ? BIT(PADDED) : 0;
    traits |= n->sign == '-' ? BIT(NEGATIVE) : 0;
    if (n->sign == '+') {
        traits |= n->whole >= PHONE_DIGITS ? BIT(PLUS) | BIT(PHONE) : BIT(PLUS);
    } else {
        traits |= BIT(NO_PLUS);
    }
    if (numeral_is_doubtful(n)) {
        traits |= BIT(DOUBTFUL);
    } else if (!n->is_integer) {
        traits |= BIT(FRACTION);
    }
    if (n->is_integer) {
        return traits;
    }
    if (!numeral_is_exact(n)) {
        traits |= numeral_is_double(n) ? BIT(ROUNDED) : BIT(TOO_LONG);
    }
    if (n->has_point) {
        bool thousands = c->facts.decimal == 0 && n->decimals == 3 && n->whole <= 3 && fabs(n->real) >= 1 &&
                         n->exponent == 0;
        if (thousands) {
            traits |= BIT(THOUSANDS);
        } else {
            traits |= BIT(NO_THOUSANDS) | (c->facts.decimal == ',' ? BIT(NO_POINT) : BIT(NO_COMMA));
        }
        traits |= c->decimals != 0 && c->decimals != n->decimals ? BIT(DECIMALS_VARY) : 0;
        traits |= learn_version(c, x, n);
        c->decimals = n->decimals;
    }
    return traits | BIT(REAL);
}

/* Adds X to the column's words that look like NULL. Returns false if the list is full. */
static bool remember_null(struct column_type *c, struct column_cell x)
{
    for (unsigned i = 0; i < NULL_WORDS_MAX; i++) {
        char *word = c->null_words[i];
        if (word[0] == 0) {
            memcpy(word, x.p, x.len);
        }
        if (strlen(word) == x.len && memcmp(word, x.p, x.len) == 0) {
            return true;
        }
    }
    return false;
}

/* Tries to parse the cell X as a number with DECIMAL as the decimal separator, and returns a mask of enum
 * trait: BIT(NOTATION) on success, BIT(fails) on failure, and 0 if X may be either a number or an identifier,
 * such as 1E5. */
static unsigned try_notation(struct column_cell x, int decimal, enum trait fails)
{
    struct numeral n;

    if (!numeral_read(x.p, x.len, decimal, &n) || n.is_padded || (!n.is_integer && !numeral_is_double(&n))) {
        return BIT(fails);
    }
    return numeral_is_doubtful(&n) ? 0 : BIT(NOTATION);
}

static unsigned learn_word(struct column_type *c, struct column_cell x)
{
    c->words++;
    c->last = 0;
    if (column_cell_means_null(x) && remember_null(c, x)) {
        c->amounts++;
        return BIT(WORD);
    }
    c->amounts += column_cell_is_amount(x);
    c->dates += is_date(x) || is_address(x);
    return BIT(WORD) | BIT(NO_NULL) | try_notation(x, ',', NO_COMMA) | try_notation(x, '.', NO_POINT);
}

void column_type_learn(struct column_type *c, struct column_cell x, uint64_t line)
{
    bool is_marked = x.is_text || x.is_quoted;
    unsigned traits =
        column_type_has(c, NO_BLOB) || (!is_marked && insert_is_blob(x.p, x.len)) ? 0 : BIT(NO_BLOB);
    struct numeral n;

    x = column_cell_trim(x);
    if (!column_type_has(c, NO_BOOLEAN) && !x.is_blank && (is_marked || column_cell_truth(x) < 0)) {
        traits |= BIT(NO_BOOLEAN);
    }
    if (x.is_text || (x.is_quoted && x.len == 0)) {
        traits |= x.is_text ? BIT(MARKED) : BIT(EMPTY);
    } else if (!x.is_blank && c->words - c->amounts <= c->numbers + SURELY_TEXT) {
        c->last_line = line;
        /* A number in quotes says nothing about how the bare numbers of its column are written. */
        unsigned kept = x.is_quoted ? ~OWN_SPELLING : ~0U;
        traits |=
            numeral_read(x.p, x.len, c->facts.decimal, &n) ? learn_number(c, x, &n) & kept : learn_word(c, x);
    }
    if (c->numbers == 0 && !c->facts.has_numerals && x.len > 0 && x.p[0] <= '9') {
        c->facts.has_numerals = x.len > NUMERAL_MAX_BYTES || numeral_read(x.p, x.len, 0, &n);
    }
    unsigned fresh = traits & ~c->traits;
    c->traits |= traits;
    for (unsigned i = 0; fresh != 0 && i < EXAMPLES; i++) {
        if ((fresh & BIT(i)) != 0) {
            c->first[i].line = line;
            quoting_excerpt(x.p, x.len, c->first[i].text);
        }
    }
}

/* ---- choosing the type ---- */

/* Whether the last word of the column's name is one of WORDS, which end with NULL. */
static bool is_called(const struct column_type *c, const char *const *words)
{
    size_t len = strlen(c->name);

    for (; *words != NULL; words++) {
        size_t n = strlen(*words);
        const unsigned char *last = (const unsigned char *)c->name + (len > n ? len - n : 0);
        if (strcasecmp((const char *)last, *words) == 0 &&
            (len == n || !isalpha(last[-1]) || (islower(last[-1]) && isupper(last[0])))) {
            return true;
        }
    }
    return false;
}

static enum trait reason_for_text(const struct column_type *c)
{
    static const char *const codes[] = {"code", "prefix", "phone", "tel", "dial", NULL};
    static const char *const versions[] = {"version", "release", "ver", NULL};
    static const enum trait certain[] = {MARKED, WORD, QUOTED, PADDED, TOO_LONG};

    for (unsigned i = 0; i < sizeof certain / sizeof certain[0]; i++) {
        if (column_type_has(c, certain[i])) {
            return certain[i];
        }
    }
    if (c->numbers > 0 && !column_type_has(c, FINITE)) {
        return MARKED; /* A column whose only numbers are words such as "Infinity" is stored as text. */
    }
    if (column_type_has(c, FRACTION)) {
        if (c->facts.decimal != 0) {
            return NO_REASON;
        }
        if (column_type_has(c, VERSION) && !column_type_has(c, NO_VERSION)) {
            return VERSION;
        }
        if (is_called(c, versions)) {
            return FRACTION;
        }
        return NO_REASON;
    }
    if (column_type_has(c, DOUBTFUL)) {
        return DOUBTFUL;
    }
    if (column_type_has(c, NEGATIVE)) {
        return NO_REASON;
    }
    if (column_type_has(c, PHONE)) {
        return PHONE;
    }
    if (column_type_has(c, PLUS) && is_called(c, codes)) {
        return PLUS;
    }
    return NO_REASON;
}

void column_type_decide(struct column_type *c, const char *name, bool has_nulls)
{
    c->name = name;
    c->reason = reason_for_text(c);
    /* Some programs write a missing number as "". */
    if (c->reason == NO_REASON && column_type_has(c, EMPTY) && (has_nulls || c->numbers == 0)) {
        c->reason = EMPTY;
    }
    c->facts.has_spellings = column_type_has(c, REAL) || column_type_has(c, PLUS) || c->facts.decimal != 0;
    if (!c->facts.is_given && column_type_has(c, THOUSANDS) && !column_type_has(c, NO_THOUSANDS)) {
        c->facts.thousands = &c->first[THOUSANDS];
    }
    c->facts.has_numerals = c->facts.has_numerals || c->numbers > 0;
    c->facts.is_boolean = !column_type_has(c, NO_BOOLEAN) && c->words > 0;
    if (c->reason != NO_REASON && (c->traits & OWN_SPELLING) != 0) {
        c->facts.has_bare_numbers = false;
    }
    if (c->facts.is_given) {
        return;
    }
    if (c->reason != NO_REASON) {
        c->facts.kind = column_type_has(c, NO_BLOB) ? COLUMN_TEXT : COLUMN_BLOB;
    } else if (c->numbers > 0) {
        c->facts.kind = column_type_has(c, REAL) ? COLUMN_REAL : COLUMN_INTEGER;
    }
}

const char *column_type_declared(const struct column_type *c)
{
    /* A numeric column gets no declared type. With a numeric type, SQLite would store 7 if a later import put
     * the text 007 into the column. */
    if (c->facts.kind == COLUMN_TEXT) {
        return "TEXT";
    }
    if (c->facts.kind == COLUMN_BLOB) {
        return "BLOB";
    }
    return "";
}

bool column_type_has_figures(const struct column_type *c)
{
    return c->numbers + c->dates + c->amounts > c->words / 2 + c->numbers / 2;
}

bool column_type_has_total(const struct column_type *c, uint64_t line)
{
    return c->numbers > 2 && c->last_line == line && fabs(c->sum - 2 * c->last) < 1e-6 * fabs(c->last);
}

int column_facts_ask_decimal(const struct column_facts *facts, const char *name, struct error *e)
{
    return error_set(e, Q_INVALID,
                     "line %" PRIu64
                     " has \"%s\" in column %s, which is ambiguous, so nothing was imported: give --decimal "
                     ", if the point marks thousands, or --decimal . if it marks decimals",
                     facts->thousands->line, facts->thousands->text, name);
}

int column_type_decimal(const struct column_type *c)
{
    if (column_type_has(c, NO_COMMA) == column_type_has(c, NO_POINT) ||
        (column_type_has(c, NO_NULL) && !column_type_has(c, NOTATION))) {
        return 0;
    }
    return column_type_has(c, NO_COMMA) ? '.' : ',';
}

/* ---- values ---- */

/* Converts X to a number for a column of this KIND. Returns false if X is not such a number. */
static bool read_number(const struct column_type *c, enum column_kind kind, struct column_cell x,
                        struct insert_value *ret_value)
{
    struct numeral n;

    x = column_cell_trim(x);
    *ret_value = (struct insert_value){.type = INSERT_INTEGER, .text = x.p, .len = x.len, .facts = &c->facts};
    if (!numeral_read(x.p, x.len, c->facts.decimal, &n)) {
        ret_value->integer = kind == COLUMN_INTEGER ? column_cell_truth(x) : -1;
        return ret_value->integer >= 0;
    }
    ret_value->integer = n.integer;
    ret_value->real = n.real;
    if (kind == COLUMN_REAL) {
        ret_value->type =
            n.is_integer && !is_small(n.real) && !c->facts.is_given ? INSERT_INTEGER : INSERT_REAL;
        return true;
    }
    if (kind == COLUMN_ANY) {
        ret_value->type = n.is_integer ? INSERT_INTEGER : INSERT_REAL;
        return !x.is_text && !x.is_quoted && !n.is_padded && !numeral_is_doubtful(&n) &&
               (n.is_integer || numeral_is_exact(&n));
    }
    /* A whole number with a point, such as 20.0, counts as an integer. */
    if (!n.is_integer && (n.scale >= 0 || n.count == 0) && is_small(n.real)) {
        ret_value->integer = (int64_t)n.real;
        return true;
    }
    return n.is_integer;
}

bool column_type_allows(const struct column_type *c, struct column_cell x)
{
    struct insert_value ignored;

    return (c->facts.kind != COLUMN_INTEGER && c->facts.kind != COLUMN_REAL) || x.is_blank ||
           read_number(c, c->facts.kind, x, &ignored);
}

struct insert_value column_type_value(const struct column_type *c, struct column_cell x)
{
    bool has_numbers =
        c->facts.kind == COLUMN_INTEGER || c->facts.kind == COLUMN_REAL || c->facts.kind == COLUMN_ANY;
    struct insert_value value;

    if (has_numbers && x.is_blank) {
        return (struct insert_value){.type = INSERT_NULL, .facts = &c->facts};
    }
    if (has_numbers && read_number(c, c->facts.kind, x, &value)) {
        return value;
    }
    return (struct insert_value){.type = INSERT_TEXT,
                                 .is_text = x.is_text || x.is_quoted || c->facts.is_given,
                                 .text = x.p,
                                 .len = x.len,
                                 .facts = &c->facts};
}

/* ---- explaining the choice to the user ---- */

struct line {
    const struct column_type *c;
    const char *again;
    int likely_decimal;
    FILE *to;
};

static void column_type_begin(const struct line *l, enum trait trait)
{
    const struct column_example *x = &l->c->first[trait];

    fprintf(l->to, "line %" PRIu64 " has \"%s\"", x->line, x->text);
}

static void propose_type(const struct line *l, const char *type, const char *effect)
{
    char *option;

    done_or_end(asprintf(&option, "%s=%s", l->c->name, type) >= 0);
    fprintf(l->to, ": --type %s%s %s", quote_word(option).text, l->again, effect);
    free(option);
}

/* Prints the import options, such as --null "N/A", with which all values of the column would be numbers or
 * NULL. */
static void propose_options(const struct line *l, const char *decimal)
{
    fputs(decimal, l->to);
    for (unsigned i = 0; i < NULL_WORDS_MAX && l->c->null_words[i][0] != 0; i++) {
        fprintf(l->to, " --null \"%s\"", l->c->null_words[i]);
    }
    fputs(l->again, l->to);
}

/* True if TEXT is a date with the year last, such as 31.01.2024 or 1/31/2024. */
static bool is_local_date(const char *text)
{
    const char *digits = "0123456789";
    size_t first = strspn(text, digits);

    if (first == 0 || first > 2 || text[first] == 0 || strchr("./-", text[first]) == NULL) {
        return false;
    }
    const char *second = text + first + 1, *mark = second + strspn(second, digits);
    return *mark == text[first] && mark - second <= 2 && strspn(mark + 1, digits) == 4;
}

static void explain_words(const struct line *l)
{
    const struct column_type *c = l->c;

    if (c->facts.is_boolean) {
        column_type_begin(l, WORD);
        propose_type(l, "integer", "stores true as 1 and false as 0");
    } else if (column_type_has(c, NOTATION) &&
               (!column_type_has(c, NO_COMMA) || !column_type_has(c, NO_POINT))) {
        bool comma =
            column_type_has(c, NO_POINT) || (!column_type_has(c, NO_COMMA) && l->likely_decimal == ',');
        column_type_begin(l, NOTATION);
        propose_options(l, comma ? ": --decimal ," : ": --decimal .");
        fputs(" makes such texts numbers", l->to);
        if (column_type_decimal(c) == 0 && strpbrk(c->first[NOTATION].text, ".,") != NULL) {
            fprintf(l->to, " (or --decimal %c if that is the decimal character)", comma ? '.' : ',');
        }
    } else if (c->numbers > 0 && !column_type_has(c, NO_NULL)) {
        column_type_begin(l, WORD);
        propose_options(l, ":");
        fputs(" makes that NULL", l->to);
    } else if (c->numbers > 0 && c->numbers + c->amounts >= c->words - c->amounts) {
        column_type_begin(l, WORD);
        propose_type(l, "any", "stores the numbers among its values as numbers");
    } else if (column_type_has(c, NO_NULL) && c->amounts == c->words) {
        column_type_begin(l, WORD);
        fputs(": a number has only digits and a sign before them", l->to);
    } else if (c->dates == c->words && is_local_date(c->first[WORD].text)) {
        column_type_begin(l, WORD);
        fputs(": SQL sorts and computes only dates that are written like 2024-01-31", l->to);
    }
}

static void explain_text(const struct line *l)
{
    static const char *const why[EXAMPLES] = {[PADDED] = "with a leading zero",
                                              [TOO_LONG] = "which no number holds exactly",
                                              [DOUBTFUL] = "which may be a code",
                                              [PHONE] = "which may be a phone number",
                                              [PLUS] = "which may be a dialling code",
                                              [VERSION] = "which may be a version",
                                              [FRACTION] = "which may be a version",
                                              [QUOTED] = "in quotes",
                                              [EMPTY] = "in quotes"};
    const struct column_type *c = l->c;

    if (c->reason == WORD) {
        explain_words(l);
    } else if (c->reason != MARKED) {
        column_type_begin(l, c->reason == VERSION ? ZERO : c->reason);
        fprintf(l->to, ", %s", why[c->reason]);
        propose_type(l, column_type_has(c, REAL) ? "real" : "integer", "makes numbers of its values");
    }
}

static void explain_numbers(const struct line *l)
{
    const struct column_type *c = l->c;
    bool may_be_versions = c->facts.decimal == 0 && column_type_has(c, ZERO) &&
                           column_type_has(c, DECIMALS_VARY) && !column_type_has(c, NO_VERSION);

    if (column_type_has(c, ROUNDED)) {
        column_type_begin(l, ROUNDED);
        fputs(", whose last digit is rounded", l->to);
        propose_type(l, "text", "keeps all digits");
    } else if (may_be_versions) {
        column_type_begin(l, ZERO);
        fputs(", which loses its last zero", l->to);
        propose_type(l, "text", "keeps it");
    } else if (!column_type_has(c, NO_PLUS) && !column_type_has(c, REAL)) {
        column_type_begin(l, PLUS);
        fputs(", which loses its sign", l->to);
        propose_type(l, "text", "keeps it");
    }
}

void column_type_explain(struct column_type *c, const char *again, int likely_decimal, bool is_export)
{
    size_t len;
    const struct line l = {.c = c,
                           .again = again,
                           .likely_decimal = likely_decimal,
                           .to = memory_or_end(open_memstream(&c->facts.note, &len))};

    c->facts.has_likely_comma = likely_decimal == ',' && !is_export;
    if (!c->facts.is_given && c->facts.kind == COLUMN_TEXT) {
        explain_text(&l);
    } else if (!c->facts.is_given && c->facts.kind != COLUMN_BLOB && c->numbers > 0) {
        explain_numbers(&l);
    }
    done_or_end(fclose(l.to) == 0);
}

void column_facts_tell(const struct column_facts *facts, const char *name, bool is_text, unsigned *told,
                       struct reporter *reporter)
{
    if (facts->note[0] != 0 && ++*told <= NOTES_MAX) {
        reporter_note(reporter, "column %s %s %s", name, is_text ? "is text, since" : "has numbers, and",
                      facts->note);
    } else if (facts->note[0] != 0 && *told == NOTES_MAX + 1) {
        reporter_note(
            reporter,
            "more columns have such values: --type COLUMN=TYPE sets the type of one, --type TYPE of all");
    }
}

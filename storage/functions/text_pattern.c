#include "storage/functions/text_pattern.h"

#include <stdlib.h>
#include <string.h>

/* Of one match, about a second. Only elements are counted that are compared again and again. */
constexpr uint64_t STEPS_MAX = 400000000;

enum kind { LITERAL, ANY, SET };

struct element {
    enum kind kind;
    uint32_t c;    /* of LITERAL: in lower case if case does not matter; of SET: which */
    uint32_t back; /* of a plain part: how many elements match already when this one does not */
};

struct range {
    uint32_t first, last;
};

struct set {
    bool inverted;
    uint64_t ascii[2]; /* bits */
    uint32_t ranges, count;
};

/* What stands between two wildcards for any number of characters. The first part begins with the text. */
struct part {
    size_t skip; /* characters that come before it, whatever they are */
    uint32_t first, count;
    bool plain; /* only literals */
};

struct text_pattern {
    struct text_wildcards wildcards;
    bool never; /* it matches nothing */
    uint32_t parts, elements, sets, ranges;
    struct part *part;
    struct element *element;
    struct set *set;
    struct range *range;
};

/* Returns the bits of the code point in BYTE, the first byte of a sequence of several. */
static uint32_t lead_bits(uint32_t byte)
{
    if (byte < 0xe0) {
        return byte & 0x1f;
    }
    if (byte < 0xf0) {
        return byte & 0x0f;
    }
    if (byte < 0xf8) {
        return byte & 0x07;
    }
    if (byte < 0xfc) {
        return byte & 0x03;
    }
    return byte == 0xfd;
}

uint32_t text_next(const uint8_t **at)
{
    uint32_t c = *(*at)++;

    if (c < 0xc0) {
        return c;
    }
    c = lead_bits(c);
    while ((**at & 0xc0) == 0x80) {
        c = (c << 6) + (*(*at)++ & 0x3f);
    }
    return c < 0x80 || (c & 0xfffff800) == 0xd800 || (c & 0xfffffffe) == 0xfffe ? 0xfffd : c;
}

static uint32_t lower(uint32_t c)
{
    return c >= 'A' && c <= 'Z' ? c + 'a' - 'A' : c;
}

/* ---- from text to pattern ---- */

static void add_range(struct text_pattern *p, struct set *set, uint32_t first, uint32_t last)
{
    for (uint32_t c = first; c <= last && c < 128; c++) {
        set->ascii[c / 64] |= UINT64_C(1) << c % 64;
    }
    if (last >= 128) {
        p->range[p->ranges++] = (struct range){first, last};
        set->count++;
    }
}

/* Behind its '['. */
static const uint8_t *add_set(struct text_pattern *p, const uint8_t *at)
{
    struct set *set = &p->set[p->sets];
    uint32_t before = 0, c = text_next(&at);

    *set = (struct set){.ranges = p->ranges, .inverted = c == '^'};
    c = set->inverted ? text_next(&at) : c;
    if (c == ']') {
        add_range(p, set, c, c);
        c = text_next(&at);
    }
    while (c != 0 && c != ']') {
        if (c == '-' && *at != ']' && *at != 0 && before > 0) {
            add_range(p, set, before, text_next(&at));
            before = 0;
        } else {
            add_range(p, set, c, c);
            before = c;
        }
        c = text_next(&at);
    }
    p->never = p->never || c == 0;
    p->element[p->elements++] = (struct element){.kind = SET, .c = p->sets++};
    return c == 0 ? at - 1 : at;
}

/* Characters of any kind at the end of a part may as well come before the next one. */
static void begin_part(struct text_pattern *p)
{
    struct part *last = &p->part[p->parts - 1], *next = &p->part[p->parts];
    size_t skip = 0;

    while (p->parts > 1 && last->count > 0 && p->element[p->elements - 1].kind == ANY) {
        p->elements--;
        last->count--;
        skip++;
    }
    *next = (struct part){.skip = skip, .first = p->elements};
    p->parts++;
}

static void text_pattern_parse(struct text_pattern *p, const uint8_t *at)
{
    const struct text_wildcards *w = &p->wildcards;
    uint32_t c;

    p->parts = 1;
    while ((c = text_next(&at)) != 0) {
        struct part *part = &p->part[p->parts - 1];

        if (c == w->all) {
            begin_part(p);
            continue;
        }
        if (c == w->one && part->count == 0) {
            part->skip++;
            continue;
        }
        part->count++;
        if (c == w->set) {
            at = add_set(p, at);
        } else if (c == w->one) {
            p->element[p->elements++] = (struct element){.kind = ANY};
        } else {
            c = c == w->escape ? text_next(&at) : c;
            if (c == 0) {
                p->never = true;
                return;
            }
            p->element[p->elements++] = (struct element){.c = w->no_case ? lower(c) : c};
        }
    }
}

/* Knuth, Morris and Pratt: where to go on after a mismatch without reading the text again. */
static void link_plain(struct part *part, struct element *e)
{
    uint32_t count = part->count;

    part->plain = true;
    for (uint32_t i = 0; i < count; i++) {
        part->plain = part->plain && e[i].kind == LITERAL;
    }
    for (uint32_t i = 1, matched = 0; part->plain && i < count; i++) {
        while (matched > 0 && e[i].c != e[matched].c) {
            matched = e[matched - 1].back;
        }
        matched += e[i].c == e[matched].c;
        e[i].back = matched;
    }
}

struct text_pattern *text_pattern_new(const struct text_wildcards *wildcards, const uint8_t *pattern)
{
    size_t n = strlen((const char *)pattern), parts = 1, sets = 0;

    for (size_t i = 0; i < n; i++) {
        parts += pattern[i] == wildcards->all;
        sets += pattern[i] == wildcards->set;
    }
    size_t ranges = sets > 0 ? n : 0;
    struct text_pattern *p = calloc(1, sizeof *p + parts * sizeof *p->part + sets * sizeof *p->set +
                                           n * sizeof *p->element + ranges * sizeof *p->range);
    if (p == NULL) {
        return NULL;
    }
    p->wildcards = *wildcards;
    p->part = (struct part *)(p + 1);
    p->set = (struct set *)(p->part + parts);
    p->element = (struct element *)(p->set + sets);
    p->range = (struct range *)(p->element + n);
    text_pattern_parse(p, pattern);
    for (uint32_t i = 0; i < p->parts; i++) {
        link_plain(&p->part[i], &p->element[p->part[i].first]);
    }
    return p;
}

void text_pattern_free(void *pattern)
{
    free(pattern);
}

const struct text_wildcards *text_pattern_wildcards(const struct text_pattern *p)
{
    return &p->wildcards;
}

/* ---- from pattern to answer ---- */

static bool holds(const struct text_pattern *p, const struct set *set, uint32_t c, uint64_t *steps)
{
    bool found = c < 128 && (set->ascii[c / 64] >> c % 64 & 1) != 0;

    for (uint32_t i = 0; i < set->count && !found; i++, ++*steps) {
        found = c >= p->range[set->ranges + i].first && c <= p->range[set->ranges + i].last;
    }
    return found != set->inverted;
}

/* Whether PART stands at *at, which is then moved behind it. */
static bool stands_at(const struct text_pattern *p, const struct part *part, const uint8_t **at,
                      uint64_t *steps)
{
    const struct element *e = &p->element[part->first];
    const uint8_t *text = *at;

    for (uint32_t i = 0; i < part->count; i++, ++*steps) {
        uint32_t c = text_next(&text);

        if (c == 0 || (e[i].kind == LITERAL && e[i].c != (p->wildcards.no_case ? lower(c) : c)) ||
            (e[i].kind == SET && !holds(p, &p->set[e[i].c], c, steps))) {
            return false;
        }
    }
    *at = text;
    return true;
}

/* Moves *at behind N characters. False: there are fewer. */
static bool skip(const uint8_t **at, size_t n)
{
    while (n > 0 && text_next(at) != 0) {
        n--;
    }
    return n == 0;
}

/* To the next place where a part that begins with the ASCII character C can stand. */
static const uint8_t *find_first(const struct text_pattern *p, uint32_t c, const uint8_t *at)
{
    uint8_t other = (uint8_t)(p->wildcards.no_case && c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);

    while (*at != 0 && *at != c && *at != other) {
        at++;
    }
    return at;
}

static bool find_plain(const struct text_pattern *p, const struct part *part, const uint8_t **at)
{
    const struct element *e = &p->element[part->first];
    uint32_t matched = 0, c;

    while (matched < part->count) {
        if (matched == 0 && e[0].c < 0x80) {
            *at = find_first(p, e[0].c, *at);
        }
        c = text_next(at);
        if (c == 0) {
            return false;
        }
        c = p->wildcards.no_case ? lower(c) : c;
        while (matched > 0 && e[matched].c != c) {
            matched = e[matched - 1].back;
        }
        matched += e[matched].c == c;
    }
    return true;
}

/* The first place at or behind *at where PART stands; *at is moved behind it. */
static enum text_match text_pattern_find(const struct text_pattern *p, const struct part *part,
                                         const uint8_t **at, uint64_t *steps)
{
    if (part->plain) {
        return find_plain(p, part, at) ? TEXT_MATCHES : TEXT_DIFFERS;
    }
    const struct element *first = &p->element[part->first];
    bool jumps = first->kind == LITERAL && first->c < 0x80;

    *at = jumps ? find_first(p, first->c, *at) : *at;
    while (!stands_at(p, part, at, steps)) {
        if (*steps > STEPS_MAX) {
            return TEXT_TOO_COMPLEX;
        }
        if (text_next(at) == 0) {
            return TEXT_DIFFERS;
        }
        *at = jumps ? find_first(p, first->c, *at) : *at;
    }
    return TEXT_MATCHES;
}

/* Whether PART is the last that there is behind AT. */
static bool ends_with(const struct text_pattern *p, const struct part *part, const uint8_t *at,
                      uint64_t *steps)
{
    const uint8_t *end = at;
    size_t left = 0;

    while (text_next(&end) != 0) {
        left++;
    }
    return left >= part->count && skip(&at, left - part->count) && stands_at(p, part, &at, steps);
}

enum text_match text_pattern_match(const struct text_pattern *p, const uint8_t *text)
{
    uint64_t steps = 0;

    if (p->never || !skip(&text, p->part[0].skip) || !stands_at(p, &p->part[0], &text, &steps)) {
        return TEXT_DIFFERS;
    }
    if (p->parts == 1) {
        return *text == 0 ? TEXT_MATCHES : TEXT_DIFFERS;
    }
    for (uint32_t i = 1; i < p->parts; i++) {
        const struct part *part = &p->part[i];

        if (!skip(&text, part->skip)) {
            return TEXT_DIFFERS;
        }
        if (i + 1 == p->parts) {
            return part->count == 0 || ends_with(p, part, text, &steps) ? TEXT_MATCHES : TEXT_DIFFERS;
        }
        if (part->count > 0) {
            enum text_match found = text_pattern_find(p, part, &text, &steps);
            if (found != TEXT_MATCHES) {
                return found;
            }
        }
    }
    return TEXT_MATCHES;
}

#include "storage/stores/named_texts.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

enum { NAME_BYTES_MAX = 64 };

struct span {
    const char *p, *end;
};

struct expansion {
    struct span own, shared; /* the definitions */
    char *to;
    size_t room;
};

/* {NAME} or {ROW.NAME} */
struct reference {
    struct span text; /* the definition of NAME */
    struct span row;  /* "ROW."; empty: there is none */
    const char *end;  /* behind the closing brace */
};

static size_t length_of(struct span s)
{
    return (size_t)(s.end - s.p);
}

static struct span span_of(const char *text)
{
    return (struct span){text, text + strlen(text)};
}

static void put(struct expansion *x, const char *p, size_t n)
{
    assert(n <= x->room);
    memcpy(x->to, p, n);
    x->to += n;
    x->room -= n;
}

static bool find_definition(struct span definitions, struct span name, struct span *ret_text)
{
    char head[NAME_BYTES_MAX + sizeof "\n{} = "];

    if (length_of(name) > NAME_BYTES_MAX) {
        return false;
    }
    size_t n = (size_t)snprintf(head, sizeof head, "\n{%.*s} = ", (int)length_of(name), name.p);
    const char *line = memmem(definitions.p, length_of(definitions), head, n);

    if (line == NULL) {
        return false;
    }
    *ret_text = (struct span){line + n, strchrnul(line + n, '\n')};
    return true;
}

/* True if TEXT, which begins with a brace, begins with a reference to a defined name. */
static bool read_reference(const struct expansion *x, struct span text, struct reference *ret_reference)
{
    const char *inside = text.p + 1, *close = memchr(text.p, '}', length_of(text));

    if (close == NULL) {
        return false;
    }
    const char *dot = memchr(inside, '.', (size_t)(close - inside));
    const struct span name = {dot != NULL ? dot + 1 : inside, close};
    struct span found;

    if (!find_definition(x->own, name, &found) && !find_definition(x->shared, name, &found)) {
        return false;
    }
    *ret_reference = (struct reference){.text = found, .row = {inside, name.p}, .end = close + 1};
    return true;
}

/* ROW replaces each @ in TEXT. ROW NULL: TEXT is no definition, and keeps its @ signs. */
static void put_expanded(struct expansion *x, struct span text, const struct span *row)
{
    struct reference reference;

    while (text.p < text.end) {
        if (*text.p == '{' && read_reference(x, text, &reference)) {
            bool inherits_row = row != NULL && length_of(reference.row) == 0;

            put_expanded(x, reference.text, inherits_row ? row : &reference.row);
            text.p = reference.end;
        } else if (*text.p == '@' && row != NULL) {
            put(x, row->p, length_of(*row));
            text.p++;
        } else {
            put(x, text.p++, 1);
        }
    }
}

size_t named_texts_expand(const char *file, const char *shared, char *ret_text, size_t size)
{
    const char *block = strstr(file, "\n-- definitions\n");

    if (block == NULL) {
        return 0;
    }
    const char *block_end = strstr(block, "\n\n");

    assert(block_end != NULL);
    struct expansion x = {.own = {block, block_end}, .shared = span_of(shared), .to = ret_text, .room = size};

    put(&x, file, (size_t)(block - file));
    put_expanded(&x, span_of(block_end + 1), NULL);
    put(&x, "", 1);
    return size - x.room;
}

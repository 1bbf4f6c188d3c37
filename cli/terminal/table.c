#include "cli/terminal/table.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "base/shorten.h"
#include "clients/c/memory.h"
#include "env/temporary_file.h"

enum { TABLE_TEXT_MAX = 1 << 30, TABLE_MEMORY_MAX = 4 << 20, TABLE_GAP = 2, TABLE_CELL_MAX = 512 };

void table_init(struct table *t, unsigned columns)
{
    assert(columns >= 1 && columns <= TABLE_COLUMNS_MAX);
    *t = (struct table){.columns = columns};
    t->right = memory_or_end(calloc(columns, sizeof *t->right));
    t->width = memory_or_end(calloc(columns, sizeof *t->width));
    buf_init(&t->text, TABLE_TEXT_MAX);
}

void table_begin(struct table *t, const char *heading)
{
    unsigned columns = 1;

    for (const char *p = heading; (p = strchr(p, '|')) != NULL; p++) {
        columns++;
    }
    table_init(t, columns);
    for (unsigned i = 0; i < columns; i++) {
        size_t n = strcspn(heading, "|");

        t->right[i] = *heading == '>';
        table_add_bytes(t, heading + t->right[i], n - t->right[i]);
        heading += n + 1;
    }
}

void table_close(struct table *t)
{
    buf_close(&t->text);
    if (t->file != NULL) {
        fclose(t->file);
    }
    t->file = NULL;
    free(t->right);
    free(t->width);
    t->right = NULL;
    t->width = NULL;
}

void table_add_bytes(struct table *t, const void *p, size_t n)
{
    const uint8_t *byte = p;

    for (size_t i = 0; i < n; i++) {
        if (byte[i] == '\n') {
            buf_put_bytes(&t->text, "\\n", 2);
        } else if (byte[i] == '\t') {
            buf_put_bytes(&t->text, "\\t", 2);
        } else if (byte[i] < 0x20 || byte[i] == 0x7f) {
            buf_printf(&t->text, "\\x%02x", byte[i]);
        } else {
            buf_put_u8(&t->text, byte[i]);
        }
    }
    buf_put_u8(&t->text, 0);
    t->cells++;
    if (t->text.len > TABLE_MEMORY_MAX && t->text.failed == Q_OK &&
        (t->file != NULL || (t->file = temporary_file()) != NULL)) {
        /* table_print() detects and reports an error of this write later. */
        fwrite(t->text.data, 1, t->text.len, t->file);
        buf_clear(&t->text);
    }
}

void table_add(struct table *t, const char *text)
{
    table_add_bytes(t, text, strlen(text));
}

void table_addf(struct table *t, const char *format, ...)
{
    char text[TABLE_CELL_MAX];
    va_list args;

    va_start(args, format);
    shorten_vprintf(text, sizeof text, format, args);
    va_end(args);
    table_add(t, text);
}

/* Returns the number of characters in the UTF-8 TEXT. */
static size_t width_of(const char *text)
{
    size_t n = 0;
    for (; *text != 0; text++) {
        n += ((unsigned char)*text & 0xc0) != 0x80;
    }
    return n;
}

static void print_cell(const char *cell, size_t width, bool right, bool last, FILE *to)
{
    size_t own = width_of(cell), dots = 0, n = 0;
    int pad = own < width ? (int)(width - own) : 0;
    int pad_before = right ? pad : 0, pad_after = right ? 0 : pad;

    if (own > width) {
        dots = width < 3 ? width : 3;
    }
    for (size_t shown = 0;
         cell[n] != '\0' && (shown += ((unsigned char)cell[n] & 0xc0) != 0x80) <= width - dots;) {
        n++;
    }
    fprintf(to, "%*s%.*s%.*s%*s%s", pad_before, "", (int)n, cell, (int)dots, "...",
            last ? 0 : pad_after + TABLE_GAP, "", last ? "\n" : "");
}

static void print_rule(const size_t *width, unsigned columns, FILE *to)
{
    for (unsigned i = 0; i < columns; i++) {
        for (size_t k = 0; k < width[i]; k++) {
            fputc('-', to);
        }
        fprintf(to, "%*s", i + 1 < columns ? TABLE_GAP : 0, "");
    }
    fputc('\n', to);
}

/* A read position among the cells of a table. */
struct place {
    bool in_file;
    char *line; /* an owned buffer for the cell last read from the table's temporary file */
    size_t cap, at;
};

static void go_to_first(const struct table *t, struct place *p)
{
    p->in_file = t->file != NULL && fseeko(t->file, 0, SEEK_SET) == 0;
    p->at = 0;
}

/* Returns the next cell, borrowed until the next call, or "" if reading the file has failed. */
static const char *next_cell(const struct table *t, struct place *p)
{
    p->in_file = p->in_file && getdelim(&p->line, &p->cap, '\0', t->file) > 0;
    if (p->in_file) {
        return p->line;
    }
    const char *cell = p->at < t->text.len ? (const char *)t->text.data + p->at : "";
    p->at += strlen(cell) + 1;
    return cell;
}

static int check_cells(const struct table *t, struct error *e)
{
    if (t->file != NULL && (fflush(t->file) != 0 || ferror(t->file))) {
        return error_errno(e, errno != 0 ? errno : EIO,
                           "keeping the table in a temporary file (TMPDIR names another directory)");
    }
    return buf_check(&t->text, "the table", e);
}

int table_print(const struct table *t, FILE *to, struct error *e)
{
    size_t rows = t->cells / t->columns, *width;
    unsigned shown = t->columns;
    bool tail = !t->brief;
    struct place place = {.line = NULL};
    TRY(check_cells(t, e));
    width = memory_or_end(calloc(t->columns, sizeof *width));
    go_to_first(t, &place);
    for (size_t i = 0; i < rows * t->columns; i++) {
        size_t n = width_of(next_cell(t, &place));
        width[i % t->columns] = n > width[i % t->columns] ? n : width[i % t->columns];
        tail = tail || (n > 0 && i % t->columns + 1 == t->columns && i >= t->columns);
    }
    for (unsigned i = 0; i < t->columns; i++) {
        width[i] = t->width[i] != 0 ? t->width[i] : width[i];
    }
    shown -= !tail;
    go_to_first(t, &place);
    for (size_t i = 0; i < rows * t->columns && !ferror(to); i++) {
        size_t column = i % t->columns;
        const char *cell = next_cell(t, &place);
        if (column < shown) {
            print_cell(cell, width[column], t->right[column], column + 1 == shown, to);
        }
        if (i + 1 == t->columns && !t->headless) {
            print_rule(width, shown, to);
        }
    }
    free(place.line);
    free(width);
    return check_cells(t, e);
}

int table_end(struct table *t, struct error *e)
{
    int rv = table_print(t, stdout, e);

    table_close(t);
    return rv;
}

#include "cli/import/merge/differences.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "cli/common/input.h"
#include "clients/c/memory.h"
#include "env/temporary_file.h"

static const struct {
    const char *name, *words;
} states[DIFFERENCE_STATES] = {
    [ONLY_IN_CLUSTER] = {"only_in_cluster", "only in the cluster"},
    [ONLY_IN_FILE] = {"only_in_file", "only in the file"},
    [DIFFERENT] = {"different", "different"},
    [EQUAL] = {"equal", "equal"},
};

void differences_close(struct differences *d)
{
    if (d->list != NULL) {
        fclose(d->list);
    }
}

/* Prints NAME with '?' for control characters, so that a file cannot send terminal escape sequences. */
static void put_name(FILE *to, const char *name)
{
    for (const unsigned char *p = (const unsigned char *)name; *p != 0; p++) {
        fputc(*p < ' ' || *p == 0x7f ? '?' : *p, to);
    }
}

static void put_line(FILE *to, const struct difference_counts *in, enum difference_state state,
                     const json_t *key, const json_t *columns, const char *winner)
{
    put_name(to, in->name);
    fputc(' ', to);
    json_dumpf(key, to, JSON_COMPACT | JSON_EMBED);
    fprintf(to, ": %s", states[state].words);
    for (size_t i = 0; i < json_array_size(columns); i++) {
        fputs(i == 0 ? " in " : ", ", to);
        put_name(to, json_string_value(json_array_get(columns, i)));
    }
    if (winner != NULL) {
        fprintf(to, strcmp(winner, "neither") == 0 ? "; %s is newer" : "; the %s wins", winner);
    }
    fputc('\n', to);
}

int differences_add(struct differences *d, const struct difference_counts *in, enum difference_state state,
                    json_t *key, json_t *columns, const char *winner, struct error *e)
{
    bool is_first = d->list == NULL;

    if (!d->is_dry_run || in->is_new) {
        return 0;
    }
    if (is_first && (d->list = temporary_file()) == NULL) {
        return error_errno(e, errno, "creating a temporary file");
    }
    if (d->json) {
        json_t *one =
            memory_or_end(json_pack("{s:s,s:O,s:s,s:O*,s:s*}", in->kind, in->name, "key", key, "state",
                                    states[state].name, "columns", columns, "winner", winner));

        fputs(is_first ? "" : ",", d->list);
        json_dumpf(one, d->list, JSON_COMPACT);
        json_decref(one);
    } else {
        put_line(d->list, in, state, key, columns, winner);
    }
    return ferror(d->list) ? error_errno(e, errno, "writing a temporary file") : 0;
}

static void print_counts_as_json(const struct difference_counts *c)
{
    json_t *one = memory_or_end(
        json_pack("{s:s,s:s*,s:b}", c->kind, c->name, "collection", c->prefix, "new", c->is_new));

    for (unsigned state = 0; state < DIFFERENCE_STATES; state++) {
        json_object_set_new(one, states[state].name, json_integer((json_int_t)c->rows[state]));
    }
    json_dumpf(one, stdout, JSON_COMPACT);
    json_decref(one);
}

static void print_counts(const struct difference_counts *c)
{
    bool is_left_out = c->is_new && c->rows[ONLY_IN_FILE] == 0 && !c->has_schema;

    printf("%s%s ", c->is_new && !is_left_out ? "new " : "", c->kind);
    put_name(stdout, c->name);
    if (is_left_out) {
        puts(": not created, since the file has no rows for it");
        return;
    }
    if (c->prefix != NULL) {
        fputs(", keys ", stdout);
        put_name(stdout, c->prefix);
        fputs("/*", stdout);
    }
    for (unsigned state = 0; state < DIFFERENCE_STATES; state++) {
        if (!c->is_new || state == ONLY_IN_FILE) {
            printf("%s %" PRIu64 " %s", c->is_new || state == 0 ? ":" : ",", c->rows[state],
                   states[state].words);
        }
    }
    putchar('\n');
}

int differences_print(struct differences *d, const struct difference_counts *counts, unsigned count,
                      bool is_written, struct error *e)
{
    uint64_t added = 0, replaced = 0, kept = 0;

    if (d->list != NULL && fseeko(d->list, 0, SEEK_SET) != 0) {
        return error_errno(e, errno, "writing a temporary file");
    }
    if (d->json) {
        fputs(d->is_dry_run ? "{\"differences\":[" : "{", stdout);
    }
    if (d->list != NULL && !input_copy(d->list, stdout, NULL) && ferror(d->list)) {
        return error_errno(e, errno, "reading a temporary file");
    }
    if (d->json) {
        fputs(d->is_dry_run ? "],\"counts\":[" : "\"counts\":[", stdout);
    }
    for (const struct difference_counts *c = counts; c < counts + count; c++) {
        fputs(d->json && c > counts ? "," : "", stdout);
        (d->json ? print_counts_as_json : print_counts)(c);
        added += c->rows[ONLY_IN_FILE];
        replaced += c->replaced;
        kept += c->rows[DIFFERENT] - c->replaced;
    }
    fputs(d->json ? "]" : "", stdout);
    if (is_written || (d->is_dry_run && d->has_rule)) {
        if (d->json) {
            printf(",\"added\":%" PRIu64 ",\"replaced\":%" PRIu64 ",\"kept\":%" PRIu64, added, replaced,
                   kept);
        } else if (is_written) {
            printf("added %" PRIu64 ", replaced %" PRIu64 ", kept %" PRIu64 "\n", added, replaced, kept);
        } else {
            printf("would add %" PRIu64 ", replace %" PRIu64 ", keep %" PRIu64 "\n", added, replaced, kept);
        }
    }
    fputs(d->json ? "}\n" : "", stdout);
    return 0;
}

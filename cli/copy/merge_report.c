#include "cli/copy/merge_report.h"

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

void merge_report_close(struct merge_report *r)
{
    if (r->list != NULL) {
        fclose(r->list);
    }
}

/* Prints NAME with '?' for control characters, so that a file cannot send terminal escape sequences. */
static void put_name(FILE *to, const char *name)
{
    for (const unsigned char *p = (const unsigned char *)name; *p != 0; p++) {
        fputc(*p < ' ' || *p == 0x7f ? '?' : *p, to);
    }
}

static void put_line(FILE *to, const struct difference *d)
{
    put_name(to, d->in->name);
    fputc(' ', to);
    json_dumpf(d->key, to, JSON_COMPACT | JSON_EMBED);
    fprintf(to, ": %s", states[d->state].words);
    for (size_t i = 0; i < json_array_size(d->columns); i++) {
        fputs(i == 0 ? " in " : ", ", to);
        put_name(to, json_string_value(json_array_get(d->columns, i)));
    }
    if (d->winner != NULL) {
        fprintf(to, strcmp(d->winner, "neither") == 0 ? "; %s is newer" : "; the %s wins", d->winner);
    }
    fputc('\n', to);
}

int merge_report_add(void *ctx, const struct difference *d, struct error *e)
{
    struct merge_report *r = ctx;
    bool is_first = r->list == NULL;

    if (is_first && (r->list = temporary_file()) == NULL) {
        return error_errno(e, errno, "creating a temporary file");
    }
    if (r->json) {
        json_t *one = memory_or_end(json_pack("{s:s,s:O,s:s,s:O*,s:s*}", d->in->kind, d->in->name, "key",
                                              d->key, "state", states[d->state].name, "columns", d->columns,
                                              "winner", d->winner));

        fputs(is_first ? "" : ",", r->list);
        json_dumpf(one, r->list, JSON_COMPACT);
        json_decref(one);
    } else {
        put_line(r->list, d);
    }
    return ferror(r->list) ? error_errno(e, errno, "writing a temporary file") : 0;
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

int merge_report_print(struct merge_report *r, const struct merge_options *options,
                       const struct merge_result *result, struct error *e)
{
    uint64_t added = 0, replaced = 0, kept = 0;

    if (r->list != NULL && fseeko(r->list, 0, SEEK_SET) != 0) {
        return error_errno(e, errno, "writing a temporary file");
    }
    if (r->json) {
        fputs(options->is_dry_run ? "{\"differences\":[" : "{", stdout);
    }
    if (r->list != NULL && !input_copy(r->list, stdout, NULL) && ferror(r->list)) {
        return error_errno(e, errno, "reading a temporary file");
    }
    if (r->json) {
        fputs(options->is_dry_run ? "],\"counts\":[" : "\"counts\":[", stdout);
    }
    for (const struct difference_counts *c = result->counts; c < result->counts + result->count; c++) {
        fputs(r->json && c > result->counts ? "," : "", stdout);
        (r->json ? print_counts_as_json : print_counts)(c);
        added += c->rows[ONLY_IN_FILE];
        replaced += c->replaced;
        kept += c->rows[DIFFERENT] - c->replaced;
    }
    fputs(r->json ? "]" : "", stdout);
    if (result->is_written || (options->is_dry_run && options->rule != CONFLICT_FAIL)) {
        if (r->json) {
            printf(",\"added\":%" PRIu64 ",\"replaced\":%" PRIu64 ",\"kept\":%" PRIu64, added, replaced,
                   kept);
        } else if (result->is_written) {
            printf("added %" PRIu64 ", replaced %" PRIu64 ", kept %" PRIu64 "\n", added, replaced, kept);
        } else {
            printf("would add %" PRIu64 ", replace %" PRIu64 ", keep %" PRIu64 "\n", added, replaced, kept);
        }
    }
    fputs(r->json ? "}\n" : "", stdout);
    return 0;
}

#include "backup/s3/s3_listing.h"

#include <limits.h>
#include <stdio.h>

enum {
    PAGE_MAX = 8 * 1024 * 1024,
    PAGES_MAX = 20000,
    NAMES_MAX = 10 * 1000 * 1000,
    /* The test of the order needs at least so many pages and names. */
    TEST_PAGES = 2,
    TEST_NAMES = 32,
};

/* ---- pages ---- */

/* The requests of one listing. */
struct pager {
    struct s3_listing *listing;
    const char *start_after; /* "": from the beginning */
    void (*take)(struct pager *, const char *name);
    void *ctx;
    unsigned pages;
    size_t names;
    bool is_unsorted;
    char last[NAME_MAX + 1], greatest[NAME_MAX + 1], token[S3_TOKEN_MAX];
};

static void on_name(void *ctx, const char *name)
{
    struct pager *p = ctx;

    p->is_unsorted = p->is_unsorted || strcmp(name, p->last) <= 0;
    snprintf(p->last, sizeof p->last, "%s", name);
    if (strcmp(name, p->greatest) > 0) {
        memcpy(p->greatest, p->last, sizeof p->greatest);
    }
    p->names++;
    p->listing->names++;
    p->take(p, name);
}

static bool has_page(const struct pager *p)
{
    return p->pages == 0 || p->token[0] != '\0';
}

static int parse_page(struct pager *p, const struct s3_request *r, struct error *e)
{
    int rv = s3_xml_listing(r->answer.data, r->answer.len, p->listing->prefix, on_name, p, p->token, e);

    if (rv == 0 && r->body.len > 0 && strcmp(p->token, (char *)r->body.data) == 0) {
        rv = error_set(e, Q_IO, "its listing repeats a page");
    }
    return rv == 0 ? 0 : error_wrap(e, "object store %s", s3_client_bucket(p->listing->client)->host);
}

/* Some stores respond with NoSuchKey to an empty listing. */
static int read_page(struct pager *p, struct error *e)
{
    const struct s3_listing *l = p->listing;
    char after[2 * S3_KEY_MAX];
    struct error why;

    if (p->pages++ >= PAGES_MAX || p->names >= NAMES_MAX) {
        return error_set(e, Q_IO, "the listing of %s has more than %d pages or %d names", l->prefix,
                         PAGES_MAX, NAMES_MAX);
    }
    struct s3_request *r = s3_request_new(S3_LIST, l->prefix, PAGE_MAX);
    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a request to the object store");
    }
    if (p->token[0] != '\0') {
        buf_put_bytes(&r->body, p->token, strlen(p->token) + 1);
    } else if (p->start_after[0] != '\0') {
        snprintf(after, sizeof after, "%s%s", l->prefix, p->start_after);
        r->after = after;
    }
    int rv = buf_check(&r->body, "a continuation token", &why);
    if (rv == 0) {
        s3_start(l->client, r);
        rv = s3_wait(l->client, r, &why);
    }
    if (rv == 0) {
        rv = parse_page(p, r, &why);
    }
    s3_request_free(l->client, r);
    if (rv == 0 || (rv == Q_NOT_FOUND && p->token[0] == '\0')) {
        return 0;
    }
    return error_set(e, rv == Q_NOMEM ? Q_NOMEM : Q_IO, "%s", why.text);
}

static int read_pages(struct pager *p, struct error *e)
{
    while (has_page(p)) {
        TRY(read_page(p, e));
    }
    return 0;
}

/* ---- the check of the end ---- */

static void skip_name(UNUSED struct pager *p, UNUSED const char *name)
{
}

/* The context is a name, which becomes the least one after the start of the listing. */
static void keep_least_name(struct pager *p, const char *name)
{
    char *least = p->ctx;

    if (strcmp(name, p->start_after) > 0 && (least[0] == '\0' || strcmp(name, least) < 0)) {
        snprintf(least, NAME_MAX + 1, "%s", name);
    }
}

/* Sets RET_NAME to a name of the store that is greater than all that ENDED has listed, or to "". */
static int find_next_name(const struct pager *ended, char ret_name[NAME_MAX + 1], struct error *e)
{
    struct pager p = {
        .listing = ended->listing, .start_after = ended->greatest, .take = keep_least_name, .ctx = ret_name};

    ret_name[0] = '\0';
    return read_page(&p, e);
}

/* ENDED has read its last page. A name after it may be new, so it counts only if it exists before and after a
 * second listing that lacks it, too. */
static int check_end(const struct pager *ended, struct error *e)
{
    struct s3_listing *l = ended->listing;
    struct pager again = {.listing = l, .start_after = ended->start_after, .take = skip_name};
    char missed[NAME_MAX + 1], missed_again[NAME_MAX + 1];

    if (!l->checks_end || ended->names == 0) {
        return 0;
    }
    TRY(find_next_name(ended, missed, e));
    if (missed[0] == '\0') {
        return 0;
    }
    TRY(read_pages(&again, e));
    TRY(find_next_name(&again, missed_again, e));
    if (strcmp(missed, missed_again) == 0) {
        return error_set(e, Q_IO, "object store %s: its listing of %s claims to be complete, but lacks %s",
                         s3_client_bucket(l->client)->host, l->prefix, missed);
    }
    return 0;
}

/* ---- all names, or a range ---- */

static void pass_name(struct pager *p, const char *name)
{
    p->listing->each(p->listing->ctx, name);
}

/* P must have started at the beginning. */
static int list_rest(struct pager *p, struct error *e)
{
    p->take = pass_name;
    p->listing->is_whole = true;
    TRY(read_pages(p, e));
    return check_end(p, e);
}

static bool is_past_range(const struct s3_listing *l, const char *name)
{
    return l->before[0] != '\0' && strcmp(name, l->before) >= 0;
}

static void pass_name_in_range(struct pager *p, const char *name)
{
    if (strcmp(name, p->listing->after) > 0 && !is_past_range(p->listing, name)) {
        pass_name(p, name);
    }
}

static int list_range(struct s3_listing *l, struct error *e)
{
    struct pager p = {.listing = l, .start_after = l->after, .take = pass_name_in_range};

    while (has_page(&p) && !is_past_range(l, p.last)) {
        TRY(read_page(&p, e));
        if (p.is_unsorted) {
            return error_set(e, Q_IO, "object store %s: it sorts only some of the names in %s",
                             s3_client_bucket(l->client)->host, l->prefix);
        }
    }
    return is_past_range(l, p.last) ? 0 : check_end(&p, e);
}

/* ---- the test of the order ---- */

/* The context is a buffer of names, each followed by a NUL. */
static void keep_name(struct pager *p, const char *name)
{
    buf_put_bytes(p->ctx, name, strlen(name) + 1);
}

static const char *next_name(const char *name)
{
    return name + strlen(name) + 1;
}

struct expected {
    const char *first;
    bool is_met;
};

static void compare_first_name(struct pager *p, const char *name)
{
    struct expected *expected = p->ctx;

    expected->is_met = p->names == 1 ? strcmp(name, expected->first) == 0 : expected->is_met;
}

/* NAMES are the COUNT first names of the store. If a prune removes one of them meanwhile, the store may fail,
 * which only costs requests. */
static int test_start_after(struct s3_listing *l, const char *names, size_t count, enum s3_order *ret_order,
                            struct error *e)
{
    char between[NAME_MAX + 2];

    for (size_t i = 0; i < count / 2; i++) {
        names = next_name(names);
    }
    snprintf(between, sizeof between, "%s!", names);
    struct expected expected = {.first = next_name(names)};
    struct pager p = {.listing = l, .start_after = between, .take = compare_first_name, .ctx = &expected};
    TRY(read_page(&p, e));
    *ret_order = expected.is_met && !p.is_unsorted ? S3_ORDER_SORTED : S3_ORDER_OTHER;
    return 0;
}

/* Lists all names, unless it sets *ORDER to S3_ORDER_SORTED. NAMES is empty memory for the first pages. */
static int test_order(struct s3_listing *l, struct buf *names, enum s3_order *order, struct error *e)
{
    struct pager p = {.listing = l, .start_after = "", .take = keep_name, .ctx = names};

    while (has_page(&p) && (p.pages < TEST_PAGES || p.names < TEST_NAMES)) {
        TRY(read_page(&p, e));
    }
    TRY(buf_check(names, "the names of a listing", e));
    if (p.is_unsorted) {
        *order = S3_ORDER_OTHER;
    } else if (has_page(&p)) {
        TRY(test_start_after(l, (const char *)names->data, p.names, order, e));
    }
    if (*order == S3_ORDER_SORTED) {
        return 0;
    }
    const char *name = (const char *)names->data;
    for (size_t i = 0; i < p.names; i++, name = next_name(name)) {
        pass_name(&p, name);
    }
    return list_rest(&p, e);
}

int s3_listing_run(struct s3_listing *l, enum s3_order *order, struct error *e)
{
    if (*order == S3_ORDER_OTHER || (l->after[0] == '\0' && l->before[0] == '\0')) {
        return list_rest(&(struct pager){.listing = l, .start_after = ""}, e);
    }
    if (*order == S3_ORDER_UNTESTED) {
        struct buf names = {.max = (size_t)TEST_PAGES * PAGE_MAX};
        int rv = test_order(l, &names, order, e);

        buf_close(&names);
        if (rv != 0 || l->is_whole) {
            return rv;
        }
    }
    return list_range(l, e);
}

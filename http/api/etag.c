#include "http/api/etag.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void etag_of_version(uint64_t version, char ret_tag[ETAG_MAX])
{
    snprintf(ret_tag, ETAG_MAX, "\"%" PRIu64 "\"", version);
}

/* One ETag of a list, without its quotes, which many programs leave out. */
struct listed {
    const char *p;
    size_t n;
    bool weak;
};

/* Reads the first ETag of LIST, and advances LIST past it. Returns false if there is none. */
static bool next_listed(const char **list, struct listed *ret_listed)
{
    const char *p = *list + strspn(*list, " \t,");
    bool weak = strncmp(p, "W/", 2) == 0;

    p += weak ? 2 : 0;
    size_t quoted = *p == '"', n = strcspn(p + quoted, quoted ? "\"" : " \t,");
    if (*p == '\0' || (quoted && p[n + 1] != '"')) {
        return false;
    }
    *ret_listed = (struct listed){.p = p + quoted, .n = n, .weak = weak};
    *list = p + n + 2 * quoted;
    return true;
}

bool etag_is_in(const char *list, const char *tag, enum etag_comparison how)
{
    bool found = strcmp(list, "*") == 0;
    struct listed one;

    while (!found && next_listed(&list, &one)) {
        found = (how == ETAG_WEAKLY || !one.weak) && one.n + 2 == strlen(tag) &&
                memcmp(one.p, tag + 1, one.n) == 0;
    }
    return found;
}

const char *etag_explain_weak(const char *list)
{
    struct listed one = {.weak = false};

    while (list != NULL && next_listed(&list, &one) && one.weak) {
    }
    return one.weak ? "the condition does not hold: If-Match has a weak ETag, which never matches (a proxy "
                      "that compresses adds W/); send it without W/"
                    : NULL;
}

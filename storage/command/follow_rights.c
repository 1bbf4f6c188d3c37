#include "storage/command/follow_rights.h"

#include <sqlite3.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/command/command.h"

enum { ENTRY_MARK = '"' };

static const char *const beginnings[] = {[FOLLOW_TABLE] = "follow:", [FOLLOW_KEYS] = "follow-keys:"};

static bool is_of_kind(const char *permission, size_t n, enum follow_kind kind)
{
    return n >= strlen(beginnings[kind]) &&
           memcmp(permission, beginnings[kind], strlen(beginnings[kind])) == 0;
}

bool follow_rights_is(const char *permission)
{
    size_t n = strlen(permission);

    return is_of_kind(permission, n, FOLLOW_TABLE) || is_of_kind(permission, n, FOLLOW_KEYS);
}

int follow_rights_put(struct buf *calls, const char *permission, struct error *e)
{
    static const char of_namespace[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    const char *named = strchr(permission, ':') + 1;
    size_t n = strlen(permission), ns = strcspn(named, "/");

    if (is_of_kind(permission, n, FOLLOW_TABLE) && *named == '\0') {
        return error_set(e, Q_INVALID, "invalid permission \"%s\": write follow:TABLE", permission);
    }
    if (is_of_kind(permission, n, FOLLOW_KEYS) &&
        (ns == 0 || ns > KV_NAMESPACE_MAX || strspn(named, of_namespace) < ns || permission[n - 1] == '*')) {
        return error_set(e, Q_INVALID,
                         "invalid permission \"%s\": write follow-keys:NAMESPACE/PREFIX, without *",
                         SHORTENED(permission, 60));
    }
    buf_put_u8(calls, ENTRY_MARK);
    buf_put_bytes(calls, permission, n + 1);
    return 0;
}

/* Finds the next entry of KIND, and gets the name after its colon. CALLS moves past the entry. */
static bool next_named(struct cursor *calls, enum follow_kind kind, struct cursor *ret_named)
{
    while (cursor_left(calls) > 0) {
        const char *entry = (const char *)calls->p;
        size_t n = strnlen(entry, cursor_left(calls)), before = 1 + strlen(beginnings[kind]);

        calls->p += n < cursor_left(calls) ? n + 1 : n;
        if (n > before && *entry == ENTRY_MARK && is_of_kind(entry + 1, n - 1, kind)) {
            *ret_named = cursor_of(entry + before, n - before);
            return true;
        }
    }
    return false;
}

/* True if TABLE begins with the N bytes at P, compared as SQLite compares table names. */
static bool begins_as(struct cursor table, const void *p, size_t n)
{
    return n == 0 || (cursor_left(&table) >= n && sqlite3_strnicmp((const char *)table.p, p, (int)n) == 0);
}

/* The store's own tables are never covered: they hold the keys, which need a permission of their own. */
static bool covers_table(struct cursor named, struct cursor table)
{
    static const char own[] = "quorate_";
    size_t n = cursor_left(&named);

    return !begins_as(table, own, sizeof own - 1) &&
           (named.p[n - 1] == '*' ? begins_as(table, named.p, n - 1)
                                  : cursor_left(&table) == n && begins_as(table, named.p, n));
}

static bool covers_keys(struct cursor named, struct cursor ns, struct cursor prefix)
{
    const uint8_t *slash = memchr(named.p, '/', cursor_left(&named));
    size_t ns_len = (size_t)((slash != NULL ? slash : named.end) - named.p);
    size_t prefix_len = slash != NULL ? (size_t)(named.end - slash) - 1 : 0;

    return ns_len > 0 && cursor_left(&ns) == ns_len && memcmp(ns.p, named.p, ns_len) == 0 &&
           (prefix_len == 0 ||
            (cursor_left(&prefix) >= prefix_len && memcmp(prefix.p, slash + 1, prefix_len) == 0));
}

bool follow_rights_allow(const struct rights *rights, enum follow_kind kind, struct cursor name,
                         struct cursor prefix)
{
    if (rights == NULL || rights_have(rights, RIGHT_QUERY)) {
        return true;
    }
    struct cursor calls = rights->calls, named;
    bool allows = false;

    while (!allows && next_named(&calls, kind, &named)) {
        allows = kind == FOLLOW_TABLE ? covers_table(named, name) : covers_keys(named, name, prefix);
    }
    return allows;
}

bool follow_rights_name_call(const struct rights *rights, const char *name, size_t n)
{
    static const char *const readers[] = {"changes.read", "changes.read.ready"};
    struct cursor calls = rights->calls, named;

    for (size_t i = 0; i < sizeof readers / sizeof readers[0]; i++) {
        if (n == strlen(readers[i]) && memcmp(name, readers[i], n) == 0) {
            return next_named(&calls, FOLLOW_TABLE, &named);
        }
    }
    return false;
}

bool follow_rights_has_others(const struct rights *rights)
{
    bool begins = true;

    for (const uint8_t *p = rights->calls.p; p < rights->calls.end; begins = *p++ == '\0') {
        if (begins && *p != '"') {
            return true;
        }
    }
    return false;
}

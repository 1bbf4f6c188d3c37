#include "env/objects/bucket.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static const char forms[] = "write s3://BUCKET/PREFIX or s3:https://HOST/BUCKET/PREFIX";

static bool skip_word(const char **text, const char *word)
{
    bool found = strncasecmp(*text, word, strlen(word)) == 0;

    *text += found ? strlen(word) : 0;
    return found;
}

bool bucket_is_named(const char *text)
{
    return skip_word(&text, "s3:");
}

/* Copies up to the next slash, and moves *TEXT behind it. False: the part is empty, too long, or has a
 * character that is not ALLOWED. */
static bool take_part(const char **text, const char *allowed, char *ret_part, size_t room)
{
    size_t n = strcspn(*text, "/");

    if (n == 0 || n >= room || strspn(*text, allowed) < n) {
        return false;
    }
    snprintf(ret_part, room, "%.*s", (int)n, *text);
    *text += n + ((*text)[n] == '/');
    return true;
}

static int take_host(const char **text, struct bucket *b, struct error *e)
{
    b->tls = skip_word(text, "https://");
    if (!b->tls && !skip_word(text, "http://")) {
        return error_set(e, Q_INVALID, "the object store's address does not begin with https:// or http://");
    }
    if (strchr(*text, '@') != NULL && strcspn(*text, "@") < strcspn(*text, "/")) {
        return error_set(e, Q_INVALID, "keys do not belong into the address: give --backup-credentials FILE");
    }
    return take_part(text, ALPHANUMERIC ".-_:[]", b->host, sizeof b->host)
               ? 0
               : error_set(e, Q_INVALID, "the object store's address has no valid host");
}

static int take_prefix(const char *text, struct bucket *b, struct error *e)
{
    size_t n = strlen(text);

    while (n > 0 && text[n - 1] == '/') {
        n--;
    }
    if (n + 1 >= sizeof b->prefix) {
        return error_set(e, Q_INVALID, "the prefix is longer than %zu bytes", sizeof b->prefix - 2);
    }
    snprintf(b->prefix, sizeof b->prefix, "%.*s%s", (int)n, text, n > 0 ? "/" : "");
    for (const char *part = b->prefix; *part != '\0'; part += strcspn(part, "/") + 1) {
        size_t len = strcspn(part, "/");

        if (len <= 2 && strspn(part, ".") == len) {
            return error_set(e, Q_INVALID, "the prefix has //, or a part that is . or ..");
        }
    }
    for (size_t i = 0; i < n; i++) {
        if ((unsigned char)text[i] < ' ' || text[i] == '?') {
            return error_set(e, Q_INVALID,
                             "the prefix has a control character or a ?: settings such as the region "
                             "belong into the file of --backup-credentials");
        }
    }
    return 0;
}

/* Hosts such as s3.eu-central-1.amazonaws.com and s3.us-west-004.backblazeb2.com name their region. */
static void choose_region(const struct credentials *c, struct bucket *b)
{
    char region[CREDENTIALS_REGION_MAX];
    int end = 0;
    bool in_host = sscanf(b->host, "s3.%63[a-z0-9-].%*[a-z0-9].com%n", region, &end) == 1 && end > 0 &&
                   strchr(region, '-') != NULL;
    const char *fallback = in_host ? region : "us-east-1";

    snprintf(b->region, sizeof b->region, "%s", c->region[0] != '\0' ? c->region : fallback);
}

/* Amazon's certificate does not cover a host that begins with a bucket with a dot in its name. */
static void choose_amazon(struct bucket *b)
{
    b->tls = true;
    b->in_host = strspn(b->name, "abcdefghijklmnopqrstuvwxyz0123456789-") == strlen(b->name);
    snprintf(b->host, sizeof b->host, "%s%ss3.%s.amazonaws.com%s", b->in_host ? b->name : "",
             b->in_host ? "." : "", b->region, strncmp(b->region, "cn-", 3) == 0 ? ".cn" : "");
}

static int take_endpoint(const char *endpoint, struct bucket *b, struct error *e)
{
    int rv = take_host(&endpoint, b, e);

    if (rv == 0 && endpoint[0] != '\0') {
        rv = error_set(e, Q_INVALID, "the object store's address has a path");
    }
    return rv == 0 ? 0 : error_wrap(e, "endpoint_url or AWS_ENDPOINT_URL");
}

int bucket_parse(const char *text, const struct credentials *credentials, struct bucket *ret_bucket,
                 struct error *e)
{
    struct bucket b = {.tls = false};
    int rv = 0;

    if (strspn(credentials->region, ALPHANUMERIC "-_") != strlen(credentials->region)) {
        return error_set(e, Q_INVALID, "the region is no name such as eu-central-1");
    }
    if (!skip_word(&text, "s3://")) {
        skip_word(&text, "s3:");
        if (take_host(&text, &b, e) != 0) {
            return error_append(e, "; %s", forms);
        }
    } else if (credentials->endpoint[0] != '\0') {
        rv = take_endpoint(credentials->endpoint, &b, e);
    }
    if (rv == 0 && (text[0] == '.' || !take_part(&text, ALPHANUMERIC ".-_", b.name, sizeof b.name))) {
        rv = error_set(e, Q_INVALID, "the bucket's name is missing or invalid; %s", forms);
    }
    rv = rv == 0 ? take_prefix(text, &b, e) : rv;
    if (rv != 0) {
        return rv;
    }
    choose_region(credentials, &b);
    if (b.host[0] == '\0') {
        choose_amazon(&b);
    }
    *ret_bucket = b;
    return 0;
}

#include "backup/s3/s3_xml.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { TAG_MAX = 40, ENTITY_MAX = 12 };

static const uint8_t *find_text(const struct cursor *in, const char *text)
{
    return cursor_left(in) == 0 ? NULL : memmem(in->p, cursor_left(in), text, strlen(text));
}

/* Finds the content of the next element NAME, and moves IN past that element. Only the root has
 * attributes. */
static bool next_element(struct cursor *in, const char *name, struct cursor *ret_content)
{
    char tag[TAG_MAX];

    snprintf(tag, sizeof tag, "<%s>", name);
    const uint8_t *begin = find_text(in, tag);
    if (begin == NULL) {
        return false;
    }
    in->p = begin + strlen(tag);
    snprintf(tag, sizeof tag, "</%s>", name);
    const uint8_t *end = find_text(in, tag);
    if (end == NULL) {
        return false;
    }
    *ret_content = cursor_of(in->p, (size_t)(end - in->p));
    in->p = end + strlen(tag);
    return true;
}

/* Parses the entity after an &. Returns its character, or 0. */
static unsigned long take_entity(struct cursor *in)
{
    static const char *const named[] = {"&amp", "<lt", ">gt", "\"quot", "'apos"};
    char name[ENTITY_MAX] = "";

    for (size_t n = 0; n + 1 < sizeof name && cursor_left(in) > 0 && *in->p != ';'; n++) {
        name[n] = (char)cursor_u8(in);
    }
    if (cursor_u8(in) != ';') {
        return 0;
    }
    for (size_t i = 0; i < sizeof named / sizeof named[0]; i++) {
        if (strcmp(name, named[i] + 1) == 0) {
            return (unsigned char)named[i][0];
        }
    }
    if (name[0] != '#') {
        return 0;
    }
    return name[1] == 'x' ? strtoul(name + 2, NULL, 16) : strtoul(name + 1, NULL, 10);
}

/* Encodes C as UTF-8. Returns the length, or 0 if C is not a character. */
static size_t encode_character(unsigned long c, uint8_t ret_bytes[4])
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t n = 1U + (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

    if (c == 0 || c > 0x10ffff) {
        return 0;
    }
    for (size_t i = n - 1; i > 0; i--, c >>= 6) {
        ret_bytes[i] = (uint8_t)(0x80 | (c & 0x3f));
    }
    ret_bytes[0] = (uint8_t)(first[n] | c);
    return n;
}

bool s3_xml_text(struct cursor in, const char *name, char *ret_text, size_t room)
{
    struct cursor content;
    size_t len = 0;

    ret_text[0] = '\0';
    if (!next_element(&in, name, &content)) {
        return false;
    }
    while (cursor_left(&content) > 0) {
        uint8_t bytes[4] = {cursor_u8(&content)};
        size_t n = bytes[0] == '&' ? encode_character(take_entity(&content), bytes) : bytes[0] != 0;

        if (n == 0 || len + n >= room) {
            return false;
        }
        memcpy(ret_text + len, bytes, n);
        len += n;
        ret_text[len] = '\0';
    }
    return true;
}

static bool is_file_name(const char *name)
{
    return name[0] != '\0' && strlen(name) <= NAME_MAX && strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

/* Each element OUTER has its key in an element INNER. */
static int list_entries(struct cursor in, const char *outer, const char *inner, const char *prefix,
                        void (*each)(void *ctx, const char *name), void *ctx, struct error *e)
{
    struct cursor entry;
    char key[S3_KEY_MAX];

    while (next_element(&in, outer, &entry)) {
        if (!s3_xml_text(entry, inner, key, sizeof key)) {
            continue;
        }
        if (strncmp(key, prefix, strlen(prefix)) != 0) {
            return error_set(e, Q_IO, "its listing has keys outside of the prefix");
        }
        char *name = key + strlen(prefix);
        size_t n = strlen(name);
        if (n > 0 && name[n - 1] == '/') {
            name[n - 1] = '\0';
        }
        if (strchr(name, '/') != NULL) { /* the folder of that key would go unnoticed */
            return error_set(e, Q_IO, "its listing ignores the delimiter, and so shows no folders");
        }
        if (is_file_name(name)) {
            each(ctx, name);
        }
    }
    return 0;
}

int s3_xml_listing(const void *p, size_t n, const char *prefix, void (*each)(void *ctx, const char *name),
                   void *ctx, char ret_token[S3_TOKEN_MAX], struct error *e)
{
    struct cursor in = cursor_of(p, n);
    char truncated[8] = "";

    if (find_text(&in, "<ListBucketResult") == NULL || find_text(&in, "</ListBucketResult>") == NULL) {
        return error_set(e, Q_IO, "its answer is no listing of S3: check host, port and bucket");
    }
    ret_token[0] = '\0';
    s3_xml_text(in, "IsTruncated", truncated, sizeof truncated);
    /* A token means that more names may follow, whatever IsTruncated says. */
    bool is_usable = s3_xml_text(in, "NextContinuationToken", ret_token, S3_TOKEN_MAX);
    bool claims_more =
        truncated[0] != '\0' ? strcasecmp(truncated, "false") != 0 : find_text(&in, "<NextMarker>") != NULL;
    if (ret_token[0] != '\0' ? !is_usable : claims_more) {
        return error_set(
            e, Q_IO,
            "its listing is truncated, but has no usable continuation token: it lacks ListObjectsV2");
    }
    TRY(list_entries(in, "Contents", "Key", prefix, each, ctx, e));
    return list_entries(in, "CommonPrefixes", "Prefix", prefix, each, ctx, e);
}

void s3_xml_make_printable(char *text)
{
    for (; *text != '\0'; text++) {
        if ((unsigned char)*text < ' ' || (unsigned char)*text > '~' || *text == '"') {
            *text = ' ';
        }
    }
}

/* Skips white space. Returns true if TEXT follows. */
static bool continues_with(struct cursor *in, const char *text)
{
    while (cursor_left(in) > 0 && isspace(*in->p)) {
        in->p++;
    }
    return cursor_left(in) >= strlen(text) && memcmp(in->p, text, strlen(text)) == 0;
}

bool s3_xml_is_refusal(const void *p, size_t n)
{
    struct cursor in = cursor_of(p, n);
    const uint8_t *end = continues_with(&in, "<?xml") ? find_text(&in, "?>") : NULL;

    if (end != NULL) {
        in.p = end + strlen("?>");
    }
    return continues_with(&in, "<Error");
}

void s3_xml_refusal(const void *p, size_t n, struct s3_refusal *ret_refusal)
{
    struct cursor in = cursor_of(p, n);

    s3_xml_text(in, "Code", ret_refusal->code, sizeof ret_refusal->code);
    s3_xml_text(in, "Message", ret_refusal->message, sizeof ret_refusal->message);
    s3_xml_text(in, "Region", ret_refusal->region, sizeof ret_refusal->region);
    s3_xml_make_printable(ret_refusal->code);
    s3_xml_make_printable(ret_refusal->message);
    s3_xml_make_printable(ret_refusal->region);
}

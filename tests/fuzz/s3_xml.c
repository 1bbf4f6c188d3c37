/* s3_xml: any bytes as a listing and as a refusal of an object store: names are those of files, and texts are
 * fit for a log line. */
#include "backup/s3/s3_xml.h"

#include "tests/fuzz/target.h"

static void on_name(void *ctx, const char *name)
{
    ++*(size_t *)ctx;
    FUZZ_CHECK(name[0] != '\0' && strlen(name) < 256 && strchr(name, '/') == NULL && strcmp(name, "..") != 0,
               "a name stays within its directory");
}

static void check_printable(const char *text)
{
    for (; *text != '\0'; text++) {
        FUZZ_CHECK(*text >= ' ' && *text <= '~' && *text != '"', "a refusal is printable");
    }
}

static void run(const uint8_t *p, size_t n)
{
    struct s3_refusal refusal;
    char token[S3_TOKEN_MAX];
    struct error e;
    size_t names = 0;
    int rv = s3_xml_listing(p, n, "p/", on_name, &names, token, &e);

    FUZZ_CHECK(rv == Q_IO || (rv == 0 && strlen(token) <= n), "a listing has a token, or a promised code");
    FUZZ_CHECK(names <= n / strlen("<Contents>"), "each name takes bytes");
    s3_xml_refusal(p, n, &refusal);
    check_printable(refusal.code);
    check_printable(refusal.message);
    check_printable(refusal.region);
}

static void seeds(struct seeds *s, struct buf *b)
{
    (void)b;
    seeds_add_literal(s, "listing",
                      "<ListBucketResult xmlns=\"s3\"><Prefix>p/</Prefix><IsTruncated>true</IsTruncated>"
                      "<NextContinuationToken>a&amp;b=</NextContinuationToken>"
                      "<Contents><Key>p/a&#228;&#x1F600;&lt;</Key><Size>1</Size></Contents>"
                      "<CommonPrefixes><Prefix>p/d/</Prefix></CommonPrefixes></ListBucketResult>");
    seeds_add_literal(
        s, "refusal",
        "<Error><Code>Moved</Code><Message>a &quot;b&quot;&#10;</Message><Region>r</Region></Error>");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};

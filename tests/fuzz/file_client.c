/* file_client: the library of `quorate run`: links (clients/file/link.h), and any answers of nodes to a
 * transaction (clients/file/pages.h). A link has the lines of its file. A transaction fails with a message,
 * or reads what it has written. The linker replaces libcurl, the pauses and the watch. */
#include <stdarg.h>

#include "backup/s3/libcurl.h"
#include "base/object.h"
#include "clients/file/link.h"
#include "clients/file/pages.h"
#include "tests/fuzz/target.h"

enum { REPEATS_MAX = 4, TRANSACTIONS = 2 };

/* ---- libcurl without a network ---- */

struct handle {
    curl_write_callback on_header, on_body;
    void *headers, *body;
    long status;
};

/* "STATUS HEADER\nBODY", where * stands for a page in base64. The next REPEATS requests get this answer.
 * Later ones, and those of the thread that renews leases, get a refusal. */
static thread_local char *answer;
static thread_local unsigned repeats;

static CURL *new_handle(void)
{
    return calloc(1, sizeof(struct handle));
}

static CURLcode set_option(CURL *easy, CURLoption option, ...)
{
    struct handle *h = easy;
    va_list values;

    va_start(values, option);
    if (option == CURLOPT_HEADERFUNCTION || option == CURLOPT_WRITEFUNCTION) {
        *(option == CURLOPT_WRITEFUNCTION ? &h->on_body : &h->on_header) =
            va_arg(values, curl_write_callback);
    } else if (option == CURLOPT_HEADERDATA || option == CURLOPT_WRITEDATA) {
        *(option == CURLOPT_WRITEDATA ? &h->body : &h->headers) = va_arg(values, void *);
    }
    va_end(values);
    return CURLE_OK;
}

static CURLcode get_info(CURL *easy, CURLINFO info, ...)
{
    va_list values;

    va_start(values, info);
    if (info == CURLINFO_RESPONSE_CODE) {
        *va_arg(values, long *) = ((struct handle *)easy)->status;
    }
    va_end(values);
    return CURLE_OK;
}

static CURLcode perform(CURL *easy)
{
    char page[(PAGES_BYTES + 2) / 3 * 4], *at;
    struct handle *h = easy;

    memset(page, 'A', sizeof page);
    memset(page + sizeof page - 2, '=', 2);
    h->status = strtol(repeats > 0 ? answer : "400", &at, 10);
    repeats -= repeats > 0;
    at += *at == ' ';
    h->on_header("HTTP/1.1", 1, strlen("HTTP/1.1"), h->headers);
    h->on_header(at, 1, strcspn(at, "\n"), h->headers);
    for (at += strcspn(at, "\n"); *at != '\0'; at++) {
        h->on_body(*at == '*' ? page : at, 1, *at == '*' ? sizeof page : 1, h->body);
    }
    return CURLE_OK;
}

const struct libcurl *load_fake(struct error *e) __asm__("__wrap_libcurl_load");
void skip_pause(uint64_t ms) __asm__("__wrap_process_pause");
int64_t skip_watch(const struct calls *c) __asm__("__wrap_watch_begin");

const struct libcurl *load_fake(UNUSED struct error *e)
{
    static const struct libcurl fake = {.easy_init = new_handle,
                                        .easy_setopt = set_option,
                                        .easy_perform = perform,
                                        .easy_getinfo = get_info,
                                        .easy_strerror = curl_easy_strerror,
                                        .easy_cleanup = free};

    return &fake;
}

void skip_pause(UNUSED uint64_t ms)
{
}

int64_t skip_watch(UNUSED const struct calls *c)
{
    return 1;
}

/* ---- the checks ---- */

static void next_answer(struct cursor *input)
{
    free(answer);
    answer = input_text(input);
    repeats = REPEATS_MAX;
}

static int transact(struct pages *p, struct cursor *input, struct error *e)
{
    static const char written[] = "across two pages";
    const int64_t at = 2 * PAGES_BYTES - 5;
    char read[sizeof written];

    next_answer(input);
    TRY(pages_begin(p, 0, e));
    next_answer(input);
    TRY(pages_write(p, written, sizeof written, at, e));
    FUZZ_CHECK(p->state.size >= 0 && p->size >= at + (int64_t)sizeof written,
               "the file has room for the write");
    TRY(pages_commit(p, false, e));
    TRY(pages_read(p, read, sizeof read, at, e));
    FUZZ_CHECK(memcmp(read, written, sizeof read) == 0, "a commit is read back");
    return pages_read(p, read, sizeof read, p->size - 1, e);
}

static void check_link(struct cursor input)
{
    char *text = input_text(&input), *again;
    struct link link, same;

    if (link_parse(text, &link)) {
        const char *path = link.path != NULL ? link.path : "";

        FUZZ_CHECK(asprintf(&again, LINK_NAME "%s\r\n" LINK_PATH "%s\n", link.name, path) > 0,
                   "there is memory");
        FUZZ_CHECK(link_parse(again, &same) && strcmp(same.name, link.name) == 0 && same.path != NULL &&
                       strcmp(same.path, path) == 0,
                   "a link is read back");
        FUZZ_CHECK(calls_check_name(link.name, NULL) != 0 || strpbrk(link.name, "\"\\.* ") == NULL,
                   "a valid name needs no escapes in a call or a permission");
        free(again);
    }
    free(text);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    struct pages *pages;

    check_link(input);
    setenv("QUORATE_ENDPOINT", "fake://one,fake://two", 1);
    FUZZ_CHECK(pages_new("shop", 0, &pages, NULL) == 0, "there is memory");
    for (unsigned i = 0; i < TRANSACTIONS; i++) {
        struct error e = {.code = Q_OK};
        int rv = transact(pages, &input, &e);

        FUZZ_CHECK(rv == 0 || (rv == (int)e.code && e.text[0] != '\0'), "a failure has a message");
        pages_roll_back(pages, false);
    }
    pages_free(pages);
}

#define ROWS(columns)                                                                                        \
    "200\n{\"results\":[{\"rows\":[{" columns ",\"data\":\"*\"},{\"data\":\"*\"},{\"data\":\"*\"}]}]}\0"
#define FIRST                                                                                                \
    ROWS("\"format\":1,\"version\":3,\"tag\":7,\"size\":40960,\"cookie\":1,\"cookie_tag\":5,\"excess\":99")

static void seeds(struct seeds *s, UNUSED struct buf *b)
{
    seeds_add_literal(s, "link", "\xef\xbb\xbf" LINK_NAME "shop\r\n" LINK_PATH "/srv/shop/shop.db\n");
    seeds_add_literal(s, "commit", FIRST ROWS("\"taken\":1,\"kept\":0,\"wanted\":1"));
    seeds_add_literal(s, "conflict",
                      FIRST ROWS("\"newest\":0") ROWS(
                          "\"format\":1,\"version\":4,\"tag\":8,\"size\":512,\"base\":7,\"changed\":\"0,2\"")
                          ROWS("\"taken\":1"));
    seeds_add_literal(s, "busy", FIRST ROWS("\"newest\":1,\"sweeps\":1,\"soon\":1"));
    seeds_add_literal(s, "redirect", "301 Location: http://two/db\r\n");
    seeds_add_literal(s, "refusal", "503 X-Quorate-Reason: no_leader\r\n{\"error\":\"no leader\"}");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 4};

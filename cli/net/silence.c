#include "cli/net/silence.h"

#include <curl/curl.h>
#include <string.h>

#include "base/object.h"
#include "cli/common/clock.h"
#include "cli/common/memory.h"
#include "cli/net/trust.h"

enum {
    QUIET_MS = 900, /* until the first question; an idle libcurl calls back once a second */
    AGAIN_MS = 2900 /* from an answer to the next question */
};

static struct endpoints were_silent;

void silence_begin(struct silence *s, void *curl)
{
    s->request = curl;
    s->bytes = 0;
    s->moved_ms = clock_ms();
    s->ask_ms = s->moved_ms + QUIET_MS;
}

void silence_close(struct silence *s)
{
    curl_easy_cleanup(s->question);
    s->question = NULL;
}

/* The length of scheme, host and port. */
static int endpoint_length(const char *url)
{
    const char *address = endpoint_address(url);

    return (int)(address + strcspn(address, "/?") - url);
}

static void remember(const char *url)
{
    char endpoint[ENDPOINT_MAX];
    struct error ignored;

    snprintf(endpoint, sizeof endpoint, "%.*s", endpoint_length(url), url);
    endpoints_add(&were_silent, endpoint, &ignored);
}

static size_t discard(char *p UNUSED, size_t size, size_t n, void *ctx UNUSED)
{
    return size * n;
}

/* Any status will do. The route needs no account. */
static CURLcode silence_ask(struct silence *s, const char *url, uint64_t timeout_ms)
{
    char health[ENDPOINT_MAX + sizeof "/healthz"];

    s->question = s->question != NULL ? s->question : memory_or_end(curl_easy_init());
    snprintf(health, sizeof health, "%.*s/healthz", endpoint_length(url), url);
    curl_easy_setopt(s->question, CURLOPT_URL, health);
    trust_set(s->question, health);
    curl_easy_setopt(s->question, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    curl_easy_setopt(s->question, CURLOPT_WRITEFUNCTION, discard);
    return curl_easy_perform(s->question);
}

bool silence_lasts(struct silence *s, uint64_t sent, uint64_t received)
{
    uint64_t now = clock_ms(), until_ms = s->ask_ms + s->patience_ms;
    char *url = NULL;

    if (sent + received != s->bytes) {
        silence_begin(s, s->request);
        s->bytes = sent + received;
        return false;
    }
    curl_easy_getinfo(s->request, CURLINFO_EFFECTIVE_URL, &url); /* behind a redirect it is another node */
    if (now < s->ask_ms || url == NULL || strstr(url, "://") == NULL) {
        return false;
    }
    bool stalled = received > 0 && now - s->moved_ms >= s->stall_ms;
    bool last = now + SILENCE_BRIEF_MS >= until_ms;
    if (!stalled &&
        silence_ask(s, url, s->patience_ms < SILENCE_BRIEF_MS ? s->patience_ms + 1 : SILENCE_BRIEF_MS) ==
            CURLE_OK) {
        s->ask_ms = clock_ms() + AGAIN_MS;
        return false;
    }
    if (stalled || last) {
        remember(url);
    }
    return stalled || last;
}

bool silence_node_hangs(struct silence *s, const char *url)
{
    bool silent = silence_ask(s, url, SILENCE_BRIEF_MS) == CURLE_OPERATION_TIMEDOUT;

    if (silent) {
        remember(url);
    }
    return silent;
}

unsigned silence_first_endpoint(const struct endpoints *endpoints)
{
    for (unsigned i = 0; i < endpoints->count; i++) {
        if (!endpoints_has(&were_silent, endpoints->url[i])) {
            return i;
        }
    }
    return 0;
}

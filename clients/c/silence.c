#include "clients/c/silence.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/c/memory.h"
#include "clients/c/trust.h"
#include "env/clock.h"

enum {
    /* The time without traffic before the node is first probed. It is just under one second, because an idle
     * libcurl calls its progress callback once a second. */
    QUIET_MS = 900,
    /* After a quiet node has answered a liveness probe, the client waits this long before the next probe. */
    AGAIN_MS = 1900,
    DOUBLINGS_MAX = 4,
};

enum finding { FOUND_NOTHING, FOUND_LOST, FOUND_RUNNING };

static struct endpoints were_silent;

char *silence_name_attempt(struct silence *s)
{
    uint64_t attempt;

    randombytes_buf(&attempt, sizeof attempt);
    snprintf(s->header, sizeof s->header, "Quorate-Attempt: %015" PRIx64, attempt >> 4);
    return s->header;
}

static void note_progress(struct silence *s, uint64_t bytes)
{
    s->bytes = bytes;
    s->misses = 0;
    s->moved_ms = clock_ms();
    s->ask_ms = s->moved_ms + QUIET_MS;
}

void silence_begin(struct silence *s, void *curl)
{
    s->request = curl;
    s->losses = s->is_lost ? s->losses + (s->losses < DOUBLINGS_MAX) : 0;
    s->is_lost = false;
    s->running_ms = 0;
    s->has_progress = false;
    note_progress(s, 0);
}

void silence_close(struct silence *s)
{
    curl_easy_cleanup(s->question);
    s->question = NULL;
}

void silence_report(struct silence *s, struct reporter_step step)
{
    s->has_reported = true;
    reporter_step(s->reporter, step);
}

void silence_end_report(struct silence *s)
{
    reporter_end(s->has_reported ? s->reporter : NULL);
    s->has_reported = false;
}

static void remember(const char *endpoint)
{
    struct error ignored;

    (void)endpoints_add(&were_silent, endpoint, &ignored);
}

static size_t on_finding(char *p, size_t size, size_t n, void *ret_finding)
{
    static const char *const texts[] = {[FOUND_LOST] = "lost\n", [FOUND_RUNNING] = "running\n"};

    for (enum finding f = FOUND_LOST; f <= FOUND_RUNNING; f++) {
        if (size * n == strlen(texts[f]) && memcmp(p, texts[f], size * n) == 0) {
            *(enum finding *)ret_finding = f;
        }
    }
    return size * n;
}

/* Probes /healthz, which needs no login, at the node of URL. Any HTTP status counts as an answer. RET_FINDING
 * says whether a node is working on the request whose answer the client is waiting for. */
static CURLcode silence_ask(struct silence *s, const char *url, uint64_t timeout_ms,
                            enum finding *ret_finding)
{
    char find[sizeof s->header + sizeof "Find-"];
    struct curl_slist header = {.data = find};

    *ret_finding = FOUND_NOTHING;
    s->question = s->question != NULL ? s->question : memory_or_end(curl_easy_init());
    snprintf(find, sizeof find, "Quorate-Find-%s", s->header + strlen("Quorate-"));
    trust_set(s->question, url, "/healthz");
    curl_easy_setopt(s->question, CURLOPT_HTTPHEADER, s->header[0] != '\0' ? &header : NULL);
    /* Each probe resolves the host and connects anew, because a cached connection may be dead, and the host
     * may have a new address. */
    curl_easy_setopt(s->question, CURLOPT_FORBID_REUSE, 1L);
    curl_easy_setopt(s->question, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
    curl_easy_setopt(s->question, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    curl_easy_setopt(s->question, CURLOPT_WRITEFUNCTION, on_finding);
    curl_easy_setopt(s->question, CURLOPT_WRITEDATA, ret_finding);
    return curl_easy_perform(s->question);
}

/* Shows the user the progress that the node reported to the last liveness probe, in the header
 * "Quorate-Progress: BYTES/TOTAL STAGE". Returns false if that header is missing or invalid. */
static bool show_stage(struct silence *s)
{
    const char *header = curl_answer_header(s->question, "Quorate-Progress");
    char *at;

    if (header == NULL) {
        return false;
    }
    uint64_t bytes = strtoull(header, &at, 10), total = *at == '/' ? strtoull(at + 1, &at, 10) : 0;
    if (at[0] != ' ' || at[1] == '\0' || at[strspn(at, " abcdefghijklmnopqrstuvwxyz0123456789")] != '\0') {
        return false;
    }
    silence_report(s, (struct reporter_step){.stage = at + 1, .bytes = bytes, .bytes_total = total});
    return true;
}

/* Handles the answer to a probe, and returns true if the watched request is lost. Several probes in a row
 * must fail to find the request, because it or its answer may be in transit. Each lost attempt doubles the
 * number of such probes that is tolerated, because a proxy may only be delaying bytes. */
static bool take_finding(struct silence *s, enum finding finding)
{
    bool is_missed = finding == FOUND_LOST;

    s->running_ms = finding == FOUND_RUNNING ? clock_ms() : s->running_ms;
    s->misses = is_missed ? s->misses + 1 : 0;
    s->ask_ms = clock_ms() + (is_missed ? QUIET_MS : AGAIN_MS);
    s->is_lost = s->misses > 1U << s->losses;
    return s->is_lost;
}

bool silence_lasts(struct silence *s, uint64_t sent, uint64_t received)
{
    uint64_t now = clock_ms(), until_ms = s->ask_ms + s->patience_ms,
             question_ms = s->patience_ms < SILENCE_BRIEF_MS ? s->patience_ms + 1 : SILENCE_BRIEF_MS;
    char url[ENDPOINT_MAX];
    enum finding finding;

    if (sent + received != s->bytes) {
        note_progress(s, sent + received);
        return false;
    }
    /* Ask libcurl for the request's URL each time, because a redirect changes it. */
    if (now < s->ask_ms || !curl_endpoint(s->request, url)) {
        return false;
    }
    bool stalled = received > 0 && now - s->moved_ms >= s->stall_ms;
    bool last = !s->stays && now + SILENCE_BRIEF_MS >= until_ms;
    if (!stalled && silence_ask(s, url, question_ms, &finding) == CURLE_OK) {
        s->has_progress = show_stage(s);
        return take_finding(s, finding);
    }
    if (stalled || last) {
        remember(url);
    } else if (s->stays) {
        s->ask_ms = clock_ms() + QUIET_MS;
    }
    return stalled || last;
}

bool silence_node_hangs(struct silence *s, const char *url)
{
    enum finding ignored;
    bool silent = silence_ask(s, url, SILENCE_BRIEF_MS, &ignored) == CURLE_OPERATION_TIMEDOUT;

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

#include "cli/data/log_filler.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/common/clock.h"
#include "cli/terminal/progress.h"
#include "clients/c/answer.h"
#include "clients/c/memory.h"

enum { FILL_BYTES = 256 * 1024, TOLD_BYTES = 16 * 1024 * 1024, PAUSE_MS = 100 };

/* Returns the size of a filler entry: at most half of the smallest log segment, so that it fits in one. */
static size_t choose_bytes(const struct cluster_view *view)
{
    uint64_t bytes = FILL_BYTES;

    for (unsigned i = 0; i < view->count; i++) {
        uint64_t half = answer_number(view->nodes[i].own, "segment_bytes") / 2;

        bytes = half < bytes ? half : bytes;
    }
    return (size_t)bytes;
}

static int fill(struct client *client, size_t bytes, struct error *e)
{
    char *text = memset(memory_or_end(malloc(bytes)), '.', bytes);
    int rv = answer_manage(client, "POST", "/v1/call/", "rule.fill",
                           json_pack("{s:s%}", "bytes", text, bytes), NULL, e);

    free(text);
    return rv;
}

static int ask_to_compact(struct client *client, const struct node_view *node, struct error *e)
{
    const struct client_request request = {
        .method = "POST", .target = "/snapshot", .policy = CLIENT_REPEATABLE, .endpoint = node->url};
    struct client_response response;
    TRY(client_ask(client, &request, &response, e));
    client_response_close(&response);
    return 0;
}

struct round {
    bool needs_entries;
    /* A node that has not yet wiped its old Raft log files, or NULL if all have. */
    const struct node_view *unfinished;
};

static int ask_to_wipe(struct client *client, const struct node_view *node, uint64_t index,
                       struct round *round, struct error *e)
{
    char target[60];
    json_t *root;

    snprintf(target, sizeof target, "/v1/wipe?index=%" PRIu64, index);
    int rv = answer_ask(client, node->url, "POST", target, &root, e);
    if (rv == 0) {
        const char *needs = answer_text(root, "needs");

        round->needs_entries = round->needs_entries || strcmp(needs, "entries") == 0;
        round->unfinished = strcmp(needs, "nothing") != 0 ? node : round->unfinished;
        rv = strcmp(needs, "compaction") == 0 && !round->needs_entries ? ask_to_compact(client, node, e) : 0;
        json_decref(root);
    }
    return rv == 0 ? 0 : error_wrap(e, "node %" PRIu64, node->id);
}

int log_filler_run(struct client *client, const struct cluster_view *view, uint64_t index,
                   uint64_t patience_ms, struct error *e)
{
    uint64_t until_ms = clock_ms() + patience_ms, written = 0;
    size_t bytes = choose_bytes(view);
    int rv = 0;

    while (rv == 0) {
        struct round round = {.unfinished = NULL};

        for (unsigned i = 0; rv == 0 && i < view->count; i++) {
            rv = ask_to_wipe(client, &view->nodes[i], index, &round, e);
        }
        if (rv != 0 || round.unfinished == NULL) {
            break;
        }
        if (clock_ms() > until_ms) {
            return error_set(e, Q_TIMEOUT,
                             "node %" PRIu64
                             " still has old log files: a member lacks its log, or --timeout is too short",
                             round.unfinished->id);
        }
        if (!round.needs_entries) {
            clock_pause(PAUSE_MS);
        } else if ((written += bytes) % TOLD_BYTES < bytes) {
            progress_note("replacing the log files: %" PRIu64 " MiB written", written >> 20);
        }
        /* Write at least a tiny entry. A node compacts only entries that all members have, and it learns
         * which those are when later entries arrive. */
        rv = fill(client, round.needs_entries ? bytes : 1, e);
    }
    return rv;
}

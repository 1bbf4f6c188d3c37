#include "cli/data/log_filler.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/common/clock.h"
#include "cli/common/progress.h"
#include "cli/net/answer.h"
#include "raft_glue/log/segment_pool.h"

enum {
    OVERHEAD = 1024, /* bytes of the log around those of a write, at most */
    SMALL = ENV_BLOCK - OVERHEAD,
    LARGE = 256 * 1024,
    /* The one in use, those that wait, and one more because a segment is recycled in the background. */
    SEGMENTS = 1 + POOL_READY + POOL_SPARES + 1,
    LOOK_MS = 2,
    COMPACT_MS = 200,
};

struct filled_node {
    const struct node_view *view;
    uint64_t segment_bytes, segment_first;
    uint64_t used;     /* bytes of the newest segment, at most */
    uint64_t boundary; /* the segments before this entry may have old bytes; 0: the newest one, too */
    bool compacted;    /* up to BOUNDARY */
    unsigned begun;    /* segments since then */
    uint64_t boundary_ms;
};

struct filler {
    struct client *client;
    uint64_t patience_ms;
    uint64_t old_index;
    uint64_t index; /* of the last write */
    size_t bytes;   /* that it had */
    uint64_t cost;  /* bytes of the log for it, and for other entries since the write before */
    bool careful;   /* the room was estimated too high once: all writes are small */
    struct filled_node node[CLUSTER_VIEW_MAX];
    unsigned count;
    char text[LARGE];
};

static size_t choose_bytes(const struct filler *f)
{
    uint64_t bytes = f->careful ? SMALL : LARGE;

    for (const struct filled_node *n = f->node; n < f->node + f->count; n++) {
        uint64_t room = n->used < n->segment_bytes ? n->segment_bytes - n->used : 0;

        bytes = n->begun < SEGMENTS && room / 2 < bytes ? room / 2 : bytes;
    }
    return bytes < 2 * (uint64_t)ENV_BLOCK ? SMALL : (size_t)bytes;
}

static int fill(struct filler *f, struct error *e)
{
    json_t *root;

    f->bytes = choose_bytes(f);
    int rv = answer_manage(f->client, "POST", "/v1/call/", "rule.fill",
                           json_pack("{s:s%}", "bytes", f->text, f->bytes), &root, e);
    if (rv == 0) {
        uint64_t index = answer_number(root, "index");
        uint64_t others = index > f->index ? index - f->index - 1 : 0;

        f->cost = ((f->bytes + OVERHEAD + ENV_BLOCK - 1) / ENV_BLOCK + others) * ENV_BLOCK;
        f->index = index;
        json_decref(root);
    }
    return rv;
}

/* The status of N when it has applied the last write. */
static int await_node(struct filler *f, const struct filled_node *n, json_t **ret_status, struct error *e)
{
    const struct client_request request = {.method = "GET",
                                           .target = "/status?key=quorate",
                                           .policy = CLIENT_REPEATABLE,
                                           .endpoint = n->view->url};
    uint64_t since = clock_ms();

    while (answer_fetch(f->client, &request, ret_status, e) == 0) {
        if (answer_number(*ret_status, "applied") >= f->index) {
            return 0;
        }
        json_decref(*ret_status);
        if (clock_ms() - since > f->patience_ms) {
            return error_set(e, Q_TIMEOUT, "it does not apply entry %" PRIu64, f->index);
        }
        clock_pause(LOOK_MS + (clock_ms() - since) / 10);
    }
    return (int)e->code;
}

static void begin_segment(struct filler *f, struct filled_node *n, uint64_t first)
{
    bool left_end = n->boundary != 0 && n->begun < SEGMENTS && first == f->index && f->bytes > SMALL;

    n->segment_first = first;
    n->used = ENV_BLOCK;
    n->begun += n->compacted && n->begun < SEGMENTS;
    if (left_end || (n->boundary == 0 && first > f->old_index)) {
        f->careful = f->careful || left_end;
        n->boundary = first;
        n->boundary_ms = clock_ms();
        n->compacted = false;
        n->begun = 0;
    }
}

/* A node compacts what all members have, as it learns from later entries. 503: it takes a snapshot now. */
static int ask_to_compact(struct filler *f, const struct filled_node *n, struct error *e)
{
    const struct client_request request = {
        .method = "POST", .target = "/snapshot", .policy = CLIENT_REPEATABLE, .endpoint = n->view->url};
    uint64_t waited = clock_ms() - n->boundary_ms;
    struct client_response response;

    if (waited > f->patience_ms) {
        return error_set(e, Q_TIMEOUT, "it keeps its log for a member that lacks it, or for a long read");
    }
    clock_pause(waited / 10 < COMPACT_MS ? waited / 10 : COMPACT_MS);
    int rv = client_ask(f->client, &request, &response, e);
    if (rv == 0) {
        client_response_close(&response);
    }
    return rv;
}

static int look_at(struct filler *f, struct filled_node *n, struct error *e)
{
    json_t *status;
    int rv = await_node(f, n, &status, e);

    if (rv != 0) {
        return rv;
    }
    if (answer_number(status, "segment_first") > n->segment_first) {
        begin_segment(f, n, answer_number(status, "segment_first"));
    }
    n->used += f->cost;
    n->compacted = n->boundary != 0 && answer_number(json_object_get(status, "log"), "first") >= n->boundary;
    json_decref(status);
    return n->boundary != 0 && !n->compacted ? ask_to_compact(f, n, e) : 0;
}

/* Of the node that has the fewest. */
static unsigned count_begun(const struct filler *f)
{
    unsigned least = SEGMENTS;

    for (unsigned i = 0; i < f->count; i++) {
        least = f->node[i].begun < least ? f->node[i].begun : least;
    }
    return least;
}

static int fill_all(struct filler *f, struct error *e)
{
    unsigned shown = 0;
    int rv = 0;

    while (rv == 0 && shown < SEGMENTS) {
        rv = fill(f, e);
        for (unsigned i = 0; rv == 0 && i < f->count; i++) {
            if ((rv = look_at(f, &f->node[i], e)) != 0) {
                error_wrap(e, "node %" PRIu64, f->node[i].view->id);
            }
        }
        if (rv == 0 && count_begun(f) != shown) {
            shown = count_begun(f);
            progress_note("overwriting the logs: %u of %d files", shown, SEGMENTS);
        }
    }
    return rv;
}

int log_filler_run(struct client *client, const struct cluster_view *view, uint64_t index,
                   uint64_t patience_ms, struct error *e)
{
    struct filler *f = calloc(1, sizeof *f);

    if (f == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    f->client = client;
    f->patience_ms = patience_ms;
    f->old_index = f->index = index;
    memset(f->text, '.', sizeof f->text);
    for (; f->count < view->count; f->count++) {
        const struct node_view *node = &view->nodes[f->count];

        f->node[f->count] = (struct filled_node){.view = node,
                                                 .segment_bytes = answer_number(node->own, "segment_bytes"),
                                                 .segment_first = answer_number(node->own, "segment_first")};
    }
    int rv = fill_all(f, e);
    free(f);
    return rv;
}

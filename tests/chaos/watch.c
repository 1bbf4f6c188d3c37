#include "tests/chaos/watch.h"

#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "clients/c/answer.h"
#include "clients/c/memory.h"
#include "env/clock.h"
#include "tests/chaos/ask.h"

enum {
    PATIENCE_MS = 500,
    REST_MS = 60,
    TERMS = 4096,   /* newest terms that are remembered */
    DIGESTS = 8192, /* the same for indexes */
    DIGEST_TEXT = 64,
};

struct watcher {
    struct watch *watch;
    const struct local_node *node;
    pthread_t thread;
    uint64_t member, term;
};

struct watch {
    struct chaos_run *run;
    atomic_bool stop;
    struct watcher watchers[LOCAL_FIRST_MAX];
    pthread_mutex_t lock; /* guards all below */
    struct leader {
        uint64_t term;
        unsigned node;
    } leaders[TERMS];
    struct seen {
        uint64_t index;
        unsigned node;
        char digest[DIGEST_TEXT];
    } seen[DIGESTS];
};

static void look(struct watcher *me, const json_t *status)
{
    struct watch *w = me->watch;
    uint64_t member = answer_number(status, "id"), term = answer_number(status, "term"),
             index = answer_number(status, "applied");
    const char *digest = answer_text(status, "digest");
    struct leader *leader = &w->leaders[term % TERMS];
    struct seen *seen = &w->seen[index % DIGESTS];
    unsigned node = me->node->id;

    pthread_mutex_lock(&w->lock);
    if (strcmp(answer_text(status, "state"), "leader") == 0) {
        if (leader->term == term && leader->node != node) {
            chaos_run_fail(w->run, "term %" PRIu64 " has two leaders: nodes %u and %u", term, leader->node,
                           node);
        }
        *leader = (struct leader){term, node};
    }
    if (seen->digest[0] != 0 && seen->index == index && strcmp(seen->digest, digest) != 0) {
        chaos_run_fail(w->run, "nodes %u and %u have different content at index %" PRIu64 ": %s and %s",
                       seen->node, node, index, seen->digest, digest);
    }
    *seen = (struct seen){.index = index, .node = node};
    answer_copy(status, "digest", seen->digest, sizeof seen->digest);
    pthread_mutex_unlock(&w->lock);
    /* A wiped node starts in term 1, which has no leader, and then becomes a new member. */
    if (member == me->member && term > 1 && term < me->term) {
        chaos_run_fail(w->run, "node %u was in term %" PRIu64 " and is in term %" PRIu64, node, me->term,
                       term);
    }
    me->member = member;
    me->term = term;
}

static void *run(void *arg)
{
    struct watcher *me = arg;
    struct asker *asker = asker_new(&me->watch->run->cluster, me->node);

    for (; !me->watch->stop; clock_pause(REST_MS)) {
        json_t *status = ask_status(asker, PATIENCE_MS);

        if (status != NULL) {
            look(me, status);
        }
        json_decref(status);
    }
    asker_free(asker);
    return NULL;
}

struct watch *watch_start(struct chaos_run *r)
{
    struct watch *w = memory_or_end(calloc(1, sizeof *w));

    w->run = r;
    pthread_mutex_init(&w->lock, NULL);
    for (unsigned i = 0; i < r->cluster.count; i++) {
        w->watchers[i] = (struct watcher){.watch = w, .node = &r->cluster.nodes[i]};
        if (pthread_create(&w->watchers[i].thread, NULL, run, &w->watchers[i]) != 0) {
            abort();
        }
    }
    return w;
}

void watch_stop(struct watch *w)
{
    w->stop = true;
    for (unsigned i = 0; i < w->run->cluster.count; i++) {
        pthread_join(w->watchers[i].thread, NULL);
    }
    pthread_mutex_destroy(&w->lock);
    free(w);
}

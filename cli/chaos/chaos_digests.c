#include "cli/chaos/chaos_digests.h"

#include <inttypes.h>

#include "clients/c/answer.h"

enum { ASK_MS = 3000 };

static const json_t *status_of(const json_t *node)
{
    return json_object_get(json_object_get(json_object_get(node, "report"), "status"), "quorate");
}

/* Returns digest I of NODE, and its index. The first is the current one. Returns NULL after the last. */
static const char *digest_at(const json_t *node, size_t i, uint64_t *ret_index)
{
    const json_t *recent = json_object_get(json_object_get(node, "report"), "digests");
    const json_t *entry = i == 0 ? status_of(node) : json_array_get(recent, i - 1);

    *ret_index = answer_number(entry, i == 0 ? "applied" : "index");
    return entry != NULL ? answer_text(entry, "digest") : NULL;
}

static int compare_pair(const json_t *a, const json_t *b, uint64_t least, struct error *e)
{
    uint64_t index, other_index, first = answer_number(a, "id"), second = answer_number(b, "id");
    const char *digest, *other;
    bool is_compared = false;

    for (size_t i = 0; (digest = digest_at(a, i, &index)) != NULL; i++) {
        for (size_t k = 0; (other = digest_at(b, k, &other_index)) != NULL; k++) {
            if (index == other_index && strcmp(digest, other) != 0) {
                return error_set(e, Q_CORRUPT,
                                 "members %" PRIu64 " and %" PRIu64
                                 " have different digests at index %" PRIu64,
                                 first, second, index);
            }
            is_compared |= index == other_index && index >= least;
        }
    }
    return is_compared
               ? 0
               : error_set(e, Q_BUSY,
                           "members %" PRIu64 " and %" PRIu64 " reach no common index from %" PRIu64 " on",
                           first, second, least);
}

static int compare_all(struct chaos_digests *d, const json_t *nodes, unsigned expected, struct error *e)
{
    bool is_first = d->index == 0;

    for (size_t i = 0; is_first && i < json_array_size(nodes); i++) {
        uint64_t commit = answer_number(status_of(json_array_get(nodes, i)), "commit");

        d->index = commit > d->index ? commit : d->index;
    }
    for (size_t i = 1; i < json_array_size(nodes); i++) {
        TRY(compare_pair(json_array_get(nodes, 0), json_array_get(nodes, i), d->index, e));
    }
    return json_array_size(nodes) == expected ? 0
                                              : error_set(e, Q_BUSY, "the cluster has %zu members, not %u",
                                                          json_array_size(nodes), expected);
}

int chaos_digests_compare(struct chaos_digests *d, const struct local_cluster *c, struct error *e)
{
    struct endpoints all;
    struct client *client;
    char target[64];
    json_t *root = NULL;

    /* The parameter adds the recent digests. No event has a higher id. */
    snprintf(target, sizeof target, "/v1/cluster/overview?after=%" PRId64, INT64_MAX - 1);
    local_cluster_endpoints(c, NULL, &all);
    TRY(client_new(&all, ASK_MS, &client, e));
    int rv = answer_ask(client, NULL, "GET", target, &root, e);
    if (rv == 0) {
        rv = compare_all(d, json_object_get(root, "nodes"), all.count, e);
    }
    json_decref(root);
    client_free(client);
    return rv;
}

#include "cluster/transport/node_identity.h"

#include <string.h>

#include "base/word.h"

constexpr uint64_t NODE_ID_MAX = 999999999999999999; /* 18 digits */

/* True if TEXT is not empty, and safe to write into a log line. */
static bool is_word(const char *text, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (text[i] <= ' ' || text[i] > '~' || text[i] == '"') {
            return false;
        }
    }
    return n > 0;
}

bool node_identity_read(const char *text, struct node_identity *ret_identity)
{
    const size_t prefix = sizeof NODE_IDENTITY_PREFIX - 1;
    const char *cluster = text + prefix;
    uint64_t id;

    if (strncmp(text, NODE_IDENTITY_PREFIX, prefix) != 0) {
        return false;
    }
    size_t n = strcspn(cluster, "/");
    if (!is_word(cluster, n) || cluster[n] == '\0' || cluster[n + 1] == '0' ||
        !word_number(cluster + n + 1, 1, NODE_ID_MAX, &id)) {
        return false;
    }
    *ret_identity = (struct node_identity){.cluster = cluster, .cluster_len = n, .id = id};
    return true;
}

bool node_identity_same_cluster(const struct node_identity *a, const struct node_identity *b)
{
    return a->cluster_len == b->cluster_len && memcmp(a->cluster, b->cluster, a->cluster_len) == 0;
}

#include "cluster/transport/node_identity.h"

#include <stdlib.h>
#include <string.h>

enum { DIGITS_MAX = 18 };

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
    const char *cluster = text + prefix, *id;

    if (strncmp(text, NODE_IDENTITY_PREFIX, prefix) != 0) {
        return false;
    }
    size_t n = strcspn(cluster, "/");
    id = cluster + n + 1;
    if (!is_word(cluster, n) || cluster[n] == '\0' || id[0] == '0') {
        return false;
    }
    size_t digits = strspn(id, "0123456789");
    if (digits == 0 || digits > DIGITS_MAX || id[digits] != '\0') {
        return false;
    }
    *ret_identity =
        (struct node_identity){.cluster = cluster, .cluster_len = n, .id = strtoull(id, NULL, 10)};
    return true;
}

bool node_identity_same_cluster(const struct node_identity *a, const struct node_identity *b)
{
    return a->cluster_len == b->cluster_len && memcmp(a->cluster, b->cluster, a->cluster_len) == 0;
}

/* answer: fetches and reads the JSON answers of nodes. */
#ifndef QUORATE_CLIENTS_C_ANSWER_H
#define QUORATE_CLIENTS_C_ANSWER_H

#include <jansson.h>

#include "clients/c/client.h"
#include "stores/json_tree.h"

/* Parses the body of RESPONSE. The caller releases the result. Returns NULL if the body is not JSON. */
json_t *answer_read(const struct client_response *response);
/* Calls client_ask() and parses the answer. The caller releases RET_ROOT, or passes NULL to discard it.
 * Errors: those of client_ask(); Q_CORRUPT if the answer is not JSON. */
[[nodiscard]] int answer_fetch(struct client *client, const struct client_request *request, json_t **ret_root,
                               struct error *e);

/* Like answer_fetch(), but sends METHOD TARGET once, and only to the node at URL. If TIMEOUT_MS is 0, the
 * client's timeout applies. */
[[nodiscard]] int answer_probe(struct client *client, const char *url, const char *method, const char *target,
                               uint64_t timeout_ms, json_t **ret_root, struct error *e);

/* Like answer_fetch(), for a request without a body that is safe to repeat. It goes only to the node at URL,
 * or to any node if that is NULL. */
[[nodiscard]] int answer_ask(struct client *client, const char *url, const char *method, const char *target,
                             json_t **ret_root, struct error *e);

/* Like answer_fetch(), for METHOD on PATH followed by NAME. NAME and BODY may be NULL. Releases BODY. The
 * request must be safe to repeat. */
[[nodiscard]] int answer_manage(struct client *client, const char *method, const char *path, const char *name,
                                json_t *body, json_t **ret_root, struct error *e);

/* The members of an answer are read as those of any JSON. */
#define answer_text   json_tree_text
#define answer_number json_tree_number
#define answer_flag   json_tree_flag
/* Copies the string member KEY of OBJECT into TO, truncated to MAX bytes. */
void answer_copy(const json_t *object, const char *key, char *to, size_t max);
/* Returns the entry with this ID from the array "members" of OBJECT, borrowed, or NULL. */
const json_t *answer_find_member(const json_t *object, uint64_t id);

#endif

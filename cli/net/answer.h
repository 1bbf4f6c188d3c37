/* answer: JSON that nodes answer with, and that commands print for programs (--json). */
#ifndef QUORATE_CLI_NET_ANSWER_H
#define QUORATE_CLI_NET_ANSWER_H

#include <jansson.h>

#include "cli/common/args.h"
#include "cli/net/client.h"

/* The body of RESPONSE, to be released by the caller; NULL: it is not JSON. */
json_t *answer_read(const struct client_response *response);
/* client_ask(), and the answer as JSON, to be released by the caller; RET_ROOT NULL: nobody reads it. Errors
 * also: Q_CORRUPT it is none. */
int answer_fetch(struct client *client, const struct client_request *request, json_t **ret_root,
                 struct error *e);

/* The same for METHOD of TARGET at the node URL alone, which is asked once, for up to TIMEOUT_MS; 0: the
 * client's. */
int answer_probe(struct client *client, const char *url, const char *method, const char *target,
                 uint64_t timeout_ms, json_t **ret_root, struct error *e);

/* The same for METHOD of PATH with NAME behind it, which may be NULL, as may BODY. BODY is taken. The request
 * may be repeated. */
int answer_manage(struct client *client, const char *method, const char *path, const char *name, json_t *body,
                  json_t **ret_root, struct error *e);

/* A member of OBJECT; "" or 0 if there is none of this kind. */
const char *answer_text(const json_t *object, const char *key);
uint64_t answer_number(const json_t *object, const char *key);
bool answer_flag(const json_t *object, const char *key);
/* The text into TO, cut to its MAX bytes. */
void answer_copy(const json_t *object, const char *key, char *to, size_t max);

/* One line on standard output. ROOT is taken. Returns 0. */
int answer_print(json_t *root);
/* With --json, prints ROOT, else the sentence of FORMAT. ROOT is taken. Returns 0. */
int answer_tell(const struct args *a, json_t *root, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* An array of objects that have the same keys, as a table. The column TIME (NULL: there is none) has Unix
 * milliseconds, which become a date; NULL_TEXT stands for null. Errors: those of table_end(). */
int answer_print_rows(const json_t *rows, const char *time, const char *null_text, struct error *e);
/* With --json, prints ROOT, else the rows in its MEMBER. ROOT is taken. */
int answer_print_member(const struct args *a, json_t *root, const char *member, const char *time,
                        const char *null_text, struct error *e);

#endif

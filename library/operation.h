/* operation: converts the arguments of a function of quorate.h to a command, and selects the parser for its
 * answer. Blocking calls and queued calls use the same operations.
 *
 * Each function fills all of OP, and copies its arguments. Invalid arguments leave Q_INVALID or Q_TOO_BIG in
 * OP's ERROR. The caller always closes OP's COMMAND. */
#ifndef QUORATE_LIBRARY_OPERATION_H
#define QUORATE_LIBRARY_OPERATION_H

#include "library/library_result.h"

/* Decodes the node's answer in R->raw, and fills the other fields of the result R. Errors: those that
 * quorate.h lists for the operation's function. */
typedef int operation_parser(struct quorate_result *r, struct error *e);

struct operation {
    struct buf command;
    enum read_level level;
    operation_parser *parse;
    const char *procedure; /* the name that operation_call() got, borrowed; otherwise NULL */
    const char *sql;       /* the SQL of the program, borrowed; otherwise NULL */
    bool may_idle;         /* true if it is worth checking whether an empty call can do without a log entry */
    struct error error;
};

void operation_execute(struct operation *op, const char *sql, const struct quorate_value *parameters,
                       size_t count);
/* Like operation_execute(), for STATEMENTS that the caller appends to the command between the two calls. */
void operation_begin_script(struct operation *op, uint32_t statements);
void operation_end_script(struct operation *op);
void operation_query(struct operation *op, enum quorate_level level, const char *sql,
                     const struct quorate_value *parameters, size_t count);
void operation_call(struct operation *op, const char *procedure, const char *parameters);
void operation_put(struct operation *op, const char *ns, const void *key, size_t key_len, const void *value,
                   size_t len, uint64_t if_version);
void operation_create(struct operation *op, const char *ns, const void *key, size_t key_len,
                      const void *value, size_t len);
void operation_get(struct operation *op, enum quorate_level level, const char *ns, const void *key,
                   size_t key_len);
void operation_touch(struct operation *op, const char *ns, const void *key, size_t key_len, uint64_t ttl_ms,
                     uint64_t if_version, bool with_value);
void operation_delete(struct operation *op, const char *ns, const void *key, size_t key_len,
                      uint64_t if_version);
void operation_list(struct operation *op, enum quorate_level level, const char *ns, const void *prefix,
                    size_t prefix_len, const void *after, size_t after_len, size_t limit);

#endif

/* The blocking functions of quorate.h for SQL and keys: each submits an operation, and waits for its
 * answer. */
#include <stdlib.h>
#include <string.h>

#include "library/library.h"
#include "library/operation_call.h"
#include "library/trace.h"
#include "storage/stores/kv.h"

/* As run_operation(), for an operation that may take several steps. */
static int run_steps(struct quorate *node, struct operation *op, struct quorate_result *r)
{
    struct call *call;

    TRY(call_check_node(node, &op->error));
    TRY(operation_call_new(node, op, &call));
    int rv = call_wait(call, &op->error);
    if (rv == 0) {
        rv = operation_call_result(call, r, &op->error);
    }
    call_release(call);
    return rv;
}

/* Runs OP and fills R. The caller frees R's raw bytes even after an error. An error is left in OP. */
static int run_operation(struct quorate *node, struct operation *op, struct quorate_result *r)
{
    TRY((int)op->error.code);
    if (op->procedure != NULL || call_limits()->wait_ms != 0) {
        return run_steps(node, op, r);
    }
    TRY(call_run(node, &op->command, op->level, &r->raw, &op->error));
    return op->parse(r, &op->error);
}

static int run_for_result(struct quorate *node, struct operation *op, struct quorate_result **ret_result,
                          struct quorate_error *error)
{
    struct quorate_result *r;
    struct trace trace;
    int rv = library_result_new(&r, &op->error);

    trace_begin(&trace, node, op->procedure != NULL ? op->procedure : op->sql, call_limits());
    trace.is_procedure = op->procedure != NULL;
    if (rv == 0) {
        rv = run_operation(node, op, r);
    }
    buf_close(&op->command);
    return trace_report(&trace, error, library_result_give(r, rv, ret_result), &op->error);
}

static int copy_value(struct quorate_value value, void **ret_value, size_t *ret_len, struct error *e)
{
    char *copy = malloc(value.len + 1);

    if (copy == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the value");
    }
    memcpy(copy, value.len > 0 ? value.bytes : "", value.len);
    copy[value.len] = '\0';
    *ret_value = copy;
    *ret_len = value.len;
    return 0;
}

/* Runs the key-value operation OP on one key, and waits for it. RET_VALUE and RET_VERSION may be NULL. */
static int run_for_key(struct quorate *node, struct operation *op, void **ret_value, size_t *ret_len,
                       uint64_t *ret_version, struct quorate_error *error)
{
    struct quorate_result r = {.columns = 0};
    int rv = run_operation(node, op, &r);

    if (ret_value != NULL) {
        *ret_value = NULL;
        *ret_len = 0;
        if (rv == 0) {
            rv = copy_value(r.key_value, ret_value, ret_len, &op->error);
        }
    }
    if (ret_version != NULL) {
        *ret_version = rv == 0 || rv == Q_CONFLICT ? r.key_version : 0;
    }
    library_result_close(&r);
    buf_close(&op->command);
    return library_report(error, rv, &op->error);
}

/* Clears the thread's idempotency key, and returns RV. A call uses up the key even if it is refused. */
static int end_keyed(int rv)
{
    call_limits()->key[0] = '\0';
    return rv;
}

int quorate_execute(struct quorate *node, const char *sql, const struct quorate_value *parameters,
                    size_t count, struct quorate_result **ret_result, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_execute(&op, sql, parameters, count);
    return end_keyed(run_for_result(node, &op, ret_result, error));
}

int quorate_query(struct quorate *node, enum quorate_level level, const char *sql,
                  const struct quorate_value *parameters, size_t count, struct quorate_result **ret_result,
                  struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_query(&op, level, sql, parameters, count);
    return run_for_result(node, &op, ret_result, error);
}

int quorate_call(struct quorate *node, const char *procedure, const char *parameters,
                 struct quorate_result **ret_result, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_call(&op, procedure, parameters);
    return end_keyed(run_for_result(node, &op, ret_result, error));
}

int quorate_kv_put(struct quorate *node, const char *ns, const void *key, size_t key_len, const void *value,
                   size_t len, uint64_t if_version, uint64_t *ret_version, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_put(&op, ns, key, key_len, value, len, if_version);
    return end_keyed(run_for_key(node, &op, NULL, NULL, ret_version, error));
}

int quorate_kv_create(struct quorate *node, const char *ns, const void *key, size_t key_len,
                      const void *value, size_t len, uint64_t *ret_version, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_create(&op, ns, key, key_len, value, len);
    return end_keyed(run_for_key(node, &op, NULL, NULL, ret_version, error));
}

int quorate_kv_get(struct quorate *node, enum quorate_level level, const char *ns, const void *key,
                   size_t key_len, void **ret_value, size_t *ret_len, uint64_t *ret_version,
                   struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_get(&op, level, ns, key, key_len);
    return run_for_key(node, &op, ret_value, ret_len, ret_version, error);
}

int quorate_kv_touch(struct quorate *node, const char *ns, const void *key, size_t key_len, uint64_t ttl_ms,
                     uint64_t if_version, void **ret_value, size_t *ret_len, uint64_t *ret_version,
                     struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_touch(&op, ns, key, key_len, ttl_ms, if_version, ret_value != NULL);
    return end_keyed(run_for_key(node, &op, ret_value, ret_len, ret_version, error));
}

int quorate_kv_delete(struct quorate *node, const char *ns, const void *key, size_t key_len,
                      uint64_t if_version, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_delete(&op, ns, key, key_len, if_version);
    return end_keyed(run_for_key(node, &op, NULL, NULL, NULL, error));
}

int quorate_kv_list(struct quorate *node, enum quorate_level level, const char *ns, const void *prefix,
                    size_t prefix_len, const void *after, size_t after_len, size_t limit,
                    struct quorate_result **ret_result, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_list(&op, level, ns, prefix, prefix_len, after, after_len, limit);
    return run_for_result(node, &op, ret_result, error);
}

int quorate_kv_namespaces(struct quorate *node, enum quorate_level level, struct quorate_result **ret_result,
                          struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct operation op;

    operation_query(&op, level, kv_namespaces_sql, NULL, 0);
    op.sql = NULL; /* not the program's */
    return run_for_result(node, &op, ret_result, error);
}

/* The functions of quorate.h that take options: for the time of the call, these replace the limits of its
 * thread. */
#include <string.h>

#include "node/call_limits.h"
#include "node/quorate.h"

/* A program that was compiled with a later header has more members. */
static bool sets_unknown_member(const struct quorate_call_options *options)
{
    for (size_t i = sizeof *options; i < options->size; i++) {
        if (((const unsigned char *)options)[i] != 0) {
            return true;
        }
    }
    return false;
}

/* Returns the limits that the thread had. */
static struct call_limits use(const struct quorate_call_options *options)
{
    struct call_limits *limits = call_limits(), before = *limits;

    *limits = (struct call_limits){.timeout_ms = 0};
    if (options == NULL) {
        return before;
    }
    if (options->size < sizeof *options) {
        limits->invalid = "invalid size of the call options: set it to sizeof(struct quorate_call_options)";
    } else if (sets_unknown_member(options)) {
        limits->invalid = "the call options set a member that this version of the library does not have";
    } else if (quorate_idempotency_key(options->idempotency_key, NULL) != 0) {
        limits->invalid = "invalid idempotency key: it must have 1 to 255 bytes";
    } else {
        quorate_limit_calls(options->timeout_ms, options->cancel);
    }
    return before;
}

/* The same for a call of a transaction. A key would not prevent that the transaction is done twice. */
static struct call_limits use_without_key(const struct quorate_call_options *options)
{
    struct call_limits before = use(options);

    if (call_limits()->key[0] != '\0') {
        call_limits()->invalid =
            "an open transaction takes no idempotency key: after QUORATE_UNKNOWN call quorate_commit() again";
    }
    return before;
}

static int restore(const struct call_limits *before, int rv)
{
    *call_limits() = *before;
    return rv;
}

int quorate_execute_with(struct quorate *node, const struct quorate_call_options *options, const char *sql,
                         const struct quorate_value *parameters, size_t count,
                         struct quorate_result **ret_result, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before, quorate_execute(node, sql, parameters, count, ret_result, error));
}

int quorate_query_with(struct quorate *node, const struct quorate_call_options *options,
                       enum quorate_level level, const char *sql, const struct quorate_value *parameters,
                       size_t count, struct quorate_result **ret_result, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before, quorate_query(node, level, sql, parameters, count, ret_result, error));
}

int quorate_call_with(struct quorate *node, const struct quorate_call_options *options, const char *procedure,
                      const char *parameters, struct quorate_result **ret_result, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before, quorate_call(node, procedure, parameters, ret_result, error));
}

int quorate_kv_put_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                        const void *key, size_t key_len, const void *value, size_t len, uint64_t if_version,
                        uint64_t *ret_version, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before,
                   quorate_kv_put(node, ns, key, key_len, value, len, if_version, ret_version, error));
}

int quorate_kv_create_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                           const void *key, size_t key_len, const void *value, size_t len,
                           uint64_t *ret_version, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before, quorate_kv_create(node, ns, key, key_len, value, len, ret_version, error));
}

int quorate_kv_get_with(struct quorate *node, const struct quorate_call_options *options,
                        enum quorate_level level, const char *ns, const void *key, size_t key_len,
                        void **ret_value, size_t *ret_len, uint64_t *ret_version, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before,
                   quorate_kv_get(node, level, ns, key, key_len, ret_value, ret_len, ret_version, error));
}

int quorate_kv_touch_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                          const void *key, size_t key_len, uint64_t ttl_ms, uint64_t if_version,
                          void **ret_value, size_t *ret_len, uint64_t *ret_version,
                          struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before, quorate_kv_touch(node, ns, key, key_len, ttl_ms, if_version, ret_value, ret_len,
                                             ret_version, error));
}

int quorate_kv_delete_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                           const void *key, size_t key_len, uint64_t if_version, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before, quorate_kv_delete(node, ns, key, key_len, if_version, error));
}

int quorate_kv_list_with(struct quorate *node, const struct quorate_call_options *options,
                         enum quorate_level level, const char *ns, const void *prefix, size_t prefix_len,
                         const void *after, size_t after_len, size_t limit,
                         struct quorate_result **ret_result, struct quorate_error *error)
{
    struct call_limits before = use(options);
    return restore(&before, quorate_kv_list(node, level, ns, prefix, prefix_len, after, after_len, limit,
                                            ret_result, error));
}

int quorate_begin_with(struct quorate *node, const struct quorate_call_options *options, unsigned flags,
                       struct quorate_transaction **ret_transaction, struct quorate_error *error)
{
    struct call_limits before = use_without_key(options);
    return restore(&before, quorate_begin(node, flags, ret_transaction, error));
}

int quorate_transaction_execute_with(struct quorate_transaction *transaction,
                                     const struct quorate_call_options *options, const char *sql,
                                     const struct quorate_value *parameters, size_t count,
                                     struct quorate_result **ret_result, struct quorate_error *error)
{
    struct call_limits before = use_without_key(options);
    return restore(&before,
                   quorate_transaction_execute(transaction, sql, parameters, count, ret_result, error));
}

int quorate_commit_with(struct quorate_transaction *transaction, const struct quorate_call_options *options,
                        struct quorate_error *error)
{
    struct call_limits before = use_without_key(options);
    return restore(&before, quorate_commit(transaction, error));
}

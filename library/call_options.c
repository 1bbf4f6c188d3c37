#include "library/call_options.h"

#include <stddef.h>
#include <string.h>

#include "base/buf.h"
#include "library/library.h"

enum { SIZE_OF_0_6_0 = offsetof(struct quorate_call_options, cancel) + sizeof(const volatile int *) };

/* True if OPTIONS sets a member that this library lacks, as a program built with a newer header may. */
static bool sets_unknown_member(const struct quorate_call_options *options)
{
    return options->size > sizeof *options &&
           !is_all_zero((const uint8_t *)(options + 1), options->size - sizeof *options);
}

/* Caps a duration at 34 years, so that a deadline cannot overflow. */
static uint64_t capped_ms(uint64_t ms)
{
    const uint64_t most = UINT64_C(1) << 40;

    return ms < most ? ms : most;
}

static void set_time(struct call_limits *limits, uint64_t timeout_ms, const volatile int *cancel)
{
    limits->timeout_ms = capped_ms(timeout_ms);
    limits->cancel = cancel;
}

/* Copies KEY into LIMITS. Returns false, and leaves LIMITS without a key, if KEY is empty or too long. */
static bool set_key(struct call_limits *limits, const char *key)
{
    size_t n = key != NULL ? strlen(key) : 0;
    bool fits = n > 0 && n <= IDEMPOTENCY_KEY_MAX;

    memcpy(limits->key, fits ? key : "", fits ? n + 1 : 1);
    return fits || key == NULL;
}

static void set_tag(struct call_limits *limits, const char *tag)
{
    size_t n = tag != NULL ? strlen(tag) : 0;

    if (n > CALL_TAG_MAX) {
        limits->invalid = "invalid tag: it may have 127 bytes";
    } else if (n > 0) {
        memcpy(limits->tag, tag, n + 1);
    }
}

void quorate_limit_calls(uint64_t timeout_ms, const volatile int *cancel)
{
    set_time(call_limits(), timeout_ms, cancel);
}

int quorate_idempotency_key(const char *key, struct quorate_error *error)
{
    struct error e;
    int rv = set_key(call_limits(), key)
                 ? 0
                 : error_set(&e, Q_INVALID, "an idempotency key has 1 to %d bytes, this one has %zu",
                             IDEMPOTENCY_KEY_MAX, strlen(key));

    return library_report(error, rv, &e);
}

void call_options_read(const struct quorate_call_options *options, struct call_limits *ret_limits)
{
    *ret_limits = (struct call_limits){.timeout_ms = 0};
    if (options == NULL) {
        return;
    }
    if (options->size < SIZE_OF_0_6_0) {
        ret_limits->invalid =
            "invalid size of the call options: set it to sizeof(struct quorate_call_options)";
    } else if (sets_unknown_member(options)) {
        ret_limits->invalid = "the call options set a member that this version of the library does not have";
    } else if (!set_key(ret_limits, options->idempotency_key)) {
        ret_limits->invalid = "invalid idempotency key: it must have 1 to 255 bytes";
    } else {
        struct quorate_call_options known = {.size = 0};

        memcpy(&known, options, options->size < sizeof known ? options->size : sizeof known);
        set_time(ret_limits, known.timeout_ms, known.cancel);
        set_tag(ret_limits, known.tag);
        ret_limits->wait_ms = capped_ms(known.wait_ms);
        ret_limits->leader_term = known.leader_term;
    }
}

struct call_limits call_options_use(const struct quorate_call_options *options)
{
    struct call_limits before = *call_limits();

    call_options_read(options, call_limits());
    call_limits()->in_callback = before.in_callback;
    return before;
}

void call_options_refuse_for_transaction(void)
{
    if (call_limits()->key[0] != '\0') {
        call_limits()->invalid =
            "an open transaction takes no idempotency key: after QUORATE_UNKNOWN call quorate_commit() again";
    } else if (call_limits()->wait_ms != 0) {
        call_limits()->invalid = "an open transaction takes no wait_ms, because it sees no new work";
    }
}

/* Like call_options_use(), for a call of an open transaction. */
static struct call_limits use_without_key(const struct quorate_call_options *options)
{
    struct call_limits before = call_options_use(options);

    call_options_refuse_for_transaction();
    return before;
}

int call_options_restore(const struct call_limits *before, int rv)
{
    *call_limits() = *before;
    return rv;
}

int quorate_execute_with(struct quorate *node, const struct quorate_call_options *options, const char *sql,
                         const struct quorate_value *parameters, size_t count,
                         struct quorate_result **ret_result, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(&before, quorate_execute(node, sql, parameters, count, ret_result, error));
}

int quorate_query_with(struct quorate *node, const struct quorate_call_options *options,
                       enum quorate_level level, const char *sql, const struct quorate_value *parameters,
                       size_t count, struct quorate_result **ret_result, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(&before,
                                quorate_query(node, level, sql, parameters, count, ret_result, error));
}

int quorate_call_with(struct quorate *node, const struct quorate_call_options *options, const char *procedure,
                      const char *parameters, struct quorate_result **ret_result, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(&before, quorate_call(node, procedure, parameters, ret_result, error));
}

int quorate_kv_put_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                        const void *key, size_t key_len, const void *value, size_t len, uint64_t if_version,
                        uint64_t *ret_version, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(
        &before, quorate_kv_put(node, ns, key, key_len, value, len, if_version, ret_version, error));
}

int quorate_kv_create_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                           const void *key, size_t key_len, const void *value, size_t len,
                           uint64_t *ret_version, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(&before,
                                quorate_kv_create(node, ns, key, key_len, value, len, ret_version, error));
}

int quorate_kv_get_with(struct quorate *node, const struct quorate_call_options *options,
                        enum quorate_level level, const char *ns, const void *key, size_t key_len,
                        void **ret_value, size_t *ret_len, uint64_t *ret_version, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(
        &before, quorate_kv_get(node, level, ns, key, key_len, ret_value, ret_len, ret_version, error));
}

int quorate_kv_touch_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                          const void *key, size_t key_len, uint64_t ttl_ms, uint64_t if_version,
                          void **ret_value, size_t *ret_len, uint64_t *ret_version,
                          struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(&before, quorate_kv_touch(node, ns, key, key_len, ttl_ms, if_version,
                                                          ret_value, ret_len, ret_version, error));
}

int quorate_kv_delete_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                           const void *key, size_t key_len, uint64_t if_version, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(&before, quorate_kv_delete(node, ns, key, key_len, if_version, error));
}

int quorate_kv_list_with(struct quorate *node, const struct quorate_call_options *options,
                         enum quorate_level level, const char *ns, const void *prefix, size_t prefix_len,
                         const void *after, size_t after_len, size_t limit,
                         struct quorate_result **ret_result, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    return call_options_restore(&before, quorate_kv_list(node, level, ns, prefix, prefix_len, after,
                                                         after_len, limit, ret_result, error));
}

int quorate_begin_with(struct quorate *node, const struct quorate_call_options *options, unsigned flags,
                       struct quorate_transaction **ret_transaction, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = use_without_key(options);
    return call_options_restore(&before, quorate_begin(node, flags, ret_transaction, error));
}

int quorate_transaction_execute_with(struct quorate_transaction *transaction,
                                     const struct quorate_call_options *options, const char *sql,
                                     const struct quorate_value *parameters, size_t count,
                                     struct quorate_result **ret_result, struct quorate_error *error)
{
    struct call_limits before = use_without_key(options);
    return call_options_restore(
        &before, quorate_transaction_execute(transaction, sql, parameters, count, ret_result, error));
}

int quorate_commit_with(struct quorate_transaction *transaction, const struct quorate_call_options *options,
                        struct quorate_error *error)
{
    struct call_limits before = use_without_key(options);
    return call_options_restore(&before, quorate_commit(transaction, error));
}

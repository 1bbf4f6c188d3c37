#include "tests/unit/cluster/streamer.h"

#include "cluster/streams/streams.h"

static void take_outcome(struct streamer *s, struct outcome *outcome)
{
    struct result_sql item;

    if (outcome->end == OUTCOME_FAILED) {
        s->code = outcome->code;
        snprintf(s->text, sizeof s->text, "%.*s", (int)cursor_left(&outcome->text),
                 (const char *)outcome->text.p);
    }
    if (result_next_item(&outcome->items, &item) && result_next_row(&outcome->items)) {
        s->value = value_get(&outcome->items).integer;
    }
}

void answered(struct stream_request *request, const struct stream_answer *answer)
{
    struct streamer *s = CONTAINER_OF(request, struct streamer, request);
    struct cursor outcomes = answer->outcomes;
    struct outcome outcome;

    s->waits = false;
    s->error = answer->error.code;
    s->replay = answer->replay;
    s->code = 0;
    s->stream = s->error == Q_OK ? answer->stream : s->stream;
    while (s->error == Q_OK && outcome_next(&outcomes, &outcome)) {
        take_outcome(s, &outcome);
    }
}

void prepare_request(struct streamer *s, const char *sql)
{
    struct steps steps = {.bytes.max = sizeof s->steps};

    for (const char *at = sql; *at != '\0'; at += strcspn(at, "|"), at += *at == '|') {
        steps_add_script(&steps, 0, cursor_of(at, strcspn(at, "|")));
    }
    memcpy(s->steps, steps.bytes.data, steps.bytes.len);
    s->request = (struct stream_request){.body = {.stream = s->stream,
                                                  .steps = cursor_of(s->steps, steps.bytes.len),
                                                  .level = READ_LINEARIZABLE,
                                                  .timeout_ms = s->request.body.timeout_ms,
                                                  .requester = s->request.body.requester},
                                         .done = answered};
    buf_close(&steps.bytes);
}

struct streamer *ask_stream(struct streamer *s, struct group_node *node, const char *sql)
{
    prepare_request(s, sql);
    s->waits = true;
    replica_submit_stream(node->replica, &s->request);
    return s;
}

uint32_t code_of(struct streamer *s)
{
    CLUSTER_UNTIL(!s->waits);
    assert_int_equal(s->error, Q_OK);
    return s->code;
}

uint32_t run(struct streamer *s, struct group_node *node, const char *sql)
{
    return code_of(ask_stream(s, node, sql));
}

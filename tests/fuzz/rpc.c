/* rpc: cluster/context/rpc.h: a request and its reply arrive as they were sent; other bytes are refused and
 * end no call. */
#include <string.h>

#include "cluster/context/rpc.h"
#include "tests/fuzz/machine.h"

enum { FRAME_MAX = 8192 };

struct end {
    struct context context;
    struct rpc *rpc;
    uint8_t sent[FRAME_MAX];
    size_t sent_len;
    unsigned frames, served;
    struct rpc_request *request; /* the last one */
};

struct caller {
    struct rpc_call call;
    unsigned done;
    struct error error;
    struct buf result;
    uint64_t index;
};

bool peers_send(struct peers *p, uint64_t to, enum peers_queue queue, uint8_t type, const void *body,
                size_t n)
{
    struct end *end = (struct end *)p;
    FUZZ_CHECK(n <= sizeof end->sent, "an answer is within its limit");
    memcpy(end->sent, body, n);
    end->sent_len = n;
    end->frames++;
    return true;
}

static void on_request(void *ctx, struct rpc_request *request)
{
    struct end *end = ctx;
    end->served++;
    end->request = request;
}

static void on_done(struct rpc_call *call, const struct rpc_reply *reply)
{
    struct caller *caller = CONTAINER_OF(call, struct caller, call);
    caller->done++;
    caller->error = reply->error;
    caller->index = reply->index;
    buf_put_bytes(&caller->result, reply->result, reply->len);
}

static void end_init(struct end *end, struct env *env)
{
    static const struct replica_config config = {.election_ms = 200, .result_max = FRAME_MAX - 1024};

    *end = (struct end){.frames = 0};
    end->context = (struct context){.config = &config, .env = env, .peers = (struct peers *)end};
    FUZZ_CHECK(rpc_new(&end->context, &end->rpc, NULL) == 0, "there is memory");
    for (unsigned kind = RPC_COMMAND; kind <= RPC_MEMBER; kind++) {
        const struct rpc_handler handler = {
            .size = sizeof(struct rpc_request), .serve = on_request, .ctx = end};
        rpc_handle(end->rpc, (enum rpc_kind)kind, &handler);
    }
}

static int receive(struct end *end, uint8_t type, const uint8_t *p, size_t n)
{
    struct error e = {.code = Q_OK};
    uint8_t *block = copy_bytes(p, n);
    int rv = rpc_received(end->rpc, 9, type, block, n, &e);

    FUZZ_CHECK(rv == 0 || e.code == Q_CORRUPT, "a refusal has the code that is promised");
    free(block);
    return rv;
}

/* One question there, its answer back. */
static void exchange(struct end *asker, struct end *asked, struct caller *caller, struct cursor *input)
{
    enum rpc_kind kind = (enum rpc_kind)input_range(input, RPC_COMMAND, RPC_TRANSFER);
    struct cursor command = input_bytes(input, 300), result, text;
    struct rpc_reply answer = {.index = cursor_u64(input)};

    FUZZ_CHECK(rpc_send(asker->rpc, 9, kind, command.p, cursor_left(&command), &caller->call),
               "a request is sent");
    FUZZ_CHECK(
        receive(asked, FRAME_QUESTION, asker->sent, asker->sent_len) == 0 && asked->served == 1 &&
            asked->request->kind == kind && asked->request->len == cursor_left(&command) &&
            (command.p == command.end || memcmp(asked->request->body, command.p, asked->request->len) == 0),
        "and arrives as it was");
    FUZZ_CHECK(receive(asked, FRAME_QUESTION, asker->sent, asker->sent_len) == 0 && asked->served == 1,
               "once, however often it comes");

    answer.error.code = (enum error_code)input_range(input, Q_OK, Q_CODES - 1);
    text = input_bytes(input, sizeof answer.error.text - 1);
    if (cursor_left(&text) > 0) {
        memcpy(answer.error.text, text.p, cursor_left(&text));
    }
    result = input_bytes(input, 300);
    answer.result = result.p;
    answer.len = cursor_left(&result);
    rpc_reply(asked->request, &answer);
    FUZZ_CHECK(receive(asker, FRAME_ANSWER, asked->sent, asked->sent_len) == 0 && caller->done == 1,
               "it is answered");
    FUZZ_CHECK(caller->error.code == answer.error.code && caller->index == answer.index,
               "with the same code");
    if (answer.error.code == Q_OK) {
        FUZZ_CHECK(caller->result.len == answer.len &&
                       (answer.len == 0 || memcmp(caller->result.data, answer.result, answer.len) == 0),
                   "and result");
    } else {
        FUZZ_CHECK(strcmp(caller->error.text, answer.error.text) == 0, "or text");
    }
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    struct caller caller = {.call.done = on_done}, waiting = {.call.done = on_done};
    struct machine m;
    struct end asker, asked;

    machine_init(&m);
    end_init(&asker, m.env);
    end_init(&asked, m.env);
    buf_init(&caller.result, FUZZ_INPUT_MAX);
    buf_init(&waiting.result, FUZZ_INPUT_MAX);
    exchange(&asker, &asked, &caller, &input);

    /* Then anything, while a question waits. Nobody can know the session, but for a fuzzer that watches what
     * bytes are compared with. */
    FUZZ_CHECK(rpc_send(asker.rpc, 9, RPC_COMMAND, "x", 1, &waiting.call), "a request is sent");
    bool known = memmem(p, n, asker.sent + 1, sizeof(uint64_t)) != NULL;
    receive(&asker, FRAME_ANSWER, p, n);
    receive(&asked, FRAME_QUESTION, p, n);
    receive(&asker, FRAME_ANSWER, input.p, cursor_left(&input));
    receive(&asked, FRAME_QUESTION, input.p, cursor_left(&input));
    FUZZ_CHECK((waiting.done == 0 && caller.done == 1) || known, "what is no answer wakes nobody");
    rpc_down(asker.rpc, 9);
    FUZZ_CHECK((waiting.done == 1 && waiting.error.code == Q_UNKNOWN) || known,
               "the end of the connection does");

    machine_stop(&m);
    rpc_free(asker.rpc);
    rpc_free(asked.rpc);
    machine_close(&m);
    buf_close(&caller.result);
    buf_close(&waiting.result);
}

static void seeds(struct seeds *s, struct buf *b)
{
    buf_put_u8(b, 0); /* RPC_COMMAND; two bytes of length */
    buf_put_u16(b, 0x0500);
    buf_put_bytes(b, "do it", 5);
    buf_put_u64(b, 77);
    buf_put_u8(b, 0);
    buf_put_u16(b, 0);
    buf_put_u16(b, 0x0400);
    buf_put_bytes(b, "done", 4);
    buf_put_u8(b, RPC_TRANSFER);
    buf_put_u64(b, 5);
    buf_put_u64(b, 6);
    buf_put_u64(b, 2);
    seeds_take(s, "question", b);

    buf_put_u64(b, 5);
    buf_put_u64(b, 6);
    buf_put_u16(b, Q_BUSY);
    buf_put_blob(b, "busy", 4);
    buf_put_u64(b, 9);
    seeds_take(s, "answer", b);

    /* An answer with more text than there is room for. */
    buf_put_zeros(b, 16);
    buf_put_u16(b, Q_BUSY);
    buf_put_u32(b, 2 * ERROR_TEXT_MAX);
    buf_put_zeros(b, 2 * ERROR_TEXT_MAX + 8);
    seeds_take(s, "long_text", b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 4};

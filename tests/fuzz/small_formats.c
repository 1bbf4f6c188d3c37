/* small_formats: a stream's request and answer between nodes, the result of a restore test, the file with the
 * cluster's name, the id of a history, the names of chunks and manifests, and the symbols of an extension.
 * The first byte of an input chooses one. An accepted value is written and read back equal. */
#include <inttypes.h>
#include <link.h>
#include <unistd.h>

#include "backup/restore/restore_result.h"
#include "base/crc32c.h"
#include "cluster/attempts/stream_request_body.h"
#include "cluster/directory/cluster_info.h"
#include "snapshots/catalog.h"
#include "storage/sqlite/elf_symbols.h"
#include "tests/fuzz/machine.h"

enum { REQUEST, ANSWER, RESULT, CLUSTER, NAMES, SYMBOLS };

static void check_request(struct buf *in, struct buf *out)
{
    struct stream_request_body a, b;
    struct error e;

    if (stream_request_body_get(cursor_of(in->data, in->len), &a, &e) != 0) {
        FUZZ_CHECK(e.code == Q_CORRUPT, "a refusal has the promised code");
        return;
    }
    stream_request_body_put(out, &a);
    FUZZ_CHECK(stream_request_body_get(cursor_of(out->data, out->len), &b, &e) == 0, e.text);
    FUZZ_CHECK(a.account == b.account && a.has_rights == b.has_rights && a.rights.bits == b.rights.bits &&
                   cursor_equal(&a.rights.calls, &b.rights.calls) &&
                   cursor_equal(&a.requester.account, &b.requester.account),
               "a request keeps its rights");
    FUZZ_CHECK(a.level == b.level && a.level <= READ_STRONG && a.timeout_ms == b.timeout_ms &&
                   cursor_equal(&a.steps, &b.steps),
               "and its steps and limits");
}

static void check_answer(struct buf *in, struct buf *out)
{
    struct rpc_reply reply = {.result = in->data, .len = in->len};
    struct stream_answer answer, again;
    struct buf second = {.max = SIZE_MAX};

    stream_answer_get(&reply, &answer);
    stream_answer_put(&answer, out, &reply);
    if (reply.error.code == Q_CORRUPT) {
        return;
    }
    /* The first pass drops two flags that only 0.6.0 sets. */
    stream_answer_get(&reply, &again);
    stream_answer_put(&again, &second, &reply);
    FUZZ_CHECK(buf_holds(out, reply.result, reply.len) && cursor_equal(&answer.outcomes, &again.outcomes),
               "an answer gives the same bytes");
    buf_close(&second);
}

static void check_result(struct buf *in, struct buf *out)
{
    struct restore_result a, b;

    buf_put_u32(in, crc32c(0, in->data, in->len));
    if (restore_result_decode(in->data, in->len, &a)) {
        FUZZ_CHECK(restore_result_encode(&a, out, NULL) == 0 &&
                       restore_result_decode(out->data, out->len, &b) && a.ended_ms == b.ended_ms &&
                       a.success_index == b.success_index && strcmp(a.error, b.error) == 0,
                   "a result is read back");
    }
}

static void check_cluster(struct buf *in, struct buf *out)
{
    struct cluster_info info;
    struct machine m;
    struct error e;

    buf_put_u32(in, crc32c(0, in->data, in->len));
    machine_init(&m);
    machine_put(&m, "data/charter", in->data, in->len);
    if (cluster_info_load(m.env, "data", &info, &e) == 0) {
        FUZZ_CHECK(cluster_info_save(m.env, "data", &info, &e) == 0 &&
                       whole_file_read(m.env, "data/charter", out, &e) == 0,
                   e.text);
        FUZZ_CHECK(buf_holds(in, out->data, out->len), "the file gives the same bytes");
    } else {
        FUZZ_CHECK(e.code == Q_CORRUPT, "a refusal has the promised code");
    }
    machine_stop(&m);
    machine_close(&m);
}

static void check_names(struct buf *in, struct buf *out)
{
    struct cursor input = cursor_of(in->data, in->len);
    char *text = input_text(&input), again[HISTORY_ID_TEXT_MAX] = "";
    struct history_id history;
    struct chunk_name chunk;
    uint64_t index, term;

    if (history_id_parse(text, &history)) {
        history_id_format(&history, again);
    } else if (chunk_name_parse(text, &chunk)) {
        chunk_name_text(&chunk, again);
    } else if (catalog_parse_name(text, &index, &term)) {
        buf_printf(out, "%" PRIu64 "-%" PRIu64 ".manifest", index, term);
    }
    buf_put_text(out, again);
    FUZZ_CHECK(out->len == 0 || buf_holds(out, text, strlen(text)), "a name has one spelling");
    free(text);
}

static void check_symbols(struct buf *in, struct buf *out)
{
    int fd = memory_file(in->data, in->len, NULL);
    uint8_t *after = buf_reserve(out, in->len + 1);

    FUZZ_CHECK(!elf_symbols_import(fd, "sqlite3_") || memmem(in->data, in->len, "sqlite3_", 8) != NULL,
               "an imported name is in the file");
    elf_symbols_protect(fd);
    FUZZ_CHECK(pread(fd, after, in->len + 1, 0) == (ssize_t)in->len, "the file keeps its size");
    for (size_t i = 0; i < in->len; i++) {
        FUZZ_CHECK(after[i] == in->data[i] || after[i] == (in->data[i] | STV_PROTECTED),
                   "only visibilities change");
    }
    close(fd);
}

static void run(const uint8_t *p, size_t n)
{
    static void (*const checks[])(struct buf *in, struct buf *out) = {
        [REQUEST] = check_request, [ANSWER] = check_answer, [RESULT] = check_result,
        [CLUSTER] = check_cluster, [NAMES] = check_names,   [SYMBOLS] = check_symbols};

    if (n > 0) {
        struct buf in = {.data = copy_bytes(p + 1, n - 1), .len = n - 1, .cap = n - 1, .max = SIZE_MAX};
        struct buf out = {.max = SIZE_MAX};

        checks[p[0] % (SYMBOLS + 1)](&in, &out);
        buf_close(&in);
        buf_close(&out);
    }
}

static void put_library(struct buf *b)
{
    const struct library {
        ElfW(Ehdr) header;
        ElfW(Shdr) sections[2];
        ElfW(Sym) symbols[2];
        char names[16];
    } library = {
        .header = {.e_shoff = offsetof(struct library, sections), .e_shnum = 2},
        .sections = {{.sh_offset = offsetof(struct library, names)},
                     {.sh_type = SHT_DYNSYM,
                      .sh_offset = offsetof(struct library, symbols),
                      .sh_size = sizeof library.symbols}},
        .symbols = {{.st_shndx = 1, .st_info = ELF64_ST_INFO(STB_GLOBAL, STT_FUNC)}},
        .names = "sqlite3_open",
    };

    buf_put_bytes(b, &library, sizeof library);
}

static void seeds(struct seeds *s, struct buf *b)
{
    const struct cursor text = cursor_of("shop", 4);
    const struct stream_request_body body = {
        .stream = {.phase = STREAM_OPEN, .begins = STREAM_BEGINS_CONCURRENT},
        .steps = text,
        .has_rights = true,
        .rights = {.calls = text},
        .sender = text,
        .requester = {.account = text}};

    put_choices(b, REQUEST);
    stream_request_body_put(b, &body);
    seeds_take(s, "request", b);
    put_choices(b, ANSWER);
    stream_put(b, &body.stream);
    seeds_take(s, "answer", b);
    put_choices(b, RESULT, 1);
    buf_put_zeros(b, 4 * sizeof(uint64_t));
    buf_put_blob(b, "failed", 6);
    seeds_take(s, "result", b);
    seeds_add_literal(s, "cluster", "\3QRTCHAR1\4\0\0\0shop\17\0\0\0foreign-keys=on");
    seeds_add_literal(s, "history", "\4fedcba9876543210fedcba9876543210 7 1709632800000 3 1");
    seeds_add_literal(s, "chunk", "\4fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210");
    seeds_add_literal(s, "manifest", "\00418446744073709551615-2.manifest");
    put_choices(b, SYMBOLS);
    put_library(b);
    seeds_take(s, "library", b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};

/* wal: storage/older/wal_rescue.h and storage/sqlite/wal_chain.h. The input chooses the frames of a WAL
 * that lose their checksums, and further damage. Without damage no commit is lost. With damage the rescue
 * succeeds, or reports corruption. */
#include "storage/integrity/state.h"
#include "storage/older/wal_rescue.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/wal_chain.h"
#include "tests/fuzz/machine.h"

#define DATABASE "data/db.sqlite"

enum { COMMITS = 4, SALTS_AT = 8 };

/* The files as SQLite has written them. */
static uint8_t *file, *signed_wal;
static size_t file_bytes, wal_bytes;

static sqlite3 *open_database(struct machine *m)
{
    sqlite3 *db;

    FUZZ_CHECK(sqlite3_open_v2(DATABASE, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                               sim_node_vfs(m->node)) == SQLITE_OK,
               "there is a connection");
    return db;
}

/* The salts are random. This replaces them, so that an input does the same in each process. */
static void replace_salts(void)
{
    struct wal_chain chain;

    memset(signed_wal + 16, 's', sizeof chain.salts);
    wal_chain_begin(&chain, signed_wal);
    memcpy(signed_wal + 24, chain.sum, sizeof chain.sum);
    for (size_t at = WAL_HEADER_BYTES; at < wal_bytes; at += WAL_FRAME_BYTES) {
        wal_chain_sign(&chain, signed_wal + at);
    }
}

static void make_files(void)
{
    struct machine m;
    struct error e;

    machine_init(&m);
    sqlite3 *db = open_database(&m);
    FUZZ_CHECK(state_adopt(db, 0, 1, &e) == 0 &&
                   statement_once(db, "CREATE TABLE t(a); PRAGMA journal_mode = WAL", &e) == 0,
               e.text);
    for (unsigned i = 0; i < COMMITS; i++) {
        FUZZ_CHECK(statement_once(db,
                                  "BEGIN; INSERT INTO t VALUES (zeroblob(1500));"
                                  "UPDATE quorate_state SET value = value + 1 WHERE key = 'index'; COMMIT",
                                  &e) == 0,
                   e.text);
    }
    file = machine_get(&m, DATABASE, &file_bytes);
    signed_wal = machine_get(&m, DATABASE "-wal", &wal_bytes);
    replace_salts();
    sqlite3_close(db);
    machine_stop(&m);
    machine_close(&m);
}

/* Returns true if it has done more than to remove checksums. */
static bool put_wal(struct machine *m, struct cursor *input)
{
    uint8_t *wal = copy_bytes(signed_wal, wal_bytes);
    uint32_t unsigned_frames = input_range(input, 0, UINT16_MAX);
    uint32_t frames = (uint32_t)wal_frame_at(wal_bytes - 1);

    for (size_t at = WAL_HEADER_BYTES; at < wal_bytes; at += WAL_FRAME_BYTES, unsigned_frames >>= 1) {
        if (unsigned_frames & 1) {
            memset(wal + at + SALTS_AT, 0, WAL_FRAME_HEADER_BYTES - SALTS_AT);
        }
    }
    bool in_header =
        machine_damage(input, wal + wal_frame_offset(input_range(input, 1, frames)), WAL_FRAME_HEADER_BYTES);
    bool anywhere = machine_damage(input, wal, wal_bytes);
    size_t cut = input_range(input, 0, (uint32_t)wal_bytes);
    machine_put(m, DATABASE "-wal", wal, wal_bytes - cut);
    free(wal);
    return in_header || anywhere || cut > 0;
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    struct machine m;
    struct error e;

    if (file == NULL) {
        make_files();
    }
    machine_init(&m);
    machine_put(&m, DATABASE, file, file_bytes);
    bool is_damaged = put_wal(&m, &input);
    int rv = wal_rescue(&(struct connection_place){.name = DATABASE, .vfs = sim_node_vfs(m.node)},
                        &(struct store_config){.say = NULL}, &e);
    FUZZ_CHECK(rv == 0 || (is_damaged && rv == Q_CORRUPT), e.text);
    if (!is_damaged) {
        sqlite3 *db = open_database(&m);
        int64_t rows;

        FUZZ_CHECK(statement_ask(db, "SELECT count(*) FROM t", NULL, &rows, &e) == 0 && rows == COMMITS,
                   "no commit is lost");
        sqlite3_close(db);
    }
    machine_stop(&m);
    machine_close(&m);
}

static void seeds(struct seeds *s, struct buf *b)
{
    seeds_add_literal(s, "signed", "\0\0");
    seeds_add_literal(s, "two_runs", "\1\14");
    put_choices(b, 0xff, 0xf0, 5, 1, 3, 1, 2, 1, 0x50, 0xc0, 2, 'x', 'y', 0, 9);
    seeds_take(s, "damaged", b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 20};

#include "tests/unit/storage/plain.h"

sqlite3 *plain_open(const char *path)
{
    sqlite3 *db;

    assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, NULL), SQLITE_OK);
    return db;
}

int plain_try(sqlite3 *db, const char *sql)
{
    return sqlite3_exec(db, sql, NULL, NULL, NULL);
}

void plain_run(sqlite3 *db, const char *sql)
{
    if (plain_try(db, sql) != SQLITE_OK) {
        fail_msg("%s: %s", sql, sqlite3_errmsg(db));
    }
}

void plain_run_file(const char *path, const char *sql)
{
    sqlite3 *db = plain_open(path);

    plain_run(db, sql);
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
}

enum { ANSWER_MAX = 100000 };

static int add_row(void *ctx, int n, char **values, char **names)
{
    char *answer = ctx;
    size_t used = strlen(answer);

    for (int i = 0; i < n && used < ANSWER_MAX; i++) {
        const char *separator = i > 0 ? "|" : used > 0 ? "\n" : "";
        used += (size_t)snprintf(answer + used, ANSWER_MAX - used, "%s%s", separator,
                                 values[i] != NULL ? values[i] : "NULL");
    }
    return 0;
}

const char *plain_ask(sqlite3 *db, const char *sql)
{
    static char answers[2][ANSWER_MAX];
    static unsigned turn;
    char *answer = answers[++turn % 2];

    answer[0] = '\0';
    if (sqlite3_exec(db, sql, add_row, answer, NULL) != SQLITE_OK) {
        fail_msg("%s: %s", sql, sqlite3_errmsg(db));
    }
    return answer;
}

void expect_asked(sqlite3 *db, const char *sql, const char *answer)
{
    const char *is = plain_ask(db, sql);

    if (strcmp(is, answer) != 0) {
        fail_msg("%s: \"%s\", not \"%s\"", sql, is, answer);
    }
}

int64_t plain_number(sqlite3 *db, const char *sql)
{
    return strtoll(plain_ask(db, sql), NULL, 10);
}

void expect_same_answer(sqlite3 *a, sqlite3 *b, const char *sql)
{
    int rc = plain_try(a, sql);

    if (plain_try(b, sql) != rc) {
        fail_msg("%s: \"%s\" and \"%s\"", sql, sqlite3_errmsg(a), sqlite3_errmsg(b));
    }
    if (rc == SQLITE_OK) {
        const char *of_a = plain_ask(a, sql), *of_b = plain_ask(b, sql);

        if (strcmp(of_a, of_b) != 0) {
            fail_msg("%s: \"%s\" and \"%s\"", sql, of_a, of_b);
        }
    }
}

void copy_file(const char *from, const char *to)
{
    char bytes[65536];
    FILE *in = fopen(from, "rb"), *out = fopen(to, "wb");

    assert_non_null(in);
    assert_non_null(out);
    for (size_t n; (n = fread(bytes, 1, sizeof bytes, in)) > 0;) {
        assert_int_equal(fwrite(bytes, 1, n, out), n);
    }
    fclose(in);
    fclose(out);
}

bool same_file(const char *a, const char *b)
{
    FILE *of_a = fopen(a, "rb"), *of_b = fopen(b, "rb");
    int byte;

    assert_non_null(of_a);
    assert_non_null(of_b);
    do {
        byte = getc(of_a);
    } while (byte == getc(of_b) && byte != EOF);
    bool same = feof(of_a) && feof(of_b);
    fclose(of_a);
    fclose(of_b);
    return same;
}

void copy_database(const char *from, const char *to)
{
    char from_wal[1000], to_wal[1000];

    snprintf(from_wal, sizeof from_wal, "%s-wal", from);
    snprintf(to_wal, sizeof to_wal, "%s-wal", to);
    copy_file(from, to);
    copy_file(from_wal, to_wal);
}

void flip_bit(const char *path, long at)
{
    FILE *f = fopen(path, "r+b");

    assert_non_null(f);
    fseek(f, at, SEEK_SET);
    int byte = fgetc(f);
    fseek(f, at, SEEK_SET);
    fputc(byte ^ 0x10, f);
    fclose(f);
}

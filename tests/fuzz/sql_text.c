/* sql_text: what reads SQL without knowing its grammar: storage/statement/token.h, http/sql/pragma.h, the
 * refusals of storage/sql/word_checks.h and expansion.h, and the command line's
 * cli/sql/sql_session.h. Also the patterns of LIKE and GLOB: the first line is one, the rest a text. */
#include <stdlib.h>
#include <string.h>

#include "cli/sql/sql_session.h"
#include "http/sql/pragma.h"
#include "storage/functions/text_pattern.h"
#include "storage/sql/expansion.h"
#include "storage/sql/word_checks.h"
#include "storage/statement/token.h"
#include "tests/fuzz/target.h"

static void check_tokens(const char *p, size_t n)
{
    const char *at = p, *end = p + n, *before = p;
    struct token t;

    while (token_next(&at, end, &t)) {
        FUZZ_CHECK(t.n > 0 && t.p >= before && t.p + t.n <= end && at >= t.p + t.n && at <= end,
                   "tokens follow each other within the text");
        FUZZ_CHECK(t.kind != TOKEN_WORD || (!token_is(&t, "") && token_begins(&t, "")), "a word has letters");
        token_is(&t, "PRAGMA");
        token_begins(&t, "quorate_");
        before = t.p + t.n;
    }
    FUZZ_CHECK(at == end, "the text is read to its end");
}

static void check_splitter(const char *p, size_t n)
{
    while (n > 0) {
        bool blank, again;
        size_t len = splitter_next(p, n, &blank);

        FUZZ_CHECK(len <= n, "a statement is within the text");
        token_first_is(p, p + (len > 0 ? len : n), "select values");
        if (len == 0) {
            return;
        }
        FUZZ_CHECK(p[len - 1] == ';', "a statement ends in its semicolon");
        FUZZ_CHECK(splitter_next(p, len, &again) == len && again == blank,
                   "where it ends does not depend on what follows");
        FUZZ_CHECK(len == 1 || splitter_next(p, len - 1, &again) == 0, "nor is a part of it one");
        p += len;
        n -= len;
    }
}

static void check_pattern(const struct text_wildcards *w, const char *pattern, const char *text, bool matches)
{
    struct text_pattern *p = text_pattern_new(w, (const uint8_t *)pattern);
    enum text_match found = text_pattern_match(p, (const uint8_t *)text);

    FUZZ_CHECK(found == TEXT_TOO_COMPLEX || (found == TEXT_MATCHES) == matches, "SQLite finds the same");
    text_pattern_free(p);
}

static void check_patterns(const char *p, size_t n)
{
    static const struct text_wildcards like = {.all = '%', .one = '_', .escape = '\\', .no_case = true},
                                       glob = {.all = '*', .one = '?', .set = '['};
    char *pattern = strndup(p, n), *line = strchr(pattern, '\n');

    if (line != NULL && line - pattern < 200) {
        *line = '\0';
        check_pattern(&like, pattern, line + 1, sqlite3_strlike(pattern, line + 1, '\\') == 0);
        check_pattern(&glob, pattern, line + 1, sqlite3_strglob(pattern, line + 1) == 0);
    }
    free(pattern);
}

/* A database with views, for what looks them up. */
static sqlite3 *database(void)
{
    static sqlite3 *db;

    if (db == NULL) {
        sqlite3_open(":memory:", &db);
        sqlite3_exec(db, "CREATE VIEW v AS SELECT 1 AS a; CREATE VIEW w AS SELECT * FROM v, v AS b, t -- x",
                     NULL, NULL, NULL);
    }
    return db;
}

static void run(const uint8_t *bytes, size_t n)
{
    const char *p = (const char *)bytes;
    struct error e;

    check_tokens(p, n);
    check_splitter(p, n);
    pragma_disallowed(p, n);
    FUZZ_CHECK(word_checks_reserved_names(p, n, &e) == 0 || e.code == Q_DENIED, "it is denied or not");
    FUZZ_CHECK(word_checks_tokenizers(p, n, &e) == 0 || e.code == Q_DENIED, "it is denied or not");
    FUZZ_CHECK(expansion_check(database(), p, p + n, COMMAND_VERSION_MAX, &e) == 0 || e.code == Q_SQL,
               "it is too large or not");
    check_patterns(p, n);
}

static void seeds(struct seeds *s, struct buf *b)
{
    static const char *const texts[] = {
        "SELECT 'it''s', \"a\"\"b\", [c d], `e` -- comment\n, :p, ?1, @q, $r::x(y) /* more; */;SELECT 2;",
        "CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE u SET a = 1; DELETE FROM v; END; SELECT 1;",
        "EXPLAIN CREATE TEMP TRIGGER g DELETE ON t BEGIN SELECT CASE WHEN 1 THEN 2 END; END",
        "PRAGMA main.\"journal_mode\" = wal; pragma /**/ wal_checkpoint (TRUNCATE)",
        "CREATE TABLE a (b REFERENCES \"quorate_kv\"); ALTER TABLE a RENAME TO quorate_x;",
        "SELECT x'0aF', 1.5e-3, 0x7f, 'open",
        "CREATE VIRTUAL TABLE f USING fts5 (a, tokenize = 'porter unicode61')",
        ("CREATE VIEW x AS WITH c AS (SELECT a FROM v, w), d (e) AS MATERIALIZED (SELECT a FROM c JOIN c AS "
         "f) SELECT e FROM d"),
        "%a_b%\\%c%\xc3\xa9_\nxaxbaab%xxC\xc3\xa9\xe2\x82\xac",
        "*a?b*[^a-c]*[]x]?\nzaxbaabdcx]\xc3\xa9",
    };

    seeds_add_texts(s, texts, sizeof texts / sizeof texts[0]);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};

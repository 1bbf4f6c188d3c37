/* Entries of the first release still give the content that they gave there: nodes of both apply them during
 * an upgrade. The digest is that of the first release itself, for the same entries. */
#include <sqlite3.h>

#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/systems_sqlite.h"

static const char first_releases_digest[] = "a4ec5b08d95027eb22184c25e1719532";

/* One entry each; "|" separates the statements of a request. */
static const char *const requests[] = {
    "CREATE TABLE u (id INTEGER PRIMARY KEY, name TEXT DEFAULT (lower('X')), at DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TABLE p (u REFERENCES u (id) ON DELETE CASCADE, n)|CREATE INDEX i ON p (n)",
    "INSERT INTO u (id) VALUES (1), (2), (3)|INSERT INTO p VALUES (1, random()), (2, hex(randomblob(4))), "
    "(3, 0.5)",
    "PRAGMA foreign_keys = OFF|DELETE FROM u WHERE id = 1|PRAGMA foreign_keys = ON",
    "BEGIN|UPDATE u SET name = 'kept' WHERE id = 2|ROLLBACK",
    "CREATE TABLE d (j CHECK (json_valid(j)))|CREATE TABLE d (j)|INSERT INTO d VALUES (json('[1]'))",
    "CREATE TRIGGER t AFTER INSERT ON d BEGIN INSERT INTO p VALUES (3, json_array(new.j)); END|INSERT INTO d "
    "VALUES (2)",
    "CREATE TRIGGER s AFTER INSERT ON u BEGIN INSERT INTO p VALUES (new.id, 'made'); END|INSERT INTO u (id) "
    "VALUES (9)",
    "CREATE TABLE names (type, name)|INSERT INTO names SELECT type, name FROM sqlite_master ORDER BY name",
    "INSERT INTO names SELECT type, name FROM main.sqlite_schema WHERE name LIKE 'quorate%' ORDER BY name",
    "INSERT INTO names SELECT type, name FROM pragma_table_list WHERE schema = 'main' ORDER BY name",
    "PRAGMA cache_size = 5|INSERT INTO names VALUES ('cache', 'size')|PRAGMA journal_mode",
    "PRAGMA defer_foreign_keys = ON|INSERT INTO p VALUES (77, 'orphan')|INSERT INTO names VALUES ('de', "
    "'ferred')",
    "INSERT INTO names VALUES ('one', ?)|INSERT INTO names VALUES ('string', 1); INSERT INTO names VALUES "
    "('of', ?)",
    "INSERT OR REPLACE INTO u (id, name) VALUES (2, 'new')|DELETE FROM u WHERE id = 3|ALTER TABLE u ADD "
    "COLUMN x DEFAULT 7",
    "INSERT OR ROLLBACK INTO u (id) VALUES (2)|INSERT INTO names VALUES ('never', 'there')",
    "INSERT INTO names SELECT 'changes', changes() + total_changes() + last_insert_rowid()",
    "CREATE VIEW v AS SELECT json_extract(j, '$[0]') AS x FROM d|INSERT INTO names SELECT 'view', x FROM v",
};

KIT_TEST(entries_of_the_first_release_give_the_same_content, kit_open_file)
{
    if (strcmp(build_sqlite(systems_sqlite()), "3.40.1") != 0) {
        skip(); /* the digest was taken with this one; later ones allow more in a schema */
    }
    struct store_position position;
    char text[400], digest[2 * DIGEST_BYTES + 1];
    k->command_version = COMMAND_VERSION_0;
    k->config.foreign_keys = true;
    kit_reopen(k);

    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        const char *sql[4] = {"", "", "", ""};
        char *rest = text;
        snprintf(text, sizeof text, "%s", requests[i]);
        for (unsigned n = 0; rest != NULL && n < 4; n++) {
            sql[n] = strsep(&rest, "|");
        }
        kit_add(k, sql_command(i % 2 == 0 ? COMMAND_SQL_EXECUTE : COMMAND_SQL_REQUEST, 0, sql[0], sql[1],
                               sql[2], sql[3], NULL));
        kit_add(k, TOGETHER(sql[1], sql[0], sql[2]));
        kit_apply(k);
    }
    position = kit_position(k);
    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        snprintf(digest + 2 * i, 3, "%02x", position.digest[i]);
    }
    assert_string_equal(digest, first_releases_digest);
}

/* Blobs by their procedures (storage/stores/blob.sql). A piece is 256 KiB; x'..' stands for a short last one.
 */
#include "tests/unit/storage/kit.h"

enum { HOUR_MS = 3600 * 1000 };

/* The SHA-256 of x'01' and x'02'. Of a blob of several pieces they are not compared. */
#define HASH_1 "4bf5122f344554c53bde2ebb8cd2b7e3d1600ad631c385a5d7cce23c7785459a"
#define HASH_2 "dbc1b4c900ffe48d575b5da5c638040125f65db0fe3e24494b76ea986457d986"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = 1800000000000;
}

static void expect(struct kit *k, const char *sql, const char *shown)
{
    const char *is = strncmp(sql, "SELECT", 6) == 0 ? kit_query(k, sql) : kit_execute(k, sql);

    if (strncmp(is, shown, strlen(shown)) != 0) {
        fail_msg("%s\n  is  %s\n  not %s", sql, is, shown);
    }
}

/* Contents, parts and pieces that are stored, and names. */
static void expect_stored(struct kit *k, const char *counts)
{
    char shown[200];

    snprintf(shown, sizeof shown, "rows n | '%s'", counts);
    expect(
        k,
        "SELECT (SELECT count(DISTINCT content) FROM blob_parts) || ' ' || (SELECT count(*) FROM blob_parts)"
        " || ' ' || (SELECT count(*) FROM blob_pieces) || ' ' || (SELECT count(*) FROM blob_names) AS n",
        shown);
}

KIT_TEST(a_name_points_to_a_content_only_when_all_pieces_are_there, set_up)
{
    expect(k, "CALL blob.add(7, 0, zeroblob(262144))", "write");
    expect(k, "CALL blob.put('a', 7, 262145, '" HASH_1 "')",
           "error conflict: pieces of the upload are missing");
    expect(k, "CALL blob.add(7, 2, x'01')", "write");
    expect(k, "CALL blob.put('a', 7, 262145, '" HASH_1 "')",
           "error conflict: pieces of the upload are missing");
    expect(k, "CALL blob.add(7, 1, x'0102')", "write");
    expect(k, "CALL blob.put('a', 7, 262147, '" HASH_1 "')",
           "error conflict: pieces of the upload are missing");
    expect(k, "SELECT name FROM blob_names", "rows name:TEXT");
    expect(k, "CALL blob.add(8, 0, zeroblob(262144))", "write");
    expect(k, "CALL blob.add(8, 1, x'0102')", "write");
    expect(k, "CALL blob.add(8, 1, x'03')", "write"); /* once more: the last one counts */
    expect(k, "CALL blob.put('a', 8, 262145, '" HASH_1 "')",
           "rows size:INTEGER,sha256:TEXT | 262145,'" HASH_1 "'");
}

KIT_TEST(a_short_piece_can_only_be_the_last, set_up)
{
    expect(k, "CALL blob.add(7, 0, x'01')", "write");
    expect(k, "CALL blob.add(7, 1, zeroblob(262144))", "write");
    expect(k, "CALL blob.put('a', 7, 262145, '" HASH_1 "')",
           "error conflict: pieces of the upload are missing");
    expect(k, "CALL blob.add(7, 1, zeroblob(262145))", "error invalid: a piece has at most 262144 bytes");
    expect(k, "CALL blob.add(7, 4096, x'01')", "error invalid: a blob has pieces 0 to 4095");
}

KIT_TEST(a_piece_that_was_lost_is_missed, set_up)
{
    expect(k, "CALL blob.add(7, 0, x'01')", "write");
    expect(k, "DELETE FROM blob_pieces", "write");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "')", "error conflict: pieces of the upload are missing");
}

KIT_TEST(an_upload_becomes_a_blob_once, set_up)
{
    expect(k, "CALL blob.add(7, 0, x'01')", "write");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "')", "rows");
    expect(k, "CALL blob.put('b', 7, 1, '" HASH_1 "')", "error gone: the upload has ended");
    expect(k, "CALL blob.add(7, 0, x'02')", "error conflict: the upload has ended");
    expect(k, "CALL blob.add(8, 0, x'02')", "write");
    expect(k, "CALL blob.put('a', 8, 1, '" HASH_2 "')", "rows");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "')", "error gone: the upload has ended");
    expect(k, "CALL blob.add(7, 0, x'02')", "error conflict: the upload has ended");
    expect(k, "SELECT sha256 FROM blob_names", "rows sha256:TEXT | '" HASH_2 "'");
}

KIT_TEST(a_blob_has_the_hash_of_its_content, set_up)
{
    expect(k, "CALL blob.add(7, 0, x'01')", "write");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_2 "')", "error invalid: the upload has the SHA-256 " HASH_1);
    expect(k, "CALL blob.put('a', 7, 1, upper('" HASH_1 "'))", "error invalid: sha256 must have 64 digits");
    expect(k, "CALL blob.put('a', 7, 1, 'none')", "error invalid: sha256 must have 64 digits");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "')", "rows");
}

KIT_TEST(conditions_hold_or_nothing_changes, set_up)
{
    expect(k, "CALL blob.add(7, 0, x'01')", "write");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "', 't', '*')",
           "error conflict: the condition does not hold: there is no such blob");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "', 't', 'x')",
           "error conflict: the condition does not hold: there is no such blob");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "', 't', '')", "rows");
    expect(k, "CALL blob.add(8, 0, x'02')", "write");
    expect(k, "CALL blob.put('a', 8, 1, '" HASH_2 "', 't', '')",
           "error conflict: the condition does not hold: the blob has the SHA-256 " HASH_1);
    expect(k, "CALL blob.put('a', 8, 1, '" HASH_2 "', 't', 'x')",
           "error conflict: the condition does not hold");
    expect(k, "CALL blob.put('a', 8, 1, '" HASH_2 "', 't', '" HASH_1 "')", "rows");
    expect(k, "CALL blob.delete('a', '" HASH_1 "')", "error conflict: the condition does not hold");
    expect(k, "CALL blob.delete('a', '" HASH_2 "')", "rows size:INTEGER,sha256:TEXT | 1,'" HASH_2 "'");
    expect(k, "CALL blob.delete('a', '*')", "error conflict: the condition does not hold");
    expect(k, "CALL blob.delete('a')", "rows size:INTEGER,sha256:TEXT");
}

KIT_TEST(equal_pieces_are_stored_once_and_go_with_the_last_that_uses_them, set_up)
{
    expect(k, "CALL blob.add(7, 0, zeroblob(262144))", "write");
    expect(k, "CALL blob.add(7, 1, zeroblob(262144))", "write");
    expect(k, "CALL blob.put('a', 7, 524288, '" HASH_1 "')", "rows");
    expect(k, "CALL blob.add(8, 0, zeroblob(262144))", "write");
    expect(k, "CALL blob.put('b', 8, 262144, content_id(zeroblob(262144)))", "rows");
    expect_stored(k, "2 3 1 2");
    expect(k, "CALL blob.delete('a')", "rows");
    k->time_ms += HOUR_MS;
    expect(k, "CALL blob.sweep", "rows more | 0");
    expect_stored(k, "1 1 1 1");
    expect(k, "CALL blob.delete('b')", "rows");
    k->time_ms += HOUR_MS;
    expect(k, "CALL blob.sweep", "rows more | 0");
    expect_stored(k, "0 0 0 0");
}

KIT_TEST(what_no_name_points_to_stays_for_an_hour, set_up)
{
    expect(k, "CALL blob.add(7, 0, x'01')", "write");
    expect(k, "CALL blob.put('a', 7, 1, '" HASH_1 "')", "rows");
    expect(k, "CALL blob.add(8, 0, x'02')", "write");
    expect(k, "CALL blob.put('a', 8, 1, '" HASH_2 "')", "rows"); /* somebody may still read the first one */
    expect(k, "CALL blob.add(9, 0, x'03')", "write");            /* an upload that is under way */
    k->time_ms += HOUR_MS - 10000;
    expect(k, "CALL blob.sweep", "rows more | 0");
    expect_stored(k, "3 3 3 1");
    expect(k, "CALL blob.add(9, 1, x'04')", "write"); /* and goes on */
    k->time_ms += 20000;
    expect(k, "CALL blob.sweep", "rows more | 0");
    expect_stored(k, "2 3 3 1");
    k->time_ms += HOUR_MS;
    expect(k, "CALL blob.sweep", "rows more | 0");
    expect_stored(k, "1 1 1 1");
    expect(k, "CALL blob.put('b', 9, 1, '" HASH_1 "')",
           "error gone: the upload has ended, or nothing came for an hour");
}

/* Else other writes would wait until a GiB is overwritten. */
KIT_TEST(old_contents_go_little_by_little, set_up)
{
    char sql[100];

    for (int i = 0; i < 10; i++) {
        snprintf(sql, sizeof sql, "CALL blob.add(7, %d, zeroblob(262144))", i);
        expect(k, sql, "write");
    }
    for (int i = 0; i < 150; i++) {
        snprintf(sql, sizeof sql, "CALL blob.add(%d, 0, x'%02x')", 100 + i, i);
        expect(k, sql, "write");
    }
    expect_stored(k, "151 160 151 0");
    k->time_ms += HOUR_MS;
    expect(k, "CALL blob.sweep", "rows more | 1");
    expect_stored(k, "151 156 151 0");
    expect(k, "CALL blob.sweep", "rows more | 1");
    expect_stored(k, "151 152 151 0");
    expect(k, "CALL blob.sweep", "rows more | 1");
    expect_stored(k, "52 52 52 0");
    expect(k, "CALL blob.sweep", "rows more | 0");
    expect_stored(k, "0 0 0 0");
}

KIT_TEST(a_list_has_the_names_that_begin_so_in_their_order, set_up)
{
    static const char *const names[] = {"b/2", "a", "b/\xf4\x8f\xbf\xbfz", "b", "b/1", "c"};
    char sql[100];

    for (int i = 0; i < 6; i++) {
        snprintf(sql, sizeof sql, "CALL blob.add(%d, 0, x'%02x')", i, i);
        expect(k, sql, "write");
        snprintf(sql, sizeof sql, "CALL blob.put('%s', %d, 1, content_id(x'%02x'))", names[i], i, i);
        expect(k, sql, "rows");
    }
    expect(k, "CALL blob.list('b/')",
           "rows name:TEXT,size:INTEGER,sha256:TEXT,type:TEXT,at:INTEGER | "
           "'b/1',1,'e52d9c508c502347344d8c07ad91cbd6068afc75ff6292f062a09ca381c89e71','application/"
           "octet-stream',");
    expect(k, "CALL blob.list('b/', 'b/1', 1)",
           "rows name:TEXT,size:INTEGER,sha256:TEXT,type:TEXT,at:INTEGER | 'b/2'");
    expect(k, "CALL blob.list('b/', 'b/2')",
           "rows name:TEXT,size:INTEGER,sha256:TEXT,type:TEXT,at:INTEGER | 'b/\xf4\x8f\xbf\xbfz'");
    expect(k, "CALL blob.list('c', 'c')", "rows name:TEXT,size:INTEGER,sha256:TEXT,type:TEXT,at:INTEGER");
    assert_null(strstr(kit_execute(k, "CALL blob.list('b/')"), "'c'"));
}

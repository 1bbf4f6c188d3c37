/* Arguments of the stores' procedures that would otherwise be lost, or fail without a reason. */
#include "tests/unit/storage/kit.h"

#define PUT_ONCE "CALL queue.put('q', 'a', dedup => 'once')"
#define ID       "(SELECT id FROM queue_dedup WHERE dedup = 'once')"

static void expect_messages(struct kit *k, const char *shown)
{
    expect_read(k, "SELECT count(*) FROM queue_messages", shown);
}

KIT_TEST(a_message_that_was_cancelled_or_deleted_can_be_put_again, kit_open_file)
{
    RUN(k, "CALL queue.put('q', 'b', dedup => 'other')", PUT_ONCE, "CALL queue.cancel(" ID ")", PUT_ONCE);
    expect_messages(k, "... | 2");

    RUN(k, "CALL queue.delete(" ID ")", PUT_ONCE, PUT_ONCE, "CALL queue.put('q', 'b', dedup => 'other')");
    expect_messages(k, "... | 2");
}

KIT_TEST(a_message_that_was_acknowledged_is_not_put_again, kit_open_file)
{
    RUN(k, PUT_ONCE, "CALL queue.take('q')",
        "CALL queue.ack(" ID ", (SELECT lease FROM queue_messages), 'r')");

    RUN(k, "CALL queue.cancel(" ID ")", "CALL queue.delete(" ID ")", PUT_ONCE);
    expect_messages(k, "... | 0");
}

KIT_TEST(a_dedup_of_zero_or_without_text_counts, kit_open_file)
{
    for (int i = 0; i < 2; i++) {
        RUN(k, "CALL queue.put('q', 'a', dedup => 0)", "CALL queue.put('q', 'a', dedup => '')");
    }
    expect_messages(k, "... | 2");
}

KIT_TEST(a_fraction_in_place_of_a_whole_number_is_named, kit_open_file)
{
    RUN(k, "CALL queue.put('q', 'a')", "CALL log.append('l', 'a')");

    expect_write(k, "CALL queue.take('q', 1.5)", "error ...\"max\"...whole...");
    expect_write(k, "CALL queue.redrive('q', '2.5')", "error ...\"max\"...whole...");
    expect_write(k, "CALL queue.put('q', 'a', attempts => 1.5)", "error ...\"attempts\"...whole...");
    expect_write(k, "CALL queue.configure('q', running => 1e30)", "error ...\"running\"...whole...");
    expect_read(k, "CALL log.read('l', max => 1.5)", "error ...\"max\"...whole...");
    expect_answer(k, REQUEST("CALL queue.take('q', 1.0)"), "...'a'...");
}

KIT_TEST(usage_that_would_count_as_nothing_is_refused, kit_open_file)
{
    RUN(k, "CALL usage.record('r', 'a', '{\"usd\":0.0000005,\"none\":0,\"text\":\"0.0000000\"}')");

    expect_write(k, "CALL usage.record('s', 'a', '{\"n\":1,\"usd\":0.0000004}')", "error invalid:...usd...");
    expect_write(k, "CALL usage.record('s', 'a', '{\"usd\":\"-4e-7\"}')", "error invalid:...usd...");
    expect_write(k, "CALL usage.correct('r', '{\"usd\":\"0.0000004\"}')", "error invalid:...usd...");
    expect_read(k, "SELECT count(*), sum(millionths) FROM usage_values", "... | 3,1");
}

KIT_TEST(a_comment_in_the_procedure_of_a_client_skips_nothing, kit_open_file)
{
    RUN(k, "CALL rule.fill('.')",
        "INSERT INTO stored_procedures VALUES ('p', 'x=null', '-- only with x y\nSELECT 7')");

    expect_read(k, "CALL p()", "... | 7");
}

KIT_TEST(entries_of_rules_2_keep_their_results, kit_open_file)
{
    k->command_version = COMMAND_VERSION_2;

    RUN(k, PUT_ONCE, "CALL queue.cancel(" ID ")", PUT_ONCE,
        "CALL usage.record('r', 'a', '{\"usd\":0.0000004}')");
    expect_messages(k, "... | 0");
    expect_write(k, "CALL queue.take('q', 1.5)", "error datatype mismatch");
}

/* A keyring on the simulator's disk, and the names that it hides. */
#include "env/crypt/keyring.h"

#include "env/crypt/hidden_names.h"
#include "tests/unit/crypt/known_keys.h"
#include "tests/unit/snapshots/kit.h"

/* Generation 5, KEYRING_ENCRYPTED, for KEY_A; it has known_data_key(). */
static const char known_keyring[] =
    "5152544b45595331050000000000000002010149c2c2b64419f2a70102030405060708090a0b0c004cb97f1c11ca8221"
    "04f0102d670ab4dbbbba4c5e2726012f42b72908a650bd9d511ab35957fe4ea54fbb0891a3e308070000000068e5cf8b"
    "0100001415161718191a1b1c1d1e1f7a954a39c9dc799d872ed63aeed493b0da5ebc21dc10a74c201ab02f75757e5b05"
    "acd886ee56613a74928a11b39e52bde6d5ba099710942c00f660da233d859c92770574532cb5da75d0d16476d9c43806"
    "9889ea7ccbcbf2b013be67653dc13a0275a7e59d4727ea19edd172be6e8f57";
enum { KNOWN_BYTES = sizeof known_keyring / 2 };

struct scene {
    struct rig r;
    struct master_key *a, *b, *c;
    struct keyring *ring;
    struct error e;
    uint8_t known[KNOWN_BYTES];
};

static int reopen(struct scene *s, const struct master_key *first, const struct master_key *second)
{
    keyring_close(s->ring);
    s->ring = NULL;
    return keyring_open(&(struct keyring_path){.env = s->r.env, .dir = "a"},
                        &(struct master_keys){{first, second}}, &s->ring, &s->e);
}

/* The directory "a" has the known keyring, which is open. */
static void set_up(struct scene *s, uint64_t seed)
{
    *s = (struct scene){
        .a = known_master_key(KEY_A), .b = known_master_key(KEY_B), .c = known_master_key(KEY_C)};
    rig_init(&s->r, seed);
    for (size_t i = 0; i < KNOWN_BYTES; i++) {
        s->known[i] = (uint8_t)strtoul((char[]){known_keyring[2 * i], known_keyring[2 * i + 1], 0}, NULL, 16);
    }
    rig_put(&s->r, "a/keys", s->known, KNOWN_BYTES);
    rig_put(&s->r, "a/keys.2", s->known, KNOWN_BYTES);
    must(reopen(s, s->a, NULL), &s->e);
}

static void tear_down(struct scene *s)
{
    keyring_close(s->ring);
    master_key_free(s->a);
    master_key_free(s->b);
    master_key_free(s->c);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s, 1), tear_down(s))

static struct keyring_summary summary_of(struct scene *s)
{
    struct keyring_summary summary;

    keyring_summary(s->ring, &summary);
    return summary;
}

static void assert_has_key(struct scene *s, struct data_key wanted)
{
    struct data_key found;

    assert_true(keyring_find(s->ring, wanted.number, &found));
    assert_memory_equal(found.bytes, wanted.bytes, sizeof found.bytes);
}

static int set_masters(struct scene *s, const struct master_key *first, const struct master_key *second)
{
    return keyring_set_masters(s->ring, &(struct master_keys){{first, second}}, &s->e);
}

static uint64_t disk_writes(struct scene *s)
{
    return sim_disk_counters(sim_node_disk(s->r.node)).writes;
}

SCENE_TEST(the_known_keyring_has_the_known_key)
{
    struct keyring_summary summary = summary_of(s);

    assert_has_key(s, known_data_key());
    assert_int_equal(summary.generation, 5);
    assert_int_equal(summary.state, KEYRING_ENCRYPTED);
    assert_int_equal(summary.key[0].made_ms, 1700000000000);
    assert_false(summary.needs_repair);
}

SCENE_TEST(a_hidden_name_is_the_known_one_and_is_revealed_again)
{
    static const char plain[] = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855.new";
    char hidden[HIDDEN_NAME_MAX], back[HIDDEN_NAME_MAX];
    struct hidden_names *names;

    must(hidden_names_new(s->ring, &names, &s->e), &s->e);
    must(hidden_names_hide(names, plain, hidden, &s->e), &s->e);
    must(hidden_names_reveal(names, hidden, back, &s->e), &s->e);
    hidden_names_free(names);

    assert_string_equal(hidden, "24fbca92f9ad56e7af3af213051ef461c3b6cb78248082ff122a8208e350e541.new");
    assert_string_equal(back, plain);
    assert_true(hidden_names_applies(plain));
    assert_false(hidden_names_applies(plain + 1));
    assert_false(hidden_names_applies("12-3.manifest"));
}

SCENE_TEST(a_wrong_or_missing_key_is_refused_with_the_ids_and_nothing_is_written)
{
    uint64_t writes = disk_writes(s);

    must_fail(reopen(s, s->b, s->c), &s->e, Q_DENIED, "nothing was changed");
    assert_says(s->e.text, KEY_A_ID);
    assert_says(s->e.text, KEY_B_ID);
    assert_says(s->e.text, KEY_C_ID);
    must_fail(reopen(s, NULL, NULL), &s->e, Q_DENIED, "no key");
    assert_int_equal(disk_writes(s), writes);
}

SCENE_TEST(the_holder_of_one_master_key_adds_a_data_key_for_both)
{
    struct data_key added;

    must(set_masters(s, s->a, s->b), &s->e);
    must(reopen(s, s->a, NULL), &s->e);
    must(keyring_add_key(s->ring, &s->e), &s->e);
    keyring_newest(s->ring, &added);

    must(reopen(s, s->c, s->b), &s->e);
    assert_int_equal(added.number, 8);
    assert_has_key(s, added);
    assert_has_key(s, known_data_key());

    must(set_masters(s, NULL, s->b), &s->e);
    assert_int_equal(reopen(s, s->a, NULL), Q_DENIED);
}

SCENE_TEST(a_change_to_what_it_is_writes_nothing)
{
    uint64_t writes = disk_writes(s);

    must(set_masters(s, s->a, s->a), &s->e);
    must(keyring_set_state(s->ring, KEYRING_ENCRYPTED, &s->e), &s->e);
    must(keyring_drop_key(s->ring, 3, &s->e), &s->e);
    must(keyring_repair(s->ring, &s->e), &s->e);
    assert_int_equal(set_masters(s, NULL, NULL), Q_INVALID);
    assert_int_equal(keyring_drop_key(s->ring, 7, &s->e), Q_INVALID);

    assert_int_equal(disk_writes(s), writes);
}

SCENE_TEST(a_full_keyring_takes_a_key_after_one_is_dropped)
{
    struct data_key newest;

    must(set_masters(s, s->a, s->b), &s->e);
    for (unsigned i = 1; i < KEYRING_KEYS_MAX; i++) {
        must(keyring_add_key(s->ring, &s->e), &s->e);
    }
    keyring_newest(s->ring, &newest);
    assert_int_equal(keyring_add_key(s->ring, &s->e), Q_TOO_BIG);

    must(keyring_drop_key(s->ring, 8, &s->e), &s->e);
    must(keyring_add_key(s->ring, &s->e), &s->e);

    must(reopen(s, s->a, NULL), &s->e);
    assert_has_key(s, known_data_key());
    assert_has_key(s, newest);
    assert_false(keyring_find(s->ring, 8, &newest));
}

SCENE_TEST(either_copy_stands_in_for_the_other_and_is_repaired_from_it)
{
    rig_flip(&s->r, "a/keys", 40, 1);
    must(reopen(s, s->a, NULL), &s->e);
    assert_true(summary_of(s).needs_repair);
    must(keyring_repair(s->ring, &s->e), &s->e);

    rig_unlink(&s->r, "a/keys.2");
    must(reopen(s, s->a, NULL), &s->e);
    assert_has_key(s, known_data_key());
}

SCENE_TEST(an_older_copy_does_not_count)
{
    must(keyring_add_key(s->ring, &s->e), &s->e);
    rig_put(&s->r, "a/keys", s->known, KNOWN_BYTES);

    must(reopen(s, s->a, NULL), &s->e);
    assert_int_equal(summary_of(s).keys, 2);
    assert_true(summary_of(s).needs_repair);
}

SCENE_TEST(damage_of_the_last_copy_is_not_taken_for_a_wrong_key_or_for_no_keyring)
{
    struct keyring *other;

    rig_unlink(&s->r, "a/keys");
    for (unsigned at = 0; at < KNOWN_BYTES; at++) {
        rig_flip(&s->r, "a/keys.2", at, at % 8);
        assert_int_equal(reopen(s, s->a, NULL), Q_CORRUPT);
        assert_int_equal(keyring_create(&(struct keyring_path){.env = s->r.env, .dir = "a"},
                                        &(struct master_keys){{s->a}}, KEYRING_ENCRYPTED, 1, &other, &s->e),
                         Q_CORRUPT);
        rig_flip(&s->r, "a/keys.2", at, at % 8);
    }
}

/* Byte AT gets VALUE in both copies, under a checksum that fits. */
static void rewrite_byte(struct scene *s, size_t at, uint8_t value)
{
    enum { SUMMED = KNOWN_BYTES - CRYPT_HASH_BYTES };

    s->known[at] = value;
    must(crypt_sha256(s->known, SUMMED, s->known + SUMMED, &s->e), &s->e);
    rig_put(&s->r, "a/keys", s->known, KNOWN_BYTES);
    rig_put(&s->r, "a/keys.2", s->known, KNOWN_BYTES);
}

SCENE_TEST(the_state_cannot_be_changed_without_the_key)
{
    rewrite_byte(s, 16, KEYRING_ENCRYPTING);

    assert_int_equal(reopen(s, s->a, NULL), Q_CORRUPT);
}

SCENE_TEST(a_keyring_of_a_newer_release_is_named_as_such)
{
    rewrite_byte(s, 7, '2');

    must_fail(reopen(s, s->a, NULL), &s->e, Q_MISMATCH, "newer release");
}

SCENE_TEST(a_change_on_a_full_disk_leaves_the_old_keyring)
{
    rig_fill_disk(&s->r);

    assert_int_equal(keyring_add_key(s->ring, &s->e), Q_NO_SPACE);

    assert_int_equal(summary_of(s).keys, 1);
    must(reopen(s, s->a, NULL), &s->e);
    assert_has_key(s, known_data_key());
}

SCENE_TEST(a_keyring_is_created_only_where_there_is_none)
{
    struct keyring_path path = {.env = s->r.env, .dir = "a"};
    struct master_keys masters = {{s->b}};
    struct keyring *made;

    assert_int_equal(keyring_create(&path, &masters, KEYRING_ENCRYPTING, 1, &made, &s->e), Q_CONFLICT);
    must(keyring_remove(s->ring, &s->e), &s->e);
    assert_int_equal(reopen(s, s->a, NULL), Q_NOT_FOUND);

    must(keyring_create(&path, &masters, KEYRING_ENCRYPTING, 1, &made, &s->e), &s->e);
    keyring_close(made);
    must(reopen(s, s->b, NULL), &s->e);
    assert_int_equal(keyring_state(s->ring), KEYRING_ENCRYPTING);
}

/* How many of four changes have returned. */
static unsigned change_keys(struct scene *s, struct data_key *ret_added)
{
    unsigned done = keyring_add_key(s->ring, &s->e) == 0;

    keyring_newest(s->ring, ret_added);
    done += done == 1 && set_masters(s, s->a, s->b) == 0;
    done += done == 2 && set_masters(s, s->b, NULL) == 0;
    return done + (done == 3 && keyring_drop_key(s->ring, 7, &s->e) == 0);
}

TEST_CASE(power_loss_at_any_write_keeps_each_change_that_has_returned)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        for (unsigned operations = 1, done = 0; done < 4; operations++) {
            struct scene scene, *s = &scene;
            struct data_key added;

            set_up(s, seed * 1000 + operations);
            sim_node_crash_in(s->r.node, operations);
            done = change_keys(s, &added);
            (done < 4 ? rig_boot : rig_crash)(&s->r);

            must(reopen(s, done < 2 ? s->a : s->b, NULL), &s->e);
            assert_has_key(s, added);
            if (done < 3) {
                assert_has_key(s, known_data_key());
            } else {
                assert_int_equal(reopen(s, s->a, NULL), Q_DENIED);
            }
            tear_down(s);
        }
    }
}

#include <sqlite3.h>

#include "storage/command/batch.h"
#include "storage/sql/build.h"
#include "tests/unit/test.h"

TEST_CASE(this_sqlite_equals_itself)
{
    char text[BUILD_TEXT_MAX];
    struct error e;

    assert_int_equal(build_text(text, COMMAND_VERSION_MAX, &e), 0);

    assert_true(strlen(text) > 4 && memcmp(text, "3.", 2) == 0);
    assert_non_null(strstr(text, " ENABLE_PREUPDATE_HOOK"));
    assert_null(strstr(text, "COMPILER"));
    assert_int_equal(build_compare(text, text, &e), 0);
}

TEST_CASE(the_id_of_a_build_tells_another_architecture_from_other_options)
{
    const struct build_id own = build_id_of("3.40 SOUNDEX");

    assert_string_equal(build_other_architecture(build_id_of("3.40 SOUNDEX ARCHITECTURE=s390x"), own),
                        "s390x");
    assert_null(build_other_architecture(build_id_of("3.40"), own));
    assert_null(build_other_architecture(own, own));
}

/* As a program may do before it opens its first database. */
static void configure(int threads)
{
    const sqlite3_mutex_methods anew = {NULL};
    void *found = dispatch_find("sqlite3_shutdown");
    int (*shut_down)(void);

    memcpy((void *)&shut_down, (const void *)&found, sizeof found);
    assert_int_equal(shut_down(), SQLITE_OK);
    assert_int_equal(sqlite3_config(SQLITE_CONFIG_MUTEX, &anew), SQLITE_OK);
    assert_int_equal(sqlite3_config(threads), SQLITE_OK);
}

TEST_CASE(the_systems_sqlite_must_allow_several_threads)
{
    struct error e;

    if (dispatch_load(&e) != 0) {
        skip();
    }
    WITH_SQLITE(LOADED_SQLITE);
    configure(SQLITE_CONFIG_SINGLETHREAD);
    assert_int_equal(build_load(&e), Q_MISMATCH);
    assert_says(e.text, "SQLITE_CONFIG_SINGLETHREAD");
    configure(SQLITE_CONFIG_SERIALIZED);
    assert_int_equal(build_load(&e), 0);
}

TEST_CASE(what_differs_is_named)
{
    struct error e;

    assert_int_equal(build_compare("3.40 A B", "3.40 A B", &e), 0);
    assert_int_equal(build_compare("3.40 A B", "3.40 B A", &e), 0);
    assert_int_equal(build_compare("3.39 A B", "3.40 A B", &e), Q_MISMATCH);
    assert_says(e.text, "3.39");
    assert_int_equal(build_compare("3.40 A B", "3.40 A", &e), Q_MISMATCH);
    assert_says(e.text, "with the option B,");
    assert_int_equal(build_compare("3.40 A", "3.40 A BB", &e), Q_MISMATCH);
    assert_says(e.text, "without the option BB,");
    assert_int_equal(build_compare("3.40 A B", "3.40 A BB", &e), Q_MISMATCH);
}

TEST_CASE(builds_that_fit_together_have_one_id)
{
    char with_architecture[100];

    snprintf(with_architecture, sizeof with_architecture, "3.40 B A %s", build_architecture);
    assert_int_equal(build_id_of("3.40 A B").options, build_id_of(with_architecture).options);
    assert_int_not_equal(build_id_of("3.40 A B").options, build_id_of("3.40 A").options);
    assert_int_not_equal(build_id_of("3.40 A").options, build_id_of("3.40 A ARCHITECTURE=vax").options);
    assert_int_equal(build_id_of("3.100 A").number, 3100);
}

TEST_CASE(members_have_processors_of_one_architecture)
{
    struct error e;

    assert_int_equal(build_compare("3.40 A ARCHITECTURE=x86_64", "3.40 A ARCHITECTURE=x86_64", &e), 0);
    assert_int_equal(build_compare("3.40 A ARCHITECTURE=x86_64", "3.40 A ARCHITECTURE=aarch64", &e),
                     Q_MISMATCH);
    assert_says(e.text, "aarch64");
    /* The first release does not write it. */
    assert_int_equal(build_compare("3.40 A", "3.40 A ARCHITECTURE=aarch64", &e), 0);
    assert_int_equal(build_compare("3.40 A ARCHITECTURE=x86_64", "3.40 A", &e), 0);
    assert_int_equal(build_compare("3.40 B", "3.40 A ARCHITECTURE=aarch64", &e), Q_MISMATCH);
}

#include "cli/import/writing/fields.h"

#include "tests/unit/test.h"

/* Takes the fields of an object, up to a NULL, and makes the columns that are missing. Returns the columns,
 * with blanks between them. */
static const char *columns_of(struct fields *f, const char *const *names)
{
    static char text[200];
    unsigned count = 0;
    struct error e;

    while (names[count] != NULL) {
        count++;
    }
    assert_int_equal(fields_match(f, names, NULL, count, &e), 0);
    text[0] = 0;
    for (unsigned i = 0; names[i] != NULL; i++) {
        size_t n = strlen(text);
        snprintf(text + n, sizeof text - n, "%s%s", i > 0 ? "|" : "", f->columns[fields_column(f, names[i])]);
    }
    return text;
}

#define OBJECT(...)                                                                                          \
    (const char *const[])                                                                                    \
    {                                                                                                        \
        __VA_ARGS__, NULL                                                                                    \
    }

TEST_CASE(fields_that_differ_in_case_have_columns_of_their_own)
{
    static struct fields f;
    fields_init(&f, NULL);

    assert_string_equal(columns_of(&f, OBJECT("Name", "name", "NAME", "name ")), "Name|name_2|NAME_3|name ");
    assert_string_equal(columns_of(&f, OBJECT("name")), "name_2"); /* also where they do not meet */
    assert_string_equal(columns_of(&f, OBJECT("NAME", "Name")), "NAME_3|Name");
    assert_string_equal(columns_of(&f, OBJECT("name", "name_2")), "name_4|name_2");
    /* SQL knows the case of ASCII alone. */
    assert_string_equal(columns_of(&f, OBJECT("\xc3\xa9", "\xc3\x89")), "\xc3\xa9|\xc3\x89");
    fields_close(&f);
}

TEST_CASE(the_next_file_finds_the_columns_of_the_first_in_any_order)
{
    static struct fields f;
    struct error e;
    fields_init(&f, NULL);
    (void)fields_add_column(&f, "Name", "", &e);
    (void)fields_add_column(&f, "name_2", "", &e);

    assert_string_equal(columns_of(&f, OBJECT("name")), "name_2");
    assert_string_equal(columns_of(&f, OBJECT("name", "Name")), "name_2|Name");
    fields_close(&f);
}

TEST_CASE(a_numbered_column_does_not_take_the_name_of_a_later_field)
{
    static struct fields f;
    fields_init(&f, NULL);

    assert_string_equal(columns_of(&f, OBJECT("Name", "name", "name_2")), "Name|name_3|name_2");
    fields_close(&f);
}

TEST_CASE(objects_may_spell_a_column_as_they_like)
{
    static struct fields f;
    struct error e;
    fields_init(&f, NULL);
    (void)fields_add_column(&f, "ID", "", &e);

    assert_string_equal(columns_of(&f, OBJECT("id")), "ID");
    assert_string_equal(columns_of(&f, OBJECT("Id")), "ID");
    assert_string_equal(columns_of(&f, OBJECT("Id", "id")), "ID|id_2");
    fields_close(&f);
}

TEST_CASE(the_key_s_column_is_for_the_key_alone)
{
    static struct fields f;
    struct error e;
    fields_init(&f, NULL);
    (void)fields_add_column(&f, "_line", "", &e);
    assert_int_equal(fields_reserve(&f, 0, NULL, &e), 0);
    assert_string_equal(columns_of(&f, OBJECT("_line")), "_line_2");
    fields_close(&f);

    fields_init(&f, NULL);
    (void)fields_add_column(&f, "ID", "", &e);
    assert_int_equal(fields_reserve(&f, 0, "id", &e), 0);
    assert_string_equal(columns_of(&f, OBJECT("ID", "id")), "ID_2|ID");
    fields_close(&f);
}

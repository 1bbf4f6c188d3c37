#include "cli/setup/setup_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/test.h"

TEST_CASE(if_both_files_of_the_ca_are_unreadable_the_code_and_the_text_are_of_the_first)
{
    char dir[] = "/tmp/quorate-test.XXXXXX", ca[64];
    struct setup_files files = {.dir = dir};
    struct tls_subject subject = {.common_name = "node"};
    struct error e;

    assert_non_null(mkdtemp(dir));
    snprintf(ca, sizeof ca, "%s/ca.pem", dir);
    assert_int_equal(mkdir(ca, 0700), 0);
    int rv = setup_put_certificate(&files, "node.pem", "node.key", SETUP_OWNER, &subject, 1, &e);
    rmdir(ca);
    rmdir(dir);

    assert_int_equal(rv, Q_IO);
    assert_int_equal(e.code, Q_IO);
    assert_says(e.text, "ca.pem");
}

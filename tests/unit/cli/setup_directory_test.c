#include "cli/setup/setup_directory.h"

#include <stdlib.h>

#include "cli/common/files.h"
#include "cli/setup/steps.h"
#include "tests/unit/test.h"

/* A setup directory with the machines a and b, and what the last request has left. */
struct world {
    char dir[64];
    struct setup_request request;
    struct setup_directory directory;
    char *steps;
    struct error e;
};

static int open_for(struct world *w, struct setup_request request)
{
    w->request = request;
    w->request.dir = w->dir;
    w->request.is_for_one = request.database != NULL;
    w->request.http_port.number = request.http_port.is_chosen ? request.http_port.number : 4001;
    w->request.peer_port.number = 7001;
    w->request.days = 1;
    setup_directory_close(&w->directory);
    return setup_directory_open(&w->directory, &w->request, &w->e);
}

static void write_steps(struct world *w, int (*write)(struct steps *t, struct error *e))
{
    size_t n;

    free(w->steps);
    struct steps t = {
        .out = open_memstream(&w->steps, &n), .directory = &w->directory, .commands = {.max = SIZE_MAX}};
    assert_int_equal(write(&t, &w->e), 0);
    fclose(t.out);
    buf_close(&t.commands);
}

static int change(struct world *w, struct setup_request request)
{
    TRY(open_for(w, request));
    TRY(setup_directory_change(&w->directory, &w->e));
    write_steps(w, steps_install);
    return 0;
}

#define MACHINES(...)                                                                                        \
    .machines = (const char *[]){__VA_ARGS__},                                                               \
    .machine_count = sizeof(const char *[]){__VA_ARGS__} / sizeof(char *)
#define REQUEST(...) ((struct setup_request){__VA_ARGS__})

static void open_world(struct world *w)
{
    snprintf(w->dir, sizeof w->dir, "/tmp/quorate-test.XXXXXX");
    assert_non_null(mkdtemp(w->dir));
    w->directory.lock = -1;
    assert_int_equal(change(w, REQUEST(MACHINES("a=127.0.0.2", "b=127.0.0.3"))), 0);
}

static void close_world(struct world *w)
{
    setup_directory_close(&w->directory);
    free(w->steps);
    assert_true(files_delete_tree(w->dir));
}

#define SETUP_TEST(name) TEST_CASE_OPENED(name, struct world, w, open_world(w), close_world(w))

static struct setup_value option_of(const struct world *w, const char *machine, enum option option)
{
    return setup_option(w->directory.chosen, setup_find(w->directory.chosen, machine, false), option);
}

static bool has_file(const struct world *w, const char *name)
{
    return setup_files_has(&w->directory.chosen->files, name);
}

SETUP_TEST(a_new_cluster_gets_files_and_steps_and_a_repeated_request_writes_nothing)
{
    assert_string_equal(option_of(w, "b", OPTION_members).text, "1=127.0.0.2:7001, 2=127.0.0.3:7001");
    assert_says(w->steps, "/b/* root@127.0.0.3:/etc/quorate/");

    assert_int_equal(change(w, REQUEST(MACHINES("a", "b"))), 0);

    assert_int_equal(w->directory.chosen->files.written, 0);
    assert_null(strstr(w->steps, "scp"));
}

SETUP_TEST(a_later_machine_joins_and_no_id_is_reused)
{
    assert_int_equal(change(w, REQUEST(.action = SETUP_REMOVE, MACHINES("2"))), 0);
    assert_says(w->steps, "member remove 2");
    assert_false(has_file(w, "b"));

    assert_int_equal(change(w, REQUEST(MACHINES("c=127.0.0.4"))), 0);

    assert_string_equal(option_of(w, "c", OPTION_id).text, "3");
    assert_string_equal(option_of(w, "c", OPTION_join).text, "127.0.0.2:7001");
    assert_string_equal(option_of(w, "a", OPTION_join).text, "127.0.0.4:7001");
}

SETUP_TEST(a_request_with_one_bad_machine_writes_nothing)
{
    assert_int_equal(change(w, REQUEST(MACHINES("c=127.0.0.4", "d=127.0.0.2"))), Q_CONFLICT);
    assert_false(has_file(w, "c"));
}

SETUP_TEST(a_named_database_gets_the_same_machines_and_ports_of_its_own)
{
    assert_int_equal(change(w, REQUEST(.database = "shop", .http_port = {7001, true})), Q_CONFLICT);
    assert_int_equal(change(w, REQUEST(.database = "shop")), 0);
    assert_string_equal(option_of(w, "b", OPTION_http).text, "0.0.0.0:4002");

    assert_int_equal(change(w, REQUEST(.action = SETUP_REPLACE, MACHINES("b"))), 0);

    assert_int_equal(w->directory.changed_count, 2);
}

static unsigned drop(struct world *w, struct setup_request request)
{
    struct setup_drop done;

    request.action = SETUP_DROP;
    request.database = "shop";
    assert_int_equal(open_for(w, request), 0);
    assert_int_equal(setup_directory_drop(&w->directory, &done, &w->e), 0);
    return done.machines_left;
}

SETUP_TEST(a_drop_waits_for_each_machine_and_its_ports_stay_taken)
{
    assert_int_equal(change(w, REQUEST(.database = "shop")), 0);

    assert_int_equal(drop(w, REQUEST()), 2);
    assert_int_equal(drop(w, REQUEST(MACHINES("a"))), 1);
    assert_int_equal(change(w, REQUEST(.database = "shop")), Q_CONFLICT);
    assert_int_equal(drop(w, REQUEST(MACHINES("b"))), 0);

    assert_int_equal(change(w, REQUEST(.database = "shop")), 0);
    assert_int_equal(w->directory.chosen->http_port, 4003);
}

static int change_account(struct world *w, enum account_action action)
{
    return change(w,
                  REQUEST(.action = SETUP_ACCOUNT,
                          .account = {.name = "app", .action = action, .perms = "query", .has_token = true}));
}

SETUP_TEST(a_token_changes_in_two_steps)
{
    assert_int_equal(change_account(w, ACCOUNT_RENEW), Q_NOT_FOUND);
    assert_int_equal(change_account(w, ACCOUNT_ADD), 0);
    assert_int_equal(change_account(w, ACCOUNT_ADD), Q_CONFLICT);
    assert_int_equal(change_account(w, ACCOUNT_REVOKE), Q_CONFLICT);
    assert_int_equal(change_account(w, ACCOUNT_RENEW), 0);
    assert_true(has_file(w, "admin/app.token.new"));
    assert_int_equal(change_account(w, ACCOUNT_REVOKE), 0);
    assert_false(has_file(w, "admin/app.token.new"));
    assert_int_equal(change_account(w, ACCOUNT_REMOVE), 0);
    assert_false(has_file(w, "admin/app.token"));
    assert_int_equal(setup_accounts_check(&w->directory.chosen->files, &w->e), 0);
}

SETUP_TEST(the_script_of_a_restore_has_the_moment_and_checks_whose_backups_it_gets)
{
    assert_int_equal(open_for(w, REQUEST(.action = SETUP_RESTORE,
                                         .restore = {.from = "/my backups", .moment = " --before 9"})),
                     0);
    assert_int_equal(setup_directory_choose_backups(&w->directory, &w->e), 0);

    write_steps(w, steps_restore);

    assert_says(w->steps, "/my backups");
    assert_says(w->steps, " --before 9 --backups-of default");
}

/* Which changes of a directory make it a copy. */
#include "node/watch/stamp.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "tests/unit/node/scratch.h"

struct scene {
    struct scratch scratch;
    char node[PATH_MAX];
};

/* First waits for the next tick of the kernel, in which file times advance. */
static void run(const struct scene *s, const char *command)
{
    char line[2 * PATH_MAX];

    snprintf(line, sizeof line,
             "cd '%s' && until touch now && ! [ -e node/stamp -a ! now -nt node/stamp ]; do :; done && %s",
             s->scratch.dir, command);
    assert_int_equal(system(line), 0); /* NOLINT(cert-env33-c): the test is about what these tools do */
}

/* The stopped node ./node, and a copy of it from before its last run. */
static void open_scene(struct scene *s)
{
    struct statx st;

    scratch_open(&s->scratch);
    snprintf(s->node, sizeof s->node, "%s/node", s->scratch.dir);
    run(s, "mkdir node && echo old >node/meta");
    if (statx(AT_FDCWD, s->node, 0, STATX_BTIME, &st) != 0 || (st.stx_mask & STATX_BTIME) == 0) {
        scratch_close(&s->scratch);
        skip();
    }
    stamp_renew(s->node);
    run(s, "cp -a node copy && echo new >node/meta");
    stamp_renew(s->node);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), scratch_close(&s->scratch))

SCENE_TEST(a_directory_that_was_put_back_is_a_copy)
{
    static const char *const ways[] = {
        "cp -a copy/. node",
        "cp -r copy/. node",
        "tar -C copy -cf - . | tar -C node -xf -",
        "rm -r node && cp -a copy node",
    };

    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        run(s, ways[i]);
        assert_true(stamp_shows_copy(s->node));

        stamp_renew(s->node);
        assert_false(stamp_shows_copy(s->node));
    }
}

SCENE_TEST(a_new_name_mode_or_time_makes_no_copy)
{
    run(s, "mv node other && mv other node && chmod -R g+r node && touch -d 2001-01-01 node/*");

    assert_false(stamp_shows_copy(s->node));
}

SCENE_TEST(a_stamp_that_is_missing_or_damaged_makes_no_copy)
{
    run(s, ": >node/stamp");
    assert_false(stamp_shows_copy(s->node));

    run(s, "rm node/stamp");
    assert_false(stamp_shows_copy(s->node));
}

SCENE_TEST(a_copy_from_an_older_release_stays_suspect_after_a_start)
{
    run(s, "rm -r node copy/stamp && cp -a copy node");
    assert_true(stamp_shows_copy(s->node));

    run(s, "echo started >node/meta");
    stamp_keep_suspect(s->node);

    assert_true(stamp_shows_copy(s->node));
}

SCENE_TEST(a_wal_that_is_left_from_another_copy_is_refused)
{
    struct error e;

    stamp_renew_stopped(s->node);
    run(s, "echo frames >copy/db.sqlite-wal && cp -a node/. copy && rm -r node && mv copy node");
    assert_int_equal(stamp_check_copy(s->node, &e), Q_CORRUPT);
    assert_says(e.text, "rsync --delete");

    run(s, "echo 'a start of an older release' >node/meta");
    assert_int_equal(stamp_check_copy(s->node, &e), 0);
}

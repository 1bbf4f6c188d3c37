/* Two restores into one directory. */
#include <sqlite3.h>

#include "backup/restore/restore_node.h"
#include "cli/common/files.h"
#include "cli/common/local_files.h"
#include "tests/unit/node/scratch.h"

struct scene {
    struct scratch scratch;
    char file[80], node[80], mark[100], theirs[100];
    struct env *env;
    struct env_ops ops;
    const struct env_ops *real;
};

static struct scene scene;

/* The directory is empty; and the other one begins. */
static int list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name), void *ctx,
                    struct error *e)
{
    int rv = scene.real->list_dir(env, path, each, ctx, e);

    if (strcmp(path, scene.node) == 0 && access(scene.mark, F_OK) != 0) {
        scratch_text(&scene.scratch, "node/restoring", "");
        scratch_text(&scene.scratch, "node/db.sqlite", "");
    }
    return rv;
}

static int set_up(void **state)
{
    struct scene *s = &scene;
    sqlite3 *db;
    struct error e;

    memset(s, 0, sizeof *s);
    scratch_open(&s->scratch);
    snprintf(s->file, sizeof s->file, "%.63s/app.db", s->scratch.dir);
    snprintf(s->node, sizeof s->node, "%.63s/node", s->scratch.dir);
    snprintf(s->mark, sizeof s->mark, "%.79s/restoring", s->node);
    snprintf(s->theirs, sizeof s->theirs, "%.79s/db.sqlite", s->node);
    assert_int_equal(sqlite3_open(s->file, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "CREATE TABLE t (a)", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
    s->env = local_files_open(&e);
    assert_non_null(s->env);
    s->real = s->env->ops;
    s->ops = *s->real;
    s->ops.list_dir = list_dir;
    *state = s;
    return 0;
}

static int tear_down(void **state)
{
    struct scene *s = *state;

    local_files_close();
    scratch_close(&s->scratch);
    return 0;
}

TEST_CASE_WITH(who_comes_second_leaves_the_first_one_alone, set_up, tear_down)
{
    struct scene *s = *state;
    const struct peers_member members[] = {{.id = 1, .address = "127.0.0.1:7001"}};
    struct restore_node r = {.env = s->env,
                             .make_dir = files_make_folder,
                             .empty_dir = files_empty_folder,
                             .from = s->file,
                             .dir = s->node,
                             .id = 1,
                             .members = members,
                             .count = 1};
    struct error e;

    r.env->ops = &s->ops;
    assert_int_equal(restore_node_run(&r, &e), Q_CONFLICT);
    r.env->ops = s->real;

    assert_int_equal(access(s->theirs, F_OK), 0);
    assert_int_equal(access(s->mark, F_OK), 0);
}

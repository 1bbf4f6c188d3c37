#include "storage/older/sqlite_choice.h"

#include "storage/command/batch.h"
#include "storage/integrity/state.h"
#include "storage/sql/build.h"
#include "storage/sqlite/pristine.h"
#include "storage/sqlite/vfs_layer.h"

/* ---- a file ---- */

/* An empty file counts as none. If that is not known, the file is taken to be there. */
static bool is_there(const char *vfs_name, const char *path, const char *suffix)
{
    sqlite3_vfs *vfs = pristine_find_vfs(vfs_name);
    char *name = sqlite3_mprintf("%s%s", path, suffix);
    int exists = 0;
    bool is_known = name != NULL && vfs->xAccess(vfs, name, SQLITE_ACCESS_EXISTS, &exists) == SQLITE_OK;

    sqlite3_free(name);
    return !is_known || exists != 0;
}

/* Creates no WAL: that is left to the writer, whose first sync makes the name durable. */
static int open_to_read(const char *path, const char *vfs, sqlite3 **ret_db, struct error *e)
{
    return is_there(vfs, path, "-wal")
               ? connection_open_file(path, vfs, SQLITE_OPEN_READWRITE, path, ret_db, e)
               : connection_open_immutable(path, vfs, ret_db, e);
}

/* Appends the recorded build to TEXT, unless no entry has run. Ignores errors in the schema, which the
 * other SQLite may understand. */
static int read_recorded_on(const char *path, const char *vfs, struct buf *text, struct error *e)
{
    struct store_position at = {.index = 0};
    sqlite3 *db = NULL;

    TRY(open_to_read(path, vfs, &db, e));
    connection_keep_wal(db);
    sqlite3_busy_timeout(db, CONNECTION_BUSY_MS);
    connection_ignore_bad_schema(db, true);
    int rv = state_read(db, &at, NULL, text, e);
    sqlite3_close(db);
    if (rv != 0 || at.index == 0) {
        buf_clear(text);
    }
    return rv == Q_IO || rv == Q_NOMEM || rv == Q_NO_SPACE ? rv : 0;
}

/* A clock layer tells a full disk from other failures. */
static int read_recorded(const struct connection_place *plain, struct buf *text, struct error *e)
{
    struct vfs_layer *clock;

    TRY(vfs_layer_new_clock(plain->vfs, &clock, e));
    int rv = read_recorded_on(plain->name, clock->name, text, e);
    vfs_layer_free(clock);
    return rv;
}

static int choose_for_text(const char *recorded, const struct store_config *config,
                           struct sqlite_choice *ret_choice, struct error *e)
{
    enum which_sqlite which;
    int rv = build_check(recorded, &which, e);

    if (rv != 0 && rv != Q_MISMATCH) {
        return rv;
    }
    *ret_choice = (struct sqlite_choice){.which = config->adopts_pinned ? LINKED_SQLITE : which};
    if (config->adopt_sqlite && (rv != 0 || which != ret_choice->which)) {
        ret_choice->takeover = rv == 0 ? TAKEOVER_EXACT : TAKEOVER_BLIND;
    }
    return 0;
}

int sqlite_choice_for_file(const struct connection_place *plain, const struct store_config *config,
                           struct sqlite_choice *ret_choice, struct error *e)
{
    struct buf recorded = {.max = BUILD_TEXT_MAX};

    if (!is_there(plain->vfs, plain->name, "")) {
        *ret_choice = (struct sqlite_choice){.which = LINKED_SQLITE};
        return 0;
    }
    int rv = read_recorded(plain, &recorded, e);
    buf_put_u8(&recorded, 0);
    if (rv == 0) {
        rv = buf_check(&recorded, "the recorded SQLite", e);
    }
    if (rv == 0) {
        rv = choose_for_text((const char *)recorded.data, config, ret_choice, e);
    }
    buf_close(&recorded);
    return rv;
}

/* ---- entries ---- */

/* True if a database at AT is new, so that its next batch chooses. A restored database has content, though it
 * may have had no batch. */
static bool is_new(const struct store_position *at)
{
    return at->time_ms == 0 && !command_version_has(at->command_version, ABILITY_PINNED_SQLITE) &&
           !at->history.began;
}

unsigned sqlite_choice_count(enum which_sqlite current, const struct store_position *at,
                             const struct store_entry *entries, unsigned count)
{
    struct error ignored; /* the writer reports a bad batch */
    struct batch batch;

    if (current == LINKED_SQLITE && !is_new(at)) {
        return count;
    }
    for (unsigned i = 0; i < count; i++) {
        if (entries[i].n == 0 || batch_decode(entries[i].p, entries[i].n, &batch, &ignored) != 0) {
            continue;
        }
        bool names_pinned = batch.pinned_sqlite == build_pinned();
        if (current == LINKED_SQLITE) {
            return names_pinned ? count : i;
        }
        if (names_pinned) {
            return i;
        }
    }
    return count;
}

bool sqlite_choice_may_recompute(const struct store_entry *entry)
{
    struct error ignored;
    struct batch batch;

    return batch_decode(entry->p, entry->n, &batch, &ignored) == 0 && batch.pinned_sqlite == build_pinned() &&
           command_version_has(batch.command_version, ABILITY_RECOMPUTING);
}

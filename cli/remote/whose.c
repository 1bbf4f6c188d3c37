#include "cli/remote/whose.h"

#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/shorten.h"
#include "clients/c/answer.h"

void whose_of(const struct manifest *m, struct whose *ret_whose)
{
    struct whose w = {.is_named = false};

    snprintf(w.cluster, sizeof w.cluster, "%s", m->cluster_name);
    memcpy(w.cluster_id, m->cluster_id, sizeof w.cluster_id);
    w.is_named = databases_of_cluster(w.cluster, w.database);
    shorten_printf(w.text, sizeof w.text,
                   strcmp(w.database, w.cluster) != 0 ? "the database %s (cluster %s)" : "the database %s",
                   w.database, w.cluster);
    *ret_whose = w;
}

int whose_read(const struct backup_place *place, const struct catalog_entry *entry, struct whose *ret_whose,
               struct error *e)
{
    struct manifest m;
    int rv = Q_NOT_FOUND;

    if (entry != NULL && !entry->damaged) {
        rv = catalog_read(place->env, place->dir, entry->index, entry->term, &m, e);
    }
    if (rv == Q_NOT_FOUND) {
        rv = catalog_read_newest(place->env, place->dir, &m, e);
    }
    if (rv == 0) {
        whose_of(&m, ret_whose);
        manifest_close(&m);
    } else if (rv == Q_NOT_FOUND) {
        *ret_whose = (struct whose){.text = "an unknown database"};
        rv = 0;
    }
    return rv;
}

static bool is_known(const struct whose *w)
{
    return w->cluster[0] != '\0';
}

void whose_put_json(const struct whose *w, json_t *object)
{
    if (is_known(w)) {
        json_object_set_new(object, "database", json_string(w->database));
        json_object_set_new(object, "backup_cluster_name", json_string(w->cluster));
    }
}

/* ---- whether a command may use the backups ---- */

/* True if NAME is the database name or the cluster name in W, the origin of a backup. "default" also matches
 * if the backup does not come from a named database. */
static bool is_of(const struct whose *w, const char *name)
{
    return strcmp(name, w->database) == 0 || strcmp(name, w->cluster) == 0 ||
           (!w->is_named && strcmp(name, DATABASE_DEFAULT) == 0);
}

static bool is_source_of(const struct whose *w, const char *name)
{
    char source[DATABASE_CLUSTER_MAX];

    return databases_read(name, DATABASE_SOURCE, source) &&
           (strcmp(source, DATABASE_ANY_SOURCE) == 0 || is_of(w, source));
}

/* True if backups of the database NAME might lack that name: NAME is not the default database, and has no
 * recorded cluster name. A backup's database name is derived from its cluster name, but `quorate local` of
 * release 0.3.0 gave all databases the same cluster name. */
static bool may_lack_name(const char *name)
{
    char cluster[DATABASE_CLUSTER_MAX];

    return strcmp(name, DATABASE_DEFAULT) != 0 && !databases_read(name, DATABASE_CLUSTER, cluster);
}

static int refuse(const struct whose *w, const char *dir, const char *name, struct error *e)
{
    return error_set(e, Q_MISMATCH,
                     "%s has the backups of %s, not of %s: name another directory, or confirm with "
                     "--backups-of %s",
                     dir, w->text, name, w->database);
}

int whose_check(const struct whose *w, struct whose_wanted wanted, const char *dir, enum backup_use use,
                struct error *e)
{
    const char *confirmed = wanted.confirmed, *name = wanted.named;
    char of_shell[DATABASE_NAME_MAX + 1];

    if (!is_known(w)) {
        return 0;
    }
    if (confirmed != NULL) {
        return is_of(w, confirmed) ? 0 : refuse(w, dir, confirmed, e);
    }
    if (name == NULL && use != BACKUP_READ && !wanted.has_endpoint && databases_of_environment(of_shell)) {
        name = of_shell;
    }
    if (name == NULL || is_of(w, name) || (!w->is_named && may_lack_name(name)) ||
        (use == BACKUP_READ && is_source_of(w, name))) {
        return 0;
    }
    return refuse(w, dir, name, e);
}

/* Checks that backups of the database W may be restored into a node's cluster. OWN comes from that node's
 * /status. NAME is the database that the user has selected, or NULL. */
static int compare_with_node(const struct whose *w, const json_t *own, const char *name, const char *dir,
                             bool replaces, struct reporter *reporter, struct error *e)
{
    char database[DATABASE_CLUSTER_MAX], id[2 * sizeof w->cluster_id + 1];
    bool is_named = databases_of_cluster(answer_text(own, "cluster_name"), database);

    hex_text(w->cluster_id, sizeof w->cluster_id, id);
    if (strcmp(id, answer_text(own, "cluster_id")) == 0 || (is_named && is_source_of(w, database))) {
        return 0;
    }
    if (name != NULL && may_lack_name(name)) {
        return is_source_of(w, name) ? 0 : refuse(w, dir, name, e);
    }
    if (strcmp(database, w->database) != 0) {
        return refuse(w, dir, database, e);
    }
    if (replaces) {
        return error_set(
            e, Q_MISMATCH,
            "%s has the backups of another cluster of %s: of this one before a restore, or of an "
            "unrelated one. To replace data from there, confirm with --backups-of %s",
            dir, w->text, w->database);
    }
    reporter_note(reporter,
                  "%s has the backups of another cluster of %s: of this one before a restore, or of an "
                  "unrelated one with the same name",
                  dir, w->text);
    return 0;
}

int whose_check_cluster(const struct whose *w, struct whose_wanted wanted, const char *dir,
                        struct client *client, bool replaces, struct reporter *reporter, struct error *e)
{
    const struct client_request request = {.method = "GET", .target = "/status", .policy = CLIENT_REPEATABLE};
    char of_shell[DATABASE_NAME_MAX + 1];
    const char *name = !wanted.has_endpoint && databases_of_environment(of_shell) ? of_shell : NULL;
    json_t *status = NULL;

    if (wanted.confirmed != NULL || !is_known(w)) {
        return whose_check(w, wanted, dir, BACKUP_READ, e);
    }
    int rv = answer_fetch(client, &request, &status, e);
    if (rv == 0) {
        rv = compare_with_node(w, json_object_get(status, "quorate"), name, dir, replaces, reporter, e);
    } else if (rv == Q_DENIED) {
        /* Access to /status is denied, but a restore must not need that permission. So check without the
         * node's help that the backups belong to the right database. */
        rv = name != NULL && is_source_of(w, name) ? 0 : whose_check(w, wanted, dir, BACKUP_WRITE, e);
    }
    json_decref(status);
    return rv;
}

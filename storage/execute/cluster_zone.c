#include "storage/execute/cluster_zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/statement.h"

void cluster_zone_close(struct cluster_zone *z)
{
    free(z->local.rules);
    *z = (struct cluster_zone){};
}

struct zone_id cluster_zone_in_force(const struct store_config *config, const struct store_position *position)
{
    if (position->zone.hash != ZONE_UNSET || config->time_zone == NULL) {
        return position->zone;
    }
    bool is_active = command_version_has(position->command_version, ABILITY_TIME_ZONE);
    if (position->time_ms == 0 ? config->zone_scope != ZONE_FOR_NONE
                               : config->zone_scope == ZONE_FOR_ANY && is_active) {
        struct zone_id own = zone_rules_id(config->time_zone);

        own.hash = ZONE_PENDING;
        return own;
    }
    /* Beside a node of 0.6.0, nobody could set the zone. */
    return (struct zone_id){.hash = is_active && !zone_rules_are_utc(config->time_zone) ? ZONE_MISSING
                                                                                        : ZONE_UNSET};
}

/* TEXT may be NULL. */
static int use_rules(struct cluster_zone *z, const char *text, uint64_t hash, struct error *e)
{
    struct zone_rules *rules = NULL;
    int rv = text != NULL ? zone_rules_decode(text, &rules, e) : 0;

    if (rv != 0) {
        return rv == Q_INVALID ? error_set(e, Q_CORRUPT, "quorate_state has an invalid time_zone") : rv;
    }
    free(z->local.rules);
    z->local.rules = rules;
    z->hash = hash;
    return 0;
}

int cluster_zone_reload(struct cluster_zone *z, sqlite3 *db, struct error *e)
{
    sqlite3_stmt *row = NULL;
    int rv = statement_new(db, STATE_ZONE_SQL, &row, e);

    if (statement_next(row, "reading quorate_state", &rv, e)) {
        const char *text = (const char *)sqlite3_column_text(row, 0);

        rv = text != NULL ? use_rules(z, text, zone_rules_id(text).hash, e)
                          : error_set(e, Q_NOMEM, "out of memory for a time zone");
    } else if (rv == 0) {
        rv = use_rules(z, z->pending, z->pending != NULL ? ZONE_PENDING : ZONE_UNSET, e);
    }
    sqlite3_finalize(row);
    return rv;
}

int cluster_zone_use(struct cluster_zone *z, sqlite3 *db, const struct store_config *config, uint64_t hash,
                     struct error *e)
{
    z->may_change = z->local.was_missed = false;
    z->local.is_missing = hash == ZONE_MISSING;
    z->pending = hash == ZONE_PENDING ? config->time_zone : NULL;
    return z->hash == (hash == ZONE_MISSING ? ZONE_UNSET : hash) ? 0 : cluster_zone_reload(z, db, e);
}

/* ---- setting it ---- */

static bool find_carried(struct cursor zones, const char *name, char ret_text[static ZONE_RULES_TEXT_MAX])
{
    size_t n = strlen(name);

    while (cursor_left(&zones) > 0 && !zones.bad) {
        struct cursor one = cursor_blob(&zones);

        if (cursor_left(&one) > n && memcmp(one.p, name, n) == 0 && one.p[n] == ' ') {
            snprintf(ret_text, ZONE_RULES_TEXT_MAX, "%.*s", (int)cursor_left(&one), (const char *)one.p);
            return true;
        }
    }
    return false;
}

static int find_rules(struct cluster_zone *z, const char *name, char ret_text[static ZONE_RULES_TEXT_MAX],
                      struct error *e)
{
    if (z->is_replay) {
        return find_carried(z->carried, name, ret_text)
                   ? 0
                   : error_set(e, Q_INVALID, "the log entry has no rules for the time zone \"%s\"",
                               SHORTENED(name, 64));
    }
    if (z->noted != NULL && find_carried(cursor_of(z->noted->data, z->noted->len), name, ret_text)) {
        return 0;
    }
    int rv = zone_rules_find(name, ret_text, e);
    if (rv != 0) {
        e->code = rv == Q_NOMEM ? Q_NOMEM : Q_INVALID;
        return (int)e->code;
    }
    if (z->noted == NULL) {
        return 0;
    }
    if (z->noted->len + strlen(ret_text) > BATCH_ZONES_BYTES_MAX) {
        return error_set(e, Q_INVALID, "one request sets too many time zones");
    }
    buf_put_blob(z->noted, ret_text, strlen(ret_text));
    return buf_check(z->noted, "the rules of a time zone", e);
}

int cluster_zone_set(struct cluster_zone *z, sqlite3 *db, const char *value, struct error *e)
{
    char found[ZONE_RULES_TEXT_MAX];
    struct zone_rules *rules = NULL;
    bool is_name = strchr(value, ' ') == NULL;

    TRY(is_name ? find_rules(z, value, found, e) : 0);
    const char *text = is_name ? found : value;
    TRY(zone_rules_decode(text, &rules, e));
    free(rules);
    z->may_change = true;
    return state_save_zone(db, cursor_of(text, strlen(text)), e);
}

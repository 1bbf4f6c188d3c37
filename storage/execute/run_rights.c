#include "storage/execute/run_rights.h"

#include <string.h>

#include "base/shorten.h"
#include "storage/command/follow_rights.h"
#include "storage/sql/word_checks.h"
#include "storage/statement/sql_text.h"
#include "storage/stores/stores.h"

const struct rights *run_rights_of(const struct command *command)
{
    return (command->flags & COMMAND_RIGHTS) != 0 ? &command->rights : NULL;
}

void run_rights_allow_own(const struct sql *s, bool owns)
{
    if (s->transaction != NULL) {
        authorizer_allow_own_names(s->authorizer, owns);
        sql_trust(s, true);
    }
}

bool run_rights_guards_files(const struct sql *s)
{
    return s->transaction != NULL && sql_can(s, ABILITY_REFUSALS) &&
           sqlite3_table_column_metadata(s->db, "main", "stored_files", "cookie_tag", NULL, NULL, NULL, NULL,
                                         NULL) == SQLITE_OK;
}

void run_rights_guard_command(const struct run *run)
{
    authorizer_guard(run->s->authorizer, run->rights != NULL ? &run->rights->bits : NULL);
}

static uint32_t rights_of_body(const struct procedure *p)
{
    return p->tables[0][0] != '\0' ? RIGHT_ALL : RIGHT_QUERY | RIGHT_EXECUTE | AUTHORIZER_WRITES_FILES;
}

void run_rights_guard_called(const struct run *run)
{
    struct procedure *p = run->called;

    run_rights_allow_own(run->s, p != NULL && stores_owns(p->tables[0]));
    if (p == NULL) {
        run_rights_guard_command(run);
        return;
    }
    uint32_t held = rights_of_body(p);
    procedures_guard(p, run->rights != NULL);
    authorizer_guard(run->s->authorizer, run->rights != NULL ? &held : NULL);
}

int run_rights_check_names(const struct run *run, const char *p, size_t n, struct error *e)
{
    if (run->rights == NULL || (run->rights->bits & RIGHT_ALL) != 0 ||
        (!text_holds(cursor_of(p, n), AUTHORIZER_OWN_PREFIX) && !text_holds(cursor_of(p, n), "stored_"))) {
        return 0;
    }
    bool hides = sql_can(run->s, ABILITY_WIDER_GUARDS)
                     ? word_checks_hides_name(p, n)
                     : sql_text_has(sql_text_frozen(p, p + n), "virtual rename");
    return hides ? error_set(e, Q_DENIED,
                             "permission denied: a virtual table or a new name for what begins with quorate_ "
                             "or stored_")
                 : 0;
}

/* True if RIGHTS allow calling NAME. The permission for a procedure also covers its NAME.ready, which reports
 * when to call it. */
static bool may_call(const struct rights *rights, const char *name, size_t n)
{
    return rights_name_call(rights, name, n) ||
           (stores_is_ready_procedure(name, n) && rights_name_call(rights, name, n - strlen(".ready")));
}

static int deny_call(struct run *run, const char *name, size_t n, const char *why, struct error *e)
{
    return run_fail(run_with_code(run, SQLITE_AUTH), e, "permission denied for procedure %s%s",
                    SHORTENED_N(name, n, PROCEDURES_NAME_MAX), why);
}

/* True if CALL creates or deletes a stored file, and the sender has no permission for that. */
static bool manages_files_unpermitted(const struct run *run, const struct call_statement *call)
{
    const struct cursor name = cursor_of(call->name, call->name_len);

    return run->s->authorizer->guards_files &&
           (cursor_is(&name, "file.create") || cursor_is(&name, "file.delete")) &&
           !rights_have(run->rights, RIGHT_PROCEDURE) && !may_call(run->rights, call->name, call->name_len);
}

int run_rights_check_call(struct run *run, const struct call_statement *call, struct error *e)
{
    const struct rights *rights = run->rights;
    uint32_t special = rights_of_procedure(call->name, call->name_len);

    if (!sql_checks(run->s)) {
        return 0;
    }
    if (rights != NULL && run->called != NULL) {
        return special == 0 || rights_of_body(run->called) == RIGHT_ALL
                   ? 0
                   : deny_call(run, call->name, call->name_len, ": a procedure cannot call it", e);
    }
    if (rights == NULL || (rights->bits & (RIGHT_ALL | special)) != 0) {
        return 0;
    }
    if (manages_files_unpermitted(run, call)) {
        return deny_call(run, call->name, call->name_len, ": grant the account the permission procedure", e);
    }
    if (special == 0) {
        bool is_allowed = (rights->bits & RIGHT_EXECUTE) != 0 ||
                          may_call(rights, call->name, call->name_len) ||
                          (call->explains && (rights->bits & RIGHT_PROCEDURE) != 0);

        run->may_only_read = !is_allowed;
        if (is_allowed || (rights->bits & RIGHT_QUERY) != 0) {
            return 0;
        }
        if (sql_can(run->s, ABILITY_NAMED_RIGHTS) &&
            follow_rights_name_call(rights, call->name, call->name_len)) {
            run->may_only_follow = true;
            return 0;
        }
    }
    return deny_call(run, call->name, call->name_len, "", e);
}

/* True if the call of P with VALUES changes the job or a procedure of a retention rule. */
static bool changes_rule(const struct procedure *p, struct cursor values)
{
    static const char prefix[] = "rule:";
    struct cursor name;

    if (strncmp(p->name, "job.", strlen("job.")) != 0 || cursor_left(&values) == 0) {
        return false;
    }
    struct value job = command_parameter(&values, &name);
    return job.type == VALUE_TEXT && cursor_left(&job.bytes) >= strlen(prefix) &&
           memcmp(job.bytes.p, prefix, strlen(prefix)) == 0;
}

int run_rights_check_values(struct run *run, const struct procedure *p, struct cursor values, struct error *e)
{
    struct cursor name;

    if (run->rights != NULL && run->called == NULL && sql_checks(run->s) &&
        sql_can(run->s, ABILITY_REFUSALS) && !rights_have(run->rights, RIGHT_PRIVACY) &&
        changes_rule(p, values)) {
        return deny_call(run, p->name, strlen(p->name), ": a retention rule needs the permission privacy", e);
    }
    if (!run->may_only_follow || run->called != NULL) {
        return 0;
    }
    struct value table = command_parameter(&values, &name);
    return table.type == VALUE_TEXT &&
                   follow_rights_allow(run->rights, FOLLOW_TABLE, table.bytes, cursor_of(NULL, 0))
               ? 0
               : deny_call(run, p->name, strlen(p->name), ": the account may not follow this table", e);
}

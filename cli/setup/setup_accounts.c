#include "cli/setup/setup_accounts.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/c/memory.h"
#include "http/access/accounts.h"

/* One account of accounts.json while it is changed. */
struct edit {
    struct setup_files *files;
    const char *name;
    json_t *all, *account;
    size_t position; /* of ACCOUNT in ALL */
    char token_file[NAME_MAX], new_token_file[NAME_MAX], password_file[NAME_MAX];
};

static int find_account(struct edit *d, const struct buf *text, struct error *e)
{
    const char *json = (const char *)text->data;
    struct accounts *accounts = NULL;

    TRY(accounts_parse(json, text->len, "accounts.json", &accounts, e));
    accounts_release(accounts);
    d->all = json_loads(strchr(json, '['), 0, NULL); /* after a byte order mark */
    for (d->position = 0; (d->account = json_array_get(d->all, d->position)) != NULL; d->position++) {
        if (strcmp(json_string_value(json_object_get(d->account, "username")), d->name) == 0) {
            return 0;
        }
    }
    return error_set(e, Q_NOT_FOUND, "%s/accounts.json has no account \"%s\"", d->files->dir, d->name);
}

static int save(const struct edit *d, struct error *e)
{
    struct buf text = {.max = SETUP_TEXT_MAX};

    buf_put_u8(&text, '[');
    for (size_t i = 0; i < json_array_size(d->all); i++) {
        char *line = memory_or_end(json_dumps(json_array_get(d->all, i), 0));

        buf_printf(&text, "%s\n  %s", i > 0 ? "," : "", line);
        free(line);
    }
    buf_put_text(&text, "\n]\n");
    return setup_files_put(d->files, "accounts.json", SETUP_GROUP, true, &text, e);
}

static int edit(struct setup_files *f, const char *name, int (*change)(struct edit *d, struct error *e),
                struct error *e)
{
    struct edit d = {.files = f, .name = name};
    struct buf text;

    if (strchr(name, '/') != NULL || strlen(name) > ACCOUNTS_NAME_MAX) {
        return error_set(e, Q_INVALID, "\"%s\" cannot name a file: edit accounts.json yourself", name);
    }
    snprintf(d.token_file, sizeof d.token_file, "admin/%s.token", name);
    snprintf(d.new_token_file, sizeof d.new_token_file, "admin/%s.token.new", name);
    snprintf(d.password_file, sizeof d.password_file, "admin/%s.password", name);
    TRY(setup_files_get(f, "accounts.json", &text, e));
    int rv = find_account(&d, &text, e);
    if (rv == 0) {
        rv = change(&d, e);
    }
    json_decref(d.all);
    buf_wipe(&text);
    return rv;
}

/* Gives the account a second token, in admin/NAME.token.new. A second token that it has already stays. */
static int renew(struct edit *d, struct error *e)
{
    char token[ACCOUNT_TOKEN_MAX], hash[ACCOUNT_HASH_MAX];

    if (json_object_get(d->account, ACCOUNTS_TOKEN) == NULL) {
        return error_set(e, Q_CONFLICT,
                         "the account \"%s\" has no token: docs/run/security.md changes a password", d->name);
    }
    /* Programs may have the second token already. */
    if (json_object_get(d->account, ACCOUNTS_NEW_TOKEN) != NULL) {
        return 0;
    }
    TRY(account_token(token, hash, e));
    TRY(setup_put_line(d->files, d->new_token_file, token, e));
    done_or_end(json_object_set_new(d->account, ACCOUNTS_NEW_TOKEN, json_string(hash)) == 0);
    return save(d, e);
}

/* Revokes the first of the account's two tokens. The second moves to admin/NAME.token. */
static int revoke_first(struct edit *d, struct error *e)
{
    json_t *second = json_object_get(d->account, ACCOUNTS_NEW_TOKEN);

    if (second == NULL) {
        return error_set(e, Q_CONFLICT,
                         "the account \"%s\" has no new token: make one with --renew, or delete the account "
                         "with --remove",
                         d->name);
    }
    int rv = setup_files_copy(d->files, d->token_file, SETUP_OWNER, d->files, d->new_token_file, e);
    /* The operator may have moved the file. */
    TRY(rv == Q_NOT_FOUND ? setup_files_delete(d->files, d->token_file, e) : rv);
    TRY(setup_files_delete(d->files, d->new_token_file, e));
    done_or_end(json_object_set(d->account, ACCOUNTS_TOKEN, second) == 0);
    json_object_del(d->account, ACCOUNTS_NEW_TOKEN);
    return save(d, e);
}

/* Deletes the account, and the files with its password and tokens. */
static int remove_account(struct edit *d, struct error *e)
{
    if (strcmp(d->name, "admin") == 0) {
        return error_set(e, Q_CONFLICT, "admin/env logs in as admin: change its password instead");
    }
    TRY(setup_files_delete(d->files, d->token_file, e));
    TRY(setup_files_delete(d->files, d->new_token_file, e));
    TRY(setup_files_delete(d->files, d->password_file, e));
    json_array_remove(d->all, d->position);
    return save(d, e);
}

int setup_accounts_change(struct setup_files *f, const struct args *a, struct error *e)
{
    const char *name = args_text(a, "account");

    if (args_flag(a, "renew")) {
        return edit(f, name, renew, e);
    }
    if (args_flag(a, "revoke")) {
        return edit(f, name, revoke_first, e);
    }
    if (args_flag(a, "remove")) {
        return edit(f, name, remove_account, e);
    }
    return setup_add_account(f, name, args_text(a, "perms"), args_flag(a, "token"), e);
}

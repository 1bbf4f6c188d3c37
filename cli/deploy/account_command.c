/* account hash, account token: print password hashes and tokens for the accounts file. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/access/access.h"
#include "cli/common/files.h"
#include "cli/setup/setup_accounts.h"
#include "cli/terminal/command.h"
#include "http/access/accounts.h"

static int run_hash(const struct args *a, struct error *e)
{
    char password[CREDENTIALS_TEXT_MAX], hash[ACCOUNT_HASH_MAX];
    int rv = credentials_ask("Password", true, password, e);

    if (rv == 0 && password[0] == '\0') {
        rv = error_set(e, Q_INVALID, "the password is empty");
    }
    if (rv == 0) {
        rv = account_hash(password, hash, e);
    }
    explicit_bzero(password, sizeof password);
    if (rv == 0) {
        printf(args_flag(a, "json") ? "{\"password\":\"%s\"}\n" : "%s\n", hash);
    }
    return rv;
}

static const struct args_option token_options[] = {
    {"perm", ARGS_TEXTS, "PERMISSION",
     .help = "such as execute, call:NAME or follow:TABLE, in place of query; repeatable"},
};

/* Returns the values of --perm as JSON text, which the caller frees. Errors: Q_INVALID if a node would refuse
 * these permissions; Q_NOMEM. */
static int list_permissions(const struct args *a, char **ret_json, struct error *e)
{
    json_t *all = args_given(a, "perm") ? json_array() : json_pack("[s]", "query");
    struct buf calls = {.max = ACCOUNTS_CALLS_MAX};
    const char *name;
    uint32_t bits = 0;
    int rv = 0;

    for (unsigned i = 0; rv == 0 && (name = args_value(a, "perm", i)) != NULL; i++) {
        rv = accounts_take_permission(name, &bits, &calls, e);
        if (rv == 0 && (calls.failed != Q_OK || json_array_append_new(all, json_string(name)) != 0)) {
            rv = error_set(e, Q_INVALID,
                           "the names in permissions must be UTF-8, and have at most %d bytes in all",
                           ACCOUNTS_CALLS_MAX);
        }
    }
    if (rv == 0 && (*ret_json = json_dumps(all, 0)) == NULL) {
        rv = error_set(e, Q_NOMEM, "out of memory");
    }
    buf_close(&calls);
    json_decref(all);
    return rv;
}

static int run_token(const struct args *a, struct error *e)
{
    const char *name = a->words[0];
    char token[ACCOUNT_TOKEN_MAX], hash[ACCOUNT_HASH_MAX];
    char *permissions = NULL;

    if (account_check_name(name, e) != 0) {
        return OUTCOME_USAGE;
    }
    TRY(account_token(token, hash, e));
    if (list_permissions(a, &permissions, e) != 0) {
        return e->code == Q_INVALID ? OUTCOME_USAGE : (int)e->code;
    }
    files_make_private(stdout); /* --token-file refuses a file that all users can read */
    if (args_flag(a, "json")) {
        printf("{\"token\":\"%s\",\"token_sha256\":\"%s\",\"perms\":%s}\n", token, hash, permissions);
    } else {
        printf("%s\n", token);
        fprintf(stderr,
                "for the file of accounts, with the permissions that it needs:\n"
                "{\"username\": \"%s\", \"token_sha256\": \"%s\", \"perms\": %s}\n",
                name, hash, permissions);
    }
    free(permissions);
    return 0;
}

const struct command account_commands[] = {
    {"account hash", "", "print the hash of a password, for the accounts file",
     "The password is typed, or the first line of standard input. The hash is the value of\n"
     "\"password\" in the file that the option auth of quorated names.\n",
     .offline = true, .run = run_hash},
    {"account token", "NAME", "make a token, and its line for the accounts file",
     "The token goes to standard output: > FILE, which only you can read then, and later\n"
     "--token-file FILE. The line for the accounts file goes to standard error; the token\n"
     "cannot be read out of it.\n",
     COMMAND_OPTIONS(token_options), .words_min = 1, .offline = true, .run = run_token},
    {.name = NULL},
};

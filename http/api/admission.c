#include "http/api/admission.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "base/log_line.h"
#include "base/percent.h"
#include "base/utf8.h"
#include "env/address.h"
#include "http/access/login.h"
#include "http/access/origin.h"
#include "http/api/params.h"
#include "http/api/path_form.h"
#include "http/api/refusal.h"
#include "storage/command/follow_rights.h"
#include "storage/command/statement_rights.h"
#include "storage/stores/procedures.h"

/* A request that waits for the check of its password, or for the delay after a wrong login. */
struct undecided {
    struct login_wait wait;
    struct api *api;
    struct http_request *http;
};

/* ---- checking an account's permissions ---- */

enum { CALLED_MAX = PROCEDURES_NAME_MAX * 3 + 1 };

/* Decodes the name of the procedure, table or namespace in R's path. Returns its length, or 0 if the path has
 * none. */
static size_t read_called(struct http_request *r, char ret_name[CALLED_MAX])
{
    const char *path = api_path_rest(r);
    size_t n = strlen(path);

    return n < CALLED_MAX && percent_decode(path, n, ret_name, &n) ? n : 0;
}

/* True if RIGHTS allow calling the stored procedure in request R's path; a permission for just that procedure
 * is enough. A read-only account may make the call, which fails if the procedure writes. */
static bool may_call(const struct rights *rights, struct http_request *r)
{
    char name[CALLED_MAX];
    size_t n = read_called(r, name);

    return (rights->bits & (RIGHT_ALL | RIGHT_QUERY | RIGHT_EXECUTE | rights_of_procedure(name, n))) != 0 ||
           (n > 0 && (rights_name_call(rights, name, n) || follow_rights_name_call(rights, name, n)));
}

static bool may_follow_table(const struct rights *rights, struct http_request *r)
{
    char name[CALLED_MAX];
    size_t n = read_called(r, name);

    return n > 0 && follow_rights_allow(rights, FOLLOW_TABLE, cursor_of(name, n), cursor_of(NULL, 0));
}

static bool may_follow_keys(const struct rights *rights, struct http_request *r)
{
    char name[CALLED_MAX];
    size_t n = read_called(r, name), len = 0;
    const char *prefix = http_param_bytes(r, "prefix", &len);

    return n > 0 && follow_rights_allow(rights, FOLLOW_KEYS, cursor_of(name, n),
                                        cursor_of(prefix, prefix != NULL ? len : 0));
}

/* True if RIGHTS include at least one permission to call a specific procedure, or to follow the changes of a
 * specific table or namespace. The request's handler must then check the request's statements with
 * admission_covers(). */
static bool may_send_calls(const struct rights *rights, UNUSED struct http_request *r)
{
    return cursor_left(&rights->calls) > 0;
}

static bool may_renew_lease(const struct rights *rights, struct http_request *r)
{
    char name[CALLED_MAX], procedure[CALLED_MAX + sizeof "file..renew"];
    size_t n = read_called(r, name);

    n = (size_t)snprintf(procedure, sizeof procedure, "file.%.*s.renew", (int)n, name);
    return rights_name_call(rights, procedure, n);
}

/* The routes on which a permission for the specific procedure, table or namespace can replace the route's
 * general permission. */
static const struct {
    const char *path;
    bool (*allows)(const struct rights *rights, struct http_request *r);
} named_routes[] = {
    {"/db/request", may_send_calls},
    {"/v2/pipeline", may_send_calls},
    {"/v3/pipeline", may_send_calls},
    {"/v3/cursor", may_send_calls},
    {"/v1/files/{name}", may_renew_lease},
    {"/v1/changes/{table}", may_follow_table},
    {"/v1/follow/tables/{table}", may_follow_table},
    {"/v1/follow/keys/{namespace}", may_follow_keys},
};

static bool may_by_name(const struct rights *rights, const struct http_route *route, struct http_request *r)
{
    for (size_t i = 0; i < sizeof named_routes / sizeof named_routes[0]; i++) {
        if (strcmp(named_routes[i].path, route->path) == 0) {
            return named_routes[i].allows(rights, r);
        }
    }
    return false;
}

/* True if the account that sent the request R has the permissions for it. An account that may call only
 * specific procedures must also have NEEDED, the permissions that R's statements require (0 if not known
 * yet).
 *
 * A request with an unsupported method needs the permissions of the first route for its path. An account
 * without them is denied, instead of getting the 405 that lists the supported methods. */
static bool is_permitted(struct http_request *r, uint32_t needed)
{
    const struct http_route *route = http_route_of(r);
    const struct account *account = http_client(r);

    if (route == NULL || route->needs == NEEDS_NOTHING) {
        return true;
    }
    if (route->needs == NEEDS_CALL) {
        return may_call(&account->rights, r);
    }
    return rights_have(&account->rights, route->needs) ||
           (may_by_name(&account->rights, route, r) && statement_rights_suffice(&account->rights, needed));
}

static void admission_release(void *account)
{
    accounts_release(((struct account *)account)->owner);
}

static void set_account(struct http_request *r, struct account *account)
{
    accounts_hold(account->owner);
    http_set_client(r, account, admission_release);
}

static enum http_admission admission_judge(struct http_request *r, struct account *account)
{
    set_account(r, account);
    return is_permitted(r, 0) ? HTTP_ADMITTED : HTTP_DENIED;
}

static struct account *anonymous_account(const struct api *api)
{
    return accounts_anonymous(login_accounts(api->login), env_wall_ms(api->config.env));
}

/* Updates the account of request R after an expiry or a reload of the accounts file: R gets the account's
 * current version if that is still valid, or else the anonymous account. Returns true if it has changed. */
static bool renew_account(struct api *api, struct http_request *r)
{
    struct account *before = http_client(r);

    if (before == NULL) {
        return false;
    }
    struct account *now = account_now(before, env_wall_ms(api->config.env));
    if (now == before) {
        return false;
    }
    set_account(r, now != NULL ? now : anonymous_account(api));
    return true;
}

bool admission_is_still_valid(struct api *api, struct http_request *r)
{
    return !renew_account(api, r) || is_permitted(r, 0);
}

bool admission_is_by_name(struct http_request *r)
{
    const struct account *account = http_client(r);

    return account != NULL && !rights_have(&account->rights, http_route_of(r)->needs);
}

bool admission_covers(struct api *api, struct http_request *r, uint32_t needed)
{
    bool is_decided = !renew_account(api, r) && !admission_is_by_name(r);

    return is_decided || is_permitted(r, needed);
}

/* ---- the credentials of a connection ---- */

enum { HEADER_MAX = 256 };

/* The cached credentials of a connection. Reloading the accounts file invalidates them. */
struct shown {
    /* A counted reference to the loaded accounts, which keeps the cached account pointers valid. */
    struct accounts *accounts;
    struct account *account; /* the account of the client's certificate; NULL if none */
    int64_t expires_s; /* Unix time at which the client's certificate expires; 0 without a certificate */
    /* The account that the connection's cached Authorization header logs in to, or NULL. */
    struct account *login;
    uint64_t login_until_ms;
    size_t header_len;
    char header[HEADER_MAX]; /* the last Authorization header with valid credentials */
};

static void release_shown(void *kept)
{
    struct shown *shown = kept;

    accounts_release(shown->accounts);
    sodium_memzero(shown->header, sizeof shown->header);
    free(shown);
}

/* Returns the account that a name in the client's certificate selects; of several, the first in the file.
 * Returns NULL if there is none, or if the certificate is a node's. */
static struct account *find_shown(struct accounts *accounts, const struct tls_session *tls)
{
    struct account *found = NULL;
    struct tls_name name;

    for (unsigned i = 0; tls_peer_name(tls, i, &name); i++) {
        struct account *one = accounts_find_certificate(accounts, name.text);

        if (strncmp(name.text, ACCOUNTS_NODE, strlen(ACCOUNTS_NODE)) == 0) {
            return NULL;
        }
        found = one != NULL && (found == NULL || one < found) ? one : found;
    }
    return found;
}

/* Returns the cached credentials of R's connection, created if necessary. Returns NULL if memory runs out. */
static struct shown *shown_of(struct accounts *accounts, struct http_request *r)
{
    const struct tls_session *tls = http_tls(r);
    struct shown *shown = http_kept(r);

    if (shown != NULL && shown->accounts == accounts) {
        return shown;
    }
    shown = calloc(1, sizeof *shown);
    if (shown != NULL) {
        shown->accounts = accounts_hold(accounts);
        shown->expires_s = tls != NULL ? tls_peer_expires(tls) : 0;
        shown->account = shown->expires_s != 0 ? find_shown(accounts, tls) : NULL;
        http_keep(r, shown, release_shown);
    }
    return shown;
}

/* Returns the account of the client's certificate, or else the anonymous account. */
static struct account *account_shown(const struct api *api, struct http_request *r)
{
    struct accounts *accounts = login_accounts(api->login);
    const struct shown *shown = shown_of(accounts, r);
    uint64_t now_ms = env_wall_ms(api->config.env);
    struct account *account = NULL;

    if (shown != NULL && now_ms / 1000 < (uint64_t)shown->expires_s) {
        account = account_now(shown->account, now_ms);
    }
    return account != NULL ? account : anonymous_account(api);
}

/* Returns the cached account for AUTHORIZATION, or NULL. Tries the connection's cache, which is faster, and
 * then the node's. */
static struct account *recall(const struct api *api, struct http_request *r, const char *authorization)
{
    struct shown *shown = shown_of(login_accounts(api->login), r);
    size_t n = strlen(authorization);
    struct account *account;
    uint64_t until_ms;

    if (shown != NULL && shown->login != NULL && n == shown->header_len &&
        sodium_memcmp(shown->header, authorization, n) == 0 &&
        env_now_ms(api->config.env) < shown->login_until_ms) {
        return account_now(shown->login, env_wall_ms(api->config.env));
    }
    account = login_recall(api->login, authorization, &until_ms);
    if (account != NULL && shown != NULL && n <= HEADER_MAX) {
        memcpy(shown->header, authorization, n);
        shown->header_len = n;
        shown->login = account;
        shown->login_until_ms = until_ms;
    }
    return account;
}

/* ---- logging in ---- */

static void admission_forget(void *ctx)
{
    struct undecided *u = ctx;

    list_remove(&u->wait.link);
    free(u);
}

static void on_login(struct login_wait *wait, enum login_verdict verdict, struct account *account)
{
    struct undecided *u = CONTAINER_OF(wait, struct undecided, wait);
    struct http_request *r = u->http;

    if (verdict == LOGIN_NO_MEMORY) {
        /* Free the state of the pending login: detaching it from the request runs its destructor. */
        http_set_client(r, NULL, NULL);
        http_decide(r, HTTP_NO_MEMORY);
        return;
    }
    if (verdict != LOGIN_RIGHT) {
        account = anonymous_account(u->api);
    }
    /* admission_judge() frees the pending login, so do not use it afterwards. */
    http_decide(r, admission_judge(r, account));
}

static enum http_admission log_in(struct api *api, struct http_request *r, const char *authorization)
{
    char address[ADDRESS_TEXT_MAX];
    struct undecided *u = calloc(1, sizeof *u);
    struct account *account;

    if (u == NULL) {
        return HTTP_NO_MEMORY;
    }
    *u = (struct undecided){.wait = {.done = on_login}, .api = api, .http = r};
    http_client_address(r, address, sizeof address);
    switch (login_try(api->login, authorization, address, &u->wait, &account)) {
    case LOGIN_RIGHT: free(u); return admission_judge(r, account);
    case LOGIN_BUSY: free(u); return HTTP_CROWDED;
    case LOGIN_NO_MEMORY:
    case LOGIN_WRONG:
    case LOGIN_LATER: break;
    }
    http_set_client(r, u, admission_forget);
    return HTTP_UNDECIDED;
}

enum http_admission admission_admit(void *ctx, struct http_request *r)
{
    struct api *api = ctx;
    const struct http_route *route = http_route_of(r);
    const char *authorization = http_header(r, "Authorization");

    if (http_method(r) == HTTP_METHOD_OPTIONS || route == NULL || route->needs == NEEDS_NOTHING) {
        return HTTP_ADMITTED;
    }
    struct account *account = authorization == NULL ? account_shown(api, r) : recall(api, r, authorization);
    if (account != NULL && admission_judge(r, account) == HTTP_ADMITTED) {
        return HTTP_ADMITTED;
    }
    /* Skip the login if the request's Origin is not allowed, so that a foreign web page cannot try passwords.
     * A later check refuses the request. */
    if (origin_refuses(&api->origins, r) != NULL) {
        return HTTP_ADMITTED;
    }
    return account != NULL ? HTTP_DENIED : log_in(api, r, authorization);
}

/* Returns the account that R has logged in to, or NULL if R is anonymous. */
static const struct account *logged_in(const struct http_request *r)
{
    const struct account *account = http_client(r);

    return account != NULL && account != account->owner->everybody && account != &account->owner->nobody
               ? account
               : NULL;
}

/* Sets E to an error that names the permissions of NEEDS that ACCOUNT lacks. If NEEDS is 0, uses the
 * permissions that the route of the request R requires. */
static void name_missing(struct http_request *r, const struct account *account, uint32_t needs,
                         struct error *e)
{
    const struct http_route *route = http_route_of(r);
    const struct right_row *rights = rights_table();
    char names[200] = "", name[CALLED_MAX] = "";
    size_t name_len = route->needs == NEEDS_CALL ? read_called(r, name) : 0;
    uint32_t special = rights_of_procedure(name, name_len);

    needs |= special;
    for (unsigned i = 0; i < RIGHTS_COUNT; i++) {
        if (((needs != 0 ? needs : route->needs) & ~account->rights.bits & 1U << i) != 0) {
            size_t n = strlen(names);
            snprintf(names + n, sizeof names - n, "%s%s", n > 0 ? ", " : "", rights[i].name);
        }
    }
    if (route->needs == NEEDS_CALL && special == 0) {
        /* Show the procedure's name only if it is printable, because the error is written to logs. */
        bool printable =
            name_len > 0 && utf8_is_plain(name, name_len, true) && memchr(name, '"', name_len) == NULL;

        snprintf(names, sizeof names, RIGHTS_CALL "%.*s", printable ? (int)name_len : 1,
                 printable ? name : "*");
    }
    error_set(e, Q_DENIED, "%s may not do this; missing permission: %s",
              http_header(r, "Authorization") == NULL ? "the account of this certificate" : "this account",
              names);
}

static void explain(struct http_request *r, uint32_t needs, struct error *e)
{
    const struct shown *shown = http_kept(r);
    const struct account *account = logged_in(r);

    if (account != NULL) {
        name_missing(r, account, needs, e);
    } else if (http_header(r, "Authorization") != NULL) {
        error_set(e, Q_DENIED, "wrong name, password or token, or the account has expired");
    } else if (shown != NULL && shown->expires_s != 0) {
        error_set(e, Q_DENIED, "log in: no account has a name of this certificate");
    } else {
        error_set(e, Q_DENIED, "log in: this needs an account");
    }
}

void admission_name_client(const struct http_request *r, char *ret_text, size_t size)
{
    const struct account *account = http_client(r);
    const char *name = account != NULL && account->name != NULL ? account->name : "";
    char address[ADDRESS_TEXT_MAX];

    http_client_address(r, address, sizeof address);
    snprintf(ret_text, size, "%s%s%s", name, name[0] != '\0' ? "@" : "", address[0] != '\0' ? address : "?");
}

/* Logs that request R was denied, unless its client sent no credentials. That case is routine, because a
 * browser's first request never has them. */
static void log_refusal(const struct api *api, const struct http_request *r, const struct error *why)
{
    char client[COMMAND_SENDER_MAX];

    if (api->config.log != NULL && (logged_in(r) != NULL || http_header(r, "Authorization") != NULL)) {
        admission_name_client(r, client, sizeof client);
        log_line(api->config.log, api->config.ctx, "request_refused client=\"%s\" why=\"%s\"", client,
                 why->text);
    }
}

static void deny(struct api *api, struct http_request *r, enum http_admission why, uint32_t needs)
{
    struct error e;

    origin_set_headers(&api->origins, r);
    if (why != HTTP_DENIED) {
        http_set_header(r, "Retry-After", "1");
        refuse_text(r, 503,
                    why == HTTP_CROWDED
                        ? ERROR_OF(Q_BUSY, "too many clients log in at the same time")
                        : ERROR_OF(Q_NOMEM, "the server has no memory to check the password now"));
    } else if (params_check(r, &e) != 0) {
        refuse_text(r, 400, &e); /* like rqlite, report bad parameters before a bad login */
    } else {
        const struct account *account = logged_in(r);
        const char *script = http_header(r, "X-Requested-With");

        explain(r, needs, &e);
        log_refusal(api, r, &e);
        /* Send 403 to a logged-in web page, because after a 401 the browser forgets the login and prompts
         * again. */
        if (script != NULL && account != NULL) {
            refuse_json(r, 403, &e);
            return;
        }
        /* The status page has its own form, and browsers open no dialog for the scheme Bearer. */
        bool has_form = script != NULL && strcmp(script, "status-page") == 0;
        http_set_header(r, "WWW-Authenticate", has_form ? "Bearer" : ADMISSION_CHALLENGE);
        if (path_form(r) == FORM_HRANA) {
            refuse_hrana(r, 401, &e);
        } else if (script != NULL || path_form_is_v1(r)) {
            refuse_json(r, 401, &e);
        } else if (account != NULL) {
            refuse_text(r, 401, &e);
        } else {
            http_respond(r, 401, NULL, NULL); /* rqlite also sends this 401 without a body */
        }
    }
}

void admission_deny(void *ctx, struct http_request *r, enum http_admission why)
{
    deny(ctx, r, why, 0);
}

void admission_deny_statements(struct api *api, struct http_request *r, uint32_t needed)
{
    deny(api, r, HTTP_DENIED, needed);
}

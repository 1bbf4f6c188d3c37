/* ui_api: serves the status page, whose files from ui/ are compiled into the program. The files need no
 * login, because they contain the form for it, and no data. The page requests only /ui/account,
 * /v1/cluster/overview, /v1/files and the routes for SQL, from the node that served it. */
#include <string.h>

#include "base/object.h"
#include "http/api/admission.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"

static const uint8_t index_html[] = {
#embed "http/ui/index.html"
};
static const uint8_t page_css[] = {
#embed "http/ui/page.css"
};
static const uint8_t account_js[] = {
#embed "http/ui/account.js"
};
static const uint8_t common_js[] = {
#embed "http/ui/common.js"
};
static const uint8_t console_js[] = {
#embed "http/ui/console.js"
};
static const uint8_t page_js[] = {
#embed "http/ui/page.js"
};
static const uint8_t results_js[] = {
#embed "http/ui/results.js"
};
static const uint8_t statements_js[] = {
#embed "http/ui/statements.js"
};
static const uint8_t tables_js[] = {
#embed "http/ui/tables.js"
};

static const struct {
    const char *path, *type;
    const uint8_t *bytes;
    size_t len;
} files[] = {
    {"/ui", "text/html; charset=utf-8", index_html, sizeof index_html},
    {"/ui/", "text/html; charset=utf-8", index_html, sizeof index_html},
    {"/ui/page.css", "text/css; charset=utf-8", page_css, sizeof page_css},
    {"/ui/account.js", "text/javascript; charset=utf-8", account_js, sizeof account_js},
    {"/ui/common.js", "text/javascript; charset=utf-8", common_js, sizeof common_js},
    {"/ui/console.js", "text/javascript; charset=utf-8", console_js, sizeof console_js},
    {"/ui/page.js", "text/javascript; charset=utf-8", page_js, sizeof page_js},
    {"/ui/results.js", "text/javascript; charset=utf-8", results_js, sizeof results_js},
    {"/ui/statements.js", "text/javascript; charset=utf-8", statements_js, sizeof statements_js},
    {"/ui/tables.js", "text/javascript; charset=utf-8", tables_js, sizeof tables_js},
};

void ui_api_account(UNUSED void *ctx, struct http_request *r)
{
    const struct account *account = http_client(r);
    struct buf body;
    struct json j;

    api_begin_json(r, &body, &j);
    if (account == NULL) {
        js_key(&j, "username");
        js_null(&j);
    } else {
        js_put_string(&j, "username", account->name);
    }
    js_put_bool(&j, "certificate",
                account != NULL && account->certificate != NULL && http_header(r, "Authorization") == NULL);
    js_put_array(&j, "perms");
    for (unsigned i = 0; account != NULL && i < RIGHTS_COUNT; i++) {
        if ((account->rights.bits & 1U << i) != 0) {
            js_string(&j, rights_table()[i].name);
        }
    }
    js_end_array(&j);
    http_set_header(r, "Cache-Control", "no-store");
    api_respond_json(r, 200, &j);
}

void ui_api_handle(UNUSED void *ctx, struct http_request *r)
{
    struct buf body;

    /* The refusal makes a browser forget its login. No password is checked, so no failed login is logged. */
    if (strcmp(http_path(r), "/ui/sign-out") == 0) {
        http_set_header(r, "WWW-Authenticate", ADMISSION_CHALLENGE);
        http_respond(r, 401, NULL, NULL);
        return;
    }
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        if (strcmp(http_path(r), files[i].path) == 0) {
            buf_init(&body, files[i].len);
            buf_put_bytes(&body, files[i].bytes, files[i].len);
            /* This policy lets the status page run only the node's own script files, so displayed text cannot
             * inject a script. */
            http_set_header(r, "Content-Security-Policy",
                            "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
                            "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'");
            http_set_header(r, "Cache-Control", "no-cache");
            http_set_header(r, "Referrer-Policy", "no-referrer");
            http_respond(r, 200, files[i].type, &body);
            return;
        }
    }
    refuse_text(r, 404, ERROR_OF(Q_NOT_FOUND, "the status page is /ui"));
}

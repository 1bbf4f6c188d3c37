/* ui_api: serves the status page, whose files from ui/ are compiled into the program. The page requests only
 * /v1/cluster/overview, /v1/files and the routes for SQL under /db/, from the node that served it. */
#include <string.h>

#include "base/object.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"

static const uint8_t index_html[] = {
#embed "http/ui/index.html"
};
static const uint8_t page_css[] = {
#embed "http/ui/page.css"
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
    {"/ui/common.js", "text/javascript; charset=utf-8", common_js, sizeof common_js},
    {"/ui/console.js", "text/javascript; charset=utf-8", console_js, sizeof console_js},
    {"/ui/page.js", "text/javascript; charset=utf-8", page_js, sizeof page_js},
    {"/ui/results.js", "text/javascript; charset=utf-8", results_js, sizeof results_js},
    {"/ui/tables.js", "text/javascript; charset=utf-8", tables_js, sizeof tables_js},
};

void ui_api_handle(UNUSED void *ctx, struct http_request *r)
{
    struct buf body;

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

/* ui_api: serves the status page, whose files from ui/ are compiled into the program. The page requests only
 * /v1/cluster/overview, /v1/files and the routes for SQL under /db/, from the node that served it. */
#include <string.h>

#include "base/object.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"

extern const char ui_index_html[], ui_page_css[];
extern const char ui_common_js[], ui_console_js[], ui_page_js[], ui_results_js[], ui_tables_js[];

static const struct {
    const char *path, *type, *text;
} files[] = {
    {"/ui", "text/html; charset=utf-8", ui_index_html},
    {"/ui/", "text/html; charset=utf-8", ui_index_html},
    {"/ui/page.css", "text/css; charset=utf-8", ui_page_css},
    {"/ui/common.js", "text/javascript; charset=utf-8", ui_common_js},
    {"/ui/console.js", "text/javascript; charset=utf-8", ui_console_js},
    {"/ui/page.js", "text/javascript; charset=utf-8", ui_page_js},
    {"/ui/results.js", "text/javascript; charset=utf-8", ui_results_js},
    {"/ui/tables.js", "text/javascript; charset=utf-8", ui_tables_js},
};

enum { FILE_MAX = 256 * 1024 };

void ui_api_handle(UNUSED void *ctx, struct http_request *r)
{
    struct buf body;

    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        if (strcmp(http_path(r), files[i].path) == 0) {
            buf_init(&body, FILE_MAX);
            buf_put_text(&body, files[i].text);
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

/* path_form: finds which API conventions a path follows: the form of its errors, and the syntax of its flags.
 * This also works for paths without a route. */
#ifndef QUORATE_HTTP_API_PATH_FORM_H
#define QUORATE_HTTP_API_PATH_FORM_H

#include "http/server/http.h"

enum path_form {
    FORM_RQLITE, /* errors are text; a flag is on if it is there */
    FORM_HRANA,
    FORM_V1,     /* errors are JSON; a flag can be `=false` */
    FORM_CHANGE, /* as FORM_V1, and errors have a "code" */
};

enum path_form path_form(const struct http_request *r);

static inline bool path_form_is_v1(const struct http_request *r)
{
    return path_form(r) >= FORM_V1;
}

#endif

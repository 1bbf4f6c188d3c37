#include "http/api/path_form.h"

#include <string.h>

enum path_form path_form(const struct http_request *r)
{
    static const struct {
        const char *begins;
        enum path_form form;
    } forms[] = {
        {"/v1/cluster/", FORM_CHANGE}, {"/v1/", FORM_V1}, {"/v2/", FORM_HRANA}, {"/v3/", FORM_HRANA}};

    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        if (strncmp(http_path(r), forms[i].begins, strlen(forms[i].begins)) == 0) {
            return forms[i].form;
        }
    }
    return FORM_RQLITE;
}

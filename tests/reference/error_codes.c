#include "http/api/refusal.h"
#include "node/quorate.h"
#include "tests/reference/tables.h"

json_t *error_codes(void)
{
    json_t *all = json_array();

    for (int code = Q_OK + 1; code < Q_CODES; code++) {
        json_array_append_new(
            all, MUST(json_pack("{s:s, s:i, s:b}", "name", error_name(code), "status",
                                refusal_status((enum error_code)code), "retry", quorate_may_retry(code))));
    }
    return all;
}

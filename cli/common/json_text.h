/* json_text: writes JSON with the fewest digits that read back as the same number. jansson would write 0.1 as
 * 0.10000000000000001. */
#ifndef QUORATE_CLI_COMMON_JSON_TEXT_H
#define QUORATE_CLI_COMMON_JSON_TEXT_H

#include <jansson.h>

enum { JSON_TEXT_REAL_MAX = 32 };

void json_text_real(double v, char to[JSON_TEXT_REAL_MAX]);
/* Returns V as one line of JSON, or "" if V is NULL. The caller frees the string. */
char *json_text(const json_t *v);

#endif

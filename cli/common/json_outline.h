/* json_outline: reads JSON of any size from a file with constant memory, if one kind of array has most of it.
 * The outline is the document without the elements of these arrays, which are read one by one later. */
#ifndef QUORATE_CLI_COMMON_JSON_OUTLINE_H
#define QUORATE_CLI_COMMON_JSON_OUTLINE_H

#include <jansson.h>
#include <stdio.h>

#include "base/buf.h"

/* Reads all of FROM, so that a document that ends early is found before any element is used. The arrays are
 * the values of members called NAME. To be released by the caller; NULL with Q_CORRUPT, Q_IO. */
json_t *json_outline(FILE *from, const char *name, struct error *e);

struct json_elements {
    uint64_t count, done; /* to be read */
    /* Private. */
    FILE *from;
    struct buf text;
    json_t *element;
};

/* ARRAY is such a value of the outline of FROM; anything else has no elements. One at a time for each file.
 */
void json_elements_init(struct json_elements *a, FILE *from, const json_t *array);
/* RET_ELEMENT is borrowed until the next call; NULL behind the last. Errors: Q_CORRUPT, Q_NOMEM. */
int json_elements_next(struct json_elements *a, const json_t **ret_element, struct error *e);
void json_elements_close(struct json_elements *a);

#endif

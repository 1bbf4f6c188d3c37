/* json_stream: cuts JSON values out of a file of any size. It follows only strings and brackets: whether a
 * value is valid is up to the caller. Reading errors are those of the file (ferror()). */
#ifndef QUORATE_CLI_RECORDS_JSON_STREAM_H
#define QUORATE_CLI_RECORDS_JSON_STREAM_H

#include <stdio.h>

#include "base/buf.h"

struct json_stream {
    FILE *from;
    uint64_t line;  /* that is being read */
    uint64_t bytes; /* that were read */
};

/* Reads the next character that is no white space; EOF at the end. */
int json_stream_next(struct json_stream *s);
/* The same, but leaves that character to be read. */
int json_stream_peek(struct json_stream *s);
/* Reads the value that begins with the next character into TO, which is emptied first; NULL: nowhere. False:
 * the file ends within it, a line ends within a string, or TO is full. */
bool json_stream_value(struct json_stream *s, struct buf *to);
/* Reads "NAME": and puts the name, with its quotes, into TO. False: there is something else. */
bool json_stream_name(struct json_stream *s, struct buf *to);

/* The end of the value at P, in memory; no white space follows it. */
const char *json_stream_end_of(const char *p, const char *end);

#endif

/* params: reads the query parameters that several endpoints share. They are checked in the same way for every
 * endpoint, before its handler runs. */
#ifndef QUORATE_HTTP_API_PARAMS_H
#define QUORATE_HTTP_API_PARAMS_H

#include "base/error.h"
#include "http/server/http.h"

/* Q_INVALID and rqlite's words for the first parameter that is wrong, whether the endpoint uses it or not.
 * A parameter with two values is wrong. */
int params_check(const struct http_request *r, struct error *e);

/* A flag is on when it is there, whatever its value, as in rqlite; under /v1/ not if that is false, 0, no or
 * off. */
bool params_flag(const struct http_request *r, const char *name);
/* Whether nothing is to be done: off as under /v1/, and also spelled as on the command line. */
bool params_dry_run(const struct http_request *r);
/* As params_dry_run(), it is off with the values false, 0, no and off, on any route. */
bool params_replace_files(const struct http_request *r);
/* A duration such as 1m30s or 250ms, in milliseconds, rounded up; OTHERWISE if it is not there, or not more
 * than 0, which is how clients say that they set no limit. It must have passed params_check(). */
uint64_t params_duration_ms(const struct http_request *r, const char *name, uint64_t otherwise);
/* The same in microseconds. */
uint64_t params_duration_us(const struct http_request *r, const char *name, uint64_t otherwise);

enum { PARAMS_CHANGE_MS_MIN = 1000 };
/* The parameter `timeout` of a request that changes something: at least PARAMS_CHANGE_MS_MIN, as one that is
 * given up while it is being done has no known outcome. */
uint64_t params_change_timeout_ms(const struct http_request *r, uint64_t otherwise);
/* A whole number; Q_INVALID, naming NAME and the bounds, if it is none or outside of LOW to HIGH. */
int params_number(const struct http_request *r, const char *name, uint64_t low, uint64_t high,
                  uint64_t otherwise, uint64_t *ret_v, struct error *e);

/* Reads TEXT as a duration (the grammar of Go's time.ParseDuration), in nanoseconds; false if it is none. */
bool params_parse_duration(const char *text, int64_t *ret_ns);

#endif

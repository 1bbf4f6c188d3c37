/* params: reads the query parameters that several endpoints share. They are checked in the same way for every
 * endpoint, before its handler runs. */
#ifndef QUORATE_HTTP_API_PARAMS_H
#define QUORATE_HTTP_API_PARAMS_H

#include "base/error.h"
#include "http/server/http.h"

/* Checks the common parameters, even those that the endpoint does not use. Returns Q_INVALID, with rqlite's
 * text, for the first invalid one. A parameter with two different values is invalid. */
[[nodiscard]] int params_check(const struct http_request *r, struct error *e);

/* True if the flag NAME is present, and its value is not false, 0, no or off. */
bool params_flag(const struct http_request *r, const char *name);
/* True if R has the flag dry_run or dry-run. */
bool params_dry_run(const struct http_request *r);
/* True if the timeout of request R excludes the time in which its write executes (requester.h). If R has the
 * query parameter `patient`, returns true unless the value is false, 0, no or off. Otherwise returns false if
 * R has the parameter `timeout`, and else BY_DEFAULT. */
bool params_patient(const struct http_request *r, bool by_default);
/* Returns the duration NAME, such as 1m30s or 250ms, in milliseconds, rounded up. Returns OTHERWISE if it is
 * absent or not positive; clients send 0 when they set no limit. R must have passed params_check(). */
uint64_t params_duration_ms(const struct http_request *r, const char *name, uint64_t otherwise);
/* As params_duration_ms(), in microseconds. */
uint64_t params_duration_us(const struct http_request *r, const char *name, uint64_t otherwise);

/* Returns the parameter leader_term (cluster/requests/leader_term.h), or 0. R must have passed
 * params_check(). */
uint64_t params_leader_term(const struct http_request *r);

enum { PARAMS_WAIT_MAX_S = 3600 };
/* Reads the duration of a long poll from the parameter `wait`; 0 if that has no value. Errors: Q_INVALID. */
[[nodiscard]] int params_wait_us(const struct http_request *r, uint64_t *ret_us, struct error *e);

enum { PARAMS_CHANGE_MS_MIN = 1000 };
/* Returns the query parameter `timeout` of the modifying request R. The result is at least
 * PARAMS_CHANGE_MS_MIN, because a change that times out while it runs has an unknown outcome. */
uint64_t params_change_timeout_ms(const struct http_request *r, uint64_t otherwise);
/* Reads the parameter NAME as an integer from LOW to HIGH; OTHERWISE is the default. Errors: Q_INVALID, whose
 * text has NAME and the bounds. */
[[nodiscard]] int params_number(const struct http_request *r, const char *name, uint64_t low, uint64_t high,
                                uint64_t otherwise, uint64_t *ret_v, struct error *e);

/* Reads TEXT as a duration (the grammar of Go's time.ParseDuration), in nanoseconds; false if it is none. */
bool params_parse_duration(const char *text, int64_t *ret_ns);

#endif

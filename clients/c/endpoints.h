/* endpoints: a short list of the HTTP addresses of nodes, each "http://host:port" or "https://host:port"
 * without a trailing slash, or "unix:PATH". */
#ifndef QUORATE_CLIENTS_C_ENDPOINTS_H
#define QUORATE_CLIENTS_C_ENDPOINTS_H

#include "base/buf.h"
#include "env/unix_socket.h"

enum { ENDPOINTS_MAX = 32, ENDPOINT_MAX = 300 };

struct endpoints {
    unsigned count;
    char url[ENDPOINTS_MAX][ENDPOINT_MAX];
};

/* Adds the URLS, separated by commas or blanks, and skips duplicates. Passes a NAME:PASSWORD@ before a host
 * to credentials_take_url(). A bare "host:port" means http. Errors: Q_INVALID (another scheme, no host, a
 * path, too long), Q_TOO_BIG (too many). */
[[nodiscard]] int endpoints_add(struct endpoints *list, const char *urls, struct error *e);
bool endpoints_has(const struct endpoints *list, const char *url);
/* Splits URL into its host, without the brackets of an IPv6 address, and its port. The default port is "80",
 * or "443" for https. */
void endpoint_split(const char *url, char ret_host[ENDPOINT_MAX], char ret_port[8]);
bool endpoint_is_https(const char *url);
/* Returns the host and port of URL: the part after "://", if it has that. "localhost" for a Unix socket. */
const char *endpoint_address(const char *url);

/* True if one of URLS has NAME:PASSWORD@ before its host. */
bool endpoints_have_login(const char *urls);
/* Returns Q_INVALID if one of URLS, which endpoints_add() has accepted, names another machine without a
 * scheme. The default scheme would send a login in plain text. */
[[nodiscard]] int endpoints_check_schemes(const char *urls, struct error *e);

#endif

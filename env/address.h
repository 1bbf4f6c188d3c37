/* address: parses "host:port", and converts it to and from socket addresses. It opens no sockets, resolves no
 * names, and never blocks.
 *
 *     db1.example:4001    127.0.0.1:4001    [::1]:4001    [fe80::1%eth0]:4001
 *
 * The host is never empty. An IPv6 address is always in brackets, and no other host is. The port is decimal,
 * from 0 to 65535. */
#ifndef QUORATE_ENV_ADDRESS_H
#define QUORATE_ENV_ADDRESS_H

#include <stdint.h>
#include <sys/socket.h>

#include "base/error.h"

enum {
    ADDRESS_HOST_MAX = 255,                  /* most bytes of a host, without the NUL */
    ADDRESS_TEXT_MAX = ADDRESS_HOST_MAX + 9, /* room for host, brackets, colon, port and NUL */
};

struct address {
    char host[ADDRESS_HOST_MAX + 1]; /* a host name or IP address; IPv6 is stored without brackets */
    uint16_t port;
};

/* Parses TEXT as host:port. Errors: Q_INVALID with a text that says what is wrong; Q_TOO_BIG for a host above
 * ADDRESS_HOST_MAX. */
[[nodiscard]] int address_parse(const char *text, struct address *ret_address, struct error *e);
/* Parses the host of a URL. Its port may be missing, and is then 1. */
bool address_parse_host(const char *text, struct address *ret_address);
/* Fills RET_SOCKET and returns true if the host is an IP address, and not a name. */
bool address_numeric(const struct address *address, struct sockaddr_storage *ret_socket);
/* True if the host means "every address of this machine", such as 0.0.0.0. A server can listen on it, but no
 * client can reach the machine by it. */
bool address_is_wildcard(const struct address *address);
/* True if only programs on this machine can reach ADDRESS: 127.0.0.0/8, ::1, and localhost. */
bool address_is_loopback(const struct address *address);
/* Checks that TEXT is an address whose port is not 0. */
[[nodiscard]] int address_with_port(const char *text, struct error *e);
/* Checks that others can connect to the address TEXT: its port is not 0, and its host is not a wildcard. */
[[nodiscard]] int address_dialable(const char *text, struct error *e);
/* Writes SOCKET to P as "host:port", always terminated; "?" for families other than IP. */
void address_print(const struct sockaddr *socket, char *p, size_t n);

#endif

#include "cluster/context/api_address.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

/* Returns the length of the host at the beginning of TEXT, including its brackets. */
static size_t host_length(const char *text)
{
    size_t n = *text == '[' ? strcspn(text, "]") + 1 : strcspn(text, ":/?#");
    return n <= strlen(text) ? n : 0;
}

static bool is_wildcard(const char *host, size_t n)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr v6;
    struct in_addr v4;
    bool brackets = n > 2 && host[0] == '[';

    if (n == 0 || n >= sizeof text) {
        return false;
    }
    snprintf(text, sizeof text, "%.*s", (int)(brackets ? n - 2 : n), brackets ? host + 1 : host);
    if (!brackets) {
        return inet_aton(text, &v4) != 0 && v4.s_addr == htonl(INADDR_ANY);
    }
    return inet_pton(AF_INET6, text, &v6) == 1 &&
           (IN6_IS_ADDR_UNSPECIFIED(&v6) ||
            (IN6_IS_ADDR_V4MAPPED(&v6) && memcmp(v6.s6_addr + 12, "\0\0\0\0", 4) == 0));
}

void api_address_reachable(const char *url, const char *peers_address, char ret_url[PEERS_ADDRESS_MAX + 1])
{
    const char *scheme = strstr(url, "://"), *host = scheme != NULL ? scheme + 3 : url;
    size_t n = host_length(host), peer_host_len = host_length(peers_address);

    if (!is_wildcard(host, n)) {
        snprintf(ret_url, PEERS_ADDRESS_MAX + 1, "%s", url);
        return;
    }
    if (peer_host_len == 0 || is_wildcard(peers_address, peer_host_len)) {
        peers_address = *host == '[' ? "[::1]" : "127.0.0.1";
        peer_host_len = strlen(peers_address);
    }
    snprintf(ret_url, PEERS_ADDRESS_MAX + 1, "%.*s%.*s%s", (int)(host - url), url, (int)peer_host_len,
             peers_address, host + n);
}

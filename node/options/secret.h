/* secret: reads the shared secret with which members authenticate each other, from a file or a string.
 *
 * Two lines are two secrets, for use while the secret is rotated: this node authenticates with the first, and
 * accepts both. Some tools wrap one long secret into two lines, so both lines together are accepted as a
 * secret, too. Blank lines, comments ("# of the cluster orders"), a byte order mark and UTF-16 encoding are
 * not part of a secret. The first release used the whole file as the secret, so that is also accepted. */
#ifndef QUORATE_NODE_OPTIONS_SECRET_H
#define QUORATE_NODE_OPTIONS_SECRET_H

#include "cluster/transport/peers.h"

enum { SECRET_ID_MAX = 9 };

/* Parses the secrets in the N bytes at P, ignoring white space at the end. WHERE names the source in errors,
 * which never contain a part of a secret. Errors: Q_INVALID if the secret is too short or too long. */
[[nodiscard]] int secrets_take(const void *p, size_t n, const char *where, struct peers_secrets *ret_secrets,
                               struct error *e);
/* Parses the raw VALUE of a line in an INI file. Quotes and a comment are not part of the secret. The first
 * release included them, so that form is accepted, too. */
[[nodiscard]] int secrets_take_value(const char *value, struct peers_secrets *ret_secrets, struct error *e);
/* Like secrets_take(), for the file PATH. More errors: Q_INVALID if it cannot be opened or is not a regular
 * file; Q_DENIED if other users can read it. */
[[nodiscard]] int secrets_read(const char *path, struct peers_secrets *ret_secrets, struct error *e);

/* Adds the secrets of MORE that are not among those of TO. */
void secrets_add(struct peers_secrets *to, const struct peers_secrets *more);
/* Returns an id of 8 hexadecimal digits that identifies SECRET without revealing it. */
void secret_id(const struct peers_secret *secret, char ret_id[SECRET_ID_MAX]);

#endif

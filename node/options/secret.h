/* secret: reads the shared secret with which members authenticate each other, from a file or a string.
 *
 * Two lines are two secrets, for use while the secret is rotated: this node authenticates with the first, and
 * accepts both. Some tools wrap one long secret into two lines, so both lines together are accepted as a
 * secret, too. Blank lines, comments ("# of the cluster orders"), a byte order mark and UTF-16 encoding are
 * not part of a secret. The first release used the whole file as the secret, so that is also accepted. */
#ifndef QUORATE_NODE_OPTIONS_SECRET_H
#define QUORATE_NODE_OPTIONS_SECRET_H

#include <stdbool.h>

#include "cluster/transport/peers.h"

enum { SECRET_ID_MAX = 9 };

/* The N bytes at P but for white space at the end. WHERE is for errors. Errors: Q_INVALID it is too short or
 * too long; no text holds a part of it. */
int secrets_take(const void *p, size_t n, const char *where, struct peers_secrets *ret_secrets,
                 struct error *e);
/* The value of a line in an INI file, as it stands there. Quotes and a comment are no part of the secret, but
 * the first release took them for one: what it had is accepted, too. */
int secrets_take_value(const char *value, struct peers_secrets *ret_secrets, struct error *e);
/* The same of a file. Errors: also Q_INVALID it cannot be read, or is no regular file; Q_DENIED others can
 * read it. */
int secrets_read(const char *path, struct peers_secrets *ret_secrets, struct error *e);

/* Adds the secrets of MORE that are not among those of TO. */
void secrets_add(struct peers_secrets *to, const struct peers_secrets *more);
/* A name for a secret, which does not tell it: 8 hexadecimal digits. */
void secret_id(const struct peers_secret *secret, char ret_id[SECRET_ID_MAX]);

#endif

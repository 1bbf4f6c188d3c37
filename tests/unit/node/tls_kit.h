/* tls_kit: a CA and certificates for tests of TLS, made once for each process. */
#ifndef QUORATE_TESTS_UNIT_NODE_TLS_KIT_H
#define QUORATE_TESTS_UNIT_NODE_TLS_KIT_H

/* PEM texts. */
struct identity {
    char certificate[4096], key[1024];
};

/* For localhost and 127.0.0.1, signed by kit_ca(), valid from yesterday until tomorrow. */
const struct identity *kit_localhost(void);
const struct identity *kit_ca(void);
/* Signed by CA, NULL: by itself, for the names, which end with NULL; valid from BEGINS to EXPIRES days from
 * now. */
void kit_make(const struct identity *ca, int begins, int expires, const char *const *names,
              struct identity *ret_identity);
/* Another CA, signed by CA, NULL: by itself. */
void kit_make_ca(const struct identity *ca, const char *name, struct identity *ret_identity);

#endif

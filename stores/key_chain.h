/* key_chain: finds the keys of earlier pseudonyms, after the members' secret has changed
 * (docs/internals/decisions/0018-pseudonyms.md).
 *
 * The database names each key that was in use, and has a copy of it that a later key encrypts. Both are rows
 * of stored_rule_subjects with the store 'secret', whose name is the id of the key. The subject is one of:
 *     N            in decimal: the key is the Nth that was in use
 *     ID:BYTES     in hex: the key, XOR the tag of its id by the key ID
 *
 * The *tag* of a text by a key is the HMAC-SHA256 of the key's bytes, with the text as the HMAC's key. So no
 * query computes a tag with pseudonym(). The id of a key is the first 8 bytes of its tag of "id", in hex.
 *
 * Threads: any. */
#ifndef QUORATE_STORES_KEY_CHAIN_H
#define QUORATE_STORES_KEY_CHAIN_H

#include "base/buf.h"
#include "cluster/replica/pseudonym_key.h"
#include "storage/functions/pseudonym.h"

#define KEY_CHAIN_SQL "SELECT name, subject FROM stored_rule_subjects WHERE store = 'secret'"

enum { KEY_CHAIN_MAX = 64, KEY_CHAIN_ID_BYTES = 17 };

struct key_chain {
    unsigned count;
    unsigned configured; /* the first keys are those of this node's secrets, in their order */
    uint64_t last_use;   /* the highest N */
    struct chain_key {
        char id[KEY_CHAIN_ID_BYTES];
        struct pseudonym_key key;
        uint64_t use; /* its N; 0: it has none */
    } key[KEY_CHAIN_MAX];
    char lost[KEY_CHAIN_ID_BYTES]; /* the id of a key that was in use, and is not in KEY; "": there is none */
};

/* Begins with the keys of R's secrets. */
void key_chain_init(struct key_chain *chain, struct replica *r);
/* Adds the keys that the ROWS of KEY_CHAIN_SQL lead to. */
void key_chain_read(struct key_chain *chain, struct cursor rows);
/* Appends a statement that stores what the ROWS lack, or nothing if they lack nothing. The first key counts
 * as in use if USES_FIRST. */
void key_chain_put_missing(struct key_chain *chain, struct cursor rows, bool uses_first, struct buf *sql);

/* Computes the pseudonym of SUBJECT by key I. Returns false without memory. */
bool key_chain_pseudonym(const struct key_chain *chain, unsigned i, struct cursor subject,
                         char ret_text[static PSEUDONYM_LENGTH + 1]);

#endif

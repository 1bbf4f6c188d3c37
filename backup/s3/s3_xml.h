/* s3_xml: reads the two kinds of XML that S3 answers with: a page of a listing, and a refusal. It knows
 * elements with text and entities, and no more of XML. The bytes may be anything.
 *
 * Threads: any thread. */
#ifndef QUORATE_BACKUP_S3_S3_XML_H
#define QUORATE_BACKUP_S3_S3_XML_H

#include "base/buf.h"

enum { S3_KEY_MAX = 1025, S3_TOKEN_MAX = 4096 }; /* with their ends */

/* Calls EACH for the objects and folders of a page of ListObjectsV2, with their names behind PREFIX. A name
 * that no file could have is left out. RET_TOKEN asks for the next page; "": this is the last. Errors: Q_IO
 * it is no whole listing of PREFIX; EACH may have been called. */
int s3_xml_listing(const void *p, size_t n, const char *prefix, void (*each)(void *ctx, const char *name),
                   void *ctx, char ret_token[S3_TOKEN_MAX], struct error *e);

/* Printable ASCII without double quotes, cut to fit; "" if the answer lacks it. */
struct s3_refusal {
    char code[64], message[160], region[64];
};

void s3_xml_refusal(const void *p, size_t n, struct s3_refusal *ret_refusal);
/* Replaces each character of TEXT that is not safe in a log line or on a terminal. */
void s3_xml_make_printable(char *text);

#endif

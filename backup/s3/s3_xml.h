/* s3_xml: reads the XML that S3 returns, with Expat: a page of a listing, an error response, or one element.
 * The input may be any bytes. Parsing stops at the first error, and at a DTD, so no document can define an
 * entity.
 *
 * Threads: any thread. */
#ifndef QUORATE_BACKUP_S3_S3_XML_H
#define QUORATE_BACKUP_S3_S3_XML_H

#include "base/buf.h"

enum { S3_KEY_MAX = 1025, S3_TOKEN_MAX = 4096 }; /* with the NUL */

/* Calls EACH for the objects and folders of a page of ListObjectsV2, with their names without PREFIX. Skips a
 * name that no file could have. RET_TOKEN is the token of the next page, or "" on the last page. Errors: Q_IO
 * the input is not a complete listing of PREFIX; EACH may have been called. */
[[nodiscard]] int s3_xml_listing(const void *p, size_t n, const char *prefix,
                                 void (*each)(void *ctx, const char *name), void *ctx,
                                 char ret_token[S3_TOKEN_MAX], struct error *e);

/* Printable ASCII without double quotes, cut to fit; "" if the answer lacks it. */
struct s3_refusal {
    char code[64], message[160], region[64];
};

/* True if the root element is that of an error response. No file of a backup begins like that. */
bool s3_xml_is_refusal(const void *p, size_t n);
void s3_xml_refusal(const void *p, size_t n, struct s3_refusal *ret_refusal);
/* Copies the text of the first element NAME. Returns false if there is none, or if RET_TEXT has only the
 * beginning of the text. */
bool s3_xml_text(struct cursor in, const char *name, char *ret_text, size_t room);
/* Replaces each character of TEXT that is not safe in a log line or on a terminal. */
void s3_xml_make_printable(char *text);

#endif

/* text_reader: reads a user's text file as UTF-8. The file's encoding is the one that its byte order mark
 * shows, or else the one that --encoding names, or else UTF-8. Nothing is guessed (decision 74).
 *
 * A regular file is checked whole before any of its text is returned. A pipe is checked as it is read: the
 * stream fails at the first byte that is not text, and text_reader_close() returns the reason. */
#ifndef QUORATE_CLI_COMMON_TEXT_READER_H
#define QUORATE_CLI_COMMON_TEXT_READER_H

#include <stdio.h>

#include "base/buf.h"

/* The initializer of the struct args_option that each command with a text file has. */
#define TEXT_READER_OPTION                                                                                   \
    {"encoding", ARGS_TEXT, "NAME",                                                                          \
     .help = "such as windows-1252 (default: UTF-8, or what a byte order mark says)"}

struct text_reader {
    struct cursor head; /* the first bytes of the file, as they are; valid until text_reader_start() */
    bool marked;        /* true if the file begins with a byte order mark */
    /* The text without that mark. The stream is seekable unless the file is a pipe. */
    FILE *from;
    uint64_t bytes; /* the size of a seekable stream, or 0 */
    struct text_decoder *decoder;
};

/* Opens PATH, which must outlive the reader; "-" is standard input. Waits until the head has LEAST bytes, or
 * the whole file. Call text_reader_close() also after an error. Errors: Q_NOT_FOUND, Q_IO; Q_INVALID for a
 * directory. */
[[nodiscard]] int text_reader_open(const char *path, size_t least, struct text_reader *ret_reader,
                                   struct error *e);
/* Sets r->from. ENCODING is a name for iconv, or NULL. NUL bytes count as text only if it is "utf-8". Errors:
 * Q_INVALID for an unknown encoding, or with the first line that is not text; Q_IO. */
[[nodiscard]] int text_reader_start(struct text_reader *r, const char *encoding, struct error *e);
/* Sets r->from to the unchanged bytes, for a file that is not text. Errors: Q_IO. */
[[nodiscard]] int text_reader_start_binary(struct text_reader *r, struct error *e);
/* Closes R, which may be zeroed. Returns RV, the caller's result; if the stream has failed, returns that
 * error in its place. */
int text_reader_close(struct text_reader *r, int rv, struct error *e);

#endif

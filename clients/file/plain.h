/* plain: shows a link (link.h) as the database that it names, to a program that reads it as a plain file. So
 * the program's own backup copies the data.
 *
 * A descriptor that is opened for reading becomes one of a deleted temporary file, which has one consistent
 * state of the database. That serves every way to read: sendfile(), mmap(), or a child's standard input. A
 * stream of fopen() fetches only the pages that are read, because the program sqlite3 reads the header of
 * each database in that way. stat() and fstat() report the link's inode with the database's size, and
 * with permissions only for its owner. sizes.h decides which state follows a stat().
 *
 * intercept.c calls these functions after the C library's own have succeeded. PATH is relative to the
 * descriptor DIR, as for openat(). Errors go to report.h. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_PLAIN_H
#define QUORATE_CLIENTS_FILE_PLAIN_H

#include <stdio.h>
#include <sys/stat.h>

/* Between these calls, which nest, this thread sees links as they are. */
void plain_suspend(void);
void plain_resume(void);

/* If FD, just opened with FLAGS, is a link, makes it read the database. Returns 0, or an errno. */
[[nodiscard]] int plain_open(int fd, int dir, const char *path, int flags);
/* Returns STREAM, just opened, unless it is a link. Otherwise closes it, and returns a stream of the
 * database, or NULL with errno. */
FILE *plain_open_stream(FILE *stream, const char *path, int flags);
/* Returns a descriptor for a stream of plain_open_stream(), which keeps it; or -1 with errno. */
int plain_stream_descriptor(const FILE *stream);
/* Corrects ST if it describes a link, or with an empty PATH a descriptor of plain_open(). Returns true if it
 * did. IS_POOLED is as for sizes_add(). */
bool plain_stat(int dir, const char *path, struct stat *st, bool is_pooled);
/* Records that the program has read FD up to the offset END, without moving its position. */
void plain_note_read(int fd, off_t end);
/* Call this before FD is closed. Returns an errno if FD is from plain_open(), and the program has stopped
 * reading at an outdated size; otherwise 0. */
[[nodiscard]] int plain_check_close(int fd);
/* Returns an errno if PATH is a link, of which a hard link would have no data; otherwise 0. */
[[nodiscard]] int plain_check_hard_link(int dir, const char *path, int flags);
/* Returns an errno if FD is from plain_open(), so that a lock on it would exclude nobody; otherwise 0. */
[[nodiscard]] int plain_check_lock(int fd);

#endif

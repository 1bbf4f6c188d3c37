#include "env/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

bool text_file_is_private(const struct stat *st)
{
    mode_t group = st->st_uid == 0 ? S_IWGRP | S_IXGRP : S_IRWXG;

    return (st->st_mode & (group | S_IRWXO)) == 0;
}

static int text_file_check(int fd, const char *path, const char *what, enum text_file_rule rule,
                           struct error *e)
{
    struct stat st;

    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) {
        return error_set(e, Q_INVALID, "%s%s is not a regular file", what, path);
    }
    if (rule == TEXT_FILE_PRIVATE && !text_file_is_private(&st)) {
        return error_set(
            e, Q_DENIED,
            "%s%s can be read by others (mode %03o): chmod 600 it, or 640 if root owns it (Kubernetes: "
            "defaultMode 0440)",
            what[0] != '\0' ? what : "key file ", path, (unsigned)(st.st_mode & 0777));
    }
    return rule == TEXT_FILE_TRUSTED && (st.st_mode & S_IWOTH) != 0
               ? error_set(e, Q_DENIED, "%s%s can be changed by every user of this machine: chmod 600 it",
                           what, path)
               : 0;
}

int text_file_read(const char *path, const char *what, enum text_file_rule rule, struct buf *ret_text,
                   struct error *e)
{
    /* Use O_NONBLOCK, because opening a FIFO without a writer would block. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t n = 1;

    /* The path comes from an option, so a failed open() is a configuration error, not an I/O error. */
    if (fd < 0) {
        int failure = errno;

        error_set(e, Q_INVALID, "%s%s: %s", what[0] != '\0' ? what : "cannot open ", path, strerror(failure));
        error_because(e, REASON_ERRNO, (uint64_t)failure);
        return Q_INVALID;
    }
    int rv = text_file_check(fd, path, what, rule, e);
    /* Reserves the whole buffer at once: growing it would leave copies of a secret in freed memory. */
    uint8_t *to = rv == 0 ? buf_reserve(ret_text, ret_text->max) : NULL;
    while (to != NULL && n > 0) {
        n = read(fd, to + ret_text->len, ret_text->max - ret_text->len);
        ret_text->len += n > 0 ? (size_t)n : 0;
    }
    if (n < 0) {
        rv = error_errno(e, errno, "%s%s", what[0] != '\0' ? what : "cannot read ", path);
    }
    close(fd);
    if (rv != 0) {
        return rv;
    }
    return buf_check(ret_text, path, e);
}

int text_file_rest(FILE *from, struct buf *to)
{
    char part[4096];
    size_t n;

    while (to->failed == Q_OK && (n = fread(part, 1, sizeof part, from)) > 0) {
        buf_put_bytes(to, part, n);
    }
    explicit_bzero(part, sizeof part); /* Wipe the buffer, because the file may contain a secret. */
    return ferror(from) ? errno : 0;
}

bool text_file_line(const char *path, char *to, size_t max)
{
    FILE *file = fopen(path, "re");
    bool read = file != NULL && fgets(to, (int)max, file) != NULL;

    if (file != NULL) {
        fclose(file);
    }
    to[read ? strcspn(to, "\n") : 0] = 0;
    return read;
}

int text_file_mark(const void *p, size_t n, const char *where, size_t *ret_skip, struct error *e)
{
    if (n >= 2 && (memcmp(p, "\xff\xfe", 2) == 0 || memcmp(p, "\xfe\xff", 2) == 0)) {
        return error_set(e, Q_INVALID, "%s is text in UTF-16: make it UTF-8 (iconv -f UTF-16 -t UTF-8)",
                         where);
    }
    *ret_skip = n >= 3 && memcmp(p, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    return 0;
}

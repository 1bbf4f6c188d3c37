#include "clients/file/login.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/hex.h"

enum {
    BLOCK_BYTES = 128, /* the pad is a multiple of this, so that it hides the length of a password */
    BYTES_MAX = 12 * BLOCK_BYTES,
    FIRST_FD = 100, /* above the numbers that scripts and service managers assign */
    LAST_FD = 1 << 16,
    SEALS = F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL,
};

static const char header_start[] = "Authorization: ";

/* The inherited login. BYTES is 0 if there is none. */
static struct {
    uint8_t encrypted[BYTES_MAX];
    size_t bytes;
    atomic_int fd;
} inherited;

/* Returns an inheritable descriptor of a file with the N bytes at P, or -1 with errno. */
static int open_with(const uint8_t *p, size_t n)
{
    int fd = memfd_create("quorate", MFD_ALLOW_SEALING);

    if (fd < 0) {
        return -1;
    }
    if (write(fd, p, n) != (ssize_t)n || fcntl(fd, F_ADD_SEALS, SEALS) != 0) {
        close(fd);
        return -1;
    }
    int moved = fd < FIRST_FD ? fcntl(fd, F_DUPFD, FIRST_FD) : -1;
    if (moved < 0) {
        return fd;
    }
    close(fd);
    return moved;
}

/* Reads N bytes from FD, if it is sealed as by open_with(). Leaves the program's own files alone. */
static bool read_sealed(int fd, uint8_t *to, size_t n)
{
    int seals = fcntl(fd, F_GET_SEALS);

    return seals >= 0 && (seals & SEALS) == SEALS && pread(fd, to, n, 0) == (ssize_t)n;
}

int login_send(const char *header, struct error *e)
{
    size_t length = strlen(header), n = (length / BLOCK_BYTES + 1) * BLOCK_BYTES;
    uint8_t pad[BYTES_MAX], encrypted[BYTES_MAX];
    char text[2 * BYTES_MAX + 1];

    if (n > BYTES_MAX) {
        return error_set(e, Q_TOO_BIG, "the login has more than %d bytes", BYTES_MAX - 1);
    }
    if (getrandom(pad, n, 0) != (ssize_t)n) {
        return error_errno(e, errno, "cannot encrypt the login");
    }
    for (size_t i = 0; i < n; i++) {
        encrypted[i] = pad[i] ^ (i < length ? (uint8_t)header[i] : 0);
    }
    hex_text(pad, n, text);
    if (open_with(encrypted, n) < 0 || setenv(LOGIN_PAD_VARIABLE, text, 1) != 0) {
        return error_errno(e, errno, "cannot pass the login on");
    }
    return 0;
}

char *login_receive(void)
{
    static char header[BYTES_MAX];
    const char *pad = getenv(LOGIN_PAD_VARIABLE);
    size_t n = pad != NULL ? strlen(pad) / 2 : 0;
    uint8_t encrypted[BYTES_MAX];

    for (int fd = STDERR_FILENO + 1; n >= BLOCK_BYTES && n <= BYTES_MAX && fd <= LAST_FD; fd++) {
        if (!read_sealed(fd, encrypted, n)) {
            continue;
        }
        for (size_t i = 0; i < n; i++) {
            header[i] = (char)(encrypted[i] ^ (hex_digit(pad[2 * i]) * 16 + hex_digit(pad[2 * i + 1])));
        }
        /* Another descriptor may belong to an outer `quorate run`. */
        if (header[n - 1] == '\0' && strncmp(header, header_start, strlen(header_start)) == 0) {
            memcpy(inherited.encrypted, encrypted, n);
            inherited.fd = fd;
            inherited.bytes = n;
            return header;
        }
    }
    return NULL;
}

int login_open_for_exec(void)
{
    uint8_t found[BLOCK_BYTES];
    int fd = inherited.fd;

    if (inherited.bytes == 0 ||
        (read_sealed(fd, found, sizeof found) && memcmp(found, inherited.encrypted, sizeof found) == 0 &&
         fcntl(fd, F_SETFD, 0) == 0)) {
        return -1;
    }
    return open_with(inherited.encrypted, inherited.bytes);
}

int login_keep_open(void)
{
    int fd = login_open_for_exec();

    if (fd >= 0) {
        inherited.fd = fd;
    }
    return inherited.bytes > 0 ? inherited.fd : -1;
}

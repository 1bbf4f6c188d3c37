/* intercept: the functions of the C library that the preloaded library replaces. Each calls the original.
 * Those that open or examine a file show a link as its database (plain.h). Those that start a program pass
 * the login on, even if the process has closed its descriptors (login.h).
 *
 * The loader can call them before any constructor, so this file is compiled without sanitizers, and they only
 * call the original until intercept_start(). */
#undef _FORTIFY_SOURCE /* with which the headers define open() themselves */

#include "clients/file/intercept.h"

#include <alloca.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <ftw.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/object.h"
#include "clients/file/login.h"
#include "clients/file/plain.h"
#include "clients/file/rebind.h"

static_assert(sizeof(struct stat) == sizeof(struct stat64),
              "the functions with 64 in their names are aliases");

/* clang-format off */
#define ORIGINALS(X)                                                                                         \
    X(open) X(openat) X(fopen) X(freopen) X(fileno) X(linkat) X(flock) X(close)                              \
    X(stat) X(lstat) X(fstat) X(fstatat) X(statx) X(syscall) X(dlopen)                                       \
    X(ftw) X(nftw) X(fts_read) X(pread)                                                                      \
    X(execve) X(execv) X(execvp) X(execvpe) X(fexecve) X(execveat) X(system) X(popen)                        \
    X(posix_spawn) X(posix_spawnp) X(posix_spawn_file_actions_addclose)                                      \
    X(posix_spawn_file_actions_addclosefrom_np)
/* clang-format on */

#define DECLARE(name) typeof(name) *original_##name;
#define FIND(name)    originals.original_##name = (typeof(name) *)dlsym(RTLD_NEXT, #name);

static struct {
    ORIGINALS(DECLARE)
} originals;
static bool is_started;

[[gnu::constructor]] static void find_originals(void)
{
    ORIGINALS(FIND)
}

void intercept_start(void)
{
    is_started = true;
}

#define ORIGINAL(name)                                                                                       \
    ((originals.original_##name == NULL ? find_originals() : (void)0), originals.original_##name)
/* Defines the symbol NAME under another name in C, so that it need not match the headers' attributes. */
#define REPLACE(type, name, ...)                                                                             \
    type replaced_##name(__VA_ARGS__) __asm__(#name);                                                        \
    type replaced_##name(__VA_ARGS__)
#define ALIAS(other, name)                                                                                   \
    typeof(replaced_##name) replaced_##other __asm__(#other) __attribute__((alias(#name)))

static int fail_with(int number)
{
    errno = number;
    return -1;
}

/* ---- opening ---- */

static int opened(int fd, int dir, const char *path, int flags)
{
    int before = errno, failure = fd >= 0 && is_started ? plain_open(fd, dir, path, flags) : 0;

    if (failure != 0) {
        close(fd);
        return fail_with(failure);
    }
    errno = before;
    return fd;
}

static bool has_mode(int flags)
{
    return (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
}

REPLACE(int, open, const char *path, int flags, ...)
{
    va_list rest;

    va_start(rest);
    mode_t mode = has_mode(flags) ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return opened(ORIGINAL(open)(path, flags, mode), AT_FDCWD, path, flags);
}
ALIAS(open64, open);

REPLACE(int, openat, int dir, const char *path, int flags, ...)
{
    va_list rest;

    va_start(rest);
    mode_t mode = has_mode(flags) ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return opened(ORIGINAL(openat)(dir, path, flags, mode), dir, path, flags);
}
ALIAS(openat64, openat);

/* Programs that are built with _FORTIFY_SOURCE call these. */
REPLACE(int, __open_2, const char *path, int flags)
{
    return opened(ORIGINAL(open)(path, flags, 0), AT_FDCWD, path, flags);
}
ALIAS(__open64_2, __open_2);

REPLACE(int, __openat_2, int dir, const char *path, int flags)
{
    return opened(ORIGINAL(openat)(dir, path, flags, 0), dir, path, flags);
}
ALIAS(__openat64_2, __openat_2);

/* Returns the flags of open() that matter to plain.h. */
static int flags_of(const char *mode)
{
    return (strchr(mode, '+') != NULL ? O_RDWR : O_RDONLY) | (mode[0] != 'r' ? O_CREAT : 0) |
           (strchr(mode, 'e') != NULL ? O_CLOEXEC : 0);
}

REPLACE(FILE *, fopen, const char *path, const char *mode)
{
    FILE *stream = ORIGINAL(fopen)(path, mode);

    return stream != NULL && is_started ? plain_open_stream(stream, path, flags_of(mode)) : stream;
}
ALIAS(fopen64, fopen);

REPLACE(FILE *, freopen, const char *path, const char *mode, FILE *stream)
{
    stream = ORIGINAL(freopen)(path, mode, stream);
    int failure = stream != NULL && path != NULL && is_started
                      ? plain_open(ORIGINAL(fileno)(stream), AT_FDCWD, path, flags_of(mode))
                      : 0;

    if (failure != 0) {
        stream = ORIGINAL(freopen)("", mode, stream); /* fails, and leaves the stream as after any failure */
        errno = failure;
    }
    return stream;
}
ALIAS(freopen64, freopen);

REPLACE(int, fileno, FILE *stream)
{
    int fd = ORIGINAL(fileno)(stream);

    return fd < 0 && is_started ? plain_stream_descriptor(stream) : fd;
}
ALIAS(fileno_unlocked, fileno);

REPLACE(int, linkat, int dir, const char *path, int new_dir, const char *new_path, int flags)
{
    int failure = is_started ? plain_check_hard_link(dir, path, flags) : 0;

    return failure != 0 ? fail_with(failure) : ORIGINAL(linkat)(dir, path, new_dir, new_path, flags);
}

REPLACE(int, link, const char *path, const char *new_path)
{
    return replaced_linkat(AT_FDCWD, path, AT_FDCWD, new_path, 0);
}

REPLACE(int, flock, int fd, int operation)
{
    int failure = is_started ? plain_check_lock(fd) : 0;

    return failure != 0 ? fail_with(failure) : ORIGINAL(flock)(fd, operation);
}

REPLACE(ssize_t, pread, int fd, void *to, size_t n, off_t at)
{
    ssize_t got = ORIGINAL(pread)(fd, to, n, at);

    if (got > 0 && is_started) {
        plain_note_read(fd, at + got);
    }
    return got;
}
ALIAS(pread64, pread);

REPLACE(int, close, int fd)
{
    int failure = is_started ? plain_check_close(fd) : 0, rv = ORIGINAL(close)(fd);

    return failure != 0 ? fail_with(failure) : rv;
}

/* ---- examining ---- */

static int examined(int rv, int dir, const char *path, struct stat *st)
{
    int before = errno;

    if (rv == 0 && is_started) {
        plain_stat(dir, path, st, false);
    }
    errno = before;
    return rv;
}

REPLACE(int, stat, const char *path, struct stat *st)
{
    return examined(ORIGINAL(stat)(path, st), AT_FDCWD, path, st);
}
ALIAS(stat64, stat);

REPLACE(int, lstat, const char *path, struct stat *st)
{
    return examined(ORIGINAL(lstat)(path, st), AT_FDCWD, path, st);
}
ALIAS(lstat64, lstat);

REPLACE(int, fstat, int fd, struct stat *st)
{
    return examined(ORIGINAL(fstat)(fd, st), fd, "", st);
}
ALIAS(fstat64, fstat);

REPLACE(int, fstatat, int dir, const char *path, struct stat *st, int flags)
{
    return examined(ORIGINAL(fstatat)(dir, path, st, flags), dir, path, st);
}
ALIAS(fstatat64, fstatat);

/* Programs that are built with a glibc before 2.33 call these. */
REPLACE(int, __xstat, UNUSED int version, const char *path, struct stat *st)
{
    return replaced_stat(path, st);
}
ALIAS(__xstat64, __xstat);

REPLACE(int, __lxstat, UNUSED int version, const char *path, struct stat *st)
{
    return replaced_lstat(path, st);
}
ALIAS(__lxstat64, __lxstat);

REPLACE(int, __fxstat, UNUSED int version, int fd, struct stat *st)
{
    return replaced_fstat(fd, st);
}
ALIAS(__fxstat64, __fxstat);

REPLACE(int, __fxstatat, UNUSED int version, int dir, const char *path, struct stat *st, int flags)
{
    return replaced_fstatat(dir, path, st, flags);
}
ALIAS(__fxstatat64, __fxstatat);

static void correct_statx(int dir, const char *path, struct statx *x, bool is_pooled)
{
    struct stat st = {.st_dev = makedev(x->stx_dev_major, x->stx_dev_minor),
                      .st_ino = x->stx_ino,
                      .st_mode = x->stx_mode,
                      .st_nlink = x->stx_nlink,
                      .st_uid = x->stx_uid,
                      .st_gid = x->stx_gid,
                      .st_size = (off_t)x->stx_size,
                      .st_mtim = {x->stx_mtime.tv_sec, x->stx_mtime.tv_nsec}};
    int before = errno;

    if (is_started && plain_stat(dir, path, &st, is_pooled)) {
        x->stx_dev_major = major(st.st_dev);
        x->stx_dev_minor = minor(st.st_dev);
        x->stx_ino = st.st_ino;
        x->stx_mode = (uint16_t)st.st_mode;
        x->stx_nlink = (uint32_t)st.st_nlink;
        x->stx_uid = st.st_uid;
        x->stx_gid = st.st_gid;
        x->stx_size = (uint64_t)st.st_size;
        x->stx_blocks = (uint64_t)st.st_blocks;
        x->stx_mtime = x->stx_ctime =
            (struct statx_timestamp){.tv_sec = st.st_mtim.tv_sec, .tv_nsec = (uint32_t)st.st_mtim.tv_nsec};
    }
    errno = before;
}

REPLACE(int, statx, int dir, const char *path, int flags, unsigned mask, struct statx *x)
{
    int rv = ORIGINAL(statx)(dir, path, flags, mask, x);

    if (rv == 0) {
        correct_statx(dir, path, x, false);
    }
    return rv;
}

/* Node.js calls statx() and close() in this way, from a pool of threads. Like the original, this reads six
 * arguments, however many there are. */
REPLACE(long, syscall, long number, ...)
{
    void *word[6];
    va_list rest;

    va_start(rest);
    for (unsigned i = 0; i < 6; i++) {
        word[i] = va_arg(rest, void *);
    }
    va_end(rest);
    int failure = number == SYS_close && is_started ? plain_check_close((int)(intptr_t)word[0]) : 0;
    long rv = ORIGINAL(syscall)(number, word[0], word[1], word[2], word[3], word[4], word[5]);
    if (number == SYS_statx && rv == 0) {
        correct_statx((int)(intptr_t)word[0], word[1], word[4], true);
    }
    return failure != 0 ? fail_with(failure) : rv;
}

/* ---- walking directories: the C library's own calls of stat() are not replaced ---- */

struct walk {
    int (*visit)(const char *, const struct stat *, int);
    int (*visit_at)(const char *, const struct stat *, int, struct FTW *);
    int flags;
};

static thread_local const struct walk *walk;

static int visit(const char *path, const struct stat *st, int type)
{
    struct stat shown = *st;

    examined(type == FTW_F ? 0 : -1, AT_FDCWD, path, &shown);
    return walk->visit(path, &shown, type);
}

static int visit_at(const char *path, const struct stat *st, int type, struct FTW *at)
{
    struct stat shown = *st;

    examined(type == FTW_F ? 0 : -1, AT_FDCWD, path + ((walk->flags & FTW_CHDIR) != 0 ? at->base : 0),
             &shown);
    return walk->visit_at(path, &shown, type, at);
}

static int walk_tree(const struct walk *w, const char *path, int descriptors)
{
    const struct walk *outer = walk;

    walk = w;
    int rv = w->visit != NULL ? ORIGINAL(ftw)(path, visit, descriptors)
                              : ORIGINAL(nftw)(path, visit_at, descriptors, w->flags);
    walk = outer;
    return rv;
}

REPLACE(int, ftw, const char *path, typeof(visit) *theirs, int descriptors)
{
    return walk_tree(&(struct walk){.visit = theirs}, path, descriptors);
}
ALIAS(ftw64, ftw);

REPLACE(int, nftw, const char *path, typeof(visit_at) *theirs, int descriptors, int flags)
{
    return walk_tree(&(struct walk){.visit_at = theirs, .flags = flags}, path, descriptors);
}
ALIAS(nftw64, nftw);

REPLACE(FTSENT *, fts_read, FTS *tree)
{
    FTSENT *entry = ORIGINAL(fts_read)(tree);

    if (entry != NULL && entry->fts_info == FTS_F && (tree->fts_options & FTS_NOSTAT) == 0) {
        examined(0, AT_FDCWD, entry->fts_accpath, entry->fts_statp);
    }
    return entry;
}
ALIAS(fts64_read, fts_read);

/* ---- loading plug-ins ---- */

static void *load_and_rebind(const char *path, int flags)
{
    void *handle = ORIGINAL(dlopen)(path, flags | RTLD_NOLOAD);

    if (handle == NULL && (handle = ORIGINAL(dlopen)(path, flags)) != NULL) {
        rebind_plug_in(handle);
    }
    return handle;
}

/* The original resolves any but an absolute path for the object that has called it, which it finds by the
 * return address. So that call must be a tail call. */
REPLACE(void *, dlopen, const char *path, int flags)
{
    if (is_started && (flags & RTLD_DEEPBIND) != 0 && path != NULL && path[0] == '/') {
        return load_and_rebind(path, flags);
    }
    typeof(dlopen) *original = ORIGINAL(dlopen);
    __attribute__((musttail)) return original(path, flags);
}

/* ---- starting programs ---- */

static int open_login(void)
{
    return is_started ? login_open_for_exec() : -1;
}

static int keep_login(void)
{
    return is_started ? login_keep_open() : -1;
}

/* Closes FD, from open_login(), after an exec has failed. */
static int exec_failed(int fd)
{
    int number = errno;

    if (fd >= 0) {
        close(fd);
    }
    return fail_with(number);
}

REPLACE(int, execve, const char *path, char *const *words, char *const *variables)
{
    int fd = open_login();

    ORIGINAL(execve)(path, words, variables);
    return exec_failed(fd);
}

REPLACE(int, execv, const char *path, char *const *words)
{
    int fd = open_login();

    ORIGINAL(execv)(path, words);
    return exec_failed(fd);
}

REPLACE(int, execvp, const char *name, char *const *words)
{
    int fd = open_login();

    ORIGINAL(execvp)(name, words);
    return exec_failed(fd);
}

REPLACE(int, execvpe, const char *name, char *const *words, char *const *variables)
{
    int fd = open_login();

    ORIGINAL(execvpe)(name, words, variables);
    return exec_failed(fd);
}

REPLACE(int, fexecve, int program, char *const *words, char *const *variables)
{
    int fd = open_login();

    ORIGINAL(fexecve)(program, words, variables);
    return exec_failed(fd);
}

REPLACE(int, execveat, int dir, const char *path, char *const *words, char *const *variables, int flags)
{
    int fd = open_login();

    ORIGINAL(execveat)(dir, path, words, variables, flags);
    return exec_failed(fd);
}

/* Calls EXEC with the words FIRST and REST. If HAS_VARIABLES is true, the environment follows their NULL. */
static int exec_list(typeof(execve) *exec, const char *path, char *first, va_list rest, bool has_variables)
{
    size_t count = 0;
    va_list counted;

    va_copy(counted, rest);
    for (const char *word = first; word != NULL; word = va_arg(counted, char *)) {
        count++;
    }
    va_end(counted);
    char **words = (char **)alloca((count + 1) * sizeof *words); /* a child of vfork() must not allocate */
    words[0] = first;
    for (size_t i = 1; i <= count; i++) {
        words[i] = va_arg(rest, char *);
    }
    return exec(path, words, has_variables ? va_arg(rest, char **) : environ);
}

#define REPLACE_LIST(name, exec, has_variables)                                                              \
    REPLACE(int, name, const char *path, char *first, ...)                                                   \
    {                                                                                                        \
        va_list rest;                                                                                        \
                                                                                                             \
        va_start(rest);                                                                                      \
        int rv = exec_list(exec, path, first, rest, has_variables);                                          \
        va_end(rest);                                                                                        \
        return rv;                                                                                           \
    }

REPLACE_LIST(execl, replaced_execve, false)
REPLACE_LIST(execle, replaced_execve, true)
REPLACE_LIST(execlp, replaced_execvpe, false)

REPLACE(int, system, const char *command)
{
    keep_login();
    return ORIGINAL(system)(command);
}

REPLACE(FILE *, popen, const char *command, const char *mode)
{
    keep_login();
    return ORIGINAL(popen)(command, mode);
}

REPLACE(int, posix_spawn, pid_t *ret_pid, const char *path, const posix_spawn_file_actions_t *actions,
        const posix_spawnattr_t *how, char *const *words, char *const *variables)
{
    keep_login();
    return ORIGINAL(posix_spawn)(ret_pid, path, actions, how, words, variables);
}

REPLACE(int, posix_spawnp, pid_t *ret_pid, const char *name, const posix_spawn_file_actions_t *actions,
        const posix_spawnattr_t *how, char *const *words, char *const *variables)
{
    keep_login();
    return ORIGINAL(posix_spawnp)(ret_pid, name, actions, how, words, variables);
}

REPLACE(int, posix_spawn_file_actions_addclose, posix_spawn_file_actions_t *actions, int fd)
{
    return fd >= 0 && fd == keep_login() ? 0 : ORIGINAL(posix_spawn_file_actions_addclose)(actions, fd);
}

REPLACE(int, posix_spawn_file_actions_addclosefrom_np, posix_spawn_file_actions_t *actions, int first)
{
    int kept = keep_login(), rv = 0;

    for (; rv == 0 && first >= 0 && first <= kept; first++) {
        rv = first < kept ? ORIGINAL(posix_spawn_file_actions_addclose)(actions, first) : 0;
    }
    return rv != 0 ? rv : ORIGINAL(posix_spawn_file_actions_addclosefrom_np)(actions, first);
}

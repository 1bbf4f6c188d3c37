#include "node/watch/stamp.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "base/shorten.h"
#include "env/descriptors.h"

enum {
    STAMP_VERSION = 1,
    CREATION_AT = 4,
    GENERATION_AT = 12,
    META_AT = 16,
    STAMP_SUM_AT = 20,
    STAMP_BYTES = 24
};

enum { META_BYTES_MAX = 32 * 1024 }; /* with the headers of encryption */

enum stamp_kind { STAMP_RUNNING, STAMP_STOPPED, STAMP_SUSPECT };

constexpr uint64_t SECOND_NS = 1'000'000'000;
/* Some file systems round a time down when they store it, so it is earlier after a remount. */
constexpr uint64_t ROUNDING_NS = 2 * SECOND_NS;
constexpr uint64_t IMPOSSIBLE_CREATION_NS = 1;

static const char stamp_name[] = "stamp", fresh_stamp_name[] = "stamp.new";

struct file_identity {
    uint64_t time_ns;
    uint32_t generation;
};

struct stamp {
    struct file_identity recorded, found;
    uint32_t stopped_meta_sum;
};

static uint64_t timestamp_ns(struct statx_timestamp t)
{
    return t.tv_sec > 0 ? (uint64_t)t.tv_sec * SECOND_NS + t.tv_nsec : 0;
}

static struct file_identity identity_of(int fd)
{
    struct file_identity identity = {};
    struct statx st;
    long generation = 0;

    if (statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &st) == 0 && (st.stx_mask & STATX_BTIME) != 0) {
        identity.time_ns = timestamp_ns(st.stx_btime);
    }
    if (ioctl(fd, FS_IOC_GETVERSION, &generation) == 0) {
        identity.generation = (uint32_t)generation;
    }
    return identity;
}

static bool is_another_file(struct file_identity recorded, struct file_identity found)
{
    bool has_times = recorded.time_ns != 0 && found.time_ns != 0;
    bool has_generations = recorded.generation != 0 && found.generation != 0;

    return (has_times &&
            (found.time_ns > recorded.time_ns || recorded.time_ns - found.time_ns > ROUNDING_NS)) ||
           (has_generations && found.generation != recorded.generation);
}

static int open_directory(const char *dir)
{
    return descriptor_above(open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

/* Returns false if the directory AT has no valid stamp. */
static bool read_stamp(int at, struct stamp *ret_stamp)
{
    uint8_t bytes[STAMP_BYTES];
    int fd = descriptor_above(openat(at, stamp_name, O_RDONLY | O_NONBLOCK | O_CLOEXEC));

    if (fd < 0) {
        return false;
    }
    bool is_valid = read(fd, bytes, sizeof bytes) == STAMP_BYTES && get_le32(bytes) == STAMP_VERSION &&
                    get_le32(bytes + STAMP_SUM_AT) == crc32c(0, bytes, STAMP_SUM_AT);
    if (is_valid) {
        *ret_stamp = (struct stamp){
            .recorded = {get_le64(bytes + CREATION_AT), get_le32(bytes + GENERATION_AT)},
            .found = identity_of(fd),
            .stopped_meta_sum = get_le32(bytes + META_AT),
        };
    }
    close(fd);
    return is_valid;
}

static bool is_meta_born_after_its_write(int at)
{
    struct statx st;

    return statx(at, "meta", 0, STATX_BTIME | STATX_MTIME, &st) == 0 && (st.stx_mask & STATX_BTIME) != 0 &&
           timestamp_ns(st.stx_btime) > timestamp_ns(st.stx_mtime);
}

bool stamp_shows_copy(const char *dir)
{
    struct stamp stamp;
    int at = open_directory(dir);

    if (at < 0) {
        return false;
    }
    bool is_copy = faccessat(at, "meta", F_OK, 0) == 0 &&
                   (read_stamp(at, &stamp) ? is_another_file(stamp.recorded, stamp.found)
                                           : is_meta_born_after_its_write(at));
    close(at);
    return is_copy;
}

static bool has_wal(int at)
{
    struct stat st;

    return fstatat(at, "db.sqlite-wal", &st, 0) == 0 && st.st_size > 0;
}

/* Each start changes `meta`, also that of a release which writes no stamp. Its slots end with their CRC, so
 * another CRC would never change. Returns 0 if the file cannot be read. */
static uint32_t sum_of_meta(int at)
{
    uint8_t bytes[META_BYTES_MAX], hash[crypto_hash_sha256_BYTES];
    int fd = descriptor_above(openat(at, "meta", O_RDONLY | O_NONBLOCK | O_CLOEXEC));

    if (fd < 0) {
        return 0;
    }
    ssize_t n = read(fd, bytes, sizeof bytes);
    close(fd);
    return n > 0 && crypto_hash_sha256(hash, bytes, (size_t)n) == 0 ? get_le32(hash) : 0;
}

int stamp_check_copy(const char *dir, struct error *e)
{
    struct stamp stamp;
    int at = open_directory(dir);

    if (at < 0) {
        return 0;
    }
    bool is_mixed = has_wal(at) && read_stamp(at, &stamp) && stamp.stopped_meta_sum != 0 &&
                    stamp.stopped_meta_sum == sum_of_meta(at);
    close(at);
    return is_mixed ? error_set(e, Q_CORRUPT,
                                "%s/db.sqlite-wal is not part of this copy, and would damage the database: "
                                "copy the directory again, into an empty one or with rsync --delete",
                                shorten_whole_or(dir, "DIR"))
                    : 0;
}

static bool write_fresh_stamp(int at, enum stamp_kind kind)
{
    uint8_t bytes[STAMP_BYTES];

    unlinkat(at, fresh_stamp_name, 0);
    int fd = descriptor_above(openat(at, fresh_stamp_name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (fd < 0) {
        return false;
    }
    (void)fchmod(fd, 0600); /* whatever the process's umask is */
    struct file_identity identity =
        kind == STAMP_SUSPECT ? (struct file_identity){IMPOSSIBLE_CREATION_NS, 0} : identity_of(fd);
    put_le32(bytes, STAMP_VERSION);
    put_le64(bytes + CREATION_AT, identity.time_ns);
    put_le32(bytes + GENERATION_AT, identity.generation);
    put_le32(bytes + META_AT, kind == STAMP_STOPPED && !has_wal(at) ? sum_of_meta(at) : 0);
    put_le32(bytes + STAMP_SUM_AT, crc32c(0, bytes, STAMP_SUM_AT));
    bool is_written = write(fd, bytes, sizeof bytes) == STAMP_BYTES && fsync(fd) == 0;
    close(fd);
    return is_written;
}

static void replace_stamp(const char *dir, enum stamp_kind kind)
{
    int at = open_directory(dir);

    if (at < 0) {
        return;
    }
    if (!write_fresh_stamp(at, kind) || renameat(at, fresh_stamp_name, at, stamp_name) != 0) {
        unlinkat(at, fresh_stamp_name, 0);
        unlinkat(at, stamp_name, 0);
    }
    fsync(at);
    close(at);
}

void stamp_renew(const char *dir)
{
    replace_stamp(dir, STAMP_RUNNING);
}

void stamp_renew_stopped(const char *dir)
{
    replace_stamp(dir, STAMP_STOPPED);
}

void stamp_keep_suspect(const char *dir)
{
    if (!stamp_shows_copy(dir)) {
        replace_stamp(dir, STAMP_SUSPECT);
    }
}

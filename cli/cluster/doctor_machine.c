#include "cli/cluster/doctor_machine.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/env.h"
#include "base/shorten.h"
#include "cli/cluster/config_check.h"
#include "cli/common/clock.h"
#include "clients/c/answer.h"
#include "clients/c/memory.h"
#include "env/address.h"
#include "env/crypt/master_key.h"
#include "env/ini.h"
#include "env/temporary_file.h"
#include "env/text_file.h"

enum {
    SYNC_MS = 20, /* A disk that takes longer than this to sync one block is reported as slow. */
    SYNCS = 11,
    US_PER_MS = 1000,
};
constexpr uint64_t FREE_BYTES = 2000000000;

#define add(r, check, ...) doctor_report_add((r), (check), 0, __VA_ARGS__)

static int on_pair(void *ctx, const struct ini_pair *pair, struct error *e)
{
    static const char *const paths[] = {"dir",        "secret-file",     "secret-file-2",
                                        "auth",       "http-cert",       "key-file",
                                        "key-file-2", "backup-key-file", "backup-dir"};
    size_t max = strcmp(pair->name, "http") == 0 ? ENDPOINT_MAX : SIZE_MAX;

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        max = strcmp(pair->name, paths[i]) == 0 ? PATH_MAX : max;
    }
    if (strlen(pair->value) >= max) {
        return error_set(e, Q_TOO_BIG, "the value of %s is too long", pair->name);
    }
    done_or_end(json_object_set_new_nocheck(ctx, pair->name, json_string_nocheck(pair->value)) == 0);
    return 0;
}

int doctor_machine_read(const char *path, json_t *machine, struct error *e)
{
    return ini_read(path, on_pair, machine, e);
}

void doctor_machine_url(const json_t *machine, char ret_url[ENDPOINT_MAX])
{
    const char *scheme = answer_text(machine, "http-cert")[0] != '\0' ? "https" : "http";
    const char *http = answer_text(machine, "http");
    struct address address;

    snprintf(ret_url, ENDPOINT_MAX, "%s", unix_socket_path(http) != NULL ? http : "");
    if (http[0] == '\0' || unix_socket_path(http) != NULL || address_parse(http, &address, NULL) != 0) {
        return;
    }
    if (address_is_wildcard(&address)) {
        snprintf(ret_url, ENDPOINT_MAX, "%s://127.0.0.1:%u", scheme, address.port);
    } else {
        snprintf(ret_url, ENDPOINT_MAX, "%s://%.*s", scheme, 250, http);
    }
}

static void look_at_port(const json_t *machine, struct doctor_report *r)
{
    const char *http = answer_text(machine, "http");
    struct address address;

    if (http[0] == '\0' || address_parse(http, &address, NULL) != 0 || address_is_loopback(&address)) {
        return;
    }
    if (answer_text(machine, "auth")[0] == '\0') {
        add(r, DOCTOR_OPEN_PORT, NULL, "http = %s accepts requests of other machines, without accounts",
            http);
    } else if (answer_text(machine, "http-cert")[0] == '\0') {
        add(r, DOCTOR_OPEN_PORT, "set http-cert and http-key",
            "http = %s accepts passwords of other machines, without encryption", http);
    }
}

/* Checks the mode of the secret FILE as quorated does at its start. An OPTIONAL file may be missing. */
static void look_at_secret(const char *file, bool optional, struct doctor_report *r)
{
    char fix[DOCTOR_FIX_MAX];
    struct stat st;

    if (file[0] == '\0') {
        return;
    }
    if (stat(file, &st) != 0) {
        if (optional && errno == ENOENT) {
            return;
        }
        add(r, DOCTOR_SECRET_FILE, "see docs/run/install.md", "%s: %s", file, strerror(errno));
    } else if (!text_file_is_private(&st)) {
        shorten_printf(fix, sizeof fix, "chmod 400 %s", file);
        add(r, DOCTOR_SECRET_FILE, fix, "%s can be read by others (mode %03o)", file,
            (unsigned)(st.st_mode & 0777));
    }
}

/* Checks the key file that OPTION names in the configuration MACHINE. DIR_OPTION names the directory that the
 * key encrypts. If OPTIONAL is true, a missing file is not reported. */
static void look_at_key(const json_t *machine, const char *option, const char *dir_option, bool optional,
                        struct doctor_report *r)
{
    const char *file = answer_text(machine, option), *dir = answer_text(machine, dir_option);
    struct master_key *key = NULL;
    char fix[DOCTOR_FIX_MAX];
    struct stat st, of_dir;
    struct error e;

    if (file[0] == '\0' || (optional && access(file, F_OK) != 0)) {
        return;
    }
    bool is_there = stat(file, &st) == 0;
    if (is_there && !text_file_is_private(&st)) {
        shorten_printf(fix, sizeof fix, "chmod 400 %s", file);
        add(r, DOCTOR_KEY_FILE, fix, "%s can be read by others (mode %03o)", file,
            (unsigned)(st.st_mode & 0777));
    } else if (master_key_read(&(struct master_key_source){.file = file}, &key, &e) != 0 &&
               !(e.reason == REASON_ERRNO && e.number == EACCES)) {
        /* EACCES is not reported, because the user that runs the node may be able to read the key. */
        add(r, DOCTOR_KEY_FILE, NULL, "%s: %s", option, e.text);
    }
    master_key_free(key);
    if (is_there && stat(dir, &of_dir) == 0 && of_dir.st_dev == st.st_dev) {
        add(r, DOCTOR_KEY_DISK, NULL, "%s = %s is on the same file system as %s = %s", option, file,
            dir_option, dir);
    }
}

static int by_time(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* Returns the median time to write and sync a block in DIR, or 0 if it cannot be measured. */
static uint64_t sync_us(const char *dir)
{
    static const uint8_t block[ENV_BLOCK];
    uint64_t took[SYNCS];
    FILE *file = temporary_file_in(dir);
    bool ok = file != NULL;

    for (unsigned i = 0; ok && i < SYNCS; i++) {
        uint64_t from = clock_us();

        ok = fwrite(block, sizeof block, 1, file) == 1 && fflush(file) == 0 && fdatasync(fileno(file)) == 0;
        took[i] = clock_us() - from;
    }
    if (file != NULL) {
        fclose(file);
    }
    if (!ok) {
        return 0;
    }
    qsort(took, SYNCS, sizeof took[0], by_time);
    return took[SYNCS / 2];
}

static void look_at_own_disk(const char *dir, struct doctor_report *r)
{
    struct statvfs fs;
    uint64_t us;

    if (dir[0] == '\0' || statvfs(dir, &fs) != 0) {
        add(r, DOCTOR_DISK_SPACE, "correct dir in the configuration", "dir = %s: %s", dir,
            dir[0] == '\0' ? "it is not set" : strerror(errno));
        return;
    }
    if (fs.f_bavail * fs.f_frsize < FREE_BYTES) {
        add(r, DOCTOR_DISK_SPACE, NULL, "the disk of %s has %" PRIu64 " MB free", dir,
            (uint64_t)(fs.f_bavail * fs.f_frsize / 1000000));
    }
    us = sync_us(dir);
    if (us > SYNC_MS * (uint64_t)US_PER_MS) {
        add(r, DOCTOR_DISK_SYNC, NULL, "the disk of %s takes %" PRIu64 " ms to sync a block", dir,
            us / US_PER_MS);
    }
}

/* Reports a node that has peers, but is still configured to bootstrap alone. With an empty disk, it would
 * start a second cluster. */
static void look_at_bootstrap(const json_t *machine, unsigned members, struct doctor_report *r)
{
    const char *first = answer_text(machine, "members");

    if (members > 1 && first[0] != '\0' && strchr(first, '=') == strrchr(first, '=') &&
        answer_text(machine, "join")[0] == '\0') {
        add(r, DOCTOR_CONFIG, "add the option join with the peer addresses of the other members",
            "members = %s names only this node: with a new disk, it can begin a second cluster", first);
    }
}

void doctor_machine_look(const json_t *machine, unsigned members, struct doctor_report *r)
{
    look_at_bootstrap(machine, members, r);
    look_at_port(machine, r);
    look_at_secret(answer_text(machine, "secret-file"), false, r);
    look_at_secret(answer_text(machine, "secret-file-2"), true, r);
    look_at_key(machine, "key-file", "dir", false, r);
    look_at_key(machine, "key-file-2", "dir", true, r);
    look_at_key(machine, "backup-key-file", "backup-dir", false, r);
    look_at_own_disk(answer_text(machine, "dir"), r);
}

void doctor_machine_check_file(const char *path, struct doctor_report *r)
{
    struct error reasons[CONFIG_CHECK_MAX];
    unsigned count = config_check(path, reasons);

    for (unsigned i = 0; i < count; i++) {
        add(r, DOCTOR_CONFIG, NULL, "%s", reasons[i].text);
    }
    unsigned databases;
    uint64_t limits = config_memory_limits(path, &databases);
    uint64_t memory = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    if (databases > 1 && limits > memory) {
        add(r, DOCTOR_MEMORY, NULL,
            "the limits of %u databases add up to %" PRIu64 " MiB, and this machine has %" PRIu64 " MiB",
            databases, limits >> 20, memory >> 20);
    }
}

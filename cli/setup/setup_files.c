#include "cli/setup/setup_files.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/quote.h"
#include "cli/common/files.h"
#include "clients/c/databases.h"
#include "env/clock.h"
#include "env/text_file.h"

static void put_path(const struct setup_files *f, const char *name, char ret_path[PATH_MAX])
{
    snprintf(ret_path, PATH_MAX, "%s/%s", f->dir, name);
}

/* Creates the directory F->dir and, if the file PATH is in a subdirectory of it, that subdirectory. */
static int make_folders(const struct setup_files *f, char *path, struct error *e)
{
    char *last = strrchr(path, '/');
    int rv = 0;

    TRY(files_make_folder(f->dir, e));
    if (last > path + strlen(f->dir)) {
        *last = '\0';
        rv = files_make_folder(path, e);
        *last = '/';
    }
    return rv;
}

static bool is_same(const struct setup_files *f, const char *name, const struct buf *text)
{
    struct error ignored;
    struct buf old;
    bool same = setup_files_get(f, name, &old, &ignored) == 0 && old.len == text->len &&
                memcmp(old.data, text->data, text->len) == 0;

    buf_wipe(&old);
    return same;
}

static int put_text(struct setup_files *f, const char *name, mode_t mode, bool replaces,
                    const struct buf *text, struct error *e)
{
    char path[PATH_MAX];

    TRY(buf_check(text, name, e));
    if (setup_files_has(f, name) && (!replaces || is_same(f, name, text))) {
        f->kept++;
        return 0;
    }
    put_path(f, name, path);
    TRY(make_folders(f, path, e));
    TRY(files_put(path, FILES_OWN, mode, text->data, text->len, e));
    f->written++;
    return 0;
}

int setup_files_put(struct setup_files *f, const char *name, mode_t mode, bool replaces, struct buf *text,
                    struct error *e)
{
    int rv = put_text(f, name, mode, replaces, text, e);

    buf_wipe(text);
    return rv;
}

int setup_files_get(const struct setup_files *f, const char *name, struct buf *ret_text, struct error *e)
{
    char path[PATH_MAX];

    put_path(f, name, path);
    buf_init(ret_text, SETUP_TEXT_MAX);
    FILE *file = fopen(path, "re");
    if (file == NULL && errno == ENOENT) {
        return error_set(e, Q_NOT_FOUND, "%s does not exist", path);
    }
    int failed = file != NULL ? text_file_rest(file, ret_text) : errno;
    if (file != NULL) {
        fclose(file);
    }
    buf_put_u8(ret_text, 0);
    int rv = failed != 0 ? error_errno(e, failed, "cannot read %s", path) : buf_check(ret_text, path, e);
    if (rv != 0) {
        buf_wipe(ret_text);
        return rv;
    }
    ret_text->len--;
    return 0;
}

int setup_files_get_line(const struct setup_files *f, const char *name, struct buf *ret_line, struct error *e)
{
    TRY(setup_files_get(f, name, ret_line, e));
    ret_line->data[strcspn((char *)ret_line->data, "\r\n")] = '\0';
    return 0;
}

int setup_files_copy(struct setup_files *f, const char *name, mode_t mode, const struct setup_files *from,
                     const char *from_name, struct error *e)
{
    struct buf text;

    TRY(setup_files_get(from, from_name, &text, e));
    return setup_files_put(f, name, mode, true, &text, e);
}

bool setup_files_has(const struct setup_files *f, const char *name)
{
    char path[PATH_MAX];
    struct stat st;

    put_path(f, name, path);
    return lstat(path, &st) == 0;
}

int setup_files_delete(const struct setup_files *f, const char *name, struct error *e)
{
    char path[PATH_MAX];

    put_path(f, name, path);
    return files_delete(path, e);
}

/* ---- the content of the files ---- */

enum { RANDOM_MAX = 32, CA_DAYS = 3650, DAY_S = 86400 };

int setup_put_random(struct setup_files *f, const char *name, size_t n, struct error *e)
{
    uint8_t bytes[RANDOM_MAX];
    struct buf text;

    assert(n <= sizeof bytes);
    randombytes_buf(bytes, n);
    buf_init(&text, 2 * sizeof bytes);
    base64_put(&text, bytes, n);
    buf_put_u8(&text, '\n');
    return setup_files_put(f, name, SETUP_OWNER, false, &text, e);
}

int setup_put_line(struct setup_files *f, const char *name, const char *line, struct error *e)
{
    struct buf text;

    buf_init(&text, SETUP_TEXT_MAX);
    buf_printf(&text, "%s\n", line);
    return setup_files_put(f, name, SETUP_OWNER, true, &text, e);
}

int setup_put_names(struct setup_files *f, const char *cluster, const char *source, struct error *e)
{
    TRY(cluster[0] != '\0' ? setup_put_line(f, DATABASE_CLUSTER, cluster, e) : 0);
    return source != NULL ? setup_put_line(f, DATABASE_SOURCE, source, e) : 0;
}

static struct setup_files top_of(const struct setup_files *f)
{
    return (struct setup_files){.dir = f->top != NULL ? f->top : f->dir};
}

static int put_pair(struct setup_files *f, const char *name, const char *key_name, mode_t key_mode,
                    bool replaces, struct tls_subject *subject, unsigned days, struct error *e)
{
    struct buf certificate, key;
    int64_t now = (int64_t)(clock_wall_ms() / 1000);
    int rv;

    /* Backdate the certificate by a day, for machines whose clocks are behind. */
    subject->begins = now - DAY_S;
    subject->expires = now + (int64_t)days * DAY_S;
    buf_init(&certificate, SETUP_TEXT_MAX);
    buf_init(&key, SETUP_TEXT_MAX);
    rv = tls_make_certificate(subject, &certificate, &key, e);
    /* Write the key before the certificate. In the other order, a crash could leave a certificate without a
     * key, and the next run would keep that certificate. */
    if (rv == 0) {
        rv = setup_files_put(f, key_name, key_mode, true, &key, e);
    }
    if (rv == 0) {
        rv = setup_files_put(f, name, SETUP_GROUP, replaces, &certificate, e);
    }
    buf_wipe(&key);
    buf_close(&certificate);
    return rv;
}

int setup_put_ca(struct setup_files *f, struct error *e)
{
    struct tls_subject subject = {.common_name = "Quorate CA", .is_ca = true};
    const struct setup_files top = top_of(f);

    if (strcmp(top.dir, f->dir) != 0) {
        return setup_files_copy(f, "ca.pem", SETUP_GROUP, &top, "ca.pem", e);
    }
    if (setup_files_has(f, "ca.pem")) {
        f->kept += 2;
        return 0;
    }
    return put_pair(f, "ca.pem", "ca.key", SETUP_OWNER, false, &subject, CA_DAYS, e);
}

int setup_put_certificate(struct setup_files *f, const char *name, const char *key_name, mode_t key_mode,
                          struct tls_subject *subject, unsigned days, struct error *e)
{
    struct buf ca, ca_key = {.data = NULL};
    const struct setup_files top = top_of(f);
    int rv = setup_files_get(&top, "ca.pem", &ca, e);

    if (rv == 0) {
        rv = setup_files_get(&top, "ca.key", &ca_key, e);
    }
    if (rv == 0) {
        subject->ca = (const char *)ca.data;
        subject->ca_key = (const char *)ca_key.data;
        rv = put_pair(f, name, key_name, key_mode, true, subject, days, e);
        subject->ca = subject->ca_key = NULL;
    }
    buf_close(&ca);
    buf_wipe(&ca_key);
    return rv;
}

static void put_quoted_path(struct buf *text, const char *dir, const char *name)
{
    char path[PATH_MAX + NAME_MAX + 1];

    snprintf(path, sizeof path, "%s/%s", dir, name);
    quote_put_for_shell(text, path);
}

int setup_put_env(struct setup_files *f, const char *name, const char *endpoints, const char *ca,
                  struct error *e)
{
    char path[PATH_MAX], top[PATH_MAX];
    struct buf text;

    if (realpath(f->dir, path) == NULL || realpath(top_of(f).dir, top) == NULL) {
        return error_set(e, Q_IO, "cannot find %s", f->dir);
    }
    buf_init(&text, SETUP_TEXT_MAX);
    /* The generated shell script unsets QUORATE_BACKUP_KEY_FILE if another database's script has set it, but
     * not if the user has. */
    buf_put_text(&text,
                 "# For a shell: . env\ncase ${QUORATE_BACKUP_KEY_FILE-} in "
                 "\"${QUORATE_DIRECTORY:-none}\"/backup.key | \"${QUORATE_DIRECTORY:-none}\"/@*/backup.key) "
                 "unset QUORATE_BACKUP_KEY_FILE ;; esac\n");
    buf_printf(&text, "export QUORATE_ENDPOINT=%s\nexport QUORATE_CA_CERT=", endpoints);
    put_quoted_path(&text, path, ca);
    buf_put_text(&text, "\nexport QUORATE_USER=admin\nQUORATE_PASSWORD=$(cat ");
    put_quoted_path(&text, path, "admin/password");
    buf_put_text(&text, ")\nexport QUORATE_PASSWORD\nexport QUORATE_DIRECTORY=");
    quote_put_for_shell(&text, top);
    buf_put_u8(&text, '\n');
    if (setup_files_has(f, "backup.key")) {
        buf_put_text(&text, "export QUORATE_BACKUP_KEY_FILE=");
        put_quoted_path(&text, path, "backup.key");
        buf_put_u8(&text, '\n');
    }
    /* Always replace the generated shell script: users do not edit it, and it must list new nodes. */
    return setup_files_put(f, name, SETUP_OWNER, true, &text, e);
}

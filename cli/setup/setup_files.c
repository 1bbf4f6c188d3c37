#include "cli/setup/setup_files.h"

#include <errno.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "cli/common/files.h"
#include "cli/setup/shell.h"
#include "env/clock.h"
#include "env/text_file.h"
#include "http/access/accounts.h"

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

enum { RANDOM_MAX = 32, PASSWORD_BYTES = 15, TOKEN_BYTES = 32, CA_DAYS = 3650, DAY_S = 86400 };

int setup_put_random(struct setup_files *f, const char *name, size_t n, struct error *e)
{
    uint8_t bytes[RANDOM_MAX];
    struct buf text;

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

static int hash_password_file(struct setup_files *f, const char *name, char ret_hash[ACCOUNT_HASH_MAX],
                              struct error *e)
{
    struct buf password;

    TRY(setup_files_get(f, name, &password, e));
    password.data[strcspn((char *)password.data, "\r\n")] = '\0';
    int rv = account_hash((char *)password.data, ret_hash, e);
    buf_wipe(&password);
    return rv;
}

int setup_put_accounts(struct setup_files *f, struct error *e)
{
    struct buf text = {.max = SETUP_TEXT_MAX};
    char hash[ACCOUNT_HASH_MAX];

    TRY(setup_put_random(f, "admin/password", PASSWORD_BYTES, e));
    if (setup_files_has(f, "accounts.json")) {
        f->kept++;
        return 0;
    }
    TRY(hash_password_file(f, "admin/password", hash, e));
    buf_printf(&text,
               "[\n"
               "  {\"username\": \"admin\", \"password\": \"%s\", \"perms\": [\"all\"]},\n"
               "  {\"username\": \"*\", \"perms\": [\"ready\"]}\n"
               "]\n",
               hash);
    return setup_files_put(f, "accounts.json", SETUP_GROUP, false, &text, e);
}

/* Sets TEXT to the accounts file OLD with a new account at the top. The other lines stay as they are. */
static void put_with_account(struct buf *text, const char *old, const char *name, const char *field,
                             const char *hash, const char *perms)
{
    const char *rest = old + strcspn(old, "[") + 1;

    buf_clear(text);
    buf_printf(text, "[\n  {\"username\": \"%s\", \"%s\": \"%s\", \"perms\": [", name, field, hash);
    for (const char *between = ""; *(perms += strspn(perms, ", ")) != '\0'; between = ", ") {
        int n = (int)strcspn(perms, ", ");
        buf_printf(text, "%s\"%.*s\"", between, n, perms);
        perms += n;
    }
    buf_printf(text, "]}%s%s", strchr(rest, '{') != NULL ? "," : "", rest);
}

/* Checks that a node could parse the accounts in TEXT. ABSENT, unless NULL, is a user name that must not be
 * among them. */
static int check_accounts(const struct buf *text, const char *absent, struct error *e)
{
    struct accounts *accounts = NULL;
    int rv = buf_check(text, "accounts.json", e);

    if (rv == 0) {
        rv = accounts_parse((const char *)text->data, text->len, "accounts.json", &accounts, e);
    }
    if (rv == 0 && absent != NULL && accounts_find(accounts, absent, strlen(absent)) != NULL) {
        rv = error_set(e, Q_CONFLICT, "accounts.json has the account \"%s\" already", absent);
    }
    accounts_release(accounts);
    return rv;
}

void setup_warn_of_accounts(struct setup_files *f)
{
    struct buf text;
    struct error why;

    if (setup_files_get(f, "accounts.json", &text, &why) == 0 && check_accounts(&text, NULL, &why) != 0) {
        fprintf(stderr, "warning: no node starts with %s/%s\n", f->dir, why.text);
    }
    buf_close(&text);
}

/* Replaces FILE with a new token: an account that is deleted and added again must not get its old one. */
static int put_token(struct setup_files *f, const char *file, char ret_hash[ACCOUNT_HASH_MAX],
                     struct error *e)
{
    char token[ACCOUNT_TOKEN_MAX];

    TRY(account_token(token, ret_hash, e));
    return setup_put_line(f, file, token, e);
}

/* Adds the account NAME to accounts.json. OLD is that file's current text, and TEXT receives the new text.
 * The account's password or token is written to FILE. */
static int write_account(struct setup_files *f, const char *name, const char *perms, bool has_token,
                         const char *file, const struct buf *old, struct buf *text, struct error *e)
{
    char hash[ACCOUNT_HASH_MAX];

    TRY(check_accounts(old, name, e));
    put_with_account(text, (const char *)old->data, name, "password", "none yet", perms);
    /* Validate the new account with a dummy password, before a password file is written. */
    TRY(check_accounts(text, NULL, e));
    if (has_token) {
        TRY(put_token(f, file, hash, e));
    } else {
        /* A deleted account with this name may have left its password file, which must not be reused. */
        TRY(setup_files_delete(f, file, e));
        TRY(setup_put_random(f, file, PASSWORD_BYTES, e));
        TRY(hash_password_file(f, file, hash, e));
    }
    put_with_account(text, (const char *)old->data, name, has_token ? "token_sha256" : "password", hash,
                     perms);
    return setup_files_put(f, "accounts.json", SETUP_GROUP, true, text, e);
}

int setup_add_account(struct setup_files *f, const char *name, const char *perms, bool has_token,
                      struct error *e)
{
    char file[NAME_MAX];
    struct buf old, text;

    if (name[0] == '\0' || strpbrk(name, "\"\\:/* ") != NULL || strpbrk(perms, "\"\\") != NULL ||
        snprintf(file, sizeof file, "admin/%s.%s", name, has_token ? "token" : "password") >=
            (int)sizeof file) {
        return error_set(e, Q_INVALID,
                         "invalid account \"%s\" or permissions: use letters, digits, \".\", \"-\", \"_\"",
                         name);
    }
    buf_init(&text, SETUP_TEXT_MAX);
    TRY(setup_files_get(f, "accounts.json", &old, e));
    int rv = write_account(f, name, perms, has_token, file, &old, &text, e);
    buf_close(&old);
    buf_close(&text);
    return rv;
}

static void put_quoted_path(struct buf *text, const char *dir, const char *name)
{
    char path[PATH_MAX + NAME_MAX + 1];

    snprintf(path, sizeof path, "%s/%s", dir, name);
    shell_put_quoted(text, path);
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
    shell_put_quoted(&text, top);
    buf_put_u8(&text, '\n');
    if (setup_files_has(f, "backup.key")) {
        buf_put_text(&text, "export QUORATE_BACKUP_KEY_FILE=");
        put_quoted_path(&text, path, "backup.key");
        buf_put_u8(&text, '\n');
    }
    /* Always replace the generated shell script: users do not edit it, and it must list new nodes. */
    return setup_files_put(f, name, SETUP_OWNER, true, &text, e);
}

enum {
    HASH_BYTES_OF_MEMORY = 19 * 1024 * 1024, /* Argon2id's memory and passes follow OWASP's advice */
    HASH_PASSES = 2,                         /* Argon2id passes; a password hash then takes about 50 ms */
};

static_assert(ACCOUNT_HASH_MAX >= crypto_pwhash_STRBYTES, "a hash has room");

int account_hash(const char *password, char ret_hash[ACCOUNT_HASH_MAX], struct error *e)
{
    return sodium_init() >= 0 && crypto_pwhash_str(ret_hash, password, strlen(password), HASH_PASSES,
                                                   HASH_BYTES_OF_MEMORY) == 0
               ? 0
               : error_set(e, Q_NOMEM, "out of memory for a hash");
}

int account_token(char ret_token[ACCOUNT_TOKEN_MAX], char ret_hash[ACCOUNT_HASH_MAX], struct error *e)
{
    unsigned char bytes[TOKEN_BYTES], digest[crypto_hash_sha256_BYTES];

    if (sodium_init() < 0) {
        return error_set(e, Q_IO, "there are no random numbers");
    }
    randombytes_buf(bytes, sizeof bytes);
    sodium_bin2base64(ret_token, ACCOUNT_TOKEN_MAX, bytes, sizeof bytes,
                      sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    crypto_hash_sha256(digest, (const unsigned char *)ret_token, strlen(ret_token));
    sodium_bin2hex(ret_hash, ACCOUNT_HASH_MAX, digest, sizeof digest);
    return 0;
}

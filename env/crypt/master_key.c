#include "env/crypt/master_key.h"

#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/shorten.h"
#include "env/shell_command.h"
#include "env/text_file.h"

/* At most this many bytes of a master key's text are read; a longer text is refused. */
enum { KEY_TEXT_MAX = 1024 };

static bool is_white_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static int refuse_key(const char *origin, const char *cause, struct error *e)
{
    return error_set(e, Q_INVALID, "%s %s: a key is %d random bytes in base64 (quorate key new)", origin,
                     cause, CRYPT_KEY_BYTES);
}

static int decode_key(const char *p, size_t n, struct master_key *key, struct error *e)
{
    struct buf bytes;
    char cause[64];
    int rv = 0;

    buf_init(&bytes, KEY_TEXT_MAX);
    /* Reserves the whole buffer at once: growing it would leave copies of the key in freed memory. */
    if (buf_reserve(&bytes, KEY_TEXT_MAX) == NULL) {
        rv = buf_check(&bytes, "a key", e);
    } else if (n == 0) {
        rv = refuse_key(key->origin, "is empty", e);
    } else if (memchr(p, '\0', n) != NULL) {
        rv = refuse_key(key->origin, "is binary, or text in UTF-16", e);
    } else if (memchr(p, '\n', n) != NULL) {
        rv = refuse_key(key->origin, "has more than one line", e);
    } else if (n >= KEY_TEXT_MAX || !base64_put_decoded_unpadded(&bytes, p, n)) {
        snprintf(cause, sizeof cause, "is not valid base64 (%zu characters)", n);
        rv = refuse_key(key->origin, cause, e);
    } else if (bytes.len != CRYPT_KEY_BYTES) {
        shorten_printf(cause, sizeof cause, "is too %s (%zu bytes)",
                       bytes.len < CRYPT_KEY_BYTES ? "short" : "long", bytes.len);
        rv = refuse_key(key->origin, cause, e);
    } else {
        memcpy(key->bytes, bytes.data, CRYPT_KEY_BYTES);
    }
    buf_wipe(&bytes);
    return rv;
}

int master_key_parse(const void *text, size_t n, const char *origin, struct master_key **ret_key,
                     struct error *e)
{
    const char *p = text;
    size_t from = 0;

    TRY(text_file_mark(p, n, origin, &from, e));
    while (from < n && is_white_space(p[from])) {
        from++;
    }
    while (n > from && is_white_space(p[n - 1])) {
        n--;
    }
    if (n - from >= 2 && (p[from] == '"' || p[from] == '\'') && p[n - 1] == p[from]) {
        from++;
        n--;
    }
    struct master_key *key = key_memory_new(sizeof *key);
    if (key == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a key");
    }
    snprintf(key->origin, sizeof key->origin, "%s", origin);
    int rv = decode_key(n > from ? p + from : "", n - from, key, e);
    if (rv == 0) {
        rv = crypt_derive(key->bytes, NULL, "quorate key id 1", key->id.bytes, KEY_ID_BYTES, e);
    }
    if (rv != 0) {
        master_key_free(key);
        return rv;
    }
    *ret_key = key;
    return 0;
}

void master_key_free(struct master_key *key)
{
    key_memory_free(key, sizeof *key);
}

/* ---- reading a master key from a file, an option or a command ---- */

static bool is_given(const char *value)
{
    return value != NULL && value[0] != '\0';
}

/* Whether PATH is the key itself, given in the wrong option. An error must not print it then. */
static bool looks_like_key(const char *path)
{
    struct master_key *key = NULL;
    bool parses = path[strlen(path) - 1] == '=' && master_key_parse(path, strlen(path), "", &key, NULL) == 0;

    master_key_free(key);
    return parses;
}

int master_key_read(const struct master_key_source *source, struct master_key **ret_key, struct error *e)
{
    char origin[MASTER_KEY_ORIGIN] = "the output of key-command";
    int sources = is_given(source->file) + is_given(source->text) + is_given(source->command);
    struct buf text;
    int rv;

    if (sources == 0) {
        *ret_key = NULL;
        return 0;
    }
    if (sources > 1) {
        return error_set(e, Q_INVALID, "more than one of key-file, key and key-command is set: keep one");
    }
    if (is_given(source->text)) {
        return master_key_parse(source->text, strlen(source->text), "option key (QUORATE_KEY)", ret_key, e);
    }
    buf_init(&text, KEY_TEXT_MAX);
    if (is_given(source->command)) {
        rv = shell_command_run("key-command", source->command, KEY_COMMAND_SECONDS, &text, e);
    } else if (looks_like_key(source->file)) {
        rv = error_set(e, Q_INVALID, "a key was given in place of the path of a key file");
    } else {
        snprintf(origin, sizeof origin, "key file %s", source->file);
        rv = text_file_read(source->file, "key file ", TEXT_FILE_TRUSTED, &text, e);
    }
    if (rv == 0) {
        rv = text.len == text.max ? refuse_key(origin, "is too long", e)
                                  : master_key_parse(text.data, text.len, origin, ret_key, e);
    }
    buf_wipe(&text);
    return rv;
}

int master_key_generate(struct env *env, char ret_text[MASTER_KEY_TEXT], struct error *e)
{
    uint8_t bytes[CRYPT_KEY_BYTES];
    struct buf text;

    env_random(env, bytes, sizeof bytes);
    buf_init(&text, MASTER_KEY_TEXT);
    base64_put(&text, bytes, sizeof bytes);
    int rv = buf_check(&text, "a key", e);
    if (rv == 0) {
        memcpy(ret_text, text.data, text.len);
        ret_text[text.len] = '\0';
    }
    explicit_bzero(bytes, sizeof bytes);
    buf_wipe(&text);
    return rv;
}

bool key_id_equal(const struct key_id *a, const struct key_id *b)
{
    return memcmp(a->bytes, b->bytes, KEY_ID_BYTES) == 0;
}

const char *key_id_text(const struct key_id *id, char ret_text[KEY_ID_TEXT])
{
    snprintf(ret_text, KEY_ID_TEXT, "%02x%02x%02x%02x", id->bytes[0], id->bytes[1], id->bytes[2],
             id->bytes[3]);
    return ret_text;
}

/* key new, show and change: manage master keys, and the keyrings of directories. They contact no node. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/place/place_keys.h"
#include "cli/access/answer_print.h"
#include "cli/backup/place.h"
#include "cli/common/clock.h"
#include "cli/common/files.h"
#include "cli/common/json_text.h"
#include "cli/terminal/command.h"
#include "clients/c/memory.h"

/* ---- the command `quorate key new` ---- */

static int key_new(const struct args *a, struct env *env, struct error *e)
{
    const char *path = a->word_count > 0 && strcmp(a->words[0], "-") != 0 ? a->words[0] : NULL;
    char text[MASTER_KEY_TEXT], id[KEY_ID_TEXT];
    struct master_key *key = NULL;
    int rv = master_key_generate(env, text, e);

    if (rv == 0) {
        rv = master_key_parse(text, strlen(text), "the new key", &key, e);
    }
    if (rv == 0 && path != NULL) {
        /* Never replace a file, which may be the only copy of a key. */
        rv = files_put_line(path, FILES_NEW, text, e);
    }
    if (rv == 0 && path != NULL) {
        key_id_text(&key->id, id);
        answer_tell(a, json_pack("{s:s}", "id", id),
                    "%s: key %s. Keep a copy in another place: without the key, encrypted data is lost.",
                    path, id);
    } else if (rv == 0) {
        files_make_private(stdout);
        answer_tell(a, json_pack("{s:s,s:s}", "id", key_id_text(&key->id, id), "key", text), "%s", text);
    }
    explicit_bzero(text, sizeof text);
    master_key_free(key);
    return rv;
}

/* ---- the commands `quorate key show` and `quorate key change` ---- */

static const char *state_name(enum keyring_state state)
{
    switch (state) {
    case KEYRING_ENCRYPTING: return "encrypting";
    case KEYRING_ENCRYPTED: return "encrypted";
    default: return "decrypting";
    }
}

static void report_keyring(void *report, const struct keyring_summary *s)
{
    json_t *masters = json_object_get(report, "master_keys");
    char id[KEY_ID_TEXT];

    json_object_set_new(report, "state", json_string(state_name(s->state)));
    if (s->needs_repair) {
        json_object_set_new(report, "needs_repair", json_true());
    }
    for (unsigned i = 0; i < s->masters; i++) {
        if (!json_text_is_listed(masters, key_id_text(&s->master[i], id))) {
            json_array_append_new(masters, json_string(id));
        }
    }
    for (unsigned i = 0; i < s->keys; i++) {
        json_array_append_new(json_object_get(report, "data_keys"),
                              json_pack("{s:I,s:I}", "number", (json_int_t)s->key[i].number, "made_ms",
                                        (json_int_t)s->key[i].made_ms));
    }
}

/* Prints REPORT, which lists a directory's master keys and data keys. */
static void print_key_report(const struct args *a, json_t *report)
{
    const json_t *masters = json_object_get(report, "master_keys");
    const json_t *keys = json_object_get(report, "data_keys");
    bool is_node = strcmp(answer_text(report, "kind"), "node") == 0;
    char date[CLOCK_DATE_MAX];

    if (args_flag(a, "json")) {
        answer_print(json_incref(report));
        return;
    }
    printf("%s: %s, %s\n", a->words[0], answer_text(report, "kind"), answer_text(report, "state"));
    for (size_t i = 0; i < json_array_size(masters); i++) {
        printf("master key %s\n", json_string_value(json_array_get(masters, i)));
    }
    for (size_t i = 0; i < json_array_size(keys); i++) {
        clock_date(answer_number(json_array_get(keys, i), "made_ms"), date);
        /* For backups, print a data key's number in hexadecimal, as in the name of the key's file. */
        printf(is_node ? "data key %" PRIu64 ", made %s\n" : "data key %08" PRIx64 ", made %s\n",
               answer_number(json_array_get(keys, i), "number"), date);
    }
    if (answer_flag(report, "needs_repair")) {
        printf("one copy of a keyring is missing, damaged or older; the next %s repairs it\n",
               is_node ? "start" : "quorate key change");
    }
}

static int show_key_file(const struct args *a, struct error *e)
{
    struct master_key *key = NULL;
    char id[KEY_ID_TEXT];
    int rv = master_key_read(&(struct master_key_source){.file = a->words[0]}, &key, e);

    if (rv == 0) {
        key_id_text(&key->id, id);
        answer_tell(a, json_pack("{s:s,s:[s]}", "kind", "key file", "master_keys", id), "%s: master key %s",
                    a->words[0], id);
    }
    master_key_free(key);
    return rv;
}

static void warn_of_failure(void *, const struct error *why)
{
    fprintf(stderr, "warning: %s\n", why->text);
}

/* The context of the result is the report, which the caller releases. */
static struct place_keys keys_of(const struct args *a, struct env *env)
{
    struct place_keys keys = {
        .config = place_config(a, env, a->words[0]),
        .keyring = report_keyring,
        .failure = warn_of_failure,
        .ctx = memory_or_end(json_pack("{s:s,s:s,s:[],s:[],s:b}", "kind", "backups", "state", "plain",
                                       "master_keys", "data_keys", "needs_repair", false))};

    keys.config.as_stored = true;
    return keys;
}

static int key_show(const struct args *a, struct env *env, struct error *e)
{
    bool is_node = false;
    struct stat st;

    if (stat(a->words[0], &st) == 0 && !S_ISDIR(st.st_mode)) {
        return show_key_file(a, e);
    }
    const struct place_keys keys = keys_of(a, env);
    int rv = place_note_folders(&keys.config, e);
    if (rv == 0) {
        rv = place_keys_inspect(&keys, args_text(a, "backup-key-file"), &is_node, e);
    }
    if (rv == 0) {
        json_object_set_new(keys.ctx, "kind", json_string(is_node ? "node" : "backups"));
        print_key_report(a, keys.ctx);
    }
    json_decref(keys.ctx);
    return rv;
}

static int key_change(const struct args *a, struct env *env, struct error *e)
{
    const struct place_keys keys = keys_of(a, env);
    const char *old = keys.config.key_file, *fresh = args_text(a, "to");
    int rv = OUTCOME_USAGE;

    if (old == NULL || old[0] == '\0' || fresh == NULL || fresh[0] == '\0') {
        error_set(e, Q_INVALID, "name both keys: --backup-key-file OLD --to NEW");
    } else if ((rv = place_keys_change(&keys, fresh, args_flag(a, "keep-old"), e)) == 0) {
        print_key_report(a, keys.ctx);
    }
    json_decref(keys.ctx);
    return rv;
}

static const struct args_option show_options[] = {PLACE_OPTIONS};
static const struct args_option change_options[] = {
    PLACE_OPTIONS,
    {"to", ARGS_TEXT, "FILE", .help = "the new master key"},
    {"keep-old", .help = "both keys open the backups, until the command is run without this option"},
};

const struct command key_commands[] = {
    {"key new", "[FILE]", "make a master key for encryption",
     "Writes 32 random bytes in base64 to FILE, which must not exist, or to standard output.\n",
     .words_max = 1, .files = key_new},
    {"key show", "DIR|FILE", "show which master keys open a node's directory or backups, or a key's id",
     "Needs no key, and shows no secret. With --backup-key-file it fails unless that key opens "
     "the\nbackups.\n",
     COMMAND_OPTIONS(show_options), .words_min = 1, .files = key_show},
    {"key change", "DIR --backup-key-file OLD --to NEW", "change the master key of encrypted backups",
     "Rewrites only the keyrings of each history in DIR. Later backups get a new data key. If the\n"
     "command is interrupted, run it again.\n",
     COMMAND_OPTIONS(change_options), .words_min = 1, .files = key_change},
    {.name = NULL},
};

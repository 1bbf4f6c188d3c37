/* key new, show and change: manage master keys, and the keyrings of directories. They contact no node. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/sealed/backup_keys.h"
#include "backup/sealed/sealed_backups.h"
#include "base/object.h"
#include "cli/access/answer_print.h"
#include "cli/backup/place.h"
#include "cli/common/clock.h"
#include "cli/common/files.h"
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

/* ---- the command `quorate key show` ---- */

static const char *state_name(enum keyring_state state)
{
    switch (state) {
    case KEYRING_ENCRYPTING: return "encrypting";
    case KEYRING_ENCRYPTED: return "encrypted";
    default: return "decrypting";
    }
}

static json_t *new_report(const char *kind)
{
    return memory_or_end(json_pack("{s:s,s:s,s:[],s:[],s:b}", "kind", kind, "state", "plain", "master_keys",
                                   "data_keys", "needs_repair", false));
}

static bool has_string(const json_t *strings, const char *text)
{
    for (size_t i = 0; i < json_array_size(strings); i++) {
        if (strcmp(json_string_value(json_array_get(strings, i)), text) == 0) {
            return true;
        }
    }
    return false;
}

static void report_keyring(json_t *report, const struct keyring_summary *s)
{
    json_t *masters = json_object_get(report, "master_keys");
    char id[KEY_ID_TEXT];

    json_object_set_new(report, "state", json_string(state_name(s->state)));
    if (s->needs_repair) {
        json_object_set_new(report, "needs_repair", json_true());
    }
    for (unsigned i = 0; i < s->masters; i++) {
        if (!has_string(masters, key_id_text(&s->master[i], id))) {
            json_array_append_new(masters, json_string(id));
        }
    }
    for (unsigned i = 0; i < s->keys; i++) {
        json_array_append_new(json_object_get(report, "data_keys"),
                              json_pack("{s:I,s:I}", "number", (json_int_t)s->key[i].number, "made_ms",
                                        (json_int_t)s->key[i].made_ms));
    }
}

/* Prints REPORT, which lists a directory's master keys and data keys, and releases it. */
static int print_key_report(const struct args *a, json_t *report)
{
    const json_t *masters = json_object_get(report, "master_keys");
    const json_t *keys = json_object_get(report, "data_keys");
    bool is_node = strcmp(answer_text(report, "kind"), "node") == 0;
    char date[CLOCK_DATE_MAX];

    if (args_flag(a, "json")) {
        return answer_print(report);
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
    json_decref(report);
    return 0;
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

static int report_backup_keys(json_t *report, const struct backup_keys *keys, struct error *e)
{
    struct keyring_summary summary;

    for (unsigned i = 0; i < keys->count; i++) {
        TRY(backup_keys_inspect(keys, keys->entry[i].number, &summary, e));
        report_keyring(report, &summary);
    }
    return 0;
}

static int show_backup_keys(const struct args *a, const struct backup_keys *keys, struct error *e)
{
    json_t *report = new_report("backups");
    int rv = report_backup_keys(report, keys, e);

    if (rv != 0) {
        json_decref(report);
        return rv;
    }
    return print_key_report(a, report);
}

/* Runs `quorate key show` for a node's data directory or for unencrypted backups. */
static int show_other_directory(const struct args *a, const struct backup_place *place, struct error *e)
{
    struct keyring_summary summary;
    enum directory_kind kind;
    int rv = keyring_inspect(&(struct keyring_path){.env = place->env, .dir = place->dir}, &summary, e);

    if (rv == 0) {
        json_t *report = new_report("node");

        report_keyring(report, &summary);
        return print_key_report(a, report);
    }
    if (rv == Q_CORRUPT || rv == Q_MISMATCH || (rv = directory_kind(place->env, place->dir, &kind, e)) != 0) {
        return rv;
    }
    switch (kind) {
    case DIRECTORY_PLAIN_BACKUPS: return print_key_report(a, new_report("backups"));
    case DIRECTORY_PLAIN_NODE: return print_key_report(a, new_report("node"));
    case DIRECTORY_SEALED_BACKUPS:
    case DIRECTORY_ENCRYPTED_NODE:
        return error_set(e, Q_CORRUPT, "%s is encrypted, but %s/keys cannot be read: put it back", place->dir,
                         place->dir);
    default: return error_set(e, Q_NOT_FOUND, "%s holds neither a node nor backups", place->dir);
    }
}

static struct backup_place_config place_of(const struct args *a, struct env *env)
{
    struct backup_place_config config = place_config(a, env, a->words[0]);

    config.as_stored = true;
    return config;
}

/* Opens the backup location in CONFIG, and lists its keyrings in KEYS. The caller closes KEYS and *RET_PLACE,
 * also after an error. */
static int list_backup_keys(const struct backup_place_config *config, struct backup_keys *keys,
                            struct backup_place **ret_place, struct error *e)
{
    TRY(backup_place_open(config, BACKUP_READ, ret_place, e));
    TRY(backup_keys_init(keys, (*ret_place)->env, (*ret_place)->dir, e));
    return backup_keys_list(keys, e);
}

static int show_directory(const struct args *a, const struct backup_place *place, struct backup_keys *keys,
                          struct error *e)
{
    const struct master_key_source source = {.file = args_text(a, "backup-key-file")};
    struct master_key *key = NULL;

    if (keys->count == 0) {
        return show_other_directory(a, place, e);
    }
    int rv = master_key_read(&source, &key, e);
    if (rv == 0 && key != NULL) {
        rv = backup_keys_open(keys, &(struct master_keys){{key}}, e);
    }
    master_key_free(key);
    if (rv != 0) {
        return rv;
    }
    return show_backup_keys(a, keys, e);
}

static int key_show(const struct args *a, struct env *env, struct error *e)
{
    const struct backup_place_config config = place_of(a, env);
    struct backup_place *place = NULL;
    struct stat st;

    if (stat(a->words[0], &st) == 0 && !S_ISDIR(st.st_mode)) {
        return show_key_file(a, e);
    }
    TRY(place_note_folders(&config, e));
    struct backup_keys *keys = memory_or_end(calloc(1, sizeof *keys));
    int rv = list_backup_keys(&config, keys, &place, e);
    if (rv == 0) {
        rv = show_directory(a, place, keys, e);
    }
    backup_keys_close(keys);
    free(keys);
    backup_place_close(place);
    return rv;
}

/* ---- the command `quorate key change` ---- */

struct key_change {
    struct backup_place_config config;
    struct master_key *old, *fresh;
    bool keeps_old;
    json_t *report;
    /* The numbers of backup folders in which the key change succeeded, and in which it failed. */
    unsigned changed, failed;
    struct error error; /* The error from the first backup folder whose key could not be changed. */
};

/* Changes the master key of the backups in the folder DIR, if they are encrypted. A failure is only recorded,
 * so that the other folders are still changed: an old folder may need a key that is lost. */
static void change_history(void *ctx, const char *dir, UNUSED const struct manifest *newest)
{
    struct key_change *c = ctx;
    struct backup_keys *keys = memory_or_end(calloc(1, sizeof *keys));
    struct backup_place_config config = c->config;
    struct backup_place *place = NULL;
    struct error e;

    config.dir = dir;
    int rv = list_backup_keys(&config, keys, &place, &e);
    if (rv == 0 && keys->count > 0) {
        rv = backup_keys_change(keys, c->old, c->fresh, c->keeps_old, &e);
        c->changed += rv == 0;
    }
    if (rv == 0) {
        rv = report_backup_keys(c->report, keys, &e);
    }
    if (rv != 0 && c->failed++ == 0) {
        c->error = e;
    } else if (rv != 0) {
        fprintf(stderr, "warning: %s\n", e.text);
    }
    backup_keys_close(keys);
    free(keys);
    backup_place_close(place);
}

/* Changes the master key of a backup directory and of its subfolders, to which restored clusters write their
 * backups with the same key. */
static int change_histories(struct key_change *c, const char *old, const char *fresh, struct error *e)
{
    TRY(master_key_read(&(struct master_key_source){.file = old}, &c->old, e));
    TRY(master_key_read(&(struct master_key_source){.file = fresh}, &c->fresh, e));
    TRY(backup_place_list_folders(&c->config, change_history, c, e));
    change_history(c, c->config.dir, NULL);
    if (c->failed > 0) {
        *e = c->error;
        if (c->changed > 0) {
            error_wrap(e, "only %u of %u histories have the new key", c->changed, c->changed + c->failed);
        }
        return (int)e->code;
    }
    if (c->changed == 0) {
        return error_set(e, Q_NOT_FOUND,
                         "%s holds no encrypted backups; the key of a node is changed with key-file-2",
                         c->config.dir);
    }
    return 0;
}

static int key_change(const struct args *a, struct env *env, struct error *e)
{
    const char *old = args_text_or_variable(a, "backup-key-file", "QUORATE_BACKUP_KEY_FILE"),
               *fresh = args_text(a, "to");

    if (old == NULL || old[0] == '\0' || fresh == NULL || fresh[0] == '\0') {
        error_set(e, Q_INVALID, "name both keys: --backup-key-file OLD --to NEW");
        return OUTCOME_USAGE;
    }
    struct key_change c = {
        .config = place_of(a, env), .keeps_old = args_flag(a, "keep-old"), .report = new_report("backups")};
    int rv = change_histories(&c, old, fresh, e);
    master_key_free(c.old);
    master_key_free(c.fresh);
    if (rv != 0) {
        json_decref(c.report);
        return rv;
    }
    return print_key_report(a, c.report);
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

#include "cli/terminal/node_directory.h"

#include "backup/sealed/sealed_backups.h"
#include "env/variable.h"

static int open_with(const struct master_key_source *source, struct crypt_dir_config config,
                     struct crypt_dir *ret_dir, struct error *e)
{
    struct master_key *key = NULL;
    int rv = master_key_read(source, &key, e);

    config.masters.key[0] = key;
    if (rv == 0) {
        rv = crypt_dir_open(&config, ret_dir, e);
    }
    if (rv == Q_DENIED && source->file == NULL && key == NULL) {
        error_append(e, "; give the key with --key-file");
    }
    master_key_free(key);
    return rv;
}

int node_directory_open(const struct args *a, struct env *env, const char *dir, enum crypt_dir_use use,
                        struct crypt_dir *ret_dir, struct error *e)
{
    const struct crypt_dir_config config = {.env = env, .dir = dir, .use = use};
    struct master_key_source source = {.file = variable_get("QUORATE_KEY_FILE"),
                                       .text = variable_get("QUORATE_KEY"),
                                       .command = variable_get("QUORATE_KEY_COMMAND")};
    int rv = Q_DENIED;

    TRY(directory_refuse_backups(env, dir, e));
    if (!args_given(a, "key-file")) {
        return open_with(&source, config, ret_dir, e);
    }
    for (unsigned i = 0; rv == Q_DENIED && args_value(a, "key-file", i) != NULL; i++) {
        source = (struct master_key_source){.file = args_value(a, "key-file", i)};
        rv = source.file[0] != '\0' ? open_with(&source, config, ret_dir, e)
                                    : error_set(e, Q_INVALID, "--key-file needs the name of a file");
    }
    return rv;
}

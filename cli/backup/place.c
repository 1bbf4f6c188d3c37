#include "cli/backup/place.h"

static const char *option_or_variable(const struct args *a, const char *option, const char *variable)
{
    return args_given(a, option) ? args_text(a, option) : args_variable(variable);
}

int place_open(const struct args *a, struct env *env, const char *dir, enum backup_use use,
               struct backup_place **ret_place, struct error *e)
{
    const struct backup_place_config config = {
        .env = env,
        .dir = dir,
        .credentials_file = option_or_variable(a, "backup-credentials", "QUORATE_BACKUP_CREDENTIALS"),
        .key_file = option_or_variable(a, "backup-key-file", "QUORATE_BACKUP_KEY_FILE"),
    };

    return backup_place_open(&config, use, ret_place, e);
}

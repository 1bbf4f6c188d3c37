#include "node/backup_place.h"

#include <stdlib.h>
#include <string.h>

#include "base/object.h"

int backup_place_open(const struct backup_place_config *config, UNUSED enum backup_use use,
                      struct backup_place **ret_place, struct error *e)
{
    size_t n = strlen(config->dir);

    if (n >= WHOLE_FILE_PATH_MAX) {
        return error_set(e, Q_TOO_BIG, "the name of the backup directory is longer than %d bytes",
                         WHOLE_FILE_PATH_MAX - 1);
    }
    struct backup_place *place = calloc(1, sizeof *place);
    if (place == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a backup directory");
    }
    place->env = config->env;
    memcpy(place->dir, config->dir, n);
    *ret_place = place;
    return 0;
}

void backup_place_close(struct backup_place *place)
{
    free(place);
}

#include "node/credentials_watch.h"

#include <string.h>

#include "backup/s3/credentials.h"
#include "base/object.h"

static int check_credentials(void *file, void **ret_content, struct error *e)
{
    struct credentials credentials;
    int rv = credentials_read(file, &credentials, e);

    explicit_bzero(&credentials, sizeof credentials);
    *ret_content = file;
    return rv;
}

static void take_no_credentials(UNUSED void *file, UNUSED void *content)
{
}

static void drop_no_credentials(UNUSED void *content)
{
}

void credentials_watch(struct reload *reload, const char *file)
{
    const struct reload_set set = {
        .name = "backup-credentials",
        .path = {file},
        .read = check_credentials,
        .take = take_no_credentials,
        .drop = drop_no_credentials,
        .ctx = (void *)(uintptr_t)file,
    };

    if (file[0] != '\0' && !credentials_is_role(file)) {
        reload_add(reload, &set);
    }
}

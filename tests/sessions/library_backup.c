/* library_backup DIR [NAME=VALUE...]: runs a node with these options, and calls quorate_backup() for DIR. */
#include <quorate.h>
#include <stdio.h>
#include <string.h>

static int set_option(struct quorate_options *options, char *setting, struct quorate_error *error)
{
    const char *name = strsep(&setting, "=");

    return quorate_options_set(options, name, setting, error);
}

int main(int argc, char **argv)
{
    struct quorate_options *options = quorate_options_new();
    struct quorate *node = NULL;
    struct quorate_error error;
    int rv = 0;

    for (int i = 2; rv == 0 && i < argc; i++) {
        rv = set_option(options, argv[i], &error);
    }
    rv = rv == 0 ? quorate_start(options, &node, &error) : rv;
    rv = rv == 0 ? quorate_wait_ready(node, 60000, &error) : rv;
    rv = rv == 0 ? quorate_backup(node, NULL, argv[1], NULL, &error) : rv;
    if (rv != 0) {
        printf("%s: %s\n", quorate_errstr(rv), error.text);
    }
    quorate_stop(node);
    quorate_options_free(options);
    return rv != 0;
}

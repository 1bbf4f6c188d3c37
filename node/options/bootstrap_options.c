#include "node/options/bootstrap_options.h"

static bool has_option(const struct options *o, enum option option)
{
    return options_text(o, option)[0] != '\0';
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
           a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

/* Flags and the environment win over the file. */
static bool does_file_prevent(const char *path, const struct options *running)
{
    struct options file;
    struct error ignored;

    options_init(&file);
    bool prevents = options_file(&file, path, &ignored) == 0 &&
                    ((running->source[OPTION_join] <= FROM_FILE && has_option(&file, OPTION_join)) ||
                     (running->source[OPTION_members] == FROM_FILE && !has_option(&file, OPTION_members)));
    options_close(&file);
    return prevents;
}

bool bootstrap_options_would_bootstrap(struct bootstrap_options *b, const struct options *running)
{
    const char *path = options_text(running, OPTION_config);
    struct stat now;

    if (!has_option(running, OPTION_members) || has_option(running, OPTION_join)) {
        return false;
    }
    if (path[0] != '\0' && stat(path, &now) == 0 && S_ISREG(now.st_mode) && !is_same_file(&now, &b->file)) {
        b->file = now;
        b->file_prevents = does_file_prevent(path, running);
    }
    return !b->file_prevents;
}

#include "cli/cluster/config_check.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "http/access/accounts.h"
#include "node/credentials/certificates.h"
#include "node/options/settings.h"
#include "node/options/small.h"

/* True if this process lacks permission to read the file that OPTION names. The Unix user that runs the node
 * may still have that permission. */
static bool is_hidden(const struct options *o, enum option option)
{
    const char *path = options_text(o, option);

    return path[0] != '\0' && access(path, R_OK) != 0 && errno == EACCES;
}

static int check_certificates(const struct options *o, bool is_node, struct error *e)
{
    static const enum option files[2][3] = {{OPTION_http_cert, OPTION_http_key, OPTION_http_ca_cert},
                                            {OPTION_node_cert, OPTION_node_key, OPTION_node_ca_cert}};
    const enum option *of = files[is_node];
    const struct certificates_config config = {.certificate = options_text(o, of[0]),
                                               .key = options_text(o, of[1]),
                                               .ca = options_text(o, of[2]),
                                               .is_node = is_node};

    return config.certificate[0] == '\0' || is_hidden(o, of[0]) || is_hidden(o, of[1]) || is_hidden(o, of[2])
               ? 0
               : certificates_check(&config, e);
}

static int check_accounts(const struct options *o, struct error *e)
{
    struct accounts *accounts = NULL;
    int rv = options_text(o, OPTION_auth)[0] == '\0' || is_hidden(o, OPTION_auth)
                 ? 0
                 : accounts_read(options_text(o, OPTION_auth), &accounts, e);

    accounts_release(accounts);
    return rv;
}

/* Validates the options O as a starting node does. Skips this if the data directory or the secret is unset,
 * since environment variables may supply them. Secret files that are missing or readable by others are left
 * to doctor_machine_look(). */
static int check_settings(const struct options *o, struct error *e)
{
    const char *file = options_text(o, OPTION_secret_file);
    struct settings settings;

    if (options_text(o, OPTION_dir)[0] == '\0' || (file[0] != '\0' && access(file, R_OK) != 0) ||
        is_hidden(o, OPTION_secret_file_2) ||
        (file[0] == '\0' && options_text(o, OPTION_secret)[0] == '\0' &&
         strcmp(options_text(o, OPTION_peer_security), "certificate") != 0)) {
        return 0;
    }
    int rv = settings_make(o, &settings, e);
    explicit_bzero(&settings, sizeof settings);
    return rv == Q_DENIED ? 0 : rv;
}

unsigned config_check(const char *path, struct error ret_reasons[CONFIG_CHECK_MAX])
{
    struct options o;
    unsigned count = 0;

    options_init(&o);
    if (options_file(&o, path, &ret_reasons[0]) != 0) {
        count = 1;
    } else {
        count += check_settings(&o, &ret_reasons[count]) != 0;
        count += check_accounts(&o, &ret_reasons[count]) != 0;
        count += check_certificates(&o, false, &ret_reasons[count]) != 0;
        count += check_certificates(&o, true, &ret_reasons[count]) != 0;
    }
    for (unsigned i = 0; i < count; i++) {
        error_wrap(&ret_reasons[i], "the next start fails");
    }
    for (enum option i = 0; count == 0 && i < OPTION_COUNT; i++) {
        if (o.cut[i] != 0) {
            error_set(&ret_reasons[count++], Q_INVALID,
                      "the list of option %s in line %u ends at a ;, which begins a comment%s",
                      options_name(i), o.cut[i],
                      i == OPTION_members ? ": the node may have begun a cluster of its own" : "");
        }
    }
    options_close(&o);
    return count;
}

/* Returns the sum of the memory limits in the configuration file at PATH, or 0 if it cannot be read. */
static uint64_t memory_limits(const char *path)
{
    static const enum option limits[] = {OPTION_http_memory, OPTION_write_memory_max, OPTION_queue_bytes,
                                         OPTION_cache_bytes};
    struct options o;
    uint64_t sum = 0;

    options_init(&o);
    if (options_file(&o, path, NULL) == 0 && small_set_options(&o, NULL) == 0) {
        for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
            sum += (uint64_t)options_number(&o, limits[i]);
        }
    }
    options_close(&o);
    return sum;
}

uint64_t config_memory_limits(const char *path, unsigned *ret_nodes)
{
    const char *slash = strrchr(path, '/'), *file = slash != NULL ? slash + 1 : path;
    char dir[PATH_MAX], other[2 * PATH_MAX];
    uint64_t sum = 0;

    *ret_nodes = 0;
    snprintf(dir, sizeof dir, "%.*s.", (int)(file - path), path);
    DIR *folders = opendir(dir);
    for (const struct dirent *entry; folders != NULL && (entry = readdir(folders)) != NULL;) {
        /* Look for a configuration file in each subfolder. The entry "." yields the file at PATH itself. */
        snprintf(other, sizeof other, "%s/%s/%s", dir, entry->d_name, file);
        uint64_t limits = strcmp(entry->d_name, "..") != 0 ? memory_limits(other) : 0;
        sum += limits;
        *ret_nodes += limits > 0;
    }
    if (folders != NULL) {
        closedir(folders);
    }
    return sum;
}

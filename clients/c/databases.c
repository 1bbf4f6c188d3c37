#include "clients/c/databases.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "clients/c/credentials.h"
#include "clients/c/memory.h"
#include "clients/c/trust.h"
#include "env/text_file.h"
#include "env/variable.h"

enum { FILE_PATH_MAX = PATH_MAX + NAME_MAX + 32, URLS_MAX = ENDPOINTS_MAX * ENDPOINT_MAX };

int databases_check_name(const char *name, struct error *e)
{
    if (name == NULL) {
        return 0;
    }
    size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-");
    if (name[0] < 'a' || name[n] != '\0' || n > DATABASE_NAME_MAX) {
        return error_set(e, Q_INVALID,
                         "invalid database name \"%s\": use up to %d lower-case letters, digits, \"_\" and "
                         "\"-\", with a letter first",
                         name, DATABASE_NAME_MAX);
    }
    if (strcmp(name, "secret") == 0 || strcmp(name, "key") == 0) {
        return error_set(e, Q_INVALID, "invalid database name \"%s\": /etc/quorate has a file of that name",
                         name);
    }
    return 0;
}

void databases_name_cluster(const char *name, char *ret_cluster, size_t max)
{
    snprintf(ret_cluster, max, "%s.%08" PRIx32, name, randombytes_random());
}

bool databases_of_cluster(const char *cluster, char ret_name[DATABASE_CLUSTER_MAX])
{
    enum { SUFFIX_DIGITS = 8 };
    size_t n = strcspn(cluster, ".");

    snprintf(ret_name, DATABASE_CLUSTER_MAX, "%.*s", (int)n, cluster);
    if (strlen(cluster) == n + 1 + SUFFIX_DIGITS &&
        strspn(cluster + n + 1, "0123456789abcdef") == SUFFIX_DIGITS &&
        databases_check_name(ret_name, NULL) == 0) {
        return true;
    }
    snprintf(ret_name, DATABASE_CLUSTER_MAX, "%s",
             strcmp(cluster, "quorate") == 0 ? DATABASE_DEFAULT : cluster);
    return false;
}

/* ---- the local directory that holds the databases' folders ---- */

static int is_any_folder(const struct dirent *entry)
{
    return entry->d_name[0] == '@';
}

static int is_live_folder(const struct dirent *entry)
{
    return entry->d_name[0] == '@' && databases_check_name(entry->d_name + 1, NULL) == 0;
}

void databases_scan(const char *dir, bool dropped_too, struct database_folders *ret_folders)
{
    *ret_folders = (struct database_folders){.entry = NULL};
    int count = scandir(dir, &ret_folders->entry, dropped_too ? is_any_folder : is_live_folder, alphasort);
    ret_folders->count = count > 0 ? (unsigned)count : 0;
}

void databases_close(struct database_folders *folders)
{
    for (unsigned i = 0; i < folders->count; i++) {
        free(folders->entry[i]);
    }
    free(folders->entry);
}

/* Writes DIR/@NAME/FILE to PATH, or DIR/FILE for the default database (NAME is NULL). Returns PATH. */
static const char *path_of(const char *dir, const char *name, const char *file, char path[FILE_PATH_MAX])
{
    snprintf(path, FILE_PATH_MAX, "%s/%s%s%s%s", dir, name != NULL ? "@" : "", name != NULL ? name : "",
             name != NULL ? "/" : "", file);
    return path;
}

static bool read_endpoints(const char *dir, const char *name, char urls[URLS_MAX])
{
    char path[FILE_PATH_MAX];

    return text_file_line(path_of(dir, name, DATABASE_ENDPOINTS, path), urls, URLS_MAX);
}

static bool has_one_of(const char *dir, const char *name, const struct endpoints *others)
{
    struct endpoints own = {0};
    char urls[URLS_MAX];
    bool found = false;

    if (read_endpoints(dir, name, urls) && endpoints_add(&own, urls, NULL) == 0) {
        for (unsigned i = 0; i < others->count; i++) {
            found |= endpoints_has(&own, others->url[i]);
        }
    }
    return found;
}

/* True if one of the endpoints OTHERS belongs to a named database in DIR. RET_NAME then gets its name. */
static bool find_named(const char *dir, const struct endpoints *others, char ret_name[DATABASE_NAME_MAX + 1])
{
    struct database_folders folders;
    bool found = false;

    databases_scan(dir, false, &folders);
    for (unsigned i = 0; !found && i < folders.count; i++) {
        snprintf(ret_name, DATABASE_NAME_MAX + 1, "%.*s", DATABASE_NAME_MAX, folders.entry[i]->d_name + 1);
        found = has_one_of(dir, ret_name, others);
    }
    databases_close(&folders);
    return found;
}

static bool find_directory(char dir[PATH_MAX])
{
    const char *set = variable_get("QUORATE_DIRECTORY"), *home = variable_get("HOME");
    char path[FILE_PATH_MAX];

    if (set != NULL) {
        return snprintf(dir, PATH_MAX, "%s", set) < PATH_MAX;
    }
    return home != NULL && text_file_line(path_of(home, NULL, DATABASES_LAST, path), dir, PATH_MAX);
}

/* Fails if QUORATE_ENDPOINT is set and names no node in DIR: the command would reach an unrelated cluster. */
static int check_directory(const char *dir, struct error *e)
{
    const char *set = variable_get("QUORATE_ENDPOINT");
    struct endpoints given = {0};
    char name[DATABASE_NAME_MAX + 1];

    if (set == NULL) {
        return 0;
    }
    TRY(endpoints_add(&given, set, e));
    bool belongs = has_one_of(dir, NULL, &given) || find_named(dir, &given, name);
    return belongs ? 0
                   : error_set(e, Q_INVALID,
                               "QUORATE_ENDPOINT names no node of %s: for --database, unset it, or read "
                               "admin/env of your cluster again",
                               dir);
}

bool databases_read(const char *name, const char *file, char ret_line[DATABASE_CLUSTER_MAX])
{
    char dir[PATH_MAX], path[FILE_PATH_MAX];

    return find_directory(dir) &&
           text_file_line(path_of(dir, name, file, path), ret_line, DATABASE_CLUSTER_MAX);
}

bool databases_of_environment(char ret_name[DATABASE_NAME_MAX + 1])
{
    const char *set = variable_get("QUORATE_ENDPOINT");
    struct endpoints given = {0};
    char dir[PATH_MAX];

    return set != NULL && find_directory(dir) && endpoints_add(&given, set, NULL) == 0 &&
           find_named(dir, &given, ret_name);
}

/* ---- connecting to a database ---- */

/* Sets the environment variable NAME, or unsets it if VALUE is NULL. */
static void set_variable(const char *name, const char *value)
{
    done_or_end((value != NULL ? setenv(name, value, 1) : unsetenv(name)) == 0);
}

/* True if FILE is the backup.key of a database in DIR, and not a key of the user's choice. FILE may be
 * NULL. */
static bool is_key_in(const char *dir, const char *file)
{
    char top[PATH_MAX], key[PATH_MAX];

    if (file == NULL || realpath(dir, top) == NULL || realpath(file, key) == NULL ||
        strncmp(key, top, strlen(top)) != 0) {
        return false;
    }
    const char *rest = key + strlen(top);
    return strcmp(rest, "/backup.key") == 0 || fnmatch("/@*/backup.key", rest, FNM_PATHNAME) == 0;
}

static int set_variables(const char *dir, const char *name, bool as_admin, struct error *e)
{
    char urls[URLS_MAX], path[FILE_PATH_MAX], password[CREDENTIALS_TEXT_MAX];

    if (!read_endpoints(dir, name, urls)) {
        return error_set(e, Q_NOT_FOUND, "%s has no database \"%s\"", dir,
                         name != NULL ? name : DATABASE_DEFAULT);
    }
    set_variable("QUORATE_ENDPOINT", urls);
    if (text_file_line(path_of(dir, name, "admin/password", path), password, sizeof password)) {
        if (as_admin) {
            set_variable("QUORATE_TOKEN", NULL);
            set_variable("QUORATE_USER", "admin");
            set_variable("QUORATE_PASSWORD", password);
        }
        set_variable("QUORATE_CA_CERT", path_of(dir, name, "ca.pem", path));
        explicit_bzero(password, sizeof password);
    }
    if (access(path_of(dir, name, "backup.key", path), F_OK) == 0) {
        set_variable("QUORATE_BACKUP_KEY_FILE", path);
    } else if (is_key_in(dir, variable_get("QUORATE_BACKUP_KEY_FILE"))) {
        set_variable("QUORATE_BACKUP_KEY_FILE", NULL);
    }
    return 0;
}

int databases_select(const char *name, bool as_admin, struct error *e)
{
    char dir[PATH_MAX];

    TRY(databases_check_name(name, e));
    if (!find_directory(dir)) {
        return error_set(e, Q_NOT_FOUND,
                         "--database needs the directory of quorate setup or quorate local: run . "
                         "DIR/admin/env, or set QUORATE_DIRECTORY");
    }
    TRY(check_directory(dir, e));
    return set_variables(dir, name, as_admin, e);
}

/* Switches all later requests of this process to the login and the CA of the database NAME. */
static int log_in(const char *dir, const char *name, struct error *e)
{
    char path[FILE_PATH_MAX], password[CREDENTIALS_TEXT_MAX];

    free(credentials_replace(NULL));
    if (!text_file_line(path_of(dir, name, "admin/password", path), password, sizeof password)) {
        return 0;
    }
    int rv = credentials_use("admin", password, e);
    explicit_bzero(password, sizeof password);
    TRY(rv);
    return trust_use(path_of(dir, name, "ca.pem", path), e);
}

static int connect_to(const char *dir, const char *name, uint64_t timeout_ms, struct client **ret_client,
                      struct error *e)
{
    struct endpoints list = {0};
    char urls[URLS_MAX];

    if (!read_endpoints(dir, name, urls)) {
        return 0; /* A database without the file "endpoints" is being created or dropped, so skip it. */
    }
    TRY(endpoints_add(&list, urls, e));
    TRY(log_in(dir, name, e));
    return client_new(&list, timeout_ms, ret_client, e);
}

int databases_each(const struct client *client,
                   int (*visit)(void *ctx, const char *name, struct client *client, struct error *e),
                   void *ctx, struct error *e)
{
    struct database_folders folders;
    struct reporter_step step = {.unit = "databases", .done = "asked"};
    char dir[PATH_MAX];
    int rv = 0;

    if (!find_directory(dir) || !has_one_of(dir, NULL, &client->endpoints)) {
        return 0;
    }
    char *login = credentials_replace(NULL);
    databases_scan(dir, false, &folders);
    reporter_step(client->reporter, step);
    for (unsigned i = 0; rv == 0 && i < folders.count; i++) {
        const char *name = folders.entry[i]->d_name + 1;
        struct client *own = NULL;

        rv = connect_to(dir, name, client->timeout_ms, &own, e);
        if (own != NULL) {
            rv = visit(ctx, name, own, e);
            step.units++;
            reporter_step(client->reporter, step);
        }
        client_free(own);
    }
    reporter_end(client->reporter);
    if (rv == 0 && folders.count > 0) {
        rv = log_in(dir, NULL, e); /* Switch back to the CA certificate of the default database. */
    }
    free(credentials_replace(login));
    databases_close(&folders);
    return rv;
}

#include "cli/file/run_command.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/terminal/command.h"
#include "clients/c/credentials.h"
#include "clients/c/memory.h"
#include "clients/c/trust.h"
#include "clients/file/login.h"
#include "env/variable.h"

__attribute__((format(printf, 2, 3))) static void set_variable(const char *name, const char *format, ...)
{
    va_list args;
    char *value;

    va_start(args, format);
    done_or_end(vasprintf(&value, format, args) >= 0 && setenv(name, value, 1) == 0);
    va_end(args);
    free(value);
}

int run_pass_settings(const struct args *a, const struct endpoints *endpoints, struct error *e)
{
    static const char *const files[] = {"QUORATE_CA_CERT", "QUORATE_CERT", "QUORATE_CERT_KEY"};
    static const char *const numbers[][2] = {{"timeout", "QUORATE_FILE_TIMEOUT_MS"},
                                             {"max-age", "QUORATE_FILE_MAX_AGE_MS"},
                                             {"cache", "QUORATE_FILE_CACHE_BYTES"}};
    char here[PATH_MAX];

    for (unsigned i = 0; i < 3; i++) {
        const char *file = trust_file(i);

        if (file != NULL && file[0] != '/' && getcwd(here, sizeof here) == NULL) {
            return error_errno(e, errno, "%s", file);
        }
        /* Export an absolute path, because the program to be run may change its working directory. */
        if (file != NULL) {
            set_variable(files[i], "%s%s%s", file[0] != '/' ? here : "", file[0] != '/' ? "/" : "", file);
        }
        if (args_knows(a, numbers[i][0]) && args_given(a, numbers[i][0])) {
            set_variable(numbers[i][1], "%" PRId64, args_number(a, numbers[i][0]));
        }
    }
    for (unsigned i = 0; i < endpoints->count; i++) {
        const char *before = i > 0 ? getenv("QUORATE_ENDPOINT") : "", *comma = i > 0 ? "," : "";
        const char *socket = unix_socket_path(endpoints->url[i]);

        if (socket == NULL || socket[0] == '/') {
            set_variable("QUORATE_ENDPOINT", "%s%s%s", before, comma, endpoints->url[i]);
        } else if (getcwd(here, sizeof here) != NULL) {
            set_variable("QUORATE_ENDPOINT", "%s%s" UNIX_SOCKET_PREFIX "%s/%s", before, comma, here, socket);
        } else {
            return error_errno(e, errno, "%s", socket);
        }
    }
    credentials_clear_environment();
    return credentials_header() != NULL ? login_send(credentials_header(), e) : 0;
}

int run_find_library(char ret_path[PATH_MAX], struct error *e)
{
    char self[PATH_MAX], path[PATH_MAX + 100];

    if (realpath("/proc/self/exe", self) == NULL) {
        return error_errno(e, errno, "/proc/self/exe");
    }
    snprintf(path, sizeof path, "%.*s/../lib/quorate/" QUORATE_FILE_LIBRARY, (int)(strrchr(self, '/') - self),
             self);
    if (realpath(path, ret_path) == NULL) {
        return error_errno(e, errno, "%s", path);
    }
    if (strpbrk(ret_path, " :'") != NULL) {
        return error_set(e, Q_INVALID, "cannot load %s: its path has a blank, a colon or a quote", ret_path);
    }
    return 0;
}

int run_execute(const char *const *words, struct error *e)
{
    /* Reset SIGPIPE and SIGXFSZ: main() ignores them, and the executed program would inherit that. */
    signal(SIGPIPE, SIG_DFL);
    signal(SIGXFSZ, SIG_DFL);
    execvp(words[0], (char *const *)words);
    return error_errno(e, errno, "cannot run %s", words[0]);
}

/* Sets VARIABLE to the FLAG with which an interpreter loads the script NAME, which lies beside LIBRARY.
 * clients/file/entry.c puts it first among the interpreter's options, because the user's own may open a
 * database. Returns false for a missing script, with which the interpreter would not start. */
static bool name_script(const char *variable, const char *flag, const char *library, const char *name)
{
    char script[PATH_MAX + 100];

    snprintf(script, sizeof script, "%.*s/%s", (int)(strrchr(library, '/') - library), library, name);
    if (access(script, R_OK) != 0 || strchr(script, '"') != NULL) {
        return false;
    }
    set_variable(variable, "%s%s", flag, script);
    return true;
}

/* Packages of Node.js and Ruby can have their own SQLite, which only a script reaches. RUBYOPT is left to
 * the library, so that other implementations of Ruby do not get it. */
static void preload_scripts(const char *library)
{
    const char *before = variable_get("NODE_OPTIONS");

    if (name_script("QUORATE_FILE_NODE_OPTION", "--require ", library, "preload.cjs")) {
        set_variable("NODE_OPTIONS", "%s %s", getenv("QUORATE_FILE_NODE_OPTION"),
                     before != NULL ? before : "");
    }
    name_script("QUORATE_FILE_RUBY_OPTION", "-r", library, "preload.rb");
}

static int run_program(const struct args *a, struct error *e)
{
    const char *before = variable_get("LD_PRELOAD");
    struct endpoints endpoints;
    char library[PATH_MAX];

    if (command_endpoints(a, &endpoints, e) != 0) {
        return OUTCOME_USAGE;
    }
    TRY(run_find_library(library, e));
    TRY(run_pass_settings(a, &endpoints, e));
    set_variable("QUORATE_FILE_GUARDS_LOCAL", "%d", !args_flag(a, "local-ok"));
    set_variable("LD_PRELOAD", "%s%s%s", before != NULL ? before : "", before != NULL ? ":" : "", library);
    preload_scripts(library);
    const char **words = memory_or_end(calloc(a->word_count + 1, sizeof *words));
    memcpy((void *)words, (const void *)a->words, a->word_count * sizeof *words);
    int rv = run_execute(words, e);
    free((void *)words);
    return rv;
}

static const struct args_option options[] = {
    {"max-age", ARGS_TIME, "TIME", NULL, 0, 3600000,
     "reads may be this old, and then need no request (default: they see each commit)"},
    {"cache", ARGS_SIZE, "BYTES", "64M", 2 << 20, INT64_C(64) << 30,
     "memory for the pages of each connection"},
    {"timeout", ARGS_TIME, "TIME", "60s", 1, INT64_C(86400000),
     "how long a statement waits for the cluster before it fails"},
    {"local-ok", .help = "let the program write to local databases, which the cluster does not get"},
};

const struct command run_commands[] = {
    {"run", "-- PROGRAM [WORD...]", "run an unchanged SQLite program with its database in the cluster",
     "quorate file link shop shop.db\n"
     "quorate run -- sqlite3 shop.db\n"
     "Where the program or its children open a file of `quorate file link`, they use the cluster, and a\n"
     "copy of it gets the data. Other databases can be read, or receive a backup. The login stays out of\n"
     "the environment. The exit status is the program's.\n"
     "It works for programs that use the system's libsqlite3.so.0, Ruby and Rails with the gem sqlite3, and\n"
     "Node.js with better-sqlite3 or libsql. Others with their own SQLite, such as most in Go and Rust,\n"
     "report \"file is not a database\". See docs/use/files.md.\n",
     COMMAND_OPTIONS(options), .words_min = 1, .words_max = UINT_MAX, .run = run_program},
    {.name = NULL},
};

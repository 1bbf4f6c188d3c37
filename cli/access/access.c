#include "cli/access/access.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "base/shorten.h"
#include "clients/c/memory.h"
#include "clients/c/trust.h"
#include "clients/file/login.h"
#include "env/text_file.h"
#include "env/variable.h"

enum { INTERRUPT = 3 /* Ctrl-C, read as a byte while ISIG is off */ };

/* ---- files and the terminal ---- */

/* Reads one line from FD into TO, without the line end. WHERE names the source in errors. */
static int read_line(int fd, const char *where, char to[CREDENTIALS_TEXT_MAX], struct error *e)
{
    size_t used = 0;
    ssize_t n = 0;

    while (used < CREDENTIALS_TEXT_MAX && (used == 0 || to[used - 1] != '\n') &&
           (n = read(fd, to + used, 1)) > 0) {
        used += (size_t)n;
    }
    if (n < 0) {
        return error_errno(e, errno, "reading %s", where);
    }
    if (used == CREDENTIALS_TEXT_MAX) {
        return error_set(e, Q_INVALID, "the first line of %s has more than %d bytes", where,
                         CREDENTIALS_TEXT_MAX - 2);
    }
    to[used] = '\0';
    to[strcspn(to, "\r\n")] = '\0';
    return 0;
}

static int read_file(const char *path, char to[CREDENTIALS_TEXT_MAX], struct error *e)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;
    size_t skip;

    if (fd < 0 || fstat(fd, &st) != 0) {
        int rv = error_errno(e, errno, "%s", path);
        if (fd >= 0) {
            close(fd);
        }
        return rv;
    }
    bool open_to_all = S_ISREG(st.st_mode) && (st.st_mode & S_IRWXO) != 0;
    int rv = open_to_all ? error_set(e, Q_DENIED,
                                     "%s can be read by every user of this machine: chmod 600 %s", path, path)
                         : read_line(fd, path, to, e);
    close(fd);
    if (rv == 0 && (rv = text_file_mark(to, strlen(to), path, &skip, e)) == 0) {
        memmove(to, to + skip, strlen(to + skip) + 1);
    }
    return rv;
}

/* Prints PROMPT, and reads one line from the terminal without echo. */
static int ask_terminal(int fd, const char *prompt, char to[CREDENTIALS_TEXT_MAX], struct error *e)
{
    struct termios shown, hidden;

    if (tcgetattr(fd, &shown) != 0) {
        return error_errno(e, errno, "the terminal");
    }
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)(ECHO | ISIG);
    dprintf(fd, "%s: ", prompt);
    tcsetattr(fd, TCSAFLUSH, &hidden);
    int rv = read_line(fd, "the terminal", to, e);
    tcsetattr(fd, TCSAFLUSH, &shown);
    dprintf(fd, "\n");
    if (rv == 0 && strchr(to, INTERRUPT) != NULL) {
        return error_set(e, Q_CLOSED, "cancelled");
    }
    return rv;
}

int credentials_ask(const char *prompt, bool twice, char ret_text[CREDENTIALS_TEXT_MAX], struct error *e)
{
    char again[CREDENTIALS_TEXT_MAX], second[100];
    int fd;

    if (!isatty(STDIN_FILENO) && twice) {
        return read_line(STDIN_FILENO, "standard input", ret_text, e);
    }
    fd = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    if (fd < 0) {
        return error_set(e, Q_INVALID, "there is no terminal to ask for the password");
    }
    int rv = ask_terminal(fd, prompt, ret_text, e);
    if (rv == 0 && twice) {
        shorten_printf(second, sizeof second, "%s again", prompt);
        rv = ask_terminal(fd, second, again, e);
        if (rv == 0 && strcmp(again, ret_text) != 0) {
            rv = error_set(e, Q_INVALID, "the passwords differ");
        }
        explicit_bzero(again, sizeof again);
    }
    close(fd);
    return rv;
}

/* ---- sources of credentials ---- */

static int take_user(const struct args *a, const char *name, struct error *e)
{
    const char *file = args_text(a, "password-file"), *set = variable_get("QUORATE_PASSWORD");
    const char *owner = variable_get("QUORATE_USER");
    bool is_other = set != NULL && owner != NULL && strcmp(owner, name) != 0;
    char password[CREDENTIALS_TEXT_MAX], prompt[CREDENTIALS_TEXT_MAX + 20];
    int rv = 0;

    if (file != NULL) {
        rv = read_file(file, password, e);
        if (rv == 0 && password[0] == '\0') {
            rv = error_set(e, Q_INVALID, "there is no password in the first line of %s", file);
        }
    } else if (set != NULL && !is_other) {
        return credentials_use(name, set, e);
    } else {
        shorten_printf(prompt, sizeof prompt, "Password of %s", name);
        rv = credentials_ask(prompt, false, password, e);
        if (rv == Q_INVALID) {
            rv = error_set(e, Q_INVALID, "there is no password for the user %s: use --password-file%s", name,
                           is_other ? " (QUORATE_PASSWORD is that of QUORATE_USER)" : " or QUORATE_PASSWORD");
        }
    }
    if (rv == 0) {
        rv = credentials_use(name, password, e);
    }
    explicit_bzero(password, sizeof password);
    return rv;
}

int credentials_take(const struct args *a, struct error *e)
{
    const char *token_file = args_text(a, "token-file"), *user = args_text(a, "user");
    char token[CREDENTIALS_TEXT_MAX] = "";

    if (token_file != NULL && (user != NULL || args_text(a, "password-file") != NULL)) {
        return error_set(e, Q_INVALID, "--token-file and --%s are two logins: leave one out",
                         user != NULL ? "user" : "password-file");
    }
    if (token_file != NULL) {
        TRY(read_file(token_file, token, e));
        return credentials_use_token(token, token_file, e);
    }
    if (user != NULL) {
        return take_user(a, user, e);
    }
    if (args_text(a, "password-file") != NULL && variable_get("QUORATE_USER") == NULL) {
        return error_set(e, Q_INVALID, "--password-file needs --user NAME");
    }
    for (unsigned i = 0; i < a->endpoint_count; i++) {
        if (endpoints_have_login(a->endpoints[i])) {
            /* This URL contains NAME:PASSWORD@, which endpoints_add() will use as the credentials. */
            return 0;
        }
    }
    if (variable_get("QUORATE_TOKEN") != NULL) {
        return credentials_use_token(variable_get("QUORATE_TOKEN"), "QUORATE_TOKEN", e);
    }
    if (variable_get("QUORATE_USER") != NULL) {
        return take_user(a, variable_get("QUORATE_USER"), e);
    }
    const char *urls = variable_get("QUORATE_ENDPOINT");
    const char *inherited = urls == NULL || !endpoints_have_login(urls) ? login_receive() : NULL;
    if (inherited != NULL) {
        free(credentials_replace(memory_or_end(strdup(inherited))));
    }
    return 0;
}

int trust_take(const struct args *a, struct error *e)
{
    return trust_use_files(args_text_or_variable(a, "ca-cert", "QUORATE_CA_CERT"),
                           args_text_or_variable(a, "cert", "QUORATE_CERT"),
                           args_text_or_variable(a, "cert-key", "QUORATE_CERT_KEY"), e);
}

/* ---- databases and time limits ---- */

const char *databases_chosen(const struct args *a)
{
    const char *name = args_text(a, "database");

    return name != NULL && strcmp(name, DATABASE_DEFAULT) != 0 ? name : NULL;
}

bool databases_of_shell(const struct args *a, char ret_name[DATABASE_NAME_MAX + 1])
{
    return a->endpoint_count == 0 && databases_of_environment(ret_name);
}

/* True if the options or the environment select a login other than admin. The order is that of
 * credentials_take(). */
static bool has_other_login(const struct args *a)
{
    const char *user = args_text(a, "user"), *urls = variable_get("QUORATE_ENDPOINT");

    if (args_given(a, "token-file") || (user == NULL && variable_get("QUORATE_TOKEN") != NULL)) {
        return true;
    }
    user = user != NULL ? user : variable_get("QUORATE_USER");
    if (user != NULL) {
        return strcmp(user, "admin") != 0;
    }
    return (urls != NULL && endpoints_have_login(urls)) || args_given(a, "cert") ||
           variable_get("QUORATE_CERT") != NULL;
}

int databases_take(const struct args *a, struct error *e)
{
    return args_given(a, "database") ? databases_select(databases_chosen(a), !has_other_login(a), e) : 0;
}

int databases_visit(const struct args *a, const struct client *client,
                    int (*visit)(void *ctx, const char *name, struct client *client, struct error *e),
                    void *ctx, struct error *e)
{
    bool is_chosen = args_given(a, "database") || a->endpoint_count > 0 || args_given(a, "user") ||
                     args_given(a, "token-file");

    return is_chosen ? 0 : databases_each(client, visit, ctx, e);
}

struct work_limit work_limit_of(const struct args *a, const char *name)
{
    return (struct work_limit){.ms = (uint64_t)args_number(a, name), .is_default = !args_given(a, name)};
}

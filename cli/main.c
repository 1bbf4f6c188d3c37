/* quorate: the command line. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/spelling.h"
#include "cli/access/access.h"
#include "cli/common/input.h"
#include "cli/common/local_files.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"
#include "clients/c/client.h"
#include "clients/c/trust.h"
#include "env/descriptors.h"
#include "env/output.h"

enum {
    EXIT_MISUSED = 2,
    EXIT_DIFFERS = 3,
    /* With --exit-codes, the exit status is this number plus the error's reason code. */
    EXIT_REASONS = 10,
    HELP_COLUMN = 36 /* the width in characters of the column that lists the commands in --help */
};

static char help_option[] = "--help";

static void help_row(const struct command *c, FILE *to)
{
    char left[80];
    snprintf(left, sizeof left, "%s %s", c->name, c->usage);
    fprintf(to, "  %-*s ", HELP_COLUMN, left);
    if (strlen(left) > HELP_COLUMN) {
        fprintf(to, "\n%*s", HELP_COLUMN + 3, "");
    }
    fprintf(to, "%s\n", c->summary);
}

static void help_all(FILE *to)
{
    unsigned count;
    const struct args_option *common = args_common_options(&count);

    fprintf(to, "usage: quorate [OPTIONS] COMMAND [WORDS] [OPTIONS]\n\n"
                "Uses a Quorate cluster over HTTP, or runs one on this machine.\n\n");
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        help_row(command_at(i), to);
    }
    fprintf(to, "\nOptions of every command:\n");
    args_help(common, count, to);
    fprintf(to, "  %-22s %s\n", "-V, --version", "print the version");
    fprintf(to,
            "\nPages that messages name, such as docs/run/backup.md, are in /usr/share/doc/quorate-client,\n"
            "or in share/doc/quorate of the tarball.\n");
    fprintf(to, "\nExit status: 0 success, 1 failed, 2 wrong usage. The reason is on standard error.\n"
                "quorate COMMAND --help shows the options of a command.\n");
}

static void help_command(const struct command *c, FILE *to)
{
    fprintf(to, "usage: quorate %s %s%s[OPTIONS]\n\n%c%s.\n", c->name, c->usage, c->usage[0] != 0 ? " " : "",
            c->summary[0] - 'a' + 'A', c->summary + 1);
    if (c->details != NULL) {
        fprintf(to, "\n%s", c->details);
    }
    fprintf(to, "\nOptions:\n");
    args_help(c->options, c->option_count, to);
}

/* True if FAMILY, such as "kv", is the first word of some commands. Lists them on TO, unless TO is NULL. */
static bool is_family(const char *family, FILE *to)
{
    const struct command *c;
    size_t n = strlen(family);
    bool found = false;

    for (unsigned i = 0; (c = command_at(i)) != NULL; i++) {
        if (strncmp(c->name, family, n) == 0 && c->name[n] == ' ') {
            found = true;
            if (to != NULL) {
                help_row(c, to);
            }
        }
    }
    return found;
}

/* Returns the command that the first one or two words name, or NULL. RET_WORDS gets their number. */
static const struct command *find(int argc, char **argv, int *ret_words)
{
    const struct command *c;
    char both[64];

    snprintf(both, sizeof both, "%s %s", argv[0], argc > 1 ? argv[1] : "");
    for (unsigned i = 0; (c = command_at(i)) != NULL; i++) {
        if (strcmp(c->name, argv[0]) == 0 || strcmp(c->name, both) == 0) {
            *ret_words = strchr(c->name, ' ') != NULL ? 2 : 1;
            break;
        }
    }
    return c;
}

static int complain(const char *text)
{
    fprintf(stderr, "quorate: %s\n", text);
    return EXIT_MISUSED;
}

static bool is_help(const char *word)
{
    return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "help") == 0;
}

static void explain_command(const char *first, const char *second, struct error *e)
{
    char word[64];
    struct spelling meant = {.word = word};

    second = second != NULL && second[0] != '-' ? second : NULL;
    snprintf(word, sizeof word, "%s%s%s", first, second != NULL ? " " : "", second != NULL ? second : "");
    meant.n = strlen(word);
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        spelling_try(&meant, command_at(i)->name);
    }
    /* Look for a command similar to the first word alone, because the second word may be an argument. */
    meant.n = strlen(first);
    for (unsigned i = 0; command_at(i) != NULL && meant.best == NULL; i++) {
        spelling_try(&meant, command_at(i)->name);
    }
    if (meant.best != NULL) {
        error_set(e, Q_INVALID, "unknown command %s: did you mean quorate %s?", word, meant.best);
    } else if (second != NULL && is_family(first, NULL)) {
        error_set(e, Q_INVALID, "unknown command %s (quorate %s --help lists its commands)", word, first);
    } else {
        error_set(e, Q_INVALID, "unknown command %s (quorate --help lists the commands)", first);
    }
}

/* Handles a command line that matches no command: prints the help of a group such as "kv", or a usage
 * error. */
static int run_other(int argc, char **argv)
{
    const char *first = argv[0], *second = argc > 1 ? argv[1] : NULL;
    bool family = is_family(first, NULL);
    struct error e;

    if (first[0] == '-') {
        error_set(&e, Q_INVALID,
                  "unknown option %s (before the command only those of every command: quorate --help)",
                  first);
    } else if (family && second != NULL && is_help(second)) {
        printf("usage: quorate %s COMMAND [WORDS] [OPTIONS]\n\n", first);
        is_family(first, stdout);
        return EXIT_SUCCESS;
    } else if (family && (second == NULL || second[0] == '-')) {
        error_set(&e, Q_INVALID, "%s needs a command (quorate %s --help lists them)", first, first);
    } else {
        explain_command(first, second, &e);
    }
    return complain(e.text);
}

static int run_command(const struct command *c, const struct args *a, struct error *e)
{
    struct client *client = NULL;
    struct env *env;
    int rv;

    if (c->ask != NULL) {
        if (command_client(a, &client, e) != 0) {
            rv = OUTCOME_USAGE;
        } else if ((rv = command_check_fencing(a, &client->endpoints, e)) == 0) {
            rv = c->ask(a, client, e);
        }
        /* If a node refused the whole request, give the error the reason code from the HTTP response. */
        if (rv == Q_IO && e->reason == 0 && client != NULL) {
            error_because(e, client->reason, 0);
        }
        client_free(client);
    } else if (c->files != NULL) {
        if ((env = local_files_open(e)) == NULL) {
            return (int)e->code;
        }
        rv = c->files(a, env, e);
        local_files_close();
    } else {
        rv = c->local != NULL ? local_run(c, a, e) : c->run(a, e);
    }
    return rv;
}

/* Runs the command with the stream `stdout` captured, and prints that only if the command fails. Descriptor 1
 * stays, for data that the user has sent there. */
static int run_quietly(const struct command *c, const struct args *a, struct error *e)
{
    FILE *real = stdout, *kept = fdopen(memfd_create("output", MFD_CLOEXEC), "w+");

    if (kept == NULL) {
        return error_errno(e, errno, "keeping the output");
    }
    progress_be_quiet();
    stdout = kept;
    int outcome = run_command(c, a, e);
    stdout = real;
    if (outcome != 0) {
        rewind(kept);
        input_copy(kept, stdout, NULL);
    }
    fclose(kept);
    return outcome;
}

/* Checks the number of positional arguments. The error names the first missing or surplus argument. */
static int check_words(const struct command *c, const struct args *a, struct error *e)
{
    unsigned most = c->words_max > 0 ? c->words_max : c->words_min;
    const char *word = c->usage;
    int n = (int)strcspn(word, " ");

    if (a->word_count > most) {
        return error_set(e, Q_INVALID, "unexpected word \"%s\" (usage: quorate %s%s%s)", a->words[most],
                         c->name, c->usage[0] != '\0' ? " " : "", c->usage);
    }
    if (a->word_count >= c->words_min) {
        return 0;
    }
    for (unsigned i = 0; i < a->word_count && word[n] != 0; i++) {
        word += n + 1;
        n = (int)strcspn(word, " ");
    }
    return error_set(e, Q_INVALID, "%.*s is missing (usage: quorate %s %s)", n, word, c->name, c->usage);
}

/* Reads --database, the trusted certificates and the credentials. `quorate local` continues if the
 * certificates cannot be loaded: it uses the local cluster's own CA, and environment variables may still name
 * the certificate files of a deleted cluster. */
static int take_access(const struct command *c, const struct args *a, struct error *e)
{
    bool is_local = strncmp(c->name, "local ", strlen("local ")) == 0;

    /* Look up --database, except for `quorate local` and `quorate setup`, which get the directory of the
     * databases from their own arguments. */
    if (!is_local && strcmp(c->name, "setup") != 0) {
        TRY(databases_take(a, e));
    }
    if (c->offline || c->files != NULL) {
        return 0;
    }
    int rv = trust_take(a, e);
    if (rv != 0 && !is_local) {
        return rv;
    }
    return credentials_take(a, e);
}

static int parse_and_run(const struct command *c, struct args *a, int argc, char **argv, struct error *e)
{
    struct error wrong;

    if (args_parse(a, c->options, c->option_count, argc, argv, &wrong) != 0) {
        error_set(e, Q_INVALID, "%s (see quorate %s --help)", wrong.text, c->name);
        return OUTCOME_USAGE;
    }
    a->how = c->how;
    if (args_flag(a, "help")) {
        help_command(c, stdout);
        return 0;
    }
    if (check_words(c, a, e) != 0 || take_access(c, a, e) != 0 || command_check_options(a, e) != 0) {
        return OUTCOME_USAGE;
    }
    return args_knows(a, "quiet") && args_flag(a, "quiet") ? run_quietly(c, a, e) : run_command(c, a, e);
}

static int run(const struct command *c, int argc, char **argv)
{
    struct args a;
    struct error e = {.code = Q_OK};
    int outcome = parse_and_run(c, &a, argc, argv, &e);
    bool tells_reason = outcome > 0 && args_flag(&a, "exit-codes");

    args_close(&a);
    /* A closed pipe, as with `| head`, is no failure. */
    if (outcome == 0 ||
        (outcome > 0 && e.reason == REASON_ERRNO && e.number == EPIPE && output_is_unwanted())) {
        return EXIT_SUCCESS;
    }
    if (outcome == OUTCOME_DIFFERS) {
        return output_finish("quorate") ? EXIT_DIFFERS : EXIT_FAILURE;
    }
    if (outcome != OUTCOME_SILENT) {
        complain(e.text);
    }
    if (outcome == OUTCOME_USAGE) {
        return EXIT_MISUSED;
    }
    if (tells_reason) {
        return EXIT_REASONS + error_reason(&e);
    }
    return EXIT_FAILURE;
}

/* Moves the one or two words of the command to the front of ARGV, ahead of any common options. Returns the
 * number of these words. */
static int command_first(int argc, char **argv)
{
    int words = 0, at = 0, n;

    while (at < argc && words < 2) {
        n = args_common(argc - at, argv + at);
        if (n > 0) {
            at += n;
            continue;
        }
        if (argv[at][0] == '-') {
            break;
        }
        char *word = argv[at];
        memmove(argv + words + 1, argv + words, (size_t)(at - words) * sizeof *argv);
        argv[words++] = word;
        at++;
        if (!is_family(word, NULL)) {
            break;
        }
    }
    return words;
}

static int run_words(int argc, char **argv)
{
    const struct command *c;
    int words = 0;

    if (argc < 1) {
        help_all(stderr);
        return EXIT_MISUSED;
    }
    if (strcmp(argv[0], "--version") == 0 || strcmp(argv[0], "-V") == 0 || strcmp(argv[0], "version") == 0) {
        printf("quorate %s\n", QUORATE_VERSION);
        return EXIT_SUCCESS;
    }
    if (strcmp(argv[0], "help") == 0) {
        argv[0] = help_option;
    }
    if (command_first(argc, argv) == 0) {
        if (args_common(argc, argv) == 0) {
            return run_other(argc, argv);
        }
        for (int i = 0; i < argc; i++) {
            if (is_help(argv[i])) {
                help_all(stdout);
                return EXIT_SUCCESS;
            }
        }
        return complain("the command is missing (quorate --help lists the commands)");
    }
    c = find(argc, argv, &words);
    return c != NULL ? run(c, argc - words, argv + words) : run_other(argc, argv);
}

int main(int argc, char **argv)
{
    int status;

    signal(SIGPIPE, SIG_IGN);
    /* Ignore SIGXFSZ, so that a write beyond the file size limit fails with an error that names the file. */
    signal(SIGXFSZ, SIG_IGN);
    descriptors_fill();
    status = run_words(argc - 1, argv + 1);
    return status != EXIT_SUCCESS || output_finish("quorate") ? status : EXIT_FAILURE;
}

#include "tests/unit/cli/tool.h"

#include <stdbool.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORDS_MAX = 64 };

struct tool_run run;

static void read_back(FILE *file, char to[TOOL_OUTPUT_MAX])
{
    rewind(file);
    to[fread(to, 1, TOOL_OUTPUT_MAX - 1, file)] = 0;
    fclose(file);
}

int tool_run(const char *const *argv)
{
    FILE *out = tmpfile(), *err = tmpfile();
    char *words[WORDS_MAX] = {(char *)(uintptr_t)QUORATE};
    int status;

    assert_true(out != NULL && err != NULL);
    for (unsigned n = 1; argv[n - 1] != NULL; n++) {
        assert_true(n + 1 < WORDS_MAX);
        words[n] = (char *)(uintptr_t)argv[n - 1];
    }
    fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        close(STDIN_FILENO);
        dup2(fileno(out), STDOUT_FILENO);
        dup2(fileno(err), STDERR_FILENO);
        setenv("QUORATE_ENDPOINT", fake_nodes_urls(), 1);
        execv(words[0], words);
        _exit(127);
    }
    assert_true(pid > 0 && waitpid(pid, &status, 0) == pid);
    read_back(out, run.out);
    read_back(err, run.err);
    return run.status = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void check(bool holds, int status, const char *text)
{
    if (!holds || run.status != status) {
        fail_msg("status %d, not %d with \"%s\": %s%s", run.status, status, text, run.out, run.err);
    }
}

void expect_printed(const char *text)
{
    check(strcmp(run.out, text) == 0, 0, text);
}

void expect_done(const char *part)
{
    check(strstr(run.out, part) != NULL, 0, part);
}

void expect_failed(const char *part)
{
    check(strstr(run.err, part) != NULL, 1, part);
}

#include "tests/sim/failures.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sim_commit.h"

static void print_options(FILE *to, uint64_t seed, const struct life_limits *limits, bool twice)
{
    const struct {
        bool is_set;
        const char *name;
    } flags[] = {
        {twice, "twice"},
        {limits->encrypted, "encrypted"},
        {limits->plain, "plain"},
        {limits->large, "large"},
        {limits->settled, "settled"},
        {limits->restless, "restless"},
        {limits->transactions, "transactions"},
        {limits->no_transactions, "no-transactions"},
        {limits->leases, "leases"},
        {limits->no_leases, "no-leases"},
        {limits->long_writes, "long-writes"},
        {limits->no_long_writes, "no-long-writes"},
        {limits->no_deferred, "no-deferred"},
        {limits->unattended, "unattended"},
    };
    const char *comma = " --only-acts ";

    fprintf(to, "--seed %" PRIu64, seed);
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flags[i].is_set) {
            fprintf(to, " --%s", flags[i].name);
        }
    }
    if (limits->nodes) {
        fprintf(to, " --nodes %u", limits->nodes);
    }
    if (limits->clients) {
        fprintf(to, " --clients %u", limits->clients);
    }
    if (limits->until_us) {
        fprintf(to, " --until %" PRIu64, limits->until_us / 1000);
    }
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        if (limits->only.without & (UINT32_C(1) << i)) {
            fprintf(to, " --without %s", fault_name((enum fault)i));
        }
    }
    for (unsigned i = 0; i < NEMESIS_ACTS_MAX && limits->only.some; i++) {
        if (limits->only.acts[i]) {
            fprintf(to, "%s%u", comma, i);
            comma = ",";
        }
    }
    if (limits->only.some && comma[0] != ',') {
        fprintf(to, "%snone", comma);
    }
    fputc('\n', to);
}

static const char *variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL ? value : "";
}

/* Also creates the directories. A failure shows when the file is opened. */
static void make_path(uint64_t seed, char ret_path[PATH_MAX])
{
    bool is_set = variable("XDG_STATE_HOME")[0] != 0;

    snprintf(ret_path, PATH_MAX, "%s%s/quorate/sim-failures/%" PRIu64 "-%d.seed",
             variable(is_set ? "XDG_STATE_HOME" : "HOME"), is_set ? "" : "/.local/state", seed, getpid());
    for (char *slash = strchr(ret_path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        mkdir(ret_path, 0777);
        *slash = '/';
    }
}

static bool store(const char *path, const char *what, uint64_t seed, const struct life_limits *limits,
                  bool twice)
{
    static bool has_warned;
    const char *mutant = variable("QUORATE_MUTANT");
    FILE *file = fopen(path, "w");

    if (file != NULL) {
        fprintf(file, "# %.*s\n# commit " SIM_COMMIT "%s%s\n", (int)strcspn(what, "\n"), what,
                mutant[0] != 0 ? ", QUORATE_MUTANT=" : "", mutant);
        print_options(file, seed, limits, twice);
    }
    bool is_stored = file != NULL && fclose(file) == 0;
    if (!is_stored && !has_warned) {
        fprintf(stderr, "quorate-sim: failures are only printed, because %s cannot be written: %s\n", path,
                strerror(errno));
        has_warned = true;
    }
    return is_stored;
}

void failures_begin(uint64_t seed, const struct life_limits *limits, bool twice)
{
    char path[PATH_MAX];

    make_path(seed, path);
    store(path, "the run has not ended: it is still under way, has crashed, or was killed", seed, limits,
          twice);
}

void failures_end(const struct life_result *result, const struct life_limits *limits, bool twice)
{
    char path[PATH_MAX];

    make_path(result->seed, path);
    if (result->failure[0] == 0) {
        unlink(path);
        return;
    }
    bool is_stored = store(path, result->failure, result->seed, limits, twice);
    printf("to repeat it at commit " SIM_COMMIT ": quorate-sim ");
    print_options(stdout, result->seed, limits, twice);
    if (is_stored) {
        printf("stored in %s\n", path);
    }
    fflush(stdout);
}

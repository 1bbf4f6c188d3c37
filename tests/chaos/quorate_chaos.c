/* quorate-chaos: the product's chaos run (cli/chaos/), with the checks of the simulator, and as root with
 * faults of single packets. README.md describes it. */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "env/text_file.h"
#include "tests/chaos/clients.h"
#include "tests/chaos/node_faults.h"

enum { EXIT_VIOLATION = 1, EXIT_ERROR = 2, EXIT_SKIPPED = 77, READY_MS = 60000 };

static void print_note(struct reporter *r, const char *text)
{
    puts(text);
}

static void ignore_step(struct reporter *r, const struct reporter_step *step)
{
}

/* Small files, so that segments end and logs are compacted all the time. */
static json_t *node_flags(uint64_t seed)
{
    return json_pack("[sssssss]", "--secure=false", "--request-max=32K", "--segment-bytes=128K",
                     "--compact-bytes=256K", "--log-cache-bytes=64K", "--ballast-bytes=1M",
                     seed % 2 == 1 ? "--io-uring=true" : "--io-uring=false");
}

/* Selects the kinds, and makes the namespaces if one of them needs those. Returns an exit status. */
static int prepare(struct chaos_config *config, const char *only, struct chaos_kinds *ret_kinds)
{
    struct workload *w = config->ctx;
    struct chaos_kinds rootless = {}, all;
    struct error e;

    node_faults_add(&rootless);
    all = rootless;
    chaos_kinds_add(&all, network_faults);
    if (chaos_kinds_select(&all, only, config->plan.nodes, &all, &e) != 0) {
        fprintf(stderr, "quorate-chaos: %s\n", e.text);
        return EXIT_ERROR;
    }
    bool is_complete = chaos_kinds_select(&rootless, only, config->plan.nodes, ret_kinds, &e) == 0;
    if (only != NULL && is_complete) {
        return 0;
    }
    if (network_new(&config->plan, w->seed, &w->network, &e) == 0) {
        *ret_kinds = all;
        return 0;
    }
    printf("SKIPPED: the faults");
    for (const struct chaos_kind *kind = network_faults; kind->name != NULL; kind++) {
        printf("%s %s", kind > network_faults ? "," : "", kind->name);
    }
    printf(" are left out, because they need root (%s)\n", e.text);
    return is_complete ? 0 : EXIT_SKIPPED;
}

static void report_violation(const struct chaos_result *result, const struct record *record)
{
    char path[PATH_MAX + 16];
    struct buf timeline;

    snprintf(path, sizeof path, "%s/history.jsonl", result->dir);
    record_write(record, path);
    snprintf(path, sizeof path, "%s/timeline", result->dir);
    buf_init(&timeline, CHAOS_TEXT_MAX);
    if (text_file_read(path, "", TEXT_FILE_ANY, &timeline, NULL) == 0) {
        fwrite(timeline.data, 1, timeline.len, stdout);
    }
    buf_close(&timeline);
    printf("VIOLATION after %s: %s\nlogs, data and history are kept in %s\n", result->counts, result->failure,
           result->dir);
}

static int run(const struct chaos_config *config, const struct chaos_kinds *kinds, uint64_t seconds)
{
    const struct workload *w = config->ctx;
    struct chaos_schedule schedule;
    struct chaos_result result;
    struct error e;
    char name[64];

    printf("seed %" PRIu64 "\n", w->seed);
    snprintf(name, sizeof name, "quorate-chaos-%d", (int)getpid());
    chaos_schedule_draw(kinds, config->plan.nodes, w->seed, seconds * 1000, &schedule);
    int rv = chaos_run(config, &schedule, getenv("TMPDIR") ?: "/tmp", name, &result, &e);
    chaos_schedule_close(&schedule);
    if (rv != 0) {
        fprintf(stderr, "quorate-chaos: %s\n", e.text);
        return EXIT_ERROR;
    }
    if (result.cause != NULL) {
        report_violation(&result, &w->record);
        return EXIT_VIOLATION;
    }
    printf("passed: %s\n", result.counts);
    return 0;
}

static int usage(void)
{
    fprintf(
        stderr,
        "usage: quorate-chaos [--seed S] [--seconds T] [--nodes 3|5] [--clients N] [--only KIND,KIND...]\n"
        "                     [--plant NAME] [--quorated PATH]\n");
    return EXIT_ERROR;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        {"seed", required_argument, NULL, 's'},     {"seconds", required_argument, NULL, 't'},
        {"nodes", required_argument, NULL, 'n'},    {"clients", required_argument, NULL, 'c'},
        {"only", required_argument, NULL, 'o'},     {"plant", required_argument, NULL, 'p'},
        {"quorated", required_argument, NULL, 'q'}, {},
    };
    struct workload w = {.seed = arc4random_uniform(1000000000), .client_count = CLIENTS_MAX};
    struct chaos_config config = {.plan = {.nodes = 3, .quorated = QUORATED},
                                  .workload = &workload_functions,
                                  .ready_ms = READY_MS,
                                  .reporter = &(struct reporter){print_note, ignore_step},
                                  .ctx = &w};
    struct chaos_kinds kinds;
    const char *only = NULL;
    uint64_t seconds = 60;

    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        switch (option) {
        case 's': w.seed = strtoull(optarg, NULL, 10); break;
        case 't': seconds = strtoull(optarg, NULL, 10); break;
        case 'n': config.plan.nodes = (unsigned)strtoul(optarg, NULL, 10); break;
        case 'c': w.client_count = (unsigned)strtoul(optarg, NULL, 10); break;
        case 'o': only = optarg; break;
        case 'p': setenv("QUORATE_MUTANT", optarg, 1); break;
        case 'q': config.plan.quorated = optarg; break;
        default: return usage();
        }
    }
    if (optind < argc || (config.plan.nodes != 3 && config.plan.nodes != NETWORK_NODES_MAX) ||
        w.client_count == 0 || w.client_count > CLIENTS_MAX || seconds > CHAOS_SECONDS_MAX) {
        return usage();
    }
    setlinebuf(stdout);
    record_init(&w.record);
    config.plan.flags = node_flags(w.seed);
    int status = prepare(&config, only, &kinds);
    status = status != 0 ? status : run(&config, &kinds, seconds);
    json_decref(config.plan.flags);
    record_close(&w.record);
    network_free(w.network);
    return status;
}

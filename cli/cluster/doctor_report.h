/* doctor_report: the checks of `quorate doctor`, and the list of their findings. */
#ifndef QUORATE_CLI_CLUSTER_DOCTOR_REPORT_H
#define QUORATE_CLI_CLUSTER_DOCTOR_REPORT_H

#include <jansson.h>

#include "clients/c/databases.h"
#include "http/conditions/conditions.h"

enum { DOCTOR_FINDINGS_MAX = 128, DOCTOR_WHAT_MAX = 2 * ERROR_TEXT_MAX + 100, DOCTOR_FIX_MAX = 400 };

enum doctor_check {
    DOCTOR_UNREACHABLE,
    DOCTOR_ADDRESS,
    DOCTOR_PEERS,
    DOCTOR_CLOCK,
    DOCTOR_DISK_SPACE,
    DOCTOR_DISK_SYNC,
    DOCTOR_BEHIND_OTHERS,
    DOCTOR_BACKUP,
    DOCTOR_ACCOUNTS,
    DOCTOR_SECRETS,
    DOCTOR_OPEN_PORT,
    DOCTOR_SECRET_FILE,
    DOCTOR_CONFIG,
    DOCTOR_TRANSACTION,
    DOCTOR_ENCRYPTION,
    DOCTOR_KEY_FILE,
    DOCTOR_KEY_DISK,
    DOCTOR_LEADERS,
    DOCTOR_MEMORY,
    DOCTOR_VOTERS,
    DOCTOR_ZONES,
    DOCTOR_TEST_FAULTS,
    DOCTOR_CONDITION, /* of a later release */
    DOCTOR_CHECKS,
    DOCTOR_NAMES = DOCTOR_CHECKS + CONDITIONS /* with the check of each condition */
};

struct doctor_finding {
    const char *check; /* its name; a static string */
    /* The database in which `quorate doctor` found a problem; "" means the one that the command connects
     * to. */
    char database[DATABASE_NAME_MAX + 1];
    /* The id of the node that has the problem; 0 means the whole cluster, or this machine. */
    uint64_t node;
    char what[DOCTOR_WHAT_MAX], why[DOCTOR_FIX_MAX], fix[DOCTOR_FIX_MAX];
    char condition[40]; /* its name, if the finding is one (conditions.h) */
    uint64_t since_ms;  /* Unix time; 0: unknown */
};

/* Starts zeroed. */
struct doctor_report {
    bool ignored[DOCTOR_NAMES]; /* the checks that --ignore names */
    unsigned found;
    struct doctor_finding finding[DOCTOR_FINDINGS_MAX];
};

/* Makes R leave out the check with this NAME. Errors: Q_INVALID. */
[[nodiscard]] int doctor_report_ignore(struct doctor_report *r, const char *name, struct error *e);
/* Adds a finding, unless CHECK is ignored or R is full. A NULL FIX means the default advice. */
__attribute__((format(printf, 5, 6))) void doctor_report_add(struct doctor_report *r, enum doctor_check check,
                                                             uint64_t node, const char *fix, const char *what,
                                                             ...);
/* Adds the conditions (conditions.h) in LIST, and takes ownership of it. */
void doctor_report_add_conditions(struct doctor_report *r, json_t *list);
/* The default advice of CHECK. */
const char *doctor_report_fix(enum doctor_check check);
void doctor_report_print(const struct doctor_report *r);
/* Returns the findings as a new array. */
json_t *doctor_report_json(const struct doctor_report *r);

#endif

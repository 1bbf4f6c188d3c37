/* doctor_machine: the checks of `quorate doctor` for this machine, by the configuration file of its node. The
 * JSON object MACHINE maps the node's option names to their values. */
#ifndef QUORATE_CLI_CLUSTER_DOCTOR_MACHINE_H
#define QUORATE_CLI_CLUSTER_DOCTOR_MACHINE_H

#include "cli/cluster/doctor_report.h"
#include "clients/c/endpoints.h"

/* Adds the options in the configuration file at PATH to MACHINE. */
[[nodiscard]] int doctor_machine_read(const char *path, json_t *machine, struct error *e);
/* Sets RET_URL to the URL at which a program on a node's own machine reaches the node, or to "" if it has no
 * HTTP port. */
void doctor_machine_url(const json_t *machine, char ret_url[ENDPOINT_MAX]);
/* Checks the port, secrets, keys and disk that MACHINE names, in a cluster of MEMBERS. Measures the latency
 * of a few writes to an unnamed file in the node's data directory. */
void doctor_machine_look(const json_t *machine, unsigned members, struct doctor_report *r);
/* Checks that a node would start with the configuration file at PATH and the files that it names. */
void doctor_machine_check_file(const char *path, struct doctor_report *r);

#endif

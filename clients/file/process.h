/* process: what all files of a program share: the settings from its environment, the clock, random numbers,
 * and the count of its forks. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_PROCESS_H
#define QUORATE_CLIENTS_FILE_PROCESS_H

#include "base/error.h"

struct process_settings {
    char *node[32]; /* URLs without a slash at the end */
    unsigned nodes;
    /* NULL: not set. LOGIN is a line of the head from `quorate run`, which libcurl prefers to the others. */
    char *login, *token, *user, *password, *ca_file, *cert_file, *key_file;
    uint64_t timeout_ms, max_age_ms, cache_bytes;
    bool tells_local;   /* under `quorate run`, without --local-ok */
    struct error wrong; /* code Q_OK: the settings can be used */
};

/* Reads the environment at the first call: a server may clear it for its workers later. */
const struct process_settings *process_settings(void);

/* The mutex for state of the whole process. fork() waits for it. */
void process_lock(void);
void process_unlock(void);
/* Differs between a process and its child. Sockets, threads and leases stay the parent's. */
unsigned process_generation(void);

/* Goes on while the machine is suspended. */
uint64_t process_now_ms(void);
void process_pause(uint64_t ms);
/* From 1 to 2^62. */
int64_t process_random(void);
/* False: TEXT is not a whole number of up to 15 digits. */
bool process_read_number(const char *text, uint64_t *ret_number);

#endif

/* descriptors: the numbers that the node's files and sockets get in the process, and what happens when the
 * process has none left.
 *
 * Numbers 0 to 2 are the program's, also when it has closed them: what it prints must not land in a file or
 * connection of the node. So each new descriptor goes through descriptor_above(). Those that libraries make
 * inside (an epoll set, a pipe) are made while descriptors_fill() has put /dev/null in the free places.
 *
 * A process without free descriptors is no failure of the disk, and it passes. Some are kept back for the
 * node; descriptors_wait() gives them up one by one, and waits when there are none. */
#ifndef QUORATE_ENV_DESCRIPTORS_H
#define QUORATE_ENV_DESCRIPTORS_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    DESCRIPTOR_FIRST = 3,     /* the lowest that the node uses */
    DESCRIPTORS_KEPT_MAX = 32 /* that are kept back */
};

struct descriptors {
    pthread_mutex_t lock; /* guards the next three */
    int kept[DESCRIPTORS_KEPT_MAX];
    unsigned count, wanted;
    atomic_bool ended;      /* no thread waits any more */
    atomic_ullong refusals; /* by the system: a descriptor was asked for and there was none */
};

/* Returns FD, or another descriptor of the same file from DESCRIPTOR_FIRST up, in place of FD, which is
 * closed then. -1 stays -1; -1 with errno if there is none. Descriptors are closed on exec. */
int descriptor_above(int fd);
/* Opens /dev/null for each of 0 to 2 that is closed. They stay open, since the program may use the number
 * from now on. */
void descriptors_fill(void);
/* How many descriptors the process has open, and how many it may have. */
void descriptors_count(uint64_t *ret_open, uint64_t *ret_limit);

/* Keeps WANTED back, or fewer if the process may have few. */
void descriptors_init(struct descriptors *d, unsigned wanted);
void descriptors_close(struct descriptors *d);
/* After a call that failed with ERRNO_VALUE: whether it is worth to make it again, since there was no
 * descriptor and one has been given up or may have become free. PATIENT: on a thread that may wait. */
bool descriptors_wait(struct descriptors *d, int errno_value, bool patient);
/* Takes back what was given up, if the process has it again. */
void descriptors_refill(struct descriptors *d);
/* What waits gets the error; nothing waits from now on. */
void descriptors_end(struct descriptors *d);

#endif

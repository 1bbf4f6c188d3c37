/* descriptors: keeps the node's file descriptors above 2, and handles a process that runs out of descriptors.
 *
 * Descriptors 0 to 2 belong to the program, even if it has closed them: its output must not end up in a file
 * or connection of the node. So each new descriptor goes through descriptor_above(). Libraries create their
 * own (an epoll set, a pipe) only after descriptors_fill() has opened /dev/null on the free ones of 0 to 2.
 *
 * A lack of descriptors is temporary, and not a disk failure. The node keeps spare descriptors open; each
 * call of descriptors_wait() closes one to make room, or waits if none is left. */
#ifndef QUORATE_ENV_DESCRIPTORS_H
#define QUORATE_ENV_DESCRIPTORS_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

enum {
    DESCRIPTOR_FIRST = 3,     /* the lowest descriptor that the node uses */
    DESCRIPTORS_KEPT_MAX = 32 /* the node reserves at most this many spare descriptors */
};

struct descriptors {
    pthread_mutex_t lock; /* guards the reserve: `kept`, `count` and `wanted` */
    int kept[DESCRIPTORS_KEPT_MAX];
    unsigned count, wanted;
    atomic_bool ended;      /* true once descriptors_end() has ended all waiting for a free descriptor */
    atomic_ullong refusals; /* number of calls that failed for lack of a descriptor */
};

/* Returns FD if it is negative or at least DESCRIPTOR_FIRST. Otherwise closes FD, and returns a duplicate
 * from DESCRIPTOR_FIRST up that is closed on exec, or -1 with errno. */
int descriptor_above(int fd);
/* Makes each forked child close its copy of FD, a lock file or a listening socket. Otherwise the child would
 * keep the lock or the port after its parent has died. Call descriptor_forget() before closing FD. */
void descriptor_close_on_fork(int fd);
/* Undoes descriptor_close_on_fork(), if that was called for FD. */
void descriptor_forget(int fd);
/* Opens /dev/null for each of 0 to 2 that is closed. They stay open, since the program may use the number
 * from now on. */
void descriptors_fill(void);
/* How many descriptors the process has open, and how many it may have. */
void descriptors_count(uint64_t *ret_open, uint64_t *ret_limit);

/* Reserves WANTED descriptors, or fewer if the limit of the process is low. */
void descriptors_init(struct descriptors *d, unsigned wanted);
void descriptors_close(struct descriptors *d);
/* True if a call that failed with ERRNO_VALUE should be retried: it lacked a descriptor, and one may be free
 * now. Releases one from the reserve; if that is empty and PATIENT is true, sleeps briefly instead. */
bool descriptors_wait(struct descriptors *d, int errno_value, bool patient);
/* Refills the reserve of spare file descriptors, as far as the process's limit allows. */
void descriptors_refill(struct descriptors *d);
/* Makes descriptors_wait() stop waiting for a free file descriptor, now and in later calls, so that its
 * callers report their errors. */
void descriptors_end(struct descriptors *d);

#endif

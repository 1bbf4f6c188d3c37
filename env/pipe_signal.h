/* pipe_signal: keeps SIGPIPE from a thread that belongs to the host program, while code that cannot pass
 * MSG_NOSIGNAL writes to a socket or a pipe. The write then fails with EPIPE. The program's handler, its mask
 * and a SIGPIPE that was already pending stay as they were. Threads: any. */
#ifndef QUORATE_ENV_PIPE_SIGNAL_H
#define QUORATE_ENV_PIPE_SIGNAL_H

struct pipe_signal {
    bool was_blocked, was_pending;
};

/* Blocks SIGPIPE in the calling thread. Pass the result to pipe_signal_restore() on the same thread. */
struct pipe_signal pipe_signal_block(void);
/* Discards a SIGPIPE that has occurred since pipe_signal_block(), and restores the mask. Keeps errno. */
void pipe_signal_restore(struct pipe_signal before);

#endif

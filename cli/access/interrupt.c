#include "cli/access/interrupt.h"

static struct client *caught;
static volatile sig_atomic_t is_interrupted;

static void on_first_interrupt(int signal_number)
{
    if (caught->is_calling) {
        is_interrupted = 1;
    } else {
        /* No request is running, so let the signal end the process: SA_RESETHAND has restored its default
         * action. */
        raise(signal_number);
    }
}

void interrupt_catch(struct client *client)
{
    const struct sigaction once = {.sa_handler = on_first_interrupt,
                                   .sa_flags = (int)SA_RESETHAND | SA_NODEFER};
    struct sigaction now;

    if (sigaction(SIGINT, NULL, &now) == 0 && now.sa_handler != SIG_IGN) {
        caught = client;
        client->cancel = &is_interrupted;
        sigaction(SIGINT, &once, NULL);
    }
}

int interrupt_end(int rv, const struct error *e)
{
    if (caught == NULL) {
        return rv;
    }
    signal(SIGINT, SIG_DFL);
    caught->cancel = NULL;
    caught = NULL;
    if (is_interrupted) {
        fflush(stdout);
        if (rv > 0) {
            fprintf(stderr, "quorate: %s\n", e->text);
        }
        raise(SIGINT);
    }
    return rv;
}

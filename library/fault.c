/* quorate_fault(). */
#include <string.h>

#include "library/library.h"
#include "node/faults.h"
#include "node/host/caller_reads.h"

struct fault_call {
    struct call call;
    char text[];
};

static void fault_enter(struct loop_queue_item *visit)
{
    struct fault_call *c = CONTAINER_OF(visit, struct fault_call, call.visit);
    struct replica *replica = node_replica(c->call.node);
    struct error e;
    int rv = faults_inject(node_faults(c->call.node), c->text, false, &e);

    /* The node would shut down only in later turns of the loop, after this call has returned. */
    if (replica_context(replica)->dead) {
        caller_reads_end(node_caller_reads(c->call.node));
        replica_abandon(replica);
    }
    call_end_with(&c->call, rv != 0 ? &e : NULL);
}

static int inject(struct quorate *node, const char *text, struct error *e)
{
    if (text == NULL) {
        return error_set(e, Q_INVALID, "the fault is NULL");
    }
    size_t n = strnlen(text, FAULT_TEXT_MAX);
    struct fault_call *c = call_new(sizeof *c + n + 1, node, fault_enter, call_timeout_ms(node), e);

    if (c == NULL) {
        return Q_NOMEM;
    }
    memcpy(c->text, text, n);
    c->call.changes = true;
    int rv = call_wait(&c->call, e);
    call_release(&c->call);
    return rv;
}

int quorate_fault(struct quorate *node, const char *fault, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct error e;

    return library_report(error, inject(node, fault, &e), &e);
}

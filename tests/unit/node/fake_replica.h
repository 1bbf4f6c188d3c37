/* fake_replica: what cluster/replica/replica.h promises, by one node that is always right: a real store in
 * memory, run on libuv's threads as the daemon's threads would, or an error that the test asks for. Linked in
 * place of the real one. */
#ifndef QUORATE_TESTS_UNIT_NODE_FAKE_REPLICA_H
#define QUORATE_TESTS_UNIT_NODE_FAKE_REPLICA_H

#include <uv.h>

#include "cluster/membership/changes.h"
#include "cluster/replica/replica.h"
#include "cluster/replica/replica_status.h"
#include "cluster/requests/request.h"
#include "cluster/vacuum/vacuum.h"
#include "storage/engine/store.h"
#include "tests/unit/node/scratch.h"

struct replica {
    struct env env; /* clock and timers of the loop */
    uv_loop_t *loop;
    struct scratch scratch; /* holds the database */
    struct store *store;
    uv_mutex_t writing;
    struct replica_status status; /* what replica_status() says; applied follows the store */
    /* What the test sets. */
    uint64_t clock_goes_from_us;    /* of env_now_us(); 0: the wall clock stands still */
    struct error fail;              /* the next requests get this error, if its code is not Q_OK */
    uint64_t served_by;             /* 0: this node */
    struct error transfer_fails;    /* leadership is not handed over, if its code is not Q_OK */
    uint64_t leader_after_transfer; /* who leads once it was; 0: no change */
    struct error wait_failed;
    struct error check_fails;   /* replica_check() returns it, if its code is not Q_OK */
    struct store_check checked; /* what a check finds */
    struct error judge_fails;   /* replica_resolve_dispute() returns it, if its code is not Q_OK */
    struct error change_fails;  /* replica_change_member() ends with it, if its code is not Q_OK */
    uint64_t change_index;      /* of the entry that decides it */
    /* Sees each request first, and may set FAIL for it; may be NULL. */
    void (*asked)(struct replica *r, const struct command *command);
    void (*change_decided)(struct replica *r); /* called when a change is; may be NULL */
    struct member removed[2];                  /* those of them that have an id */
    /* What the test looks at. */
    unsigned submitted, formatted;
    unsigned statuses;           /* times that the whole status was asked for */
    struct replica_request seen; /* the last one's public part; its command is not kept */
    enum command_op seen_op;
    uint64_t transferred_to;
    uint64_t contacted_ms; /* the timeout of the last contact */
    uint64_t waited_for;
    /* Snapshots of the database. What the test sets: */
    const char *snapshot_dir;
    struct in_place *snapshots;
    struct error take_fails;                /* none is taken, nor a dump, if its code is not Q_OK */
    bool take_hangs;                        /* until fake_replica_end_takes() */
    bool dump_hangs;                        /* the next one, until fake_replica_go_on() */
    bool holds;                             /* all that is asked from now on, until fake_replica_release() */
    uint64_t snapshot_index, snapshot_term; /* the one that is there */
    /* What it looks at: */
    unsigned touched, damaged;
    unsigned dumps;   /* asked for */
    const char *file; /* that replica_lend_file() gives */
    uint64_t file_bytes;
    unsigned returned; /* files */
    struct replica_take *hanging;
    struct job *held;
    struct list held_jobs;
    unsigned held_count;           /* of them */
    unsigned under_way;            /* questions without an answer yet */
    struct replica_change changed; /* the last change's public part */
    const char *judged;            /* "right" or "wrong", as replica_resolve_dispute() was told last */
    unsigned changes;
    struct vacuum_view vacuum; /* what replica_vacuum_view() says */
    struct list vacuums;       /* who waits for its end */
    bool vacuum_hangs;         /* it does not end */
    struct error vacuum_fails; /* it ends with this, if its code is not Q_OK */
};

/* Three members, of which this one, number 1, leads. */
void fake_replica_open(struct replica *r, uv_loop_t *loop);
/* A take that hangs fails, as when the replica stops. */
void fake_replica_end_takes(struct replica *r);
void fake_replica_go_on(struct replica *r);
/* Everything that is held goes on. */
void fake_replica_release(struct replica *r);
/* Nothing may be under way. */
void fake_replica_close(struct replica *r);

#endif

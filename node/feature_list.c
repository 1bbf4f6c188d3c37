#include "node/feature_list.h"

#include "backup/restore/restore_schedule.h"
#include "cluster/streams/streams.h"
#include "cluster/vacuum/vacuum.h"
#include "stores/jobs.h"

int feature_list_attach(struct replica *r, enum backup_role backup_role, struct error *e)
{
    TRY(streams_attach(r, e));
    TRY(vacuum_attach(r, e));
    TRY(jobs_attach(r, e));
    TRY(restore_schedule_attach(r, e));
    return backup_roles_attach(r, backup_role, e);
}

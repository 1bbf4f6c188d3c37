#include "cli/backup/pruning.h"

#include "cli/common/progress.h"

static void on_progress(void *ctx, uint64_t chunks_done, uint64_t chunks_all)
{
    progress_step(ctx, chunks_done, chunks_done * CHUNK_BYTES, chunks_all * CHUNK_BYTES);
}

int pruning_run(struct backup *backup, struct backup_prune *prune, struct error *e)
{
    struct progress progress;

    progress_begin(&progress, "chunks", "rewritten");
    prune->progress = on_progress;
    prune->ctx = &progress;
    int rv = backup_prune(backup, prune, e);
    prune->ctx = NULL;
    progress_end(&progress);
    if (rv == 0 && prune->damaged > 0) {
        progress_note(
            "%u damaged manifests stay until they are older than what is kept, and so does every chunk, also "
            "with deleted data: quorate backup verify names their files, which you can delete",
            prune->damaged);
    }
    return rv;
}

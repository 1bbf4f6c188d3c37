#include "cli/backup/pruning.h"

#include <string.h>

#include "cli/terminal/progress.h"

static void on_progress(void *ctx, const char *verb, uint64_t chunks_done, uint64_t chunks_all)
{
    struct progress *progress = ctx;

    if (strcmp(verb, progress->facts.done) != 0) {
        progress_end(progress);
        progress_begin(progress, "chunks", verb);
    }
    progress_step(progress, chunks_done, chunks_done * CHUNK_BYTES, chunks_all * CHUNK_BYTES);
}

int pruning_run(struct backup *backup, struct backup_prune *prune, struct error *e)
{
    struct progress progress;

    progress_begin(&progress, "chunks", "verified");
    prune->progress = (struct chunk_progress){.step = on_progress, .ctx = &progress};
    int rv = backup_prune(backup, prune, e);
    prune->progress = (struct chunk_progress){.step = NULL};
    progress_end(&progress);
    if (rv == 0 && prune->damaged > 0) {
        progress_note(
            "%u damaged manifests stay until they are older than what is kept, and so does every chunk, also "
            "with deleted data: quorate backup verify names their files, which you can delete",
            prune->damaged);
    }
    return rv;
}

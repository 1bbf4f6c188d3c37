#include "cli/import/merge/digest_set.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "cli/common/files.h"
#include "env/temporary_file.h"

int digest_set_init(struct digest_set *s, uint64_t most, struct error *e)
{
    *s = (struct digest_set){.file = temporary_file(), .slots = 2 * most + 1, .room = most};
    return s->file != NULL && files_resize(s->file, s->slots * sizeof(XXH128_hash_t))
               ? 0
               : error_errno(e, errno, "creating a temporary file");
}

void digest_set_close(struct digest_set *s)
{
    if (s->file != NULL) {
        fclose(s->file);
        s->file = NULL;
    }
}

int digest_set_find(struct digest_set *s, const char *text, bool adds, bool *ret_has, struct error *e)
{
    XXH128_hash_t digest = XXH3_128bits(text, strlen(text)), found;
    uint64_t slot = digest.high64;
    off_t at;

    digest.low64 |= 1; /* Make the digest nonzero, because 0 marks an empty slot of the hash table. */
    do {
        at = (off_t)(slot++ % s->slots * sizeof found);
        if (pread(fileno(s->file), &found, sizeof found, at) != sizeof found) {
            return error_errno(e, errno, "reading a temporary file");
        }
    } while (found.low64 != 0 && !XXH128_isEqual(found, digest));
    *ret_has = found.low64 != 0;
    if (*ret_has || !adds) {
        return 0;
    }
    if (s->room == 0) {
        return error_set(e, Q_TOO_BIG, "there are more keys than were counted");
    }
    s->room--;
    return pwrite(fileno(s->file), &digest, sizeof digest, at) == sizeof digest
               ? 0
               : error_errno(e, errno, "writing a temporary file");
}

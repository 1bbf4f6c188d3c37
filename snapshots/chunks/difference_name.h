/* difference_name: the names of the files that hold a chunk as a difference (difference.h). A name tells the
 * chunk and its base, so a listing is enough to know which chunks can be read, and which files they need:
 *
 *   14 bytes  the beginning of the chunk's name
 *   14 bytes  the beginning of the base's name
 *    4 bytes  d1 ff d1 ff
 *
 * A chunk may have a whole file and several differences at once. No write changes what a name means, so a
 * process that writes late, where there is no lock, does no harm.
 *
 * FILES is the set of the names in a chunk store. Threads: any thread. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_DIFFERENCE_NAME_H
#define QUORATE_SNAPSHOTS_CHUNKS_DIFFERENCE_NAME_H

#include "snapshots/chunks/name_set.h"

/* The two files from which a chunk can be read. */
struct difference_name {
    struct chunk_name file, base;
};

struct chunk_name difference_name_of(const struct chunk_name *chunk, const struct chunk_name *base);
/* True if NAME has this form. A chunk whose hash has it by chance is neither a base nor a difference. */
bool difference_name_matches(const struct chunk_name *name);
bool difference_name_any(const struct name_set *files);

/* Finds any difference of CHUNK, with or without its base. */
bool difference_name_find_file(const struct name_set *files, const struct chunk_name *chunk,
                               struct chunk_name *ret_file);
/* Finds the next difference of CHUNK whose base is in FILES. *CURSOR is as in name_set_next(). */
bool difference_name_next(const struct name_set *files, const struct chunk_name *chunk, size_t *cursor,
                          struct difference_name *ret_difference);
/* Finds the difference from which CHUNK is read. False if it has a whole file, or is missing. */
bool difference_name_used(const struct name_set *files, const struct chunk_name *chunk,
                          struct difference_name *ret_difference);

/* Adds to NEEDED the differences and bases that have to stay for the chunks in NAMED. A base that is not in
 * NAMED stays only for a chunk that cannot be read in another way. The files in LEAVING, which some prune may
 * remove, do not count as another way. Errors: Q_NOMEM. */
[[nodiscard]] int difference_name_needed(const struct name_set *files, const struct name_set *named,
                                         const struct name_set *leaving, struct name_set *needed,
                                         struct error *e);
/* True if FILES has a difference and its base, and the base is not in NAMED. */
bool difference_name_has_unnamed_base(const struct name_set *files, const struct name_set *named);

#endif

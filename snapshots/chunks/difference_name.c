#include "snapshots/chunks/difference_name.h"

#include <string.h>

enum { PART_BYTES = 14, CHUNK_AT = 0, BASE_AT = PART_BYTES, TAG_AT = 2 * PART_BYTES };

static const uint8_t tag[] = {0xd1, 0xff, 0xd1, 0xff};

static_assert(TAG_AT + sizeof tag == CHUNK_NAME_BYTES, "claims and encryption treat it as a chunk's name");

struct chunk_name difference_name_of(const struct chunk_name *chunk, const struct chunk_name *base)
{
    struct chunk_name file;
    memcpy(file.sha256 + CHUNK_AT, chunk->sha256, PART_BYTES);
    memcpy(file.sha256 + BASE_AT, base->sha256, PART_BYTES);
    memcpy(file.sha256 + TAG_AT, tag, sizeof tag);
    return file;
}

bool difference_name_matches(const struct chunk_name *name)
{
    return memcmp(name->sha256 + TAG_AT, tag, sizeof tag) == 0;
}

/* Returns the next difference of any chunk, or NULL. *SLOT begins as 0. */
static const struct chunk_name *next_of_all(const struct name_set *files, size_t *slot)
{
    while (*slot < files->slots) {
        const struct chunk_name *name = &files->slot[(*slot)++];
        if (difference_name_matches(name)) {
            return name;
        }
    }
    return NULL;
}

bool difference_name_any(const struct name_set *files)
{
    return next_of_all(files, &(size_t){0}) != NULL;
}

static const struct chunk_name *next_with_part(const struct name_set *names, const uint8_t *part,
                                               bool is_difference, size_t *cursor)
{
    const struct chunk_name *name;
    do {
        name = name_set_next(names, part, PART_BYTES, cursor);
    } while (name != NULL && difference_name_matches(name) != is_difference);
    return name;
}

/* Returns the chunk in NAMES that the part of FILE at offset AT stands for, or NULL. */
static const struct chunk_name *find_part(const struct name_set *names, const struct chunk_name *file,
                                          size_t at)
{
    return next_with_part(names, file->sha256 + at, false, &(size_t){0});
}

bool difference_name_find_file(const struct name_set *files, const struct chunk_name *chunk,
                               struct chunk_name *ret_file)
{
    const struct chunk_name *file = next_with_part(files, chunk->sha256, true, &(size_t){0});
    if (file != NULL) {
        *ret_file = *file;
    }
    return file != NULL;
}

bool difference_name_next(const struct name_set *files, const struct chunk_name *chunk, size_t *cursor,
                          struct difference_name *ret_difference)
{
    const struct chunk_name *file;
    while ((file = next_with_part(files, chunk->sha256, true, cursor)) != NULL) {
        const struct chunk_name *base = find_part(files, file, BASE_AT);
        if (base != NULL) {
            *ret_difference = (struct difference_name){.file = *file, .base = *base};
            return true;
        }
    }
    return false;
}

bool difference_name_used(const struct name_set *files, const struct chunk_name *chunk,
                          struct difference_name *ret_difference)
{
    return !name_set_has(files, chunk) && difference_name_next(files, chunk, &(size_t){0}, ret_difference);
}

/* True if CHUNK can be read from files that stay in any case. */
static bool is_independent(const struct name_set *files, const struct name_set *named,
                           const struct name_set *leaving, const struct chunk_name *chunk)
{
    struct difference_name d;
    for (size_t cursor = 0; difference_name_next(files, chunk, &cursor, &d);) {
        if (name_set_has(named, &d.base) && !name_set_has(leaving, &d.base) &&
            !name_set_has(leaving, &d.file)) {
            return true;
        }
    }
    return name_set_has(files, chunk) && !name_set_has(leaving, chunk);
}

int difference_name_needed(const struct name_set *files, const struct name_set *named,
                           const struct name_set *leaving, struct name_set *needed, struct error *e)
{
    const struct chunk_name *file;
    for (size_t slot = 0; (file = next_of_all(files, &slot)) != NULL;) {
        const struct chunk_name *chunk = find_part(named, file, CHUNK_AT);
        const struct chunk_name *base = find_part(files, file, BASE_AT);
        if (chunk == NULL ||
            (find_part(named, file, BASE_AT) == NULL && is_independent(files, named, leaving, chunk))) {
            continue;
        }
        TRY(name_set_add(needed, file, e));
        if (base != NULL) {
            TRY(name_set_add(needed, base, e));
        }
    }
    return 0;
}

bool difference_name_has_unnamed_base(const struct name_set *files, const struct name_set *named)
{
    const struct chunk_name *file;
    for (size_t slot = 0; (file = next_of_all(files, &slot)) != NULL;) {
        if (find_part(files, file, BASE_AT) != NULL && find_part(named, file, BASE_AT) == NULL) {
            return true;
        }
    }
    return false;
}

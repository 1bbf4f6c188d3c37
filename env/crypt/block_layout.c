#include "env/crypt/block_layout.h"

#include "storage/sqlite/wal_sums.h"

enum {
    FRAME_PADDING = 8,
    PLAIN_FRAME = WAL_FRAME_HEADER_BYTES + ENV_BLOCK,
    STORED_FRAME = PLAIN_FRAME + FRAME_PADDING,
    STORED_FRAME_HEADER = WAL_FRAME_HEADER_BYTES + FRAME_PADDING,
};

static struct block_unit wal_unit(uint64_t offset)
{
    if (offset < WAL_HEADER_BYTES) {
        return (struct block_unit){.plain_bytes = WAL_HEADER_BYTES};
    }
    uint64_t frame = (offset - WAL_HEADER_BYTES) / PLAIN_FRAME;
    struct block_unit header = {
        .tweak = 2 * frame + 1,
        .plain_at = WAL_HEADER_BYTES + frame * PLAIN_FRAME,
        .stored_at = WAL_HEADER_BYTES + frame * STORED_FRAME,
        .plain_bytes = WAL_FRAME_HEADER_BYTES,
    };
    if (offset < header.plain_at + WAL_FRAME_HEADER_BYTES) {
        return header;
    }
    return (struct block_unit){
        .tweak = header.tweak + 1,
        .plain_at = header.plain_at + WAL_FRAME_HEADER_BYTES,
        .stored_at = header.stored_at + STORED_FRAME_HEADER,
        .plain_bytes = ENV_BLOCK,
    };
}

struct block_unit block_layout_unit(enum file_shape shape, uint64_t offset)
{
    uint64_t block = offset / ENV_BLOCK;

    if (shape == FILE_WAL) {
        return wal_unit(offset);
    }
    return (struct block_unit){
        .tweak = block,
        .plain_at = block * ENV_BLOCK,
        .stored_at = block * ENV_BLOCK,
        .plain_bytes = ENV_BLOCK,
    };
}

uint64_t block_layout_stored_size(enum file_shape shape, uint64_t plain)
{
    if (plain == 0) {
        return 0;
    }
    if (shape == FILE_LOOSE) {
        return plain + XTS_BYTES;
    }
    struct block_unit last = block_layout_unit(shape, plain - 1);
    return last.stored_at + xts_ceiling(plain - last.plain_at);
}

uint64_t block_layout_plain_size(enum file_shape shape, uint64_t stored)
{
    if (shape == FILE_LOOSE) {
        return stored > XTS_BYTES ? stored - XTS_BYTES : 0;
    }
    stored = xts_floor(stored);
    if (shape != FILE_WAL || stored <= WAL_HEADER_BYTES) {
        return stored;
    }
    uint64_t frames = (stored - WAL_HEADER_BYTES) / STORED_FRAME;
    uint64_t rest = (stored - WAL_HEADER_BYTES) % STORED_FRAME;
    return stored - (frames + (rest >= STORED_FRAME_HEADER)) * FRAME_PADDING;
}

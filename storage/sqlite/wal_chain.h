/* wal_chain: the checksums that SQLite keeps in a WAL (https://www.sqlite.org/fileformat.html#walformat).
 *
 * The header of a frame has, big-endian: u32 page number; u32 pages of the database if the frame commits, and
 * 0 otherwise; the two salts of the WAL's header; a checksum of 8 bytes that continues that of the frame
 * before. A recovery ends at the first frame whose salts or checksum are wrong.
 *
 * Once a transaction has overwritten one of its own frames, SQLite appends *unsigned* frames, with zeros for
 * salts and checksum. At the commit it signs all frames from the lowest overwritten one. SQLite 3.40 and 3.46
 * keep that frame's number when ROLLBACK TO cuts the WAL back to an earlier frame, and then commit the frames
 * between the two unsigned. wal_chain_complete() signs them. */
#ifndef QUORATE_STORAGE_SQLITE_WAL_CHAIN_H
#define QUORATE_STORAGE_SQLITE_WAL_CHAIN_H

#include <sqlite3.h>
#include <stdint.h>

#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/wal_sums.h"

enum { WAL_FRAME_BYTES = WAL_FRAME_HEADER_BYTES + PAGE_BYTES, WAL_CHAIN_SUM_BYTES = 8 };

/* The state after a frame. The caller owns the memory; the fields are private. */
struct wal_chain {
    bool big_endian;
    uint8_t salts[8];
    uint8_t sum[WAL_CHAIN_SUM_BYTES];
};

/* Frames count from 1. */
static inline sqlite3_int64 wal_frame_offset(uint64_t frame)
{
    return WAL_HEADER_BYTES + ((sqlite3_int64)frame - 1) * WAL_FRAME_BYTES;
}

/* The frame that has the byte at OFFSET; 0 for the header of the WAL. */
static inline uint64_t wal_frame_at(uint64_t offset)
{
    return offset < WAL_HEADER_BYTES ? 0 : (offset - WAL_HEADER_BYTES) / WAL_FRAME_BYTES + 1;
}

/* True if the N bytes at OFFSET are the checksum of a frame. */
static inline bool wal_chain_is_sum(uint64_t offset, size_t n)
{
    return n == WAL_CHAIN_SUM_BYTES &&
           (offset + n) % WAL_FRAME_BYTES == WAL_HEADER_BYTES + WAL_FRAME_HEADER_BYTES;
}

bool wal_frame_is_unsigned(const uint8_t header[WAL_FRAME_HEADER_BYTES]);
uint32_t wal_frame_page(const uint8_t header[WAL_FRAME_HEADER_BYTES]);
bool wal_frame_commits(const uint8_t header[WAL_FRAME_HEADER_BYTES]);

/* Begins before the first frame. Returns false unless HEADER is that of a WAL with pages of PAGE_BYTES. */
bool wal_chain_begin(struct wal_chain *c, const uint8_t header[WAL_HEADER_BYTES]);

/* A version of the WAL and of its index that no SQLite knows. SQLite refuses to open such a database, and
 * leaves its files as they are. It would delete a WAL that it takes for damaged. */
enum { WAL_UNKNOWN_VERSION = 0x51525443 };
/* Writes an intact header of that version. */
void wal_header_put_unknown(uint8_t ret_header[WAL_HEADER_BYTES]);
/* True if the frame has the salts of the WAL. */
bool wal_chain_owns(const struct wal_chain *c, const uint8_t header[WAL_FRAME_HEADER_BYTES]);
/* True if FRAME has the salts of the WAL, and its checksum continues the chain. */
bool wal_chain_fits(const struct wal_chain *c, const uint8_t frame[WAL_FRAME_BYTES]);
/* Goes on after a frame, with the checksum that it has. */
void wal_chain_pass(struct wal_chain *c, const uint8_t header[WAL_FRAME_HEADER_BYTES]);
/* Gives FRAME the salts and the checksum that continue the chain, and goes on after it. */
void wal_chain_sign(struct wal_chain *c, uint8_t frame[WAL_FRAME_BYTES]);

/* Signs the run of unsigned frames in WAL that ends with frame LAST, if there is one, and gets the checksum
 * of LAST. Returns SQLite's code. */
int wal_chain_complete(sqlite3_file *wal, uint64_t last, uint8_t ret_sum[WAL_CHAIN_SUM_BYTES]);

#endif

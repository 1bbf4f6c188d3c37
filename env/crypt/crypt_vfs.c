#include "env/crypt/crypt_vfs.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/object.h"
#include "env/crypt/block_file.h"
#include "env/crypt/file_survey.h"
#include "env/crypt/node_files.h"
#include "storage/sqlite/wal_index.h"

struct crypt_vfs {
    struct vfs_layer layer;
    struct env *env;
    struct keyring *ring;
};

struct crypt_vfs_file {
    struct vfs_layer_file file;
    struct block_file blocks;
    int rc; /* the SQLite result code of the last call to the underlying VFS's file */
};

static struct crypt_vfs_file *self(void *file)
{
    return file;
}

/* ---- access to the underlying VFS's file ---- */

static int keep_code(struct crypt_vfs_file *f, int rc)
{
    f->rc = rc;
    return rc == SQLITE_OK ? 0 : Q_IO;
}

/* Converts RV, a result of block_file, to SQLite's code. */
static int code_for(const struct crypt_vfs_file *f, int rv)
{
    if (rv == 0) {
        return SQLITE_OK;
    }
    return rv == Q_IO ? f->rc : SQLITE_IOERR_NOMEM;
}

static int raw_size(void *raw, uint64_t *ret_size, UNUSED struct error *e)
{
    sqlite3_file *b = self(raw)->file.below;
    sqlite3_int64 size = 0;
    int rc = b->pMethods->xFileSize(b, &size);

    *ret_size = (uint64_t)size;
    return keep_code(raw, rc);
}

/* SQLite's short read does not report its length, and the file may have grown since. So this gets the size,
 * and reads again. */
static int raw_read(void *raw, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e)
{
    sqlite3_file *b = self(raw)->file.below;
    int rc = b->pMethods->xRead(b, p, (int)n, (sqlite3_int64)offset);
    uint64_t size;

    if (rc == SQLITE_IOERR_SHORT_READ) {
        TRY(raw_size(raw, &size, e));
        if (size < offset + n) {
            n = size > offset ? (size_t)(size - offset) : 0;
        }
        rc = n > 0 ? b->pMethods->xRead(b, p, (int)n, (sqlite3_int64)offset) : SQLITE_OK;
    }
    *ret_n = rc == SQLITE_OK ? n : 0;
    return keep_code(raw, rc == SQLITE_IOERR_SHORT_READ ? SQLITE_OK : rc);
}

static int raw_write(void *raw, uint64_t offset, const void *p, size_t n, UNUSED struct error *e)
{
    sqlite3_file *b = self(raw)->file.below;

    return keep_code(raw, b->pMethods->xWrite(b, p, (int)n, (sqlite3_int64)offset));
}

static int raw_sync(void *raw, UNUSED struct error *e)
{
    sqlite3_file *b = self(raw)->file.below;

    return keep_code(raw, b->pMethods->xSync(b, SQLITE_SYNC_NORMAL));
}

static const struct raw_file_ops raw_ops = {raw_size, raw_read, raw_write, raw_sync};

/* ---- the file that SQLite sees ---- */

static int crypt_vfs_close(sqlite3_file *file)
{
    struct crypt_vfs_file *f = self(file);

    block_file_close(&f->blocks);
    return f->file.below->pMethods->xClose(f->file.below);
}

static int crypt_vfs_read(sqlite3_file *file, void *p, int n, sqlite3_int64 offset)
{
    struct crypt_vfs_file *f = self(file);
    size_t got = 0;
    int rv = block_file_read(&f->blocks, (uint64_t)offset, p, (size_t)n, &got, NULL);

    if (rv != 0 || got == (size_t)n) {
        return code_for(f, rv);
    }
    memset((uint8_t *)p + got, 0, (size_t)n - got);
    return SQLITE_IOERR_SHORT_READ;
}

static int crypt_vfs_write(sqlite3_file *file, const void *p, int n, sqlite3_int64 offset)
{
    struct crypt_vfs_file *f = self(file);

    return code_for(f, block_file_write(&f->blocks, (uint64_t)offset, p, (size_t)n, NULL));
}

static int crypt_vfs_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct crypt_vfs_file *f = self(file);
    uint64_t stored = 0;
    int rv = block_file_truncation(&f->blocks, (uint64_t)size, &stored, NULL);

    if (rv != 0) {
        return code_for(f, rv);
    }
    return f->file.below->pMethods->xTruncate(f->file.below, (sqlite3_int64)stored);
}

static int crypt_vfs_size(sqlite3_file *file, sqlite3_int64 *ret_size)
{
    struct crypt_vfs_file *f = self(file);
    uint64_t size = 0;
    int rv = block_file_size(&f->blocks, &size, NULL);

    *ret_size = (sqlite3_int64)size;
    return code_for(f, rv);
}

static int tell_encrypted(struct crypt_vfs_file *f, bool *ret_encrypted)
{
    uint64_t size = 0;
    int rv = block_file_size(&f->blocks, &size, NULL);

    *ret_encrypted = size > 0 && !f->blocks.plain;
    return code_for(f, rv);
}

/* Implements xFileControl. Ignores size hints: the underlying file must not be extended in advance, because
 * the plaintext size is computed from its size. */
static int crypt_vfs_control(sqlite3_file *file, int op, void *p)
{
    sqlite3_file *b = self(file)->file.below;

    if (op == VFS_LAYER_IS_ENCRYPTED) {
        return tell_encrypted(self(file), p);
    }
    return op == SQLITE_FCNTL_SIZE_HINT || op == SQLITE_FCNTL_CHUNK_SIZE
               ? SQLITE_OK
               : b->pMethods->xFileControl(b, op, p);
}

/* The node's WAL index begins at the second region of its file. The first one, where other programs look,
 * has a version that SQLite refuses, like the WAL itself (block_header.h). Otherwise:
 * 1. sqlite3 opens the database of a running node, fails to read it, and keeps the index open.
 * 2. The node is killed, so that sqlite3 is the last connection.
 * 3. Its closing checkpoint copies encrypted frames to wrong offsets, and destroys the database. */
static int crypt_vfs_shm_map(sqlite3_file *file, int region, int bytes, int extend, void volatile **ret_p)
{
    sqlite3_file *b = self(file)->file.below;
    void volatile *first = NULL;
    int rc = b->pMethods->xShmMap(b, region + 1, bytes, extend, ret_p);

    if (rc == SQLITE_OK && region == 0 && *ret_p != NULL) {
        rc = b->pMethods->xShmMap(b, 0, bytes, 0, &first);
    }
    if (first != NULL && rc == SQLITE_OK) {
        wal_index_put_unknown(first);
    }
    return rc;
}

static const sqlite3_io_methods methods = {
    .xClose = crypt_vfs_close,
    .xRead = crypt_vfs_read,
    .xWrite = crypt_vfs_write,
    .xTruncate = crypt_vfs_truncate,
    .xFileSize = crypt_vfs_size,
    .xFileControl = crypt_vfs_control,
    .xShmMap = crypt_vfs_shm_map,
};

static enum file_shape shape_of(const char *name, int flags)
{
    if ((flags & SQLITE_OPEN_WAL) != 0) {
        return FILE_WAL;
    }
    return name != NULL && node_files_find(name)->shape == FILE_BLOCKS ? FILE_BLOCKS : FILE_LOOSE;
}

/* True if encryption is being turned off, but the database of the WAL NAME may still be encrypted. sqlite3
 * would copy a plain WAL into that file. */
static bool awaits_decryption(const struct crypt_vfs *v, const char *name)
{
    char database[PATH_MAX];
    struct file_identity file;

    if (keyring_state(v->ring) != KEYRING_DECRYPTING) {
        return false;
    }
    snprintf(database, sizeof database, "%.*s", (int)(strlen(name) - strlen("-wal")), name);
    return file_identify(v->env, v->ring, database, &file, NULL) != 0 || file.kind == FILE_ENCRYPTED;
}

static int crypt_vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct crypt_vfs *v = (struct crypt_vfs *)(void *)vfs;
    struct crypt_vfs_file *f = self(file);

    f->file.base.pMethods = NULL;
    f->blocks = (struct block_file){
        .ops = &raw_ops,
        .raw = f,
        .env = v->env,
        .ring = v->ring,
        .shape = shape_of(name, flags),
        .writable = (flags & SQLITE_OPEN_READWRITE) != 0,
        .stays_encrypted = (flags & SQLITE_OPEN_WAL) != 0 && awaits_decryption(v, name),
    };
    if ((flags & SQLITE_OPEN_DELETEONCLOSE) != 0 && block_file_make_temporary(&f->blocks, NULL) != 0) {
        return SQLITE_NOMEM;
    }
    int rc = vfs_layer_open(&v->layer, name, &f->file, flags, ret_flags);
    if (f->file.base.pMethods == NULL) {
        block_file_close(&f->blocks);
    }
    return rc;
}

int crypt_vfs_new(const char *under, struct env *env, struct keyring *ring, struct vfs_layer **ret_vfs,
                  struct error *e)
{
    TRY(vfs_layer_new(sizeof(struct crypt_vfs), under, "crypt", crypt_vfs_open, sizeof(struct crypt_vfs_file),
                      &methods, ret_vfs, e));
    struct crypt_vfs *v = (struct crypt_vfs *)(void *)*ret_vfs;

    v->env = env;
    v->ring = ring;
    return 0;
}

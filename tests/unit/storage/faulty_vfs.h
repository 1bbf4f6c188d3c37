/* faulty_vfs: an SQLite VFS on the default one whose reads, writes, syncs or shared memory fail when told to,
 * and which knows what is not synced. */
#ifndef QUORATE_TESTS_UNIT_STORAGE_FAULTY_VFS_H
#define QUORATE_TESTS_UNIT_STORAGE_FAULTY_VFS_H

#define FAULTY_VFS "faulty"

/* For as long as the process lives. */
void faulty_vfs_register(void);
/* From now on writes (syncs) return RC, an SQLite code; SQLITE_OK ends that. */
void faulty_vfs_fail_writes(int rc);
void faulty_vfs_fail_syncs(int rc);
/* Only the next write fails so. */
void faulty_vfs_fail_one_write(int rc);
/* As before, for the next write to a file that is no WAL. */
void faulty_vfs_fail_one_database_write(int rc);
/* Only the NTH read from now on fails; 0: none. Returns whether the one that was asked for before has. */
bool faulty_vfs_fail_read(int nth);
/* As faulty_vfs_fail_writes(), for shared memory, with what the system says of it. */
void faulty_vfs_fail_shared_memory(int rc, int errno_value);
/* While SET it is a machine without a directory for temporary files: no file without a name can be opened. */
void faulty_vfs_refuse_nameless(bool set);
/* How many temporary files were opened since the last call. */
unsigned faulty_vfs_temporary_files(void);
/* How often a WAL was written to since the last call. */
unsigned faulty_vfs_wal_writes(void);
/* How often a WAL was synced, or was to be, since the last call. */
unsigned faulty_vfs_wal_syncs(void);
/* A WAL was written to since it was synced last. */
bool faulty_vfs_wal_is_dirty(void);
/* A database was written to while a WAL was dirty, since the last call. */
bool faulty_vfs_database_ran_ahead(void);

#endif

/* node_files: a table that says, for each file name in a node's directory, how the file is encrypted and how
 * its key is rotated. An unlisted file belongs to the operator, who may keep anything in the directory. If
 * the node writes an unlisted file, it uses the encrypted layout for arbitrary writes (FILE_LOOSE), and never
 * rotates the file's key. So add each new kind of file to the table.
 *
 * Threads: any thread. */
#ifndef QUORATE_ENV_CRYPT_NODE_FILES_H
#define QUORATE_ENV_CRYPT_NODE_FILES_H

#include "env/crypt/file_header.h"

/* How a key rotation gets rid of a file that is unencrypted, or encrypted with an old key. */
enum file_renewal {
    RENEW_NEVER, /* a key rotation skips the file: it has no data, or is not the node's */
    RENEW_COPY,  /* the file is replaced by a re-encrypted or decrypted copy */
    /* The file is a database. A key rotation rewrites the live one with a vacuum, and copies any other. */
    RENEW_DATABASE,
    /* The file belongs to a snapshot. A key rotation makes the node delete its snapshots instead of rewriting
     * them. */
    RENEW_SNAPSHOT,
    RENEW_TEMPORARY, /* the file is temporary: it is deleted after use, or at the next start */
};

struct node_file {
    /* The rule applies to files whose path ends with a match of this fnmatch() pattern. */
    const char *pattern;
    enum file_shape shape; /* the file's on-disk layout when encrypted; 0 if it is never encrypted */
    enum file_renewal renewal;
};

/* Returns the rule for encrypting the file PATH, or a default rule for an unknown name; never NULL. */
const struct node_file *node_files_find(const char *path);
/* True if PATH is in a directory of snapshot chunks. */
bool node_files_is_chunk(const char *path);

struct node_files_walk {
    struct env *env;
    bool chunks; /* true to visit only the files of snapshot chunks, false to visit all other files */
    bool syncs;  /* true to sync each directory after visiting its files */
    /* Called for each file that a key rotation must handle. RENEWAL says how, and depends on the file's name
     * and location. IN_USE is false in the subdirectories that a cluster recovery creates. The callback may
     * add or remove files. */
    int (*each)(void *ctx, const char *path, enum file_renewal renewal, bool in_use, struct error *e);
    void *ctx;
};

/* Calls EACH for the node's files in DIR, and skips missing directories. Blocks. Errors: those of EACH; Q_IO,
 * Q_NOMEM. */
[[nodiscard]] int node_files_walk(const struct node_files_walk *walk, const char *dir, struct error *e);

#endif

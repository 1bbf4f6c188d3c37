/* node_files: the files of a node's directory by their names: how each is encrypted, and how it gets another
 * key. A file that is not in the table belongs to the operator, who may keep anything in the directory. If
 * the node writes such a file, it is encrypted as FILE_LOOSE; add it to the table, or it keeps its first key.
 *
 * Threads: any thread. */
#ifndef QUORATE_ENV_CRYPT_NODE_FILES_H
#define QUORATE_ENV_CRYPT_NODE_FILES_H

#include "env/crypt/file_header.h"

/* How a file that is plain, or has an old key, leaves the directory. */
enum file_renewal {
    RENEW_NEVER,     /* it holds no data, or is not the node's */
    RENEW_COPY,      /* a copy takes its place */
    RENEW_DATABASE,  /* a vacuum writes it anew; one that SQLite does not use is copied */
    RENEW_SNAPSHOT,  /* the node drops its snapshots */
    RENEW_TEMPORARY, /* its user removes it soon; a start does so after a crash */
};

struct node_file {
    const char *pattern;   /* for the end of the path */
    enum file_shape shape; /* 0: never encrypted */
    enum file_renewal renewal;
};

/* Never NULL. */
const struct node_file *node_files_find(const char *path);
/* Whether PATH is in a directory of chunks. */
bool node_files_is_chunk(const char *path);

struct node_files_walk {
    struct env *env;
    bool chunks; /* only the chunks; else all but them */
    bool syncs;  /* each directory, after its files */
    /* For each file with a RENEWAL, which is that of its place. IN_USE: not in the state before or of a
     * recovery. It may change the directory. */
    int (*each)(void *ctx, const char *path, enum file_renewal renewal, bool in_use, struct error *e);
    void *ctx;
};

/* Blocks. A directory that is not there has no files. Errors: those of EACH; Q_IO, Q_NOMEM. */
int node_files_walk(const struct node_files_walk *walk, const char *dir, struct error *e);

#endif

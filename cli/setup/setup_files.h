/* setup_files: writes the files of a cluster with HTTPS and accounts: a secret, a CA, the certificates that
 * it signs, and the script for its administrator. Each file is written atomically. An existing file stays,
 * unless a function says that it replaces it. */
#ifndef QUORATE_CLI_SETUP_SETUP_FILES_H
#define QUORATE_CLI_SETUP_SETUP_FILES_H

#include <stddef.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"
#include "env/tls_certificate.h"
#include "storage/functions/zone_rules.h"

/* `quorate setup` and `quorate local start` print this line to explain a new cluster's transaction mode. */
#define SETUP_DEFERRED_NOTE "The new cluster has transactions = deferred: readers run beside the one writer."
/* They print this one with its time zone. */
#define SETUP_ZONE_NOTE "The new cluster has the time zone %s; PRAGMA " TIME_ZONE_PRAGMA " changes it.\n"

enum { SETUP_TEXT_MAX = 64 * 1024, SETUP_SECRET_BYTES = 32 };

struct setup_files {
    const char *dir;
    /* Setup's top directory, which contains the CA and the folders of the named databases; NULL if it equals
     * the field `dir`. */
    const char *top;
    unsigned written, kept;
};

/* Writes TEXT to the file NAME, and wipes TEXT, also after an error. If NAME is like "admin/env", creates
 * that one folder with mode 0700. An existing file stays unless REPLACES is true. Errors: Q_IO and other
 * system errors, which name the path. */
[[nodiscard]] int setup_files_put(struct setup_files *f, const char *name, mode_t mode, bool replaces,
                                  struct buf *text, struct error *e);
/* Reads the file NAME into RET_TEXT, with a NUL after its len bytes. The caller closes RET_TEXT; after an
 * error, it is empty. Errors: Q_NOT_FOUND if there is no such file. */
[[nodiscard]] int setup_files_get(const struct setup_files *f, const char *name, struct buf *ret_text,
                                  struct error *e);
/* Like setup_files_get(), with a NUL after the first line. */
[[nodiscard]] int setup_files_get_line(const struct setup_files *f, const char *name, struct buf *ret_line,
                                       struct error *e);
/* Replaces the file NAME with a copy of the file FROM_NAME in FROM. Errors: those of both functions above. */
[[nodiscard]] int setup_files_copy(struct setup_files *f, const char *name, mode_t mode,
                                   const struct setup_files *from, const char *from_name, struct error *e);
/* A link to a missing file counts, too: its key or secret may be on a disk that is not mounted, and must not
 * be made anew. */
bool setup_files_has(const struct setup_files *f, const char *name);
/* Deletes the file or folder NAME; a folder stays unless it is empty. Errors: system errors, which name the
 * path. */
[[nodiscard]] int setup_files_delete(const struct setup_files *f, const char *name, struct error *e);

enum {
    SETUP_OWNER = 0600,
    SETUP_GROUP = 0640, /* the mode of a file that root owns, and that the node reads through its group */
};

/* Writes N random bytes, 32 at most, as a line in base64. Errors: as setup_files_put(). */
[[nodiscard]] int setup_put_random(struct setup_files *f, const char *name, size_t n, struct error *e);
/* Writes LINE and a newline to the file NAME, replacing it. */
[[nodiscard]] int setup_put_line(struct setup_files *f, const char *name, const char *line, struct error *e);
/* Records the cluster name of a named database unless it is "", and the SOURCE of a restored copy unless it
 * is NULL. Commands tell by these files which backups belong to the database. */
[[nodiscard]] int setup_put_names(struct setup_files *f, const char *cluster, const char *source,
                                  struct error *e);
/* Creates ca.pem and ca.key. A named database shares the CA in F->top, and only gets a copy of ca.pem. */
[[nodiscard]] int setup_put_ca(struct setup_files *f, struct error *e);
/* Writes a CA-signed certificate to the file NAME, and its key to the file KEY_NAME with mode KEY_MODE,
 * replacing both. The caller sets only the names in SUBJECT. Errors: as setup_files_put(); Q_INVALID for a
 * bad name. */
[[nodiscard]] int setup_put_certificate(struct setup_files *f, const char *name, const char *key_name,
                                        mode_t key_mode, struct tls_subject *subject, unsigned days,
                                        struct error *e);
/* Overwrites the file NAME with a shell script. The script exports the variables for connecting to ENDPOINTS
 * as the administrator. CA is the name of the file with the CA's certificate. */
[[nodiscard]] int setup_put_env(struct setup_files *f, const char *name, const char *endpoints,
                                const char *ca, struct error *e);

#endif

/* files: the only module of the command line that creates, replaces, moves or deletes a file. The rule
 * "files" of tests/tidy/structure checks that. Backups and the directory of a node have modules of their own.
 *
 * A file is built in a private folder beside its place, and gets its name when it is whole and durable. So a
 * failure or a signal leaves the old content and no other file, and other hard links keep the old content.
 * No function overwrites or deletes the target of a symbolic link, unless the user has named the link as the
 * output.
 *
 * Errors, unless a function names others: those of errno, with the path. Threads: one at a time. */
#ifndef QUORATE_CLI_COMMON_FILES_H
#define QUORATE_CLI_COMMON_FILES_H

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/env.h"

/* What happens if the path of a file to write exists. */
enum files_place {
    FILES_NEW, /* Q_CONFLICT, also for a link. Fails as output_path_find(), too */
    FILES_OWN, /* the command has chosen the name: a file or a link is replaced */
    /* The user has chosen the name: a file, or the file that a link leads to, is replaced. A pipe or a device
     * gets the bytes at once. Fails as output_path_find(). */
    FILES_OUTPUT,
};

enum {
    FILES_PRIVATE = 0600,
    FILES_BY_UMASK = 010666, /* as a mode: 0666 without the bits of the umask, which other modes ignore */
};

/* ---- writing a file ---- */

struct files_draft {
    FILE *to;       /* the caller writes the content here */
    bool is_stream; /* TO is a pipe or a device, which cannot take bytes back */
    char folder[PATH_MAX], part[PATH_MAX + NAME_MAX + 1];
    char path[PATH_MAX];
    enum files_place place;
    mode_t mode;
};

/* Begins the file PATH. After success, the caller must call files_end(). A process has only one draft or
 * scratch folder at a time. */
[[nodiscard]] int files_begin(struct files_draft *d, const char *path, enum files_place place, mode_t mode,
                              struct error *e);
/* Checks that PATH can become a new database. Errors: Q_CONFLICT PATH exists, or the WAL or journal of an
 * earlier file of that name does, which SQLite would apply to the new file; Q_INVALID PATH is not a valid
 * file name; those of output_path_find(). */
[[nodiscard]] int files_check_new_database(const char *path, struct error *e);
/* Begins the new SQLite file PATH, with mode 0600. The caller makes the database as NAME in d->folder, closes
 * it, and calls files_end(). That switches it to a rollback journal: SQLite cannot read a file in WAL mode
 * where it cannot create the -shm file, as on a read-only disk. */
[[nodiscard]] int files_begin_database(struct files_draft *d, const char *path, const char *name,
                                       struct error *e);
/* Returns false, with errno set, if the draft cannot get this owner and group. -1 keeps one. */
bool files_set_owner(struct files_draft *d, uid_t owner, gid_t group);
/* If RV is 0, gives the file its name, durably. Otherwise drops the draft, and returns RV. */
[[nodiscard]] int files_end(struct files_draft *d, int rv, struct error *e);
/* Writes a whole file. */
[[nodiscard]] int files_put(const char *path, enum files_place place, mode_t mode, const void *p, size_t n,
                            struct error *e);
/* Writes a file of one line, with mode 0600. */
[[nodiscard]] int files_put_line(const char *path, enum files_place place, const char *line, struct error *e);
/* Makes PATH a symbolic link to TARGET, in place of a file or a link of that name. */
[[nodiscard]] int files_put_link(const char *path, const char *target, struct error *e);

/* Opens the output PATH for a text that others read while it grows. Empties the file, unless APPENDS.
 * MODE is for a new file. The caller closes RET_FILE. Errors: also those of output_path_find(). */
[[nodiscard]] int files_open_growing(const char *path, bool appends, mode_t mode, FILE **ret_file,
                                     struct error *e);
/* Lets only its owner use FILE, if it is a regular file. */
void files_make_private(FILE *file);
/* Sets the size of the regular file FILE. Returns false with errno set. */
bool files_resize(FILE *file, uint64_t bytes);

/* ---- a scratch folder ---- */

/* Makes a private folder in TMPDIR, /var/tmp or /tmp. It is deleted when the process ends, even by SIGKILL.
 */
[[nodiscard]] int files_scratch_make(char ret_dir[PATH_MAX], struct error *e);
/* Deletes that folder now, if there is one. */
void files_scratch_delete(void);

/* ---- folders, moving and deleting ---- */

/* Makes the private folder PATH durably, unless it exists or a link leads to it. Errors: also Q_CONFLICT if
 * PATH is a file. */
[[nodiscard]] int files_make_folder(const char *path, struct error *e);
/* Renames the folder FROM. Errors: also if TO exists, and is no empty folder. */
[[nodiscard]] int files_move_folder(const char *from, const char *to, struct error *e);
/* Deletes the file, link or empty folder PATH. A folder with content stays. PATH need not exist. */
[[nodiscard]] int files_delete(const char *path, struct error *e);
/* Deletes PATH if it is an empty folder. */
void files_delete_empty_folder(const char *path);
/* Deletes PATH with all that is in it. Returns false if something is left. */
bool files_delete_tree(const char *path);
/* Deletes all that is in the folder DIR, or in the one that the link DIR leads to, but for the names in KEPT,
 * which ends with NULL. Returns false if something else is left. */
bool files_empty_folder(const char *dir, const char *const kept[]);

#endif

#include "cli/file/file_origin.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

enum { NAME_BYTES = 256, FORMAT = 1 };
/* Offsets in the page of an origin. */
enum {
    FORMAT_AT = 1,
    WAL_AT = 2,
    HIDDEN_AT = 3,
    MODE_AT = 4,
    UID_AT = 8,
    GID_AT = 12,
    USER_AT = 16,
    GROUP_AT = USER_AT + NAME_BYTES,
};
/* Offsets in the header of an SQLite database, and the values of its two version bytes. */
enum { VERSIONS_AT = 18, RESERVED_AT = 20, ROLLBACK_VERSION = 1, WAL_VERSION = 2 };

/* True if PATH or a folder above it does not let all users in. A regular file's own mode does not count. */
static bool is_hidden(const char *path)
{
    char real[PATH_MAX];
    struct stat st;

    for (char *at = realpath(path, real); at != nullptr && strcmp(at, "/") != 0; at = dirname(at)) {
        if (stat(at, &st) == 0 && S_ISDIR(st.st_mode) && (st.st_mode & S_IXOTH) == 0) {
            return true;
        }
    }
    return false;
}

int file_origin_take(const char *path, uint8_t first[PAGES_BYTES], uint8_t ret_origin[PAGES_BYTES],
                     struct error *e)
{
    struct stat st;

    if (stat(path, &st) != 0) {
        return error_errno(e, errno, "%s", path);
    }
    const struct passwd *user = getpwuid(st.st_uid);
    const struct group *group = getgrgid(st.st_gid);

    memset(ret_origin, 0, PAGES_BYTES);
    ret_origin[0] = 0xff;
    ret_origin[FORMAT_AT] = FORMAT;
    ret_origin[WAL_AT] = first[VERSIONS_AT] == WAL_VERSION;
    ret_origin[HIDDEN_AT] = is_hidden(path);
    put_le32(ret_origin + MODE_AT, st.st_mode & ACCESSPERMS);
    put_le32(ret_origin + UID_AT, st.st_uid);
    put_le32(ret_origin + GID_AT, st.st_gid);
    snprintf((char *)ret_origin + USER_AT, NAME_BYTES, "%s", user != nullptr ? user->pw_name : "");
    snprintf((char *)ret_origin + GROUP_AT, NAME_BYTES, "%s", group != nullptr ? group->gr_name : "");
    if (ret_origin[WAL_AT]) {
        memset(first + VERSIONS_AT, ROLLBACK_VERSION, 2);
    }
    return 0;
}

void file_origin_set_journal_mode(const uint8_t origin[PAGES_BYTES], uint8_t first[PAGES_BYTES])
{
    /* Reserved bytes may hold a checksum of the header. */
    bool is_wal = origin[FORMAT_AT] == FORMAT ? origin[WAL_AT] != 0 : first[RESERVED_AT] == 0;

    if (is_wal && pages_is_plain(first)) {
        memset(first + VERSIONS_AT, WAL_VERSION, 2);
    }
}

/* As in tar, a name counts before its id, which may be another user's on this machine. Returns false if the
 * user is missing here. A missing group is -1. */
static bool find_owner(const uint8_t origin[PAGES_BYTES], uid_t *ret_user, gid_t *ret_group)
{
    char names[2][NAME_BYTES];

    snprintf(names[0], NAME_BYTES, "%.*s", NAME_BYTES - 1, (const char *)origin + USER_AT);
    snprintf(names[1], NAME_BYTES, "%.*s", NAME_BYTES - 1, (const char *)origin + GROUP_AT);
    const struct passwd *user = getpwnam(names[0]);
    const struct group *group = getgrnam(names[1]);

    if (origin[FORMAT_AT] != FORMAT || (user == nullptr && names[0][0] != '\0')) {
        return false;
    }
    *ret_user = user != nullptr ? user->pw_uid : get_le32(origin + UID_AT);
    *ret_group = names[1][0] == '\0' ? get_le32(origin + GID_AT) : (gid_t)-1;
    if (group != nullptr) {
        *ret_group = group->gr_gid;
    }
    return true;
}

void file_origin_set_owner(const uint8_t origin[PAGES_BYTES], const struct stat *link,
                           struct files_draft *draft)
{
    mode_t mode = origin[FORMAT_AT] == FORMAT ? get_le32(origin + MODE_AT) & ACCESSPERMS : FILES_PRIVATE;
    char copy[PATH_MAX];
    struct stat st;
    uid_t user = 0;
    gid_t group = (gid_t)-1;

    snprintf(copy, sizeof copy, "%s", draft->path);
    const char *folder = dirname(copy);
    bool is_known = find_owner(origin, &user, &group);

    if (!is_known || (origin[HIDDEN_AT] && !is_hidden(folder))) {
        mode &= S_IRWXU;
    }
    if (link != nullptr) {
        /* Everybody may read a link, so only the right to write it says who uses the database. */
        mode = (link->st_uid == user && link->st_gid == group ? mode : 0) | FILES_PRIVATE |
               ((link->st_mode & S_IWGRP) != 0 ? S_IRGRP | S_IWGRP : 0) |
               ((link->st_mode & S_IWOTH) != 0 ? S_IROTH | S_IWOTH : 0);
        user = link->st_uid;
        group = link->st_gid;
    } else if (user == 0 && stat(folder, &st) == 0 && st.st_uid != 0) {
        /* SQLite writes its journal beside the database, so a program usually owns that folder. */
        mode = FILES_PRIVATE;
        user = st.st_uid;
        group = st.st_gid;
    }
    /* A member of the link's group can set only the group. */
    if ((files_set_owner(draft, user, group) && group != (gid_t)-1) ||
        (link != nullptr && files_set_owner(draft, (uid_t)-1, group))) {
        draft->mode = mode;
    }
}

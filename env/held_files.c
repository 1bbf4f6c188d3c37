#include "env/held_files.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "storage/sqlite/database_file.h"
#include "storage/sqlite/spare_file.h"

enum { CHECKS_PER_CALL = 64 };

struct held_file {
    struct list link;
    struct held_files *set; /* NULL if the set of files was closed before this file */
    unsigned users;
    char *path; /* NULL once the node itself has removed the file */
    dev_t device;
    ino_t inode;
    bool has_moved, is_sqlite;
    struct database_file *database;
    _Atomic(struct spare_file *) spare;
};

static struct held_file *held_file_of(struct list *link)
{
    return CONTAINER_OF(link, struct held_file, link);
}

void held_files_init(struct held_files *set)
{
    *set = (struct held_files){.lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&set->all);
}

void held_files_close(struct held_files *set)
{
    for (struct list *link; (link = list_pop(&set->all)) != NULL;) {
        held_file_of(link)->set = NULL;
    }
    pthread_mutex_destroy(&set->lock);
}

struct held_file *held_files_add(struct held_files *set, const char *path, struct database_file *database)
{
    struct held_file *f = malloc(sizeof *f);
    char *copy = strdup(path);
    struct stat st;

    if (f == NULL || copy == NULL || stat(path, &st) != 0) {
        database_file_close(database);
        free(copy);
        free(f);
        return NULL;
    }
    *f = (struct held_file){
        .set = set, .users = 1, .path = copy, .device = st.st_dev, .inode = st.st_ino, .database = database};
    pthread_mutex_lock(&set->lock);
    list_push(&set->all, &f->link);
    pthread_mutex_unlock(&set->lock);
    return f;
}

struct held_file *held_files_find(struct held_files *set, const char *path)
{
    struct held_file *found = NULL;

    pthread_mutex_lock(&set->lock);
    LIST_EACH (&set->all, link) {
        if (held_file_of(link)->path != NULL && strcmp(held_file_of(link)->path, path) == 0) {
            found = held_file_of(link);
            found->users++;
            break;
        }
    }
    pthread_mutex_unlock(&set->lock);
    return found;
}

/* Decrements the reference count of F. Returns true if that was the last reference. */
static bool drop_user(struct held_file *f)
{
    if (f->set == NULL) {
        return --f->users == 0;
    }
    pthread_mutex_lock(&f->set->lock);
    bool is_last = --f->users == 0;
    if (is_last) {
        list_remove(&f->link);
        for (unsigned i = 0; i < HELD_WRITTEN; i++) {
            f->set->written[i] = f->set->written[i] != f ? f->set->written[i] : NULL;
        }
    }
    pthread_mutex_unlock(&f->set->lock);
    return is_last;
}

void held_file_release(struct held_file *f)
{
    if (f != NULL && drop_user(f)) {
        spare_file_close(f->spare);
        database_file_close(f->database);
        free(f->path);
        free(f);
    }
}

struct database_file *held_file_database(const struct held_file *f)
{
    return f->database;
}

static bool has_inode(const struct held_file *f, const struct stat *st)
{
    return f->device == st->st_dev && f->inode == st->st_ino;
}

/* True if PATH is missing or names another file than F. An error such as EACCES counts as neither. */
static bool is_gone_from(const struct held_file *f, const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? !has_inode(f, &st) : errno == ENOENT;
}

bool held_files_has_moved(struct held_files *set, const char *path)
{
    struct held_file *f = held_files_find(set, path);
    bool has_moved = f != NULL && is_gone_from(f, path);

    held_file_release(f);
    return has_moved;
}

void held_file_note_write(struct held_file *f)
{
    if (f == NULL || f->set == NULL) {
        return;
    }
    pthread_mutex_lock(&f->set->lock);
    if (f->set->written[0] != f) {
        f->set->written[1] = f->set->written[0];
        f->set->written[0] = f;
    }
    pthread_mutex_unlock(&f->set->lock);
}

void held_file_note_sqlite(struct held_file *f, struct spare_file *spare)
{
    pthread_mutex_lock(&f->set->lock);
    f->is_sqlite = true;
    f->spare = spare;
    pthread_mutex_unlock(&f->set->lock);
}

struct spare_file *held_file_spare(const struct held_file *f)
{
    return f->spare;
}

/* The higher the rank, the less of the node's state survives a restart without the file. */
static unsigned rank_of(const struct held_file *f)
{
    const char *slash = strrchr(f->path, '/'), *name = slash != NULL ? slash + 1 : f->path;

    if (strncmp(name, "segment-", strlen("segment-")) == 0 ||
        strncmp(name, "spare-", strlen("spare-")) == 0) {
        return 1;
    }
    return f->is_sqlite && f->database == NULL ? 2 : 3; /* the WAL is 2 */
}

bool held_files_find_moved(struct held_files *set, bool only_written, char *ret_path, size_t size)
{
    unsigned count = 0, rank = 0;

    pthread_mutex_lock(&set->lock);
    LIST_EACH (&set->all, link) {
        struct held_file *f = held_file_of(link);
        bool is_due = only_written ? f->is_sqlite || f == set->written[0] || f == set->written[1]
                                   : count++ < CHECKS_PER_CALL;

        if (set->changes == 0 && is_due) {
            f->has_moved = f->path != NULL && is_gone_from(f, f->path);
        }
        if (f->has_moved && f->path != NULL && rank_of(f) > rank) {
            snprintf(ret_path, size, "%s", f->path);
            rank = rank_of(f);
        }
    }
    for (unsigned i = 0; count > CHECKS_PER_CALL && i < CHECKS_PER_CALL; i++) {
        list_push(&set->all, list_pop(&set->all));
    }
    pthread_mutex_unlock(&set->lock);
    return rank > 0;
}

void held_files_begin_change(struct held_files *set, struct held_change *change)
{
    /* The inodes identify a file whose path was spelled otherwise when it was opened. */
    if (change->from == NULL || lstat(change->from, &change->source) != 0) {
        change->source = (struct stat){0};
    }
    if (lstat(change->to, &change->target) != 0) {
        change->target = (struct stat){0};
    }
    pthread_mutex_lock(&set->lock);
    set->changes++;
    pthread_mutex_unlock(&set->lock);
}

/* True if PATH is TOP, or lies in the directory TOP. TOP may be NULL. */
static bool is_at_or_below(const char *path, const char *top)
{
    size_t n = top != NULL ? strlen(top) : 0;

    return n > 0 && strncmp(path, top, n) == 0 && (path[n] == '\0' || path[n] == '/');
}

static void follow_change(struct held_file *f, const struct held_change *change)
{
    bool is_renamed = has_inode(f, &change->source);

    if (is_renamed || has_inode(f, &change->target) || is_at_or_below(f->path, change->from) ||
        is_at_or_below(f->path, change->to)) {
        free(f->path);
        f->path = is_renamed ? strdup(change->to) : NULL;
    }
}

void held_files_end_change(struct held_files *set, const struct held_change *change, bool succeeded)
{
    pthread_mutex_lock(&set->lock);
    LIST_EACH (&set->all, link) {
        if (succeeded && held_file_of(link)->path != NULL) {
            follow_change(held_file_of(link), change);
        }
    }
    set->changes--;
    pthread_mutex_unlock(&set->lock);
}

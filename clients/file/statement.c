#include "clients/file/statement.h"

#include <string.h>
#include <strings.h>

/* Skips white space, byte order marks, empty statements and comments. */
static const char *first_word(const char *sql)
{
    for (;;) {
        sql += strspn(sql, " \t\n\v\f\r;\xef\xbb\xbf");
        if (strncmp(sql, "--", 2) == 0) {
            sql += strcspn(sql, "\n");
        } else if (strncmp(sql, "/*", 2) == 0 && strstr(sql + 2, "*/") != NULL) {
            sql = strstr(sql + 2, "*/") + 2;
        } else {
            return sql;
        }
    }
}

bool statement_is_running(const struct vfs_host *host, sqlite3 *db, const char *keyword)
{
    for (sqlite3_stmt *s = host->next_stmt(db, NULL); s != NULL; s = host->next_stmt(db, s)) {
        const char *sql = host->stmt_busy(s) ? host->sql(s) : NULL;

        if (sql != NULL && strncasecmp(first_word(sql), keyword, strlen(keyword)) == 0) {
            return true;
        }
    }
    return false;
}

bool statement_seeks_wal(const struct vfs_host *host, sqlite3 *db)
{
    bool lists = false, checkpoints = false;

    for (sqlite3_stmt *s = host->next_stmt(db, NULL); s != NULL; s = host->next_stmt(db, s)) {
        const char *sql = host->stmt_busy(s) ? host->sql(s) : NULL;

        if (sql != NULL && strncasecmp(first_word(sql), "PRAGMA", strlen("PRAGMA")) == 0) {
            lists = lists || strcmp(sql, "PRAGMA table_list") == 0;
            checkpoints = checkpoints || strcasestr(sql, "wal_checkpoint") != NULL;
        }
    }
    return lists && checkpoints;
}

bool statement_any_is_running(const struct vfs_host *host, sqlite3 *db)
{
    sqlite3_stmt *s = host->next_stmt(db, NULL);

    while (s != NULL && !host->stmt_busy(s)) {
        s = host->next_stmt(db, s);
    }
    return s != NULL;
}

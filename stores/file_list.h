/* file_list: the query that lists the files of `quorate run` (clients/file/store.sql). It is the body of the
 * procedure file.list. Nodes run it directly for their status, because the procedure may be from an earlier
 * release. */
#ifndef QUORATE_STORES_FILE_LIST_H
#define QUORATE_STORES_FILE_LIST_H

/* Counting the old pages of a file would read an index entry for each of its pages. This needs at most 35
 * seeks. Each row of stored_file_changes stands for one old page, except for the row of each commit, the
 * special pages, and the first version of a page that was added. The added pages are the last ones of the
 * file, so a binary search counts them: their oldest version is not before (v, p), the first row of changes.
 *
 * A page that was cut off and added again counts twice until its old version is deleted. */
#define FILE_LIST_OLD_PAGES_SQL                                                                              \
    "ifnull((WITH RECURSIVE search(v, p, pages, added, step) AS (\n"                                         \
    "  SELECT * FROM (SELECT version, page,\n"                                                               \
    "      (SELECT max(page) + 1 FROM stored_file_pages WHERE name = f.name), 0, 1 << 31\n"                  \
    "    FROM stored_file_changes WHERE name = f.name ORDER BY version, page LIMIT 1)\n"                     \
    "  UNION ALL SELECT v, p, pages, added + iif(added + step <= pages AND (\n"                              \
    "      SELECT (version, page) >= (v, p) FROM stored_file_pages\n"                                        \
    "      WHERE name = f.name AND page = pages - added - step ORDER BY version LIMIT 1), step, 0),\n"       \
    "    step / 2 FROM search WHERE step > 0)\n"                                                             \
    "  SELECT max(0, f.changes - added - max(0, f.version - v + (p < 0)) - (SELECT count(*)\n"               \
    "    FROM stored_file_pages WHERE name = f.name AND page < -1 AND (version, page) >= (v, p)))\n"         \
    "  FROM search WHERE step = 0), 0)"

/* It does not compile if the cluster has never had a file. */
#define FILE_LIST_SQL                                                                                        \
    "SELECT name, size AS bytes, version AS commits, at AS changed_at,\n"                                    \
    "  CASE WHEN format = 0 THEN 'half deleted' WHEN lease = 'idle' THEN 'idle'\n"                           \
    "    WHEN owner NOT NULL AND until > now_ms() THEN 'writing' ELSE 'idle' END AS "                        \
    "state,\n" FILE_LIST_OLD_PAGES_SQL " AS old_pages\n"                                                     \
    "FROM stored_files f ORDER BY name"

#endif

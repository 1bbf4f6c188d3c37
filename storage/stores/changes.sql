-- The change feed. It is part of the store of log.sql, and has its tables.

-- procedure changes.enable(table, bytes=67108864, age=7d)
SELECT assert(EXISTS (SELECT 1 FROM pragma_table_list WHERE schema = 'main' AND type = 'table' AND NOT wr AND name = :table COLLATE NOCASE AND name NOT LIKE 'quorate^_%' ESCAPE '^'),
  'not_found', 'there is no table ' || :table || ' that can be followed: it needs rowids');
SELECT assert(:bytes >= 1048576, 'invalid', 'bytes must be at least 1048576'), assert(ms(:age) >= 60000, 'invalid', 'age must be at least 1m');
INSERT OR IGNORE INTO log_changes SELECT name FROM pragma_table_list WHERE schema = 'main' AND name = :table COLLATE NOCASE;
REPLACE INTO log_limits SELECT 'changes.' || name, ms(:age), NULL, :bytes FROM log_changes WHERE name = :table;
SELECT ifnull((SELECT last FROM log_ends WHERE log = 'changes.' || name), 0) + 1 AS position FROM log_changes WHERE name = :table;

-- procedure changes.disable(table)
DELETE FROM log_changes WHERE name = :table RETURNING name;

-- procedure changes.commit(table, group, position number)
-- Repeating it is no error: it goes forward only.
SELECT assert(EXISTS (SELECT 1 FROM log_changes WHERE name = :table), 'not_found', 'the table ' || :table || ' is not followed: call changes.enable');
SELECT assert(:position BETWEEN 0 AND ifnull((SELECT last FROM log_ends WHERE log = (SELECT 'changes.' || name FROM log_changes WHERE name = :table)), 0),
  iif(:position < 0, 'invalid', 'gone'), 'the changes of ' || :table || ' have no such position');
INSERT INTO log_groups SELECT 'changes.' || name, :group, :position FROM log_changes WHERE name = :table
  ON CONFLICT DO UPDATE SET position = max(position, excluded.position) RETURNING position;

-- procedure changes.read(table, from=0, max=100, bytes=1000000, group=null) reads
-- Without from it goes on behind the position that the group has committed, or begins. Never skips what a trim took away without saying so.
SELECT assert(EXISTS (SELECT 1 FROM log_changes WHERE name = :table), 'not_found', 'the table ' || :table || ' is not followed: call changes.enable');
SELECT assert(wanted >= first, 'gone', 'changes from position ' || wanted || ' on were deleted: read the table, and go on from position ' || (last + 1)),
  assert(wanted <= last + 1, 'gone', 'the last change has position ' || last || ': read the table, and go on from position ' || (last + 1))
  FROM (SELECT first, last, coalesce(nullif(:from, 0), (SELECT position + 1 FROM log_groups g WHERE g.log = e.log AND g.name = :group), 1) AS wanted
    FROM log_ends e WHERE log = (SELECT 'changes.' || name FROM log_changes WHERE name = :table));
SELECT position, at, (SELECT body FROM log_records r WHERE r.rowid = l.id) AS body FROM (SELECT id, position, at, bytes, sum(bytes) OVER (ORDER BY position) AS upto
  FROM (SELECT r.rowid AS id, position, at, bytes FROM (SELECT 'changes.' || name AS log FROM log_changes WHERE name = :table) f CROSS JOIN log_records r ON r.log = f.log
    AND r.position >= coalesce(nullif(:from, 0), (SELECT position + 1 FROM log_groups g WHERE g.log = f.log AND g.name = :group), 1) ORDER BY r.position LIMIT max(0, :max))) l
  WHERE upto <= :bytes OR upto = bytes ORDER BY position;

-- procedure changes.read.ready(table, from=0, max=100, bytes=1000000, group=null)
-- Also behind the end, where the call says that the changes are gone.
SELECT CASE WHEN last + 1 <> coalesce(nullif(:from, 0), (SELECT position + 1 FROM log_groups g WHERE g.log = e.log AND g.name = :group), 1) THEN 0 END
  FROM log_ends e WHERE log = (SELECT 'changes.' || name FROM log_changes WHERE name = :table);

-- procedure changes.forget(keys, forget=1)
-- For POST /v1/forget: records that changes.forget.ready has found lose their row, as if it were too large. Their bytes count as before.
UPDATE log_records SET body = json_set(json_remove(body, '$.row'), '$.large', json('true'))
  WHERE rowid IN (SELECT value FROM json_each(:keys)) AND log GLOB 'changes.*' AND body ->> '$.row' IS NOT NULL;

-- procedure changes.forget.ready(subject, position=0)
-- Records with a row of the subject, by the confirmed rules that say whose it is.
WITH seen(last) AS (SELECT max(rowid) FROM (SELECT rowid FROM log_records WHERE rowid > :position ORDER BY rowid LIMIT 20000)),
  found(id) AS (SELECT l.rowid FROM log_records l WHERE l.rowid > :position AND l.rowid <= (SELECT last FROM seen) AND l.log GLOB 'changes.*'
    AND EXISTS(SELECT 1 FROM stored_rules r JOIN stored_jobs j ON j.name = 'rule:' || r.name
      JOIN json_each(iif(json_valid(l.body), l.body, '{}'), '$.row') c ON c.key = r.subject COLLATE NOCASE
      WHERE 'changes.' || r.source = l.log AND CAST(c.atom AS TEXT) = :subject) ORDER BY l.rowid LIMIT 1000)
SELECT iif(n > 0, 0, NULL) AS at, keys, 1 AS forget, position, EXISTS(SELECT 1 FROM log_records WHERE rowid > f.position) AS more
  FROM (SELECT count(*) AS n, json_group_array(id) AS keys, iif(count(*) = 1000, max(id), (SELECT last FROM seen)) AS position FROM found) AS f;

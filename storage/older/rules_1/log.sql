-- The procedures of log.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure log.append(log, body, key=null, expected number=null)
-- expected: the last position that the writer knows; another writer was faster if the log has grown since.
SELECT assert(:expected IS NULL OR :expected = ifnull((SELECT last FROM log_ends WHERE log = :log), 0), 'conflict', 'the log has another last position');
INSERT INTO log_ends(log, last, bytes) VALUES(:log, 1, length(CAST(:body AS BLOB))) ON CONFLICT DO UPDATE SET last = last + 1, bytes = bytes + excluded.bytes;
INSERT INTO log_records SELECT log, last, now_ms(), length(CAST(:body AS BLOB)), :key, :body FROM log_ends WHERE log = :log RETURNING position;

-- procedure log.read(log, from=1, max=100, bytes=1000000)
-- Never skips what a trim took away without saying so. At least one record, however large. Only bodies that it returns are read.
SELECT assert(max(:from, 1) >= ifnull((SELECT first FROM log_ends WHERE log = :log), 1), 'gone', 'records from there on were trimmed; the log begins at ' || (SELECT first FROM log_ends WHERE log = :log));
SELECT position, at, key, (SELECT body FROM log_records r WHERE r.rowid = l.id) AS body FROM (SELECT id, position, at, key, bytes, sum(bytes) OVER (ORDER BY position) AS upto
  FROM (SELECT rowid AS id, position, at, key, bytes FROM log_records WHERE log = :log AND position >= :from ORDER BY position LIMIT max(0, :max))) l
  WHERE upto <= :bytes OR upto = bytes ORDER BY position;

-- procedure log.read.ready(log, from=1, max=100, bytes=1000000)
SELECT CASE WHEN ifnull((SELECT last FROM log_ends WHERE log = :log), 0) >= :from THEN 0 END;

-- procedure log.commit(log, group, position number, expected number=null)
-- Repeating it is no error. Without expected it goes forward only.
SELECT assert(:position BETWEEN 0 AND ifnull((SELECT last FROM log_ends WHERE log = :log), 0), 'invalid', 'the log has no such position');
SELECT assert(CASE WHEN :expected IS NULL THEN :position >= now ELSE now IN (:expected, :position) END, 'conflict', 'the group is at position ' || now)
  FROM (SELECT ifnull((SELECT position FROM log_groups WHERE log = :log AND name = :group), 0) AS now);
INSERT INTO log_groups VALUES(:log, :group, :position) ON CONFLICT DO UPDATE SET position = excluded.position RETURNING position;

-- procedure log.configure(log, age=null, count number=null, bytes number=null)
-- From now on the log is trimmed by itself. Without a limit it is not.
SELECT assert(min(ifnull(ms(:age), 0), ifnull(:count, 0), ifnull(:bytes, 0)) >= 0, 'invalid', 'a limit must not be negative');
DELETE FROM log_limits WHERE log = :log;
INSERT INTO log_limits SELECT :log, ms(:age), :count, :bytes WHERE coalesce(:age, :count, :bytes) IS NOT NULL RETURNING *;

-- procedure log.sweep() every 10s
-- At most 1,000 records, of up to 10 logs.
UPDATE log_ends SET (first, bytes) = (SELECT ifnull(max(position) + 1, log_ends.first), log_ends.bytes - ifnull(max(upto), 0)
    FROM (SELECT position, at, sum(bytes) OVER (ORDER BY position) AS upto
      FROM (SELECT position, at, bytes FROM log_records WHERE log = log_ends.log ORDER BY position
        LIMIT 1000 / (SELECT max(1, min(10, count(*))) FROM log_surplus WHERE since <= now_ms()))) r
    JOIN log_limits l ON l.log = log_ends.log
    WHERE r.at <= now_ms() - l.age OR position <= log_ends.last - l.count OR log_ends.bytes - upto >= l.bytes)
  WHERE log IN (SELECT log FROM log_surplus WHERE since <= now_ms() LIMIT 10);
DELETE FROM log_records WHERE rowid IN
  (SELECT r.rowid FROM log_limits l CROSS JOIN log_ends e ON e.log = l.log CROSS JOIN log_records r ON r.log = l.log AND r.position < e.first);
SELECT changes() AS changed, EXISTS(SELECT 1 FROM log_surplus WHERE since <= now_ms()) AS more;

-- procedure log.sweep.ready()
SELECT min(since) FROM log_surplus;

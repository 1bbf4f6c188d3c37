-- Logs. The ends are kept apart from the records, so that a trim of all of them takes no position back. A table with rowids: without
-- them SQLite gives each record of more than about 1,000 bytes a page of its own.
CREATE TABLE log_ends(log TEXT PRIMARY KEY, first INTEGER NOT NULL DEFAULT 1, last INTEGER NOT NULL, bytes INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE log_records(log TEXT NOT NULL, position INTEGER NOT NULL, at INTEGER NOT NULL, bytes INTEGER NOT NULL, key TEXT, body ANY NOT NULL, UNIQUE(log, position)) STRICT;
CREATE TABLE log_limits(log TEXT PRIMARY KEY, age INTEGER, count INTEGER, bytes INTEGER) STRICT, WITHOUT ROWID;
CREATE TABLE log_groups(log TEXT, name TEXT, position INTEGER NOT NULL, PRIMARY KEY(log, name)) STRICT, WITHOUT ROWID;
-- Tables whose changes the node appends to the log changes.NAME (storage/execute/changes.h).
CREATE TABLE log_changes(name TEXT PRIMARY KEY COLLATE NOCASE) STRICT, WITHOUT ROWID;
-- Logs whose first record is beyond a limit, from when on.
CREATE VIEW log_surplus AS SELECT l.*, CASE WHEN e.first <= e.last - l.count OR e.bytes - r.bytes >= l.bytes THEN 0 ELSE r.at + l.age END AS since
  FROM log_limits l CROSS JOIN log_ends e ON e.log = l.log CROSS JOIN log_records r ON r.log = l.log AND r.position = e.first;

-- procedure log.append(log, body, key=null, expected number=null)
-- expected: the last position that the writer knows; another writer was faster if the log has grown since.
SELECT assert(:expected IS NULL OR :expected = ifnull((SELECT last FROM log_ends WHERE log = :log), 0), 'conflict', 'the log has another last position');
INSERT INTO log_ends(log, last, bytes) VALUES(:log, 1, length(CAST(:body AS BLOB))) ON CONFLICT DO UPDATE SET last = last + 1, bytes = bytes + excluded.bytes;
INSERT INTO log_records SELECT log, last, now_ms(), length(CAST(:body AS BLOB)), :key, :body FROM log_ends WHERE log = :log;
-- A log that is beyond a limit loses a record for each that it gets: log.sweep alone would not keep up with a fast writer.
UPDATE log_ends SET first = first + 1, bytes = bytes - (SELECT r.bytes FROM log_records r WHERE r.log = :log AND r.position = log_ends.first)
  WHERE log = :log AND EXISTS(SELECT 1 FROM log_surplus WHERE log = :log AND since <= now_ms());
DELETE FROM log_records WHERE log = :log AND position = (SELECT first - 1 FROM log_ends WHERE log = :log);
SELECT last AS position FROM log_ends WHERE log = :log;

-- procedure log.read(log, from=1, max=100, bytes=1000000, to number=null) reads
-- Never skips what a trim took away without saying so. At least one record, however large. Only bodies that it returns are read.
SELECT assert(max(:from, 1) >= ifnull((SELECT first FROM log_ends WHERE log = :log), 1), 'gone', 'records from there on were trimmed; the log begins at ' || (SELECT first FROM log_ends WHERE log = :log));
SELECT assert(:from <= last + 1, 'gone', 'the log ends at position ' || last || ', before ' || :from || ': it may have been restored from a backup')
  FROM (SELECT ifnull((SELECT last FROM log_ends WHERE log = :log), 0) AS last);
SELECT position, at, key, (SELECT body FROM log_records r WHERE r.rowid = l.id) AS body FROM (SELECT id, position, at, key, bytes, sum(bytes) OVER (ORDER BY position) AS upto
  FROM (SELECT rowid AS id, position, at, key, bytes FROM log_records WHERE log = :log AND position BETWEEN :from AND coalesce(:to, 9e15) ORDER BY position LIMIT max(0, :max))) l
  WHERE upto <= :bytes OR upto = bytes ORDER BY position;

-- procedure log.read.ready(log, from=1, max=100, bytes=1000000, to number=null)
SELECT assert(:from <= last + 1, 'gone', 'the log ends at position ' || last || ', before ' || :from || ': it may have been restored from a backup')
  FROM (SELECT ifnull((SELECT last FROM log_ends WHERE log = :log), 0) AS last);
SELECT CASE WHEN ifnull((SELECT last FROM log_ends WHERE log = :log), 0) >= :from AND coalesce(:to, :from) >= :from THEN 0 END;

-- procedure log.commit(log, group, position number, expected number=null)
-- Repeating it is no error. Without expected it goes forward only.
SELECT assert(:position >= 0, 'invalid', 'the log has no such position'),
    assert(:position <= last, 'gone', 'the log has no such position: it ends at ' || last || ', and may have been restored from a backup')
  FROM (SELECT ifnull((SELECT last FROM log_ends WHERE log = :log), 0) AS last);
SELECT assert(CASE WHEN :expected IS NULL THEN :position >= now ELSE now IN (:expected, :position) END, 'conflict', 'the group is at position ' || now)
  FROM (SELECT ifnull((SELECT position FROM log_groups WHERE log = :log AND name = :group), 0) AS now);
INSERT INTO log_groups VALUES(:log, :group, :position) ON CONFLICT DO UPDATE SET position = excluded.position RETURNING position;

-- procedure log.trim(log, age=null, count number=null, bytes number=null)
-- Removes at most 1,000 records from the front: those that are too old, too many or too much.
SELECT assert(min(ifnull(ms(:age), 0), ifnull(:count, 0), ifnull(:bytes, 0)) >= 0, 'invalid', 'a limit must not be negative');
UPDATE log_ends SET (first, bytes) = (SELECT ifnull(max(position) + 1, first), log_ends.bytes - ifnull(max(upto), 0)
    FROM (SELECT position, at, sum(bytes) OVER (ORDER BY position) AS upto
      FROM (SELECT position, at, bytes FROM log_records WHERE log = :log ORDER BY position LIMIT 1000))
    WHERE at <= now_ms() - ms(:age) OR position <= log_ends.last - :count OR log_ends.bytes - upto >= :bytes)
  WHERE log = :log;
DELETE FROM log_records WHERE log = :log AND position < (SELECT first FROM log_ends WHERE log = :log);
SELECT changes() AS removed, first, last FROM log_ends WHERE log = :log;

-- procedure log.configure(log, age=null, count number=null, bytes number=null)
-- From now on the log is trimmed by itself. A limit that is not given stays, and -1 takes it away; a call without any takes all away.
SELECT assert(min(ifnull(ms(nullif(nullif(:age, -1), '-1')), 0), ifnull(nullif(:count, -1), 0), ifnull(nullif(:bytes, -1), 0)) >= 0,
  'invalid', 'a limit must not be negative, but -1 takes it away');
INSERT INTO log_limits(log) VALUES(:log) ON CONFLICT DO NOTHING;
UPDATE log_limits SET age = iif(:age IN (-1, '-1'), NULL, coalesce(ms(:age), age)), count = nullif(coalesce(:count, count), -1),
  bytes = nullif(coalesce(:bytes, bytes), -1) WHERE log = :log;
DELETE FROM log_limits WHERE log = :log AND (coalesce(:age, :count, :bytes) IS NULL OR coalesce(age, count, bytes) IS NULL);
SELECT * FROM log_limits WHERE log = :log;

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

-- The procedures of log.sql as entries of rules 3 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure log.take(log, group, max=1, visible=30s, bytes=1000000) new
-- Each record goes to one member of the group, and to another one when its lease has ended. Records with one key go one at a time, in order.
SELECT assert(ms(:visible) > 0, 'invalid', 'visible must be more than 0'), assert(:max >= 1 AND :max = round(:max), 'invalid', 'max must be a whole number from 1');
SELECT assert(0, 'conflict', 'the log is being deleted') FROM stored_log_deletions WHERE log = :log;
INSERT INTO log_groups VALUES(:log, :group, ifnull((SELECT first - 1 FROM log_ends WHERE log = :log), 0)) ON CONFLICT DO NOTHING;
INSERT INTO stored_log_shares(log, name, last) SELECT log, name, position FROM log_groups WHERE log = :log AND name = :group ON CONFLICT DO NOTHING;
-- A record that was trimmed while a member works on it is not missed yet.
SELECT assert(s.last + 1 >= e.first AND NOT EXISTS(SELECT 1 FROM stored_log_open WHERE log = :log AND name = :group AND position < e.first AND +due_at <= now_ms()),
    'gone', 'records were trimmed before the group had finished them: log.commit of position ' || (e.first - 1) || ' skips them; the log begins at ' || e.first)
  FROM log_ends e CROSS JOIN stored_log_shares s ON s.log = e.log AND s.name = :group WHERE e.log = :log;
-- It opens as many records as it lacks. If some of them wait for their key, it looks 1,000 further.
INSERT INTO stored_log_open(log, name, position, key, bytes, due_at) SELECT log, :group, position, key, bytes + ifnull(length(CAST(key AS BLOB)), 0), now_ms()
  FROM log_records WHERE log = :log AND position > (SELECT last FROM stored_log_shares WHERE log = :log AND name = :group) ORDER BY position
  LIMIT max(0, min((SELECT 10000 - open FROM stored_log_shares WHERE log = :log AND name = :group), min(:max, 1000) -
    (SELECT count(*) FROM (SELECT 1 FROM stored_log_open INDEXED BY stored_log_due WHERE log = :log AND name = :group AND due_at <= now_ms() LIMIT min(:max, 1000)))));
INSERT INTO stored_log_open(log, name, position, key, bytes, due_at) SELECT log, :group, position, key, bytes + ifnull(length(CAST(key AS BLOB)), 0), now_ms()
  FROM log_records WHERE log = :log AND position > (SELECT last FROM stored_log_shares WHERE log = :log AND name = :group) ORDER BY position
  LIMIT max(0, min((SELECT 10000 - open FROM stored_log_shares WHERE log = :log AND name = :group), 1000 * (min(:max, 1000) >
    (SELECT count(*) FROM (SELECT 1 FROM stored_log_open INDEXED BY stored_log_due WHERE log = :log AND name = :group AND due_at <= now_ms() LIMIT min(:max, 1000))))));
-- At least one record, however large. An answer that is too large would fail, and each later one, too.
UPDATE stored_log_open SET lease = :call, attempts = attempts + 1, due_at = now_ms() + ms(:visible) WHERE log = :log AND name = :group AND position IN
  (SELECT position FROM (SELECT position, bytes, sum(bytes) OVER (ORDER BY due_at, position) AS upto FROM (SELECT position, due_at, bytes
      FROM stored_log_open INDEXED BY stored_log_due WHERE log = :log AND name = :group AND due_at <= now_ms() ORDER BY due_at, position LIMIT min(:max, 1000)))
    WHERE upto <= min(:bytes, 8388608) OR upto = bytes);
-- log.commit may have skipped the last record that held the position back.
UPDATE log_groups SET position = coalesce((SELECT min(position) - 1 FROM stored_log_open WHERE log = :log AND name = :group),
  (SELECT last FROM stored_log_shares WHERE log = :log AND name = :group)) WHERE log = :log AND name = :group;
SELECT o.position, r.at, r.key, r.body, o.lease, o.attempts FROM stored_log_open o INDEXED BY stored_log_due CROSS JOIN log_records r ON r.log = o.log AND r.position = o.position
  WHERE o.log = :log AND o.name = :group AND o.due_at = now_ms() + ms(:visible) AND o.lease = :call ORDER BY o.position;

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

-- procedure log.sweep() every 10s
-- One step of a deletion, and at most 1,000 records that are beyond the limits of up to 10 logs.
UPDATE stored_log_deletions SET steps = steps + 1 WHERE log = (SELECT min(log) FROM stored_log_deletions);
UPDATE log_ends SET (first, bytes) = (SELECT ifnull(max(position) + 1, log_ends.first), log_ends.bytes - ifnull(max(upto), 0)
    FROM (SELECT position, at, sum(bytes) OVER (ORDER BY position) AS upto
      FROM (SELECT position, at, bytes FROM log_records WHERE log = log_ends.log ORDER BY position
        LIMIT 1000 / (SELECT max(1, min(10, count(*))) FROM log_surplus WHERE since <= now_ms()))) r
    JOIN log_limits l ON l.log = log_ends.log
    WHERE r.at <= now_ms() - l.age OR position <= log_ends.last - l.count OR log_ends.bytes - upto >= l.bytes)
  WHERE log IN (SELECT log FROM log_surplus WHERE since <= now_ms() LIMIT 10);
DELETE FROM log_records WHERE rowid IN
  (SELECT r.rowid FROM log_limits l CROSS JOIN log_ends e ON e.log = l.log CROSS JOIN log_records r ON r.log = l.log AND r.position < e.first);
SELECT changes() AS changed, EXISTS(SELECT 1 FROM log_surplus WHERE since <= now_ms()) OR EXISTS(SELECT 1 FROM stored_log_deletions) AS more;

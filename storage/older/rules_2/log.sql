-- The procedures of log.sql as entries of rules 2 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure log.read(log, from number=null, max=100, bytes=1000000, to number=null, group=null) reads
-- Without from it begins at 1, or behind the position of the group; a new group begins at the first record that the log has.
-- Never skips what a trim took away without saying so. At least one record, however large. Only bodies that it returns are read.
WITH start(wanted, first, last) AS (SELECT coalesce(:from, g.position + 1, iif(:group IS NULL, NULL, e.first), 1), ifnull(e.first, 1), ifnull(e.last, 0)
  FROM (SELECT 1) LEFT JOIN log_ends e ON e.log = :log LEFT JOIN log_groups g ON g.log = :log AND g.name = :group)
SELECT assert(max(wanted, 1) >= first, 'gone', 'records from there on were trimmed; the log begins at ' || first),
  assert(wanted <= last + 1, 'gone', 'the log ends at position ' || last || ', before ' || wanted || ': it may have been restored from a backup') FROM start;
SELECT position, at, key, (SELECT body FROM log_records r WHERE r.rowid = l.id) AS body FROM (SELECT id, position, at, key, bytes, sum(bytes) OVER (ORDER BY position) AS upto
  FROM (SELECT rowid AS id, position, at, key, bytes FROM log_records WHERE log = :log
    AND position BETWEEN coalesce(:from, (SELECT position + 1 FROM log_groups WHERE log = :log AND name = :group), 1) AND coalesce(:to, 9e15)
    ORDER BY position LIMIT max(0, :max))) l
  WHERE upto <= :bytes OR upto = bytes ORDER BY position;

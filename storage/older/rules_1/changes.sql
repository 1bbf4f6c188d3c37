-- The procedures of changes.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure changes.commit(table, group, position number)
-- Repeating it is no error: it goes forward only.
SELECT assert(EXISTS (SELECT 1 FROM log_changes WHERE name = :table), 'not_found', 'the table ' || :table || ' is not followed: call changes.enable');
SELECT assert(:position BETWEEN 0 AND ifnull((SELECT last FROM log_ends WHERE log = (SELECT 'changes.' || name FROM log_changes WHERE name = :table)), 0),
  'invalid', 'the changes of ' || :table || ' have no such position');
INSERT INTO log_groups SELECT 'changes.' || name, :group, :position FROM log_changes WHERE name = :table
  ON CONFLICT DO UPDATE SET position = max(position, excluded.position) RETURNING position;

-- procedure changes.read.ready(table, from=0, max=100, bytes=1000000, group=null)
SELECT CASE WHEN last >= coalesce(nullif(:from, 0), (SELECT position + 1 FROM log_groups g WHERE g.log = e.log AND g.name = :group), 1) THEN 0 END
  FROM log_ends e WHERE log = (SELECT 'changes.' || name FROM log_changes WHERE name = :table);

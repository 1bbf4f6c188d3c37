-- Task state. A token is the :call of the claim; only the newest one can save.
CREATE TABLE task_owners(task TEXT PRIMARY KEY, agent TEXT, token INTEGER NOT NULL, until INTEGER NOT NULL, version INTEGER NOT NULL DEFAULT 0) STRICT, WITHOUT ROWID;
CREATE INDEX task_leases ON task_owners(until) WHERE agent IS NOT NULL;
CREATE TABLE task_states(task TEXT NOT NULL, version INTEGER NOT NULL, agent TEXT, at INTEGER NOT NULL, data ANY NOT NULL, UNIQUE(task, version)) STRICT;

-- additions
-- For how many ms the newest claim has asked. A claim of rules 1 has no row, and counts as one for 60 s.
CREATE TABLE stored_task_leases(task TEXT PRIMARY KEY, lease INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE TRIGGER stored_task_deleted AFTER DELETE ON task_owners BEGIN
  DELETE FROM stored_task_leases WHERE task = OLD.task;
END;

-- procedure task.claim(task, agent, lease=60s, bytes=15000)
-- The same agent may claim again at once: its answer was lost, or it has started anew. Its old token ends.
SELECT assert(ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(0, 'conflict', 'held by ' || agent || ' for ' || (until - now_ms()) || ' ms') FROM task_owners WHERE task = :task AND agent <> :agent AND until > now_ms();
INSERT INTO task_owners VALUES(:task, :agent, :call, now_ms() + ms(:lease), 0)
  ON CONFLICT DO UPDATE SET agent = excluded.agent, token = excluded.token, until = excluded.until;
INSERT INTO stored_task_leases VALUES(:task, ms(:lease)) ON CONFLICT DO UPDATE SET lease = excluded.lease;
-- Data above bytes is left to task.load. With the default the answer is kept for a retry (IDEMPOTENCY_ANSWER_MAX), so its token is not lost.
SELECT token, until, version,
  (SELECT data FROM task_states s WHERE s.task = :task AND s.version = o.version AND length(CAST(data AS BLOB)) <= :bytes) AS data FROM task_owners o WHERE task = :task;

-- procedure task.claim.ready(task, agent, lease=60s, bytes=15000)
-- From when on a call can find something.
SELECT ifnull((SELECT until FROM task_owners WHERE task = :task AND agent <> :agent), 0);

-- procedure task.extend(task, token number, lease=null)
SELECT assert(:lease IS NULL OR ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(token = :token AND agent IS NOT NULL, 'conflict', 'the task has ' || iif(agent IS NULL, 'no owner', 'another owner')) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
UPDATE task_owners SET until = now_ms() + coalesce(ms(:lease), (SELECT lease FROM stored_task_leases WHERE task = :task), 60000) WHERE task = :task RETURNING until;

-- procedure task.save(task, token number, data, lease=null, keep=10)
-- Extends the lease, too. Data that equals the newest version makes no new one, so a repeated save is harmless.
SELECT assert(:keep >= 1, 'invalid', 'keep must be at least 1: it counts the version that is saved'),
  assert(:lease IS NULL OR ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(token = :token AND agent IS NOT NULL, 'conflict', 'the task has ' || iif(agent IS NULL, 'no owner', 'another owner')) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
UPDATE task_owners SET until = max(until, now_ms() + coalesce(ms(:lease), (SELECT lease FROM stored_task_leases WHERE task = :task), 60000)), version = version +
  (:data IS NOT (SELECT data FROM task_states s WHERE s.task = :task AND s.version = task_owners.version)) WHERE task = :task;
INSERT INTO task_states SELECT task, version, agent, now_ms(), :data FROM task_owners WHERE task = :task ON CONFLICT DO NOTHING;
DELETE FROM task_states WHERE task = :task AND version <= (SELECT version FROM task_owners WHERE task = :task) - :keep;
SELECT version, until FROM task_owners WHERE task = :task;

-- procedure task.put(task, version number, data, token number=null) new
-- The caller numbers the versions. A task needs no owner, but while it has one, others cannot write. task_owners has the highest version.
SELECT assert(:version BETWEEN 0 AND 9e15 AND :version = CAST(:version AS INTEGER), 'invalid', 'version must be a whole number from 0 to 9000000000000000');
SELECT assert(iif(:token IS NULL, agent IS NULL OR until <= now_ms(), token = :token AND agent IS NOT NULL), 'conflict',
    CASE WHEN agent IS NULL THEN 'the task has no owner' WHEN :token IS NULL THEN 'held by ' || agent || ' for ' || (until - now_ms()) || ' ms: give its token'
      ELSE 'the task has another owner' END) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
INSERT INTO task_owners VALUES(:task, NULL, :call, 0, :version) ON CONFLICT DO UPDATE SET version = max(version, excluded.version);
INSERT INTO task_states SELECT task, :version, iif(:token IS NULL, NULL, agent), now_ms(), :data FROM task_owners WHERE task = :task
  ON CONFLICT DO UPDATE SET agent = excluded.agent, at = excluded.at, data = excluded.data;
SELECT CAST(:version AS INTEGER) AS version;

-- procedure task.versions(task) reads new
SELECT version, agent, at FROM task_states WHERE task = :task ORDER BY version;

-- procedure task.forget(task, version number=null, token number=null) new
-- The highest version that is left becomes the newest. Nothing stays of a task without versions and owner.
SELECT assert(iif(:token IS NULL, agent IS NULL OR until <= now_ms(), token = :token AND agent IS NOT NULL), 'conflict',
    CASE WHEN agent IS NULL THEN 'the task has no owner' WHEN :token IS NULL THEN 'held by ' || agent || ' for ' || (until - now_ms()) || ' ms: give its token'
      ELSE 'the task has another owner' END) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
UPDATE task_owners SET version = ifnull((SELECT s.version FROM task_states s WHERE s.task = :task AND :version IS NOT NULL AND s.version <> :version
  ORDER BY s.version DESC LIMIT 1), 0) WHERE task = :task;
DELETE FROM task_owners WHERE task = :task AND agent IS NULL
  AND NOT EXISTS(SELECT 1 FROM task_states s WHERE s.task = :task AND :version IS NOT NULL AND s.version <> :version);
DELETE FROM task_states WHERE task = :task AND version BETWEEN coalesce(:version, 0) AND coalesce(:version, 9223372036854775807);
SELECT changes() AS removed;

-- procedure task.load(task, version number=null) reads
SELECT version, agent, at, data FROM task_states WHERE task = :task AND version = coalesce(:version, (SELECT version FROM task_owners WHERE task = :task));

-- procedure task.release(task, token number)
SELECT assert(token = :token, 'conflict', 'the task has ' || iif(agent IS NULL, 'no owner', 'another owner')) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
UPDATE task_owners SET agent = NULL, until = 0 WHERE task = :task RETURNING task, version;

-- procedure task.delete(task, token number)
-- It is finished: its owner and all its versions go. An old token stays refused.
SELECT assert(token = :token, 'conflict', 'the task has ' || iif(agent IS NULL, 'no owner', 'another owner')) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
DELETE FROM task_states WHERE task = :task;
DELETE FROM task_owners WHERE task = :task RETURNING task;

-- procedure task.lost(max=100) reads
-- Tasks whose agent has not renewed its lease, those that wait for longest first.
SELECT task, agent, until, version FROM task_owners WHERE agent IS NOT NULL AND until <= now_ms() ORDER BY until LIMIT max(0, min(:max, 1000));

-- procedure task.lost.ready(max=100)
SELECT min(until) FROM task_owners WHERE agent IS NOT NULL;

-- The procedures of task.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure task.claim(task, agent, lease=60s)
-- The same agent may claim again at once: its answer was lost, or it has started anew. Its old token ends.
SELECT assert(ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(0, 'conflict', 'held by ' || agent || ' for ' || (until - now_ms()) || ' ms') FROM task_owners WHERE task = :task AND agent <> :agent AND until > now_ms();
INSERT INTO task_owners VALUES(:task, :agent, :call, now_ms() + ms(:lease), 0)
  ON CONFLICT DO UPDATE SET agent = excluded.agent, token = excluded.token, until = excluded.until RETURNING token, until, version;

-- procedure task.extend(task, token number, lease=60s)
SELECT assert(ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(token = :token AND agent IS NOT NULL, 'conflict', 'the task has ' || iif(agent IS NULL, 'no owner', 'another owner')) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
UPDATE task_owners SET until = now_ms() + ms(:lease) WHERE task = :task RETURNING until;

-- procedure task.save(task, token number, data, lease=60s, keep=10)
-- Extends the lease, too. Data that equals the newest version makes no new one, so a repeated save is harmless.
SELECT assert(:keep >= 1, 'invalid', 'keep must be at least 1: it counts the version that is saved'),
  assert(ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(token = :token AND agent IS NOT NULL, 'conflict', 'the task has ' || iif(agent IS NULL, 'no owner', 'another owner')) FROM (SELECT 1) LEFT JOIN task_owners ON task = :task;
UPDATE task_owners SET until = max(until, now_ms() + ms(:lease)), version = version +
  (:data IS NOT (SELECT data FROM task_states s WHERE s.task = :task AND s.version = task_owners.version)) WHERE task = :task;
INSERT INTO task_states SELECT task, version, agent, now_ms(), :data FROM task_owners WHERE task = :task ON CONFLICT DO NOTHING;
DELETE FROM task_states WHERE task = :task AND version <= (SELECT version FROM task_owners WHERE task = :task) - :keep;
SELECT version, until FROM task_owners WHERE task = :task;

-- procedure task.claim.ready(task, agent, lease=60s)
-- From when on a call can find something.
SELECT ifnull((SELECT until FROM task_owners WHERE task = :task AND agent <> :agent), 0);

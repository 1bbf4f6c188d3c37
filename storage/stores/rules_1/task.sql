-- The procedures of task.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure task.claim(task, agent, lease=60s)
-- The same agent may claim again at once: its answer was lost, or it has started anew. Its old token ends.
SELECT assert(ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(0, 'conflict', 'held by ' || agent || ' for ' || (until - now_ms()) || ' ms') FROM task_owners WHERE task = :task AND agent <> :agent AND until > now_ms();
INSERT INTO task_owners VALUES(:task, :agent, :call, now_ms() + ms(:lease), 0)
  ON CONFLICT DO UPDATE SET agent = excluded.agent, token = excluded.token, until = excluded.until RETURNING token, until, version;

-- The procedures of queue.sql as entries of rules 2 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure queue.put(queue, body, key=null, delay=0s, dedup=null, window=5m, attempts number=null, priority=0, keep=null)
-- A negative delay puts it ahead of messages that have waited for less than that.
SELECT assert(:attempts IS NULL OR :attempts > 0, 'invalid', 'attempts must be at least 1'),
  assert(:dedup IS NULL OR ms(:window) > 0, 'invalid', 'window must be more than 0'),
  assert(:priority BETWEEN 0 AND 9 AND :priority = CAST(:priority AS INTEGER), 'invalid', 'priority must be a whole number from 0 to 9'),
  assert(:keep IS NULL OR ms(:keep) > 0, 'invalid', 'keep must be more than 0');
SELECT assert(length(CAST(:body AS BLOB)) + ifnull(length(CAST(:key AS BLOB)), 0) <= 262144, 'invalid',
  'a message may have 256 KiB with its key: put more into a blob and send its name');
DELETE FROM queue_dedup WHERE queue = :queue AND dedup = :dedup AND until <= now_ms();
INSERT INTO queue_messages(id, queue, key, due_at, blocked, attempts_max, bytes)
  SELECT :call, :queue, :key, now_ms() + ms(:delay),
    EXISTS(SELECT 1 FROM queue_messages WHERE queue = :queue AND key = :key AND failed_at IS NULL AND blocked = 0),
    coalesce(:attempts, (SELECT attempts FROM queue_settings WHERE queue = :queue), 10), length(CAST(:body AS BLOB)) + ifnull(length(CAST(:key AS BLOB)), 0)
  WHERE NOT EXISTS(SELECT 1 FROM queue_dedup WHERE queue = :queue AND dedup = :dedup);
INSERT INTO queue_bodies SELECT :call, :body WHERE EXISTS(SELECT 1 FROM queue_messages WHERE id = :call);
INSERT INTO stored_queue_priorities SELECT id, queue, :priority, iif(blocked, NULL, due_at) FROM queue_messages WHERE :priority > 0 AND id = :call;
INSERT INTO stored_queue_results(id, keep) SELECT id, ms(:keep) FROM queue_messages WHERE :keep IS NOT NULL AND id = :call;
INSERT INTO queue_dedup SELECT :queue, :dedup, :call, now_ms() + ms(:window) WHERE :dedup IS NOT NULL ON CONFLICT DO NOTHING;
SELECT coalesce((SELECT id FROM queue_dedup WHERE queue = :queue AND dedup = :dedup), :call) AS id;

-- procedure queue.take(queue, max=1, visible=null)
SELECT assert(:visible IS NULL OR ms(:visible) > 0, 'invalid', 'visible must be more than 0');
-- First, messages whose last lease ended without a word become dead letters. A take ends with the message that reaches 8 MiB: an answer that
-- is too large would fail, and each later one, too.
UPDATE queue_messages SET failed_at = now_ms() WHERE id IN
  (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms() ORDER BY due_at LIMIT 100);
-- One search says whether a message with a priority is due. Then each priority is one search: delayed messages are never read. The second
-- SELECT runs only when the first has found too few, and skips no more than those.
UPDATE queue_messages SET lease = :call, attempts = attempts + 1,
    due_at = now_ms() + coalesce(ms(:visible), (SELECT visible FROM queue_settings WHERE queue = :queue), 30000)
  WHERE id IN (SELECT id FROM (SELECT id, sum(bytes) OVER (ROWS UNBOUNDED PRECEDING) - bytes AS before FROM (
    SELECT * FROM (SELECT id, (SELECT bytes FROM queue_messages m WHERE m.id = p.id) AS bytes
      FROM stored_queue_priorities p INDEXED BY stored_queue_priorities_order WHERE queue = :queue AND priority IN (1, 2, 3, 4, 5, 6, 7, 8, 9) AND due_at <= now_ms()
      ORDER BY priority DESC, due_at, id
      LIMIT 100 * EXISTS(SELECT 1 FROM stored_queue_priorities INDEXED BY stored_queue_priorities_due WHERE queue = :queue AND due_at <= now_ms()))
    UNION ALL SELECT * FROM (SELECT id, bytes FROM queue_messages m
      WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms()
        AND NOT EXISTS(SELECT 1 FROM stored_queue_priorities p WHERE p.id = m.id) ORDER BY due_at, id LIMIT 100)
    -- A negative LIMIT would be none.
    LIMIT max(0, min(:max, 100, coalesce((SELECT running - (SELECT count(*) FROM queue_messages
      WHERE queue = :queue AND failed_at IS NULL AND lease IS NOT NULL AND due_at > now_ms())
      FROM queue_settings WHERE queue = :queue AND running IS NOT NULL), :max))))) WHERE before < 8388608);
-- Not a join: after an ANALYZE of a short queue SQLite would read all bodies for each message.
SELECT id, key, (SELECT body FROM queue_bodies b WHERE b.id = m.id) AS body, lease, attempts FROM queue_messages m
  WHERE queue = :queue AND failed_at IS NULL AND lease = :call AND lease IS NOT NULL
    AND due_at = now_ms() + coalesce(ms(:visible), (SELECT visible FROM queue_settings WHERE queue = :queue), 30000)
  ORDER BY (SELECT priority FROM stored_queue_priorities p WHERE p.id = m.id) DESC, id;

-- procedure queue.ack(id number, lease number, result=null)
-- A message that is gone is acknowledged already: repeating it is no error. Late is fine, unless another consumer has got it.
SELECT assert(NOT EXISTS(SELECT 1 FROM queue_messages WHERE id = :id AND lease IS NOT :lease), 'conflict', 'the lease is no longer yours (message ' || :id || ')'),
  assert(:result IS NULL OR length(CAST(:result AS BLOB)) <= 262144, 'invalid', 'a result may have 256 KiB: put more into a blob and return its name');
INSERT INTO stored_queue_results SELECT id, 3600000, now_ms() + 3600000, 'done', ifnull(length(CAST(:result AS BLOB)), 0), NULL, :result FROM queue_messages
  WHERE id = :id AND (:result IS NOT NULL OR EXISTS(SELECT 1 FROM stored_queue_results WHERE id = :id))
  ON CONFLICT DO UPDATE SET until = now_ms() + keep, state = 'done', bytes = excluded.bytes, result = excluded.result;
DELETE FROM queue_messages WHERE id = :id RETURNING id;

-- procedure queue.cancel(id number)
-- Also while it is taken: its consumer's acknowledgement then finds nothing and is no error.
DELETE FROM queue_messages WHERE id = :id RETURNING id;

-- procedure queue.delete(id number)
-- The message and its result. The row that is inserted lets the last statement answer for both.
INSERT INTO stored_queue_results(id, keep) SELECT id, 0 FROM queue_messages WHERE id = :id ON CONFLICT DO NOTHING;
DELETE FROM queue_messages WHERE id = :id;
DELETE FROM stored_queue_results WHERE id = :id RETURNING id;

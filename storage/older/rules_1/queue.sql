-- The procedures of queue.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure queue.configure(queue, attempts number=null, visible=null, running number=null)
-- What is not given stays. running=0 stops deliveries, running=-1 takes the limit away. attempts counts for messages put from now on.
SELECT assert(:attempts IS NULL OR :attempts > 0, 'invalid', 'attempts must be at least 1'),
  assert(:visible IS NULL OR ms(:visible) > 0, 'invalid', 'visible must be more than 0'),
  assert(:running IS NULL OR :running >= -1, 'invalid', 'running must be at least 0, or -1 for no limit');
INSERT INTO queue_settings VALUES(:queue, :attempts, ms(:visible), nullif(:running, -1)) ON CONFLICT DO UPDATE SET
  attempts = coalesce(:attempts, attempts), visible = coalesce(ms(:visible), visible), running = nullif(coalesce(:running, running), -1)
  RETURNING *;

-- procedure queue.put(queue, body, key=null, delay=0s, dedup=null, window=5m, attempts number=null)
-- A negative delay puts it ahead of messages that have waited for less than that.
SELECT assert(:attempts IS NULL OR :attempts > 0, 'invalid', 'attempts must be at least 1'),
  assert(:dedup IS NULL OR ms(:window) > 0, 'invalid', 'window must be more than 0');
SELECT assert(length(CAST(:body AS BLOB)) + ifnull(length(CAST(:key AS BLOB)), 0) <= 262144, 'invalid',
  'a message may have 256 KiB with its key: put more into a blob and send its name');
DELETE FROM queue_dedup WHERE queue = :queue AND dedup = :dedup AND until <= now_ms();
INSERT INTO queue_messages(id, queue, key, due_at, blocked, attempts_max, bytes)
  SELECT :call, :queue, :key, now_ms() + ms(:delay),
    EXISTS(SELECT 1 FROM queue_messages WHERE queue = :queue AND key = :key AND failed_at IS NULL AND blocked = 0),
    coalesce(:attempts, (SELECT attempts FROM queue_settings WHERE queue = :queue), 10), length(CAST(:body AS BLOB)) + ifnull(length(CAST(:key AS BLOB)), 0)
  WHERE NOT EXISTS(SELECT 1 FROM queue_dedup WHERE queue = :queue AND dedup = :dedup);
INSERT INTO queue_bodies SELECT :call, :body WHERE EXISTS(SELECT 1 FROM queue_messages WHERE id = :call);
INSERT INTO queue_dedup SELECT :queue, :dedup, :call, now_ms() + ms(:window) WHERE :dedup IS NOT NULL ON CONFLICT DO NOTHING;
SELECT coalesce((SELECT id FROM queue_dedup WHERE queue = :queue AND dedup = :dedup), :call) AS id;

-- procedure queue.take(queue, max=1, visible=null)
SELECT assert(:visible IS NULL OR ms(:visible) > 0, 'invalid', 'visible must be more than 0');
-- First, messages whose last lease ended without a word become dead letters. A take ends with the message that reaches 8 MiB: an answer that
-- is too large would fail, and each later one, too.
UPDATE queue_messages SET failed_at = now_ms() WHERE id IN
  (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms() ORDER BY due_at LIMIT 100);
UPDATE queue_messages SET lease = :call, attempts = attempts + 1,
    due_at = now_ms() + coalesce(ms(:visible), (SELECT visible FROM queue_settings WHERE queue = :queue), 30000)
  WHERE id IN (SELECT id FROM (SELECT id, sum(bytes) OVER (ORDER BY due_at, id) - bytes AS before FROM (SELECT id, due_at, bytes FROM queue_messages
    WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms() ORDER BY due_at, id
    -- A negative LIMIT would be none.
    LIMIT max(0, min(:max, 100, coalesce((SELECT running - (SELECT count(*) FROM queue_messages
      WHERE queue = :queue AND failed_at IS NULL AND lease IS NOT NULL AND due_at > now_ms())
      FROM queue_settings WHERE queue = :queue AND running IS NOT NULL), :max))))) WHERE before < 8388608);
-- Not a join: after an ANALYZE of a short queue SQLite would read all bodies for each message.
SELECT id, key, (SELECT body FROM queue_bodies b WHERE b.id = m.id) AS body, lease, attempts FROM queue_messages m
  WHERE queue = :queue AND failed_at IS NULL AND lease = :call AND lease IS NOT NULL
    AND due_at = now_ms() + coalesce(ms(:visible), (SELECT visible FROM queue_settings WHERE queue = :queue), 30000) ORDER BY id;

-- procedure queue.ack(id number, lease number)
-- A message that is gone is acknowledged already: repeating it is no error. Late is fine, unless another consumer has got it.
SELECT assert(NOT EXISTS(SELECT 1 FROM queue_messages WHERE id = :id AND lease IS NOT :lease), 'conflict', 'the lease is no longer yours');
DELETE FROM queue_messages WHERE id = :id RETURNING id;

-- procedure queue.retry(id number, lease number, delay=null, error=null)
-- Without a delay: 2 s after the first attempt, then twice as long each time, at most an hour and eight minutes.
SELECT assert(EXISTS(SELECT 1 FROM queue_messages WHERE id = :id AND lease = :lease AND failed_at IS NULL), 'conflict', 'the lease is no longer yours');
UPDATE queue_messages SET lease = NULL, due_at = now_ms() + coalesce(ms(:delay), 1000 << min(attempts, 12)), error = :error,
  failed_at = CASE WHEN attempts >= attempts_max THEN now_ms() END WHERE id = :id RETURNING id, due_at, failed_at;

-- procedure queue.extend(id number, lease number, visible)
SELECT assert(ms(:visible) > 0, 'invalid', 'visible must be more than 0');
SELECT assert(EXISTS(SELECT 1 FROM queue_messages WHERE id = :id AND lease = :lease AND failed_at IS NULL), 'conflict', 'the lease is no longer yours');
UPDATE queue_messages SET due_at = now_ms() + ms(:visible) WHERE id = :id RETURNING id, due_at;

-- procedure queue.redrive(queue, max=1000)
-- Also messages whose last lease ended without a word, which are marked first.
UPDATE queue_messages SET failed_at = now_ms() WHERE id IN
  (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms() ORDER BY due_at
    LIMIT max(0, min(:max, 10000)));
UPDATE queue_messages SET failed_at = NULL, lease = NULL, attempts = 0, blocked = key IS NOT NULL, due_at = now_ms()
  WHERE id IN (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NOT NULL ORDER BY failed_at, id LIMIT max(0, min(:max, 10000))) RETURNING id;

-- procedure queue.stats(queue)
SELECT (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms()) AS ready,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND lease IS NOT NULL AND due_at > now_ms()) AS running,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 1) AS blocked,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NOT NULL)
    + (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms()) AS failed,
  now_ms() - (SELECT min(due_at) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms()) AS oldest;

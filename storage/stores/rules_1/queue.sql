-- The procedures of queue.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure queue.configure(queue, attempts number=null, visible=null, running number=null)
-- What is not given stays. running=0 stops deliveries, running=-1 takes the limit away. attempts counts for messages put from now on.
SELECT assert(:attempts IS NULL OR :attempts > 0, 'invalid', 'attempts must be at least 1'),
  assert(:visible IS NULL OR ms(:visible) > 0, 'invalid', 'visible must be more than 0'),
  assert(:running IS NULL OR :running >= -1, 'invalid', 'running must be at least 0, or -1 for no limit');
INSERT INTO queue_settings VALUES(:queue, :attempts, ms(:visible), nullif(:running, -1)) ON CONFLICT DO UPDATE SET
  attempts = coalesce(:attempts, attempts), visible = coalesce(ms(:visible), visible), running = nullif(coalesce(:running, running), -1)
  RETURNING *;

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

-- procedure queue.stats(queue)
SELECT (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms()) AS ready,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND lease IS NOT NULL AND due_at > now_ms()) AS running,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 1) AS blocked,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NOT NULL)
    + (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms()) AS failed,
  now_ms() - (SELECT min(due_at) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms()) AS oldest;

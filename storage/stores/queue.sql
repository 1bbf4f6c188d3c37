-- Queues. What changes with each delivery is a short row; a body is written once and deleted once.
CREATE TABLE queue_messages(
  id           INTEGER PRIMARY KEY,         -- :call of the put; never used again
  queue        TEXT NOT NULL,
  key          TEXT,                        -- messages with one key are delivered one at a time, in order
  due_at       INTEGER NOT NULL,            -- ms since 1970: it can be taken from then on; while it is taken, the end of its lease
  blocked      INTEGER NOT NULL DEFAULT 0,  -- 1: an earlier message of its key is not finished
  attempts     INTEGER NOT NULL DEFAULT 0,
  attempts_max INTEGER NOT NULL,
  lease        INTEGER,                     -- :call of the newest take; NULL: never taken, or given back
  failed_at    INTEGER,                     -- set: a dead letter
  error        TEXT,                        -- what the last retry said
  bytes        INTEGER NOT NULL             -- of its body and key
) STRICT;
CREATE TABLE queue_bodies(id INTEGER PRIMARY KEY, body ANY NOT NULL) STRICT;
CREATE TABLE queue_dedup(queue TEXT, dedup TEXT, id INTEGER NOT NULL, until INTEGER NOT NULL, PRIMARY KEY(queue, dedup)) STRICT, WITHOUT ROWID;
CREATE TABLE queue_settings(queue TEXT PRIMARY KEY, attempts INTEGER, visible INTEGER, running INTEGER) STRICT, WITHOUT ROWID;
CREATE INDEX queue_ready   ON queue_messages(queue, due_at, id) WHERE failed_at IS NULL AND blocked = 0 AND attempts < attempts_max;
CREATE INDEX queue_last    ON queue_messages(queue, due_at)     WHERE failed_at IS NULL AND attempts >= attempts_max;
CREATE INDEX queue_running ON queue_messages(queue, due_at, lease, failed_at) WHERE failed_at IS NULL AND lease IS NOT NULL; -- all that a count reads
CREATE INDEX queue_blocked ON queue_messages(queue, key, id)    WHERE failed_at IS NULL AND blocked = 1;
CREATE INDEX queue_failed  ON queue_messages(queue, failed_at)  WHERE failed_at IS NOT NULL;
CREATE INDEX queue_expiry  ON queue_dedup(until);
-- The rule itself, kept by SQLite: of each key at most one message can be taken.
CREATE UNIQUE INDEX queue_first ON queue_messages(queue, key)   WHERE failed_at IS NULL AND blocked = 0 AND key IS NOT NULL;

CREATE TRIGGER queue_deleted AFTER DELETE ON queue_messages BEGIN
  DELETE FROM queue_bodies WHERE id = OLD.id;
END;
-- When the first of a key is gone or has failed, the next one can be taken, behind what waits already: one key cannot hold up the others.
CREATE TRIGGER queue_next_after_delete AFTER DELETE ON queue_messages WHEN OLD.key IS NOT NULL AND OLD.blocked = 0 AND OLD.failed_at IS NULL BEGIN
  UPDATE queue_messages SET blocked = 0, due_at = max(due_at, now_ms()) WHERE id =
    (SELECT id FROM queue_messages WHERE queue = OLD.queue AND key = OLD.key AND failed_at IS NULL AND blocked = 1 ORDER BY id LIMIT 1);
END;
CREATE TRIGGER queue_next_after_failure AFTER UPDATE OF failed_at ON queue_messages WHEN NEW.key IS NOT NULL AND NEW.failed_at IS NOT NULL AND OLD.failed_at IS NULL BEGIN
  UPDATE queue_messages SET blocked = 0, due_at = max(due_at, now_ms()) WHERE id =
    (SELECT id FROM queue_messages WHERE queue = NEW.queue AND key = NEW.key AND failed_at IS NULL AND blocked = 1 ORDER BY id LIMIT 1);
END;
-- A dead letter that returns waits for the message of its key that can be taken now, if there is one.
CREATE TRIGGER queue_next_after_redrive AFTER UPDATE OF failed_at ON queue_messages WHEN NEW.key IS NOT NULL AND NEW.failed_at IS NULL AND OLD.failed_at IS NOT NULL BEGIN
  UPDATE queue_messages SET blocked = 0 WHERE id = NEW.id AND NOT EXISTS
    (SELECT 1 FROM queue_messages WHERE queue = NEW.queue AND key = NEW.key AND failed_at IS NULL AND blocked = 0);
END;

-- procedure queue.configure(queue, attempts number=null, visible=null, running number=null)
-- What is not given stays. running=0 stops deliveries, running=-1 takes the limit away.
SELECT assert(:attempts IS NULL OR :attempts > 0, 'invalid', 'attempts must be at least 1'),
  assert(:visible IS NULL OR ms(:visible) > 0, 'invalid', 'visible must be more than 0'),
  assert(:running IS NULL OR :running >= -1, 'invalid', 'running must be at least 0, or -1 for no limit');
-- Messages that have the queue's old limit get the new one; they are found by the four indexes that together have all. A dead letter stays
-- one, so it is marked before. A message that waits for an attempt beyond the new limit becomes one.
UPDATE queue_messages SET failed_at = now_ms() WHERE :attempts IS NOT NULL AND id IN
  (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms());
WITH old(attempts) AS (SELECT coalesce((SELECT attempts FROM queue_settings WHERE queue = :queue), 10))
UPDATE queue_messages SET attempts_max = :attempts WHERE attempts_max = (SELECT attempts FROM old) AND id IN
  (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max
    UNION ALL SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max
    UNION ALL SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 1
    UNION ALL SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NOT NULL
    LIMIT iif(:attempts <> (SELECT attempts FROM old), -1, 0));
UPDATE queue_messages SET failed_at = now_ms() WHERE :attempts IS NOT NULL AND id IN
  (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND (lease IS NULL OR due_at <= now_ms()));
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

-- procedure queue.take.ready(queue, max=1, visible=null)
-- From when on a call can find something.
SELECT CASE WHEN (SELECT running FROM queue_settings WHERE queue = :queue) <=
    (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND lease IS NOT NULL AND due_at > now_ms())
  THEN (SELECT min(due_at) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND lease IS NOT NULL AND due_at > now_ms())
  ELSE min(ifnull((SELECT min(due_at) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max), 9e15),
           ifnull((SELECT min(due_at) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max), 9e15)) END;

-- procedure queue.ack(id number, lease number)
-- A message that is gone is acknowledged already: repeating it is no error. Late is fine, unless another consumer has got it.
SELECT assert(NOT EXISTS(SELECT 1 FROM queue_messages WHERE id = :id AND lease IS NOT :lease), 'conflict', 'the lease is no longer yours (message ' || :id || ')');
DELETE FROM queue_messages WHERE id = :id RETURNING id;

-- procedure queue.retry(id number, lease number, delay=null, error=null)
-- Without a delay: 2 s after the first attempt, then twice as long each time, at most an hour and eight minutes.
SELECT assert(EXISTS(SELECT 1 FROM queue_messages WHERE id = :id AND lease = :lease AND failed_at IS NULL), 'conflict', 'the lease is no longer yours (message ' || :id || ')');
UPDATE queue_messages SET lease = NULL, due_at = now_ms() + coalesce(ms(:delay), 1000 << min(attempts, 12)), error = :error,
  failed_at = CASE WHEN attempts >= attempts_max THEN now_ms() END WHERE id = :id RETURNING id, due_at, failed_at;

-- procedure queue.extend(id number, lease number, visible)
SELECT assert(ms(:visible) > 0, 'invalid', 'visible must be more than 0');
SELECT assert(EXISTS(SELECT 1 FROM queue_messages WHERE id = :id AND lease = :lease AND failed_at IS NULL), 'conflict', 'the lease is no longer yours (message ' || :id || ')');
UPDATE queue_messages SET due_at = now_ms() + ms(:visible) WHERE id = :id RETURNING id, due_at;

-- procedure queue.redrive(queue, max=1000)
-- Also messages whose last lease ended without a word, which are marked first.
UPDATE queue_messages SET failed_at = now_ms() WHERE id IN
  (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms() ORDER BY due_at
    LIMIT max(0, min(:max, 10000)));
UPDATE queue_messages SET failed_at = NULL, lease = NULL, attempts = 0, blocked = key IS NOT NULL, due_at = now_ms()
  WHERE id IN (SELECT id FROM queue_messages WHERE queue = :queue AND failed_at IS NOT NULL ORDER BY failed_at, id LIMIT max(0, min(:max, 10000))) RETURNING id;

-- procedure queue.cancel(id number)
-- Also while it is taken: its consumer's acknowledgement then finds nothing and is no error.
DELETE FROM queue_messages WHERE id = :id RETURNING id;

-- procedure queue.sweep(max=1000) every 10s
DELETE FROM queue_dedup WHERE (queue, dedup) IN (SELECT queue, dedup FROM queue_dedup WHERE until <= now_ms() ORDER BY until LIMIT max(0, min(:max, 10000)));

-- procedure queue.sweep.ready(max=1000)
SELECT min(until) FROM queue_dedup;

-- procedure queue.stats(queue) reads
SELECT (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms()) AS ready,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND lease IS NOT NULL AND due_at > now_ms()) AS running,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 1) AS blocked,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NOT NULL)
    + (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND attempts >= attempts_max AND due_at <= now_ms()) AS failed,
  now_ms() - (SELECT min(due_at) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at <= now_ms()) AS oldest,
  (SELECT count(*) FROM queue_messages WHERE queue = :queue AND failed_at IS NULL AND blocked = 0 AND attempts < attempts_max AND due_at > now_ms() AND lease IS NULL) AS delayed;

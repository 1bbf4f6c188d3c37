-- The procedures that entries of rules 0 and 1 call, where they differ from those of the stores (storage/command/batch.h). Nodes of the
-- release with rules 1 have these texts, so they never change. A heading without a line behind it: those rules have no such procedure.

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

-- procedure log.append(log, body, key=null, expected number=null)
-- expected: the last position that the writer knows; another writer was faster if the log has grown since.
SELECT assert(:expected IS NULL OR :expected = ifnull((SELECT last FROM log_ends WHERE log = :log), 0), 'conflict', 'the log has another last position');
INSERT INTO log_ends(log, last, bytes) VALUES(:log, 1, length(CAST(:body AS BLOB))) ON CONFLICT DO UPDATE SET last = last + 1, bytes = bytes + excluded.bytes;
INSERT INTO log_records SELECT log, last, now_ms(), length(CAST(:body AS BLOB)), :key, :body FROM log_ends WHERE log = :log RETURNING position;

-- procedure log.read(log, from=1, max=100, bytes=1000000)
-- Never skips what a trim took away without saying so. At least one record, however large. Only bodies that it returns are read.
SELECT assert(max(:from, 1) >= ifnull((SELECT first FROM log_ends WHERE log = :log), 1), 'gone', 'records from there on were trimmed; the log begins at ' || (SELECT first FROM log_ends WHERE log = :log));
SELECT position, at, key, (SELECT body FROM log_records r WHERE r.rowid = l.id) AS body FROM (SELECT id, position, at, key, bytes, sum(bytes) OVER (ORDER BY position) AS upto
  FROM (SELECT rowid AS id, position, at, key, bytes FROM log_records WHERE log = :log AND position >= :from ORDER BY position LIMIT max(0, :max))) l
  WHERE upto <= :bytes OR upto = bytes ORDER BY position;

-- procedure log.read.ready(log, from=1, max=100, bytes=1000000)
SELECT CASE WHEN ifnull((SELECT last FROM log_ends WHERE log = :log), 0) >= :from THEN 0 END;

-- procedure log.commit(log, group, position number, expected number=null)
-- Repeating it is no error. Without expected it goes forward only.
SELECT assert(:position BETWEEN 0 AND ifnull((SELECT last FROM log_ends WHERE log = :log), 0), 'invalid', 'the log has no such position');
SELECT assert(CASE WHEN :expected IS NULL THEN :position >= now ELSE now IN (:expected, :position) END, 'conflict', 'the group is at position ' || now)
  FROM (SELECT ifnull((SELECT position FROM log_groups WHERE log = :log AND name = :group), 0) AS now);
INSERT INTO log_groups VALUES(:log, :group, :position) ON CONFLICT DO UPDATE SET position = excluded.position RETURNING position;

-- procedure log.configure(log, age=null, count number=null, bytes number=null)
-- From now on the log is trimmed by itself. Without a limit it is not.
SELECT assert(min(ifnull(ms(:age), 0), ifnull(:count, 0), ifnull(:bytes, 0)) >= 0, 'invalid', 'a limit must not be negative');
DELETE FROM log_limits WHERE log = :log;
INSERT INTO log_limits SELECT :log, ms(:age), :count, :bytes WHERE coalesce(:age, :count, :bytes) IS NOT NULL RETURNING *;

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

-- procedure task.claim(task, agent, lease=60s)
-- The same agent may claim again at once: its answer was lost, or it has started anew. Its old token ends.
SELECT assert(ms(:lease) > 0, 'invalid', 'lease must be more than 0');
SELECT assert(0, 'conflict', 'held by ' || agent || ' for ' || (until - now_ms()) || ' ms') FROM task_owners WHERE task = :task AND agent <> :agent AND until > now_ms();
INSERT INTO task_owners VALUES(:task, :agent, :call, now_ms() + ms(:lease), 0)
  ON CONFLICT DO UPDATE SET agent = excluded.agent, token = excluded.token, until = excluded.until RETURNING token, until, version;

-- procedure usage.record(id, agent_id, metrics, task_id=null, consumer_id=null, at number=null)
-- metrics is a JSON object of numbers, or of texts where a number would lose digits: {"tokens":120,"cost":"0.1"}
SELECT assert(json_valid(:metrics) AND json_type(:metrics) = 'object', 'invalid', 'metrics must be a JSON object such as {"tokens":120}');
SELECT assert(iif(type = 'text', json_type(iif(json_valid(value), value, 'null')), type) IN ('integer', 'real'), 'invalid', 'the metric ' || key || ' is no number')
  FROM json_each(:metrics);
SELECT assert(abs(CAST(value AS REAL)) < 9e12, 'invalid', 'the metric ' || key || ' must be below 9000000000000') FROM json_each(:metrics);
INSERT INTO usage_records(number, id, agent_id, task_id, consumer_id, at) VALUES(:call, :id, :agent_id, :task_id, :consumer_id, coalesce(:at, now_ms()))
  ON CONFLICT(id) DO NOTHING;
INSERT INTO usage_values SELECT :call, key, CAST(round(CAST(value AS REAL) * 1000000) AS INTEGER) FROM json_each(:metrics)
  WHERE EXISTS(SELECT 1 FROM usage_records WHERE number = :call);
SELECT :id AS id, EXISTS(SELECT 1 FROM usage_records WHERE number = :call) AS counted;

-- procedure usage.query(agent_id, from number=null, to number=null, max=1000)
SELECT id, task_id, consumer_id, at,
    (SELECT json_group_object(metric, CASE WHEN millionths % 1000000 = 0 THEN millionths / 1000000 ELSE millionths / 1e6 END) FROM usage_values WHERE record = number) AS metrics
  FROM usage_records WHERE agent_id = :agent_id AND at >= coalesce(:from, 0) AND at < coalesce(:to, 9e15) ORDER BY at, number LIMIT max(0, min(:max, 10000));

-- procedure usage.total(agent_id=null, consumer_id=null, period=null, from number=null, to number=null)
-- period: hour, day or month, in UTC; without it one total for each metric.
SELECT assert(:period IS NULL OR :period IN ('hour', 'day', 'month'), 'invalid', 'period must be hour, day or month');
SELECT period, metric, CASE WHEN sum % 1000000 = 0 THEN sum / 1000000 ELSE sum / 1e6 END AS total, records FROM (
  SELECT CASE :period WHEN 'hour' THEN strftime('%Y-%m-%dT%H', at / 1000, 'unixepoch') WHEN 'day' THEN date(at / 1000, 'unixepoch')
      WHEN 'month' THEN strftime('%Y-%m', at / 1000, 'unixepoch') END AS period, metric, sum(millionths) AS sum, count(*) AS records
    FROM usage_records JOIN usage_values ON record = number
    WHERE (:agent_id IS NULL OR agent_id = :agent_id) AND (:consumer_id IS NULL OR consumer_id = :consumer_id) AND at >= coalesce(:from, 0) AND at < coalesce(:to, 9e15)
    GROUP BY 1, 2) ORDER BY 1, 2;

-- procedure blob.list(prefix='', after='', max=100)
SELECT name, size, sha256, type, at FROM blob_names WHERE name >= :prefix AND name > :after AND name < :prefix || CAST(x'ff' AS TEXT)
  ORDER BY name LIMIT max(0, min(:max, 10000));

-- procedure audit.list(since=null, like=null, max=100)
-- The newest rows, in their order. since: ms since 1970, or how long ago, such as 2h.
SELECT * FROM (SELECT number, at, log_index, client, request, statement, result FROM quorate_audit
    WHERE (:since IS NULL OR at >= iif(:since GLOB '*[^0-9]*', now_ms() - ms(:since), CAST(:since AS INTEGER)))
      AND (:like IS NULL OR client LIKE :like OR request LIKE :like OR statement LIKE :like OR result LIKE :like)
    ORDER BY number DESC LIMIT max(0, min(:max, 10000)))
  ORDER BY number;

-- procedure rule.add(name, source, time, unit, after, subject=null, changes=null)
-- It does nothing before it is confirmed. t is the row, and k what was found: [rowid, hash or 0 for each change]. Columns of :source may have
-- any name but _rowid_: what could be taken for one has an alias before it.
SELECT assert(:unit IN ('s', 'ms', 'iso'), 'invalid', 'the unit of a time is s, ms or iso, not ' || :unit);
SELECT assert(ms(:after) > 0, 'invalid', 'after must be more than 0');
SELECT assert(:name NOT GLOB '*["]*' AND length(:name) BETWEEN 1 AND 100, 'invalid', 'the name of a rule has 1 to 100 characters, and no quotes');
SELECT assert(json_valid(:changes), 'invalid', 'changes must be JSON') WHERE :changes IS NOT NULL;
SELECT assert(value ->> 0 IN ('hash', 'remove', 'round', 'replace') AND value ->> 1 IS NOT NULL AND (value ->> 0 IN ('hash', 'remove') OR value ->> 2 IS NOT NULL),
  'invalid', 'a change is ["hash",COLUMN], ["remove",COLUMN], ["round",COLUMN,DIGITS] or ["replace",COLUMN,TEXT], not ' || value) FROM json_each(:changes);
SELECT assert(EXISTS(SELECT 1 FROM pragma_table_list WHERE schema = 'main' AND name = :source), 'not_found', 'there is no table ' || :source);
SELECT assert(EXISTS(SELECT 1 FROM pragma_table_list WHERE schema = 'main' AND name = :source AND type = 'table' AND NOT wr)
  AND NOT EXISTS(SELECT 1 FROM sqlite_master WHERE name = :source AND instr(lower(sql), '_rowid_')), 'invalid',
  'a rule needs a table with rowids and without a column _rowid_, which ' || :source || ' is not');
SELECT assert(0, 'invalid', 'UNIQUE: ' || i.name || ' cannot be the same in several rows; hash or remove it') FROM json_each(:changes) c
  JOIN pragma_index_list(:source) l JOIN pragma_index_info(l.name) i ON i.name = c.value ->> 1 COLLATE NOCASE WHERE c.value ->> 0 IN ('round', 'replace') AND l."unique";
DELETE FROM stored_rules WHERE name = :name;
DELETE FROM stored_procedures WHERE name IN ('rule:' || :name, 'rule:' || :name || '.ready', 'rule:' || :name || '.preview', 'rule:' || :name || '.check');
INSERT INTO stored_rules VALUES(:name, :source, :time, :unit, :after || iif(typeof(:after) = 'text', '', 'ms'), :subject, :changes);
WITH part(expired, remains, sets, found, random, hers) AS (SELECT
    CASE :unit WHEN 'iso' THEN printf('t."%w" GLOB ''[0-9][0-9][0-9][0-9]-*'' AND unixepoch(t."%w") < (now_ms() - %d) / 1000', :time, :time, ms(:after))
      ELSE printf('typeof(t."%w") IN (''integer'', ''real'') AND t."%w" < (now_ms() - %d) / %d', :time, :time, ms(:after), iif(:unit = 's', 1000, 1)) END,
    (SELECT ' AND (' || group_concat(CASE value ->> 0
        WHEN 'hash' THEN printf('(length(t."%w") <> 29 OR t."%w" NOT GLOB ''anon_*'')', value ->> 1, value ->> 1)
        WHEN 'remove' THEN printf('t."%w" IS NOT NULL', value ->> 1)
        WHEN 'round' THEN printf('t."%w" <> round(t."%w", %d)', value ->> 1, value ->> 1, value ->> 2)
        ELSE printf('t."%w" <> %Q', value ->> 1, value ->> 2) END, ' OR ') || ')' FROM json_each(:changes)),
    (SELECT group_concat(printf('"%w" = ', value ->> 1) || CASE value ->> 0
        WHEN 'hash' THEN printf('k.value ->> %d', key + 1)
        WHEN 'remove' THEN 'NULL'
        WHEN 'round' THEN printf('round(t."%w", %d)', value ->> 1, value ->> 2)
        ELSE printf('iif(t."%w" IS NULL, NULL, %Q)', value ->> 1, value ->> 2) END, ', ') FROM json_each(:changes)),
    (SELECT group_concat(iif(value ->> 0 = 'hash', printf(', pseudonym(t."%w")', value ->> 1), ', 0'), '') FROM json_each(:changes)),
    (SELECT group_concat(iif(value ->> 0 = 'hash', ', ''anon_'' || lower(hex(randomblob(12)))', ', 0'), '') FROM json_each(:changes)),
    iif(:subject IS NULL, '0', printf('t."%w" IN (:subject, iif(t."%w" GLOB ''anon_*'', pseudonym(:subject), NULL))', :subject, :subject)))
INSERT INTO stored_procedures(name, parameters, body)
  SELECT 'rule:' || :name, 'keys, forget=0', iif(:changes IS NULL,
    printf('DELETE FROM main."%w" AS t WHERE t._rowid_ IN (SELECT value ->> 0 FROM json_each(:keys)) AND (:forget OR %s)', :source, expired),
    printf('UPDATE main."%w" AS t SET %s FROM json_each(:keys) AS k WHERE t._rowid_ = k.value ->> 0 AND (:forget OR %s)%s', :source, sets, expired, remains)) FROM part
  UNION ALL SELECT 'rule:' || :name || '.check', NULL, iif(:changes IS NULL,
    printf('DELETE FROM main."%w" AS t WHERE t._rowid_ IN (SELECT _rowid_ FROM main."%w" LIMIT 1000) AND (1 OR %s)', :source, :source, expired),
    printf('UPDATE main."%w" AS t SET %s FROM (SELECT json_array(_rowid_%s) AS value FROM main."%w" LIMIT 1000) AS k WHERE t._rowid_ = k.value ->> 0 AND (1 OR %s)',
      :source, sets, random, :source, expired)) FROM part
  UNION ALL SELECT 'rule:' || :name || '.ready', 'position=-9223372036854775808, subject=null', printf(
'WITH seen(last) AS (SELECT max(_rowid_) FROM (SELECT _rowid_ FROM main."%w" WHERE _rowid_ > :position ORDER BY _rowid_ LIMIT iif(:subject IS NULL, 20000, -1))),
  found(id, keys) AS (SELECT t._rowid_, json_array(t._rowid_%s) FROM main."%w" AS t WHERE t._rowid_ > :position AND t._rowid_ <= (SELECT last FROM seen)
    AND iif(:subject IS NULL, %s, %s)%s ORDER BY t._rowid_ LIMIT 1000)
SELECT iif(n > 0, 0, NULL) AS at, keys, :subject IS NOT NULL AS forget, position, EXISTS(SELECT 1 FROM main."%w" AS t WHERE t._rowid_ > f.position) AS more
  FROM (SELECT count(*) AS n, json_group_array(json(keys)) AS keys, iif(count(*) = 1000, max(id), (SELECT last FROM seen)) AS position FROM found) AS f',
    :source, ifnull(found, ''), :source, expired, hers, ifnull(remains, ''), :source) FROM part
  UNION ALL SELECT 'rule:' || :name || '.preview', 'subject=null', printf(
'SELECT t.*, (SELECT count(*) FROM main."%w" AS t WHERE iif(:subject IS NULL, %s, %s)%s) AS "rows", (SELECT count(*) FROM main."%w") AS "of"
  FROM main."%w" AS t WHERE iif(:subject IS NULL, %s, %s)%s ORDER BY t._rowid_ LIMIT 3',
    :source, expired, hers, ifnull(remains, ''), :source, :source, expired, hers, ifnull(remains, '')) FROM part;

-- procedure rule.delete(name)
DELETE FROM stored_procedures WHERE name IN ('rule:' || :name, 'rule:' || :name || '.ready', 'rule:' || :name || '.preview', 'rule:' || :name || '.check');
DELETE FROM stored_rules WHERE name = :name RETURNING name;

-- procedure rule.confirm(name)
SELECT assert(EXISTS(SELECT 1 FROM stored_rules WHERE name = :name), 'not_found', 'there is no rule ' || :name);
INSERT INTO stored_jobs(name, every) VALUES('rule:' || :name, '1h') ON CONFLICT DO NOTHING;

-- procedure rule.list(name=null)
SELECT r.*, j.name IS NOT NULL AS confirmed, ran_at, error FROM stored_rules r LEFT JOIN stored_jobs j ON j.name = 'rule:' || r.name
  WHERE :name IS NULL OR r.name = :name ORDER BY r.name;

-- procedure rule.ran()

-- procedure kv.touch()

-- procedure task.put()

-- procedure task.versions()

-- procedure task.forget()

-- procedure usage.summary()

-- Usage. A value is kept in millionths, so that sums are exact: ten times 0.1 is 1.
CREATE TABLE usage_records(
  number      INTEGER PRIMARY KEY,
  id          TEXT NOT NULL UNIQUE, -- the caller's: a record that is repeated counts once
  agent_id    TEXT NOT NULL,
  task_id     TEXT,
  consumer_id TEXT,
  at          INTEGER NOT NULL      -- ms since 1970
) STRICT;
CREATE TABLE usage_values(record INTEGER NOT NULL, metric TEXT NOT NULL, millionths INTEGER NOT NULL, PRIMARY KEY(record, metric)) STRICT, WITHOUT ROWID;
CREATE INDEX usage_by_agent    ON usage_records(agent_id, at);
CREATE INDEX usage_by_consumer ON usage_records(consumer_id, at);
CREATE TRIGGER usage_deleted AFTER DELETE ON usage_records BEGIN
  DELETE FROM usage_values WHERE record = OLD.number;
END;

-- procedure usage.record(id, agent_id, metrics, task_id=null, consumer_id=null, at=null)
-- metrics is a JSON object of numbers, or of texts where a number would lose digits: {"tokens":120,"cost":"0.1"}
SELECT assert(json_valid(:metrics) AND json_type(:metrics) = 'object', 'invalid', 'metrics must be a JSON object such as {"tokens":120}');
SELECT assert(iif(type = 'text', json_type(iif(json_valid(value), value, 'null')), type) IN ('integer', 'real'), 'invalid', 'the metric ' || key || ' is no number')
  FROM json_each(:metrics);
SELECT assert(abs(CAST(value AS REAL)) < 9e12, 'invalid', 'the metric ' || key || ' must be below 9000000000000') FROM json_each(:metrics);
SELECT assert(unix_ms(:at) BETWEEN 0 AND 253402300799999, 'invalid', 'at must be in the years 1970 to 9999, and a number is ms since 1970: not ' || :at) WHERE :at IS NOT NULL;
INSERT INTO usage_records(number, id, agent_id, task_id, consumer_id, at) VALUES(:call, :id, :agent_id, :task_id, :consumer_id, coalesce(CAST(unix_ms(:at) AS INTEGER), now_ms()))
  ON CONFLICT(id) DO NOTHING;
-- The whole part and the fraction apart: together they may have more digits than a REAL.
INSERT INTO usage_values SELECT :call, key, whole * 1000000 + CAST(round(1000000 * iif(digits, sign(number) * ('0' || substr(value, instr(value, '.'))), number - whole)) AS INTEGER)
  FROM (SELECT *, CAST(iif(digits, value, number) AS INTEGER) AS whole
    FROM (SELECT key, value, CAST(value AS REAL) AS number, type = 'text' AND value GLOB '*.*' AND value NOT GLOB '*[eE]*' AS digits FROM json_each(:metrics)))
  WHERE EXISTS(SELECT 1 FROM usage_records WHERE number = :call);
SELECT :id AS id, EXISTS(SELECT 1 FROM usage_records WHERE number = :call) AS counted;

-- procedure usage.query(agent_id, from=null, to=null, max=1000) reads
-- A time that is wrong is refused also where no record is found.
SELECT unix_ms(:from), unix_ms(:to);
SELECT id, task_id, consumer_id, at,
    (SELECT json_group_object(metric, CASE WHEN millionths % 1000000 = 0 THEN millionths / 1000000 ELSE millionths / 1e6 END) FROM usage_values WHERE record = number) AS metrics
  FROM usage_records WHERE agent_id = :agent_id AND at >= coalesce(unix_ms(:from), 0) AND at < coalesce(unix_ms(:to), 9e15) ORDER BY at, number LIMIT max(0, min(:max, 10000));

-- procedure usage.total(agent_id=null, consumer_id=null, period=null, from=null, to=null, by=null) reads
-- period: hour, day or month, in UTC; by: agent_id, consumer_id or task_id; without them one total for each metric.
SELECT assert(:period IS NULL OR :period IN ('hour', 'day', 'month'), 'invalid', 'period must be hour, day or month'),
  assert(:by IS NULL OR :by IN ('agent_id', 'consumer_id', 'task_id'), 'invalid', 'by must be agent_id, consumer_id or task_id'), unix_ms(:from), unix_ms(:to);
-- Records are found by the index of consumers, or by that of agents: for one agent, or for each in turn.
WITH RECURSIVE agents(id) AS (SELECT coalesce(CAST(:agent_id AS TEXT), (SELECT min(agent_id) FROM usage_records)) WHERE :consumer_id IS NULL
    UNION ALL SELECT (SELECT min(agent_id) FROM usage_records WHERE agent_id > a.id) FROM agents a WHERE :agent_id IS NULL AND a.id IS NOT NULL),
  chosen AS (SELECT r.* FROM agents a CROSS JOIN usage_records r ON r.agent_id = a.id AND at >= coalesce(unix_ms(:from), 0) AND at < coalesce(unix_ms(:to), 9e15)
    UNION ALL SELECT * FROM usage_records WHERE consumer_id = :consumer_id AND at >= coalesce(unix_ms(:from), 0) AND at < coalesce(unix_ms(:to), 9e15)
      AND (:agent_id IS NULL OR agent_id = :agent_id)),
  -- sum() fails beyond 64 bits, so millions, ones and millionths are added apart; * and + go on with a REAL there.
  sums AS (SELECT CASE :period WHEN 'hour' THEN strftime('%Y-%m-%dT%H', at / 1000, 'unixepoch') WHEN 'day' THEN date(at / 1000, 'unixepoch')
        WHEN 'month' THEN strftime('%Y-%m', at / 1000, 'unixepoch') END AS period,
      CASE :by WHEN 'agent_id' THEN agent_id WHEN 'consumer_id' THEN consumer_id WHEN 'task_id' THEN task_id END AS "by", metric, count(*) AS records,
      count(DISTINCT task_id) AS tasks,
      sum(millionths / 1000000000000) * 1000000 + sum(millionths / 1000000 % 1000000) AS whole, sum(millionths % 1000000) AS fraction
    FROM chosen CROSS JOIN usage_values ON record = number GROUP BY 1, 2, 3)
SELECT period, metric, iif(fraction % 1000000 = 0, whole + fraction / 1000000, (whole * 1000000 + fraction) / 1e6) AS total, records, "by", tasks
  FROM sums ORDER BY period, "by", metric;

-- procedure usage.summary(agent_id, period=null, from=null, to=null) reads new
-- The usual metrics side by side, a row for each period. The metric tokens counts in records that have neither tokens_in nor tokens_out.
SELECT assert(:period IS NULL OR :period IN ('hour', 'day', 'month'), 'invalid', 'period must be hour, day or month'), unix_ms(:from), unix_ms(:to);
WITH chosen AS (SELECT CASE :period WHEN 'hour' THEN strftime('%Y-%m-%dT%H', at / 1000, 'unixepoch') WHEN 'day' THEN date(at / 1000, 'unixepoch')
        WHEN 'month' THEN strftime('%Y-%m', at / 1000, 'unixepoch') END AS period, number, task_id, millionths,
      CASE WHEN metric IN ('tokens_in', 'tokens_out') THEN 'tokens' WHEN metric <> 'tokens' THEN metric
        WHEN NOT EXISTS(SELECT 1 FROM usage_values WHERE record = number AND metric IN ('tokens_in', 'tokens_out')) THEN metric END AS kind
    FROM usage_records LEFT JOIN usage_values ON record = number AND metric IN ('tokens', 'tokens_in', 'tokens_out', 'duration_ms', 'api_calls')
    WHERE agent_id = :agent_id AND at >= coalesce(unix_ms(:from), 0) AND at < coalesce(unix_ms(:to), 9e15)
    -- Without a period there is one row, also without records.
    UNION ALL SELECT NULL, NULL, NULL, NULL, NULL WHERE :period IS NULL),
  -- As in usage.total.
  sums AS (SELECT period, kind, sum(millionths / 1000000000000) * 1000000 + sum(millionths / 1000000 % 1000000) AS whole, sum(millionths % 1000000) AS fraction
    FROM chosen GROUP BY 1, 2),
  totals AS (SELECT period, kind, iif(fraction % 1000000 = 0, whole + fraction / 1000000, (whole * 1000000 + fraction) / 1e6) AS total FROM sums
    UNION ALL SELECT period, 'tasks', count(DISTINCT task_id) FROM chosen GROUP BY 1
    UNION ALL SELECT period, 'records', count(DISTINCT number) FROM chosen GROUP BY 1)
SELECT period, ifnull(max(total) FILTER (WHERE kind = 'tokens'), 0) AS total_tokens, ifnull(max(total) FILTER (WHERE kind = 'duration_ms'), 0) AS total_duration,
    ifnull(max(total) FILTER (WHERE kind = 'api_calls'), 0) AS total_api_calls, max(total) FILTER (WHERE kind = 'tasks') AS total_tasks,
    max(total) FILTER (WHERE kind = 'records') AS records
  FROM totals GROUP BY period ORDER BY period;

-- The procedures of usage.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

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

-- Audit. While keep is above 0, the nodes write a row into quorate_audit for each write (storage/execute/audit.h).
CREATE TABLE quorate_audit_settings(id INTEGER PRIMARY KEY CHECK(id = 1), keep INTEGER NOT NULL) STRICT;
CREATE TABLE quorate_audit(
  number    INTEGER PRIMARY KEY,
  at        INTEGER NOT NULL, -- ms since 1970
  log_index INTEGER NOT NULL,
  client    TEXT NOT NULL,    -- its address; '' for a node's own program
  request   TEXT NOT NULL,    -- method and path
  statement TEXT NOT NULL,    -- without its values
  result    TEXT NOT NULL
) STRICT;

-- procedure audit.configure(keep=365d)
-- How long rows are kept. 0 ends the audit, and its rows stay until it begins again.
SELECT assert(ms(:keep) = 0 OR ms(:keep) BETWEEN ms('1h') AND ms('36600d'), 'invalid', 'keep must be 1h to 36600d, or 0 for no audit');
INSERT INTO quorate_audit_settings VALUES(1, ms(:keep)) ON CONFLICT DO UPDATE SET keep = excluded.keep RETURNING keep;

-- procedure audit.list(since=null, like=null, max=100) reads
-- The newest rows, in their order. since: ms since 1970, ISO 8601, or how long ago, such as 2h.
SELECT unix_ms(:since) WHERE :since GLOB '[0-9][0-9][0-9][0-9]-*'; -- refuses a wrong time also if there is no row
SELECT * FROM (SELECT number, at, log_index, client, request, statement, result FROM quorate_audit
    WHERE (:since IS NULL OR at >= CASE WHEN :since GLOB '[0-9][0-9][0-9][0-9]-*' THEN unix_ms(:since)
        WHEN :since GLOB '*[^0-9]*' THEN now_ms() - ms(:since) ELSE CAST(:since AS INTEGER) END)
      AND (:like IS NULL OR client LIKE :like OR request LIKE :like OR statement LIKE :like OR result LIKE :like)
    ORDER BY number DESC LIMIT max(0, min(:max, 10000)))
  ORDER BY number;

-- procedure rule.forget_audit(keys) new
-- For a purge (stores/leftovers.h). A key has the number of a row, and for each of its four texts where the subject begins, or 0. The text ends there.
UPDATE quorate_audit SET client = iif(value ->> 1, substr(client, 1, (value ->> 1) - 1) || '?', client),
    request = iif(value ->> 2, substr(request, 1, (value ->> 2) - 1) || '?', request),
    statement = iif(value ->> 3, substr(statement, 1, (value ->> 3) - 1) || '?', statement),
    result = iif(value ->> 4, substr(result, 1, (value ->> 4) - 1) || '?', result)
  FROM json_each(:keys) WHERE number = value ->> 0;

-- procedure audit.sweep(max=1000) every 1m
DELETE FROM quorate_audit WHERE number IN (SELECT number FROM quorate_audit ORDER BY number LIMIT max(0, min(:max, 10000)))
  AND at < now_ms() - (SELECT keep FROM quorate_audit_settings WHERE keep > 0);

-- procedure audit.sweep.ready(max=1000)
SELECT (SELECT at FROM quorate_audit ORDER BY number LIMIT 1) + keep + 1 FROM quorate_audit_settings WHERE keep > 0;

-- The procedures of job.sql as entries of rules 6 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure job.set(name, every=null, at=null, cron=null)
-- One of the three; 0 or nothing: it is no job any more. With every the first call comes at once. The same times again keep one that is due.
SELECT assert((:every IS NOT NULL) + (:at IS NOT NULL) + (:cron IS NOT NULL) <= 1, 'invalid', 'only one of every, at and cron can be given');
SELECT assert(ifnull(ms(:every), 0) = 0 OR ms(:every) BETWEEN 1000 AND ms('3660d'), 'invalid', 'every must be 1s to 3660d, or 0 for never');
SELECT assert(:at GLOB '[0-9]:*' OR :at GLOB '[0-9][0-9]:*', 'invalid', 'at must be a time such as 03:30 or 03:30+01:00, not ' || :at) WHERE :at IS NOT NULL;
SELECT assert(0, 'invalid', 'cron must be five fields such as 30 3 * * *; give ' || :cron || ' as at') WHERE :cron GLOB '[0-9]:*' OR :cron GLOB '[0-9][0-9]:*';
SELECT assert(0, 'invalid', 'a rule runs at an interval: give it every') WHERE :name GLOB 'rule:*' AND ifnull(:at, :cron) IS NOT NULL;
SELECT assert(EXISTS(SELECT 1 FROM stored_procedures WHERE name = :name), 'not_found', 'there is no procedure ' || :name || ' of your own'),
    assert((SELECT count(*) FROM stored_jobs WHERE name <> :name) < 200, 'invalid', 'there are 200 procedures with an interval or a time already')
  WHERE ms(:every) > 0 OR ifnull(:at, :cron) IS NOT NULL;
DELETE FROM stored_job_times WHERE name NOT IN (SELECT name FROM stored_jobs WHERE every = '99999d')
  OR (name = :name AND NOT (at IS :at AND cron IS :cron));
DELETE FROM stored_jobs WHERE name = :name AND ifnull(ms(:every), 0) = 0 AND ifnull(:at, :cron) IS NULL;
INSERT INTO stored_jobs(name, every) SELECT :name, ifnull(:every || iif(typeof(:every) = 'text', '', 'ms'), '99999d')
  WHERE ms(:every) > 0 OR ifnull(:at, :cron) IS NOT NULL ON CONFLICT DO UPDATE SET every = excluded.every;
INSERT INTO stored_job_times(name, at, cron, next_at) SELECT :name, :at, :cron, next_time(ifnull(:at, :cron), now_ms())
  WHERE ifnull(:at, :cron) IS NOT NULL ON CONFLICT DO NOTHING;

-- procedure rule.add(name, source, time, unit, after, subject=null, changes=null, confirm=0, every=null)
-- A new or changed rule does not run before it is confirmed; an equal one stays as it is. Without every, the interval stays.
-- t is the row, and k what was found: [rowid, hash or 0 for each change].
-- Columns of :source may have any name but _rowid_: what could be taken for one has an alias before it.
SELECT assert(:unit IN ('s', 'ms', 'iso'), 'invalid', 'the unit of a time is s, ms or iso, not ' || :unit);
SELECT assert(ms(:after) > 0, 'invalid', 'after must be more than 0');
SELECT assert(:confirm IN (0, 1), 'invalid', 'confirm must be 0 or 1, not ' || :confirm);
SELECT assert(ms(:every) BETWEEN 1000 AND ms('3660d'), 'invalid', 'every must be 1s to 3660d, not ' || :every) WHERE :every IS NOT NULL;
SELECT assert(:name NOT GLOB '*["]*' AND length(:name) BETWEEN 1 AND 100, 'invalid', 'the name of a rule has 1 to 100 characters, and no quotes');
SELECT assert(json_valid(:changes), 'invalid', 'changes must be JSON') WHERE :changes IS NOT NULL;
SELECT assert(value ->> 0 IN ('hash', 'remove', 'round', 'replace') AND value ->> 1 IS NOT NULL AND (value ->> 0 IN ('hash', 'remove') OR value ->> 2 IS NOT NULL),
  'invalid', 'a change is ["hash",COLUMN], ["remove",COLUMN], ["round",COLUMN,DIGITS] or ["replace",COLUMN,TEXT], not ' || value) FROM json_each(:changes);
SELECT assert(EXISTS(SELECT 1 FROM pragma_table_list WHERE schema = 'main' AND name = :source COLLATE NOCASE), 'not_found', 'there is no table ' || :source);
SELECT assert(EXISTS(SELECT 1 FROM pragma_table_list WHERE schema = 'main' AND name = :source COLLATE NOCASE AND type = 'table' AND NOT wr)
  AND NOT EXISTS(SELECT 1 FROM sqlite_master WHERE name = :source COLLATE NOCASE AND instr(lower(sql), '_rowid_')), 'invalid',
  'a rule needs a table with rowids and without a column _rowid_, which ' || :source || ' is not');
SELECT assert(0, 'invalid', 'UNIQUE: ' || i.name || ' cannot be the same in several rows; hash or remove it') FROM json_each(:changes) c
  JOIN pragma_index_list(:source) l JOIN pragma_index_info(l.name) i ON i.name = c.value ->> 1 COLLATE NOCASE WHERE c.value ->> 0 IN ('round', 'replace') AND l."unique";
INSERT INTO stored_rule_status(name, every, change, change_call, active_at)
  SELECT :name, coalesce(:every || iif(typeof(:every) = 'text', '', 'ms'), j.every, s.every), CASE
      WHEN r.name IS NULL THEN 'added'
      WHEN NOT (r.source = :source COLLATE NOCASE AND r.time = :time AND r.unit = :unit AND ms(r.after) = ms(:after) AND r.subject IS :subject
        AND json(r.changes) IS json(:changes)) THEN 'changed'
      WHEN ms(:every) <> ms(coalesce(j.every, s.every, '1h')) THEN 'rescheduled'
      WHEN :confirm AND j.name IS NULL THEN 'confirmed' END AS outcome, :call, now_ms()
    FROM (SELECT 1) LEFT JOIN stored_rules r ON r.name = :name LEFT JOIN stored_jobs j ON j.name = 'rule:' || :name
      LEFT JOIN stored_rule_status s ON s.name = :name WHERE outcome IS NOT NULL
  ON CONFLICT DO UPDATE SET every = excluded.every, change = excluded.change, change_call = excluded.change_call, active_at = excluded.active_at;
DELETE FROM stored_rules WHERE name IN (SELECT name FROM stored_rule_status WHERE name = :name AND change_call = :call AND change = 'changed');
DELETE FROM stored_procedures WHERE name IN ('rule:' || :name || '.ready', 'rule:' || :name || '.preview', 'rule:' || :name || '.check',
  (SELECT 'rule:' || :name WHERE NOT EXISTS(SELECT 1 FROM stored_rules WHERE name = :name))); -- the job ends with it
INSERT INTO stored_rules VALUES(:name, :source, :time, :unit, :after || iif(typeof(:after) = 'text', '', 'ms'), :subject, :changes) ON CONFLICT DO NOTHING;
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
    :source, expired, hers, ifnull(remains, ''), :source, :source, expired, hers, ifnull(remains, '')) FROM part
  WHERE true ON CONFLICT DO UPDATE SET parameters = excluded.parameters, body = excluded.body;
INSERT INTO stored_jobs(name, every) SELECT 'rule:' || name, ifnull(every, '1h') FROM stored_rule_status
  WHERE name = :name AND change_call = :call AND (:confirm OR EXISTS(SELECT 1 FROM stored_jobs WHERE name = 'rule:' || :name))
  ON CONFLICT DO UPDATE SET every = excluded.every;
SELECT r.name, iif(change_call = :call, change, 'unchanged') AS result, j.name IS NOT NULL AS confirmed, coalesce(j.every, s.every, '1h') AS every,
    CASE WHEN j.name IS NOT NULL THEN NULL
      WHEN change = 'changed' THEN 'the rule ' || r.name || ' has changed and is off until it is confirmed again'
      ELSE 'the rule ' || r.name || ' is off until it is confirmed' END AS warning
  FROM stored_rules r LEFT JOIN stored_jobs j ON j.name = 'rule:' || r.name LEFT JOIN stored_rule_status s ON s.name = r.name WHERE r.name = :name;

-- procedure rule.subjects() reads new
SELECT store, nullif(name, '') AS name, subject FROM stored_rule_subjects ORDER BY 1, 2, 3;

-- The procedures of job.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure job.set(name, every=null)
-- 0 or nothing: it is no job any more. The first call comes at once.
SELECT assert(ifnull(ms(:every), 0) = 0 OR ms(:every) BETWEEN 1000 AND ms('3660d'), 'invalid', 'every must be 1s to 3660d, or 0 for never');
SELECT assert(EXISTS(SELECT 1 FROM stored_procedures WHERE name = :name), 'not_found', 'there is no procedure ' || :name || ' of your own')
  WHERE ifnull(ms(:every), 0) > 0;
SELECT assert((SELECT count(*) FROM stored_jobs WHERE name <> :name) < 200, 'invalid', 'there are 200 procedures with an interval already')
  WHERE ifnull(ms(:every), 0) > 0;
DELETE FROM stored_jobs WHERE name = :name AND ifnull(ms(:every), 0) = 0;
INSERT INTO stored_jobs(name, every) SELECT :name, :every || iif(typeof(:every) = 'text', '', 'ms') WHERE ms(:every) > 0 ON CONFLICT DO UPDATE SET every = excluded.every;

-- procedure job.ran(name, error=null, unfinished=0)
-- For the leader. Of a store's procedure only a failure is kept.
DELETE FROM stored_jobs WHERE name = :name AND every IS NULL;
INSERT INTO stored_jobs(name, ran_at, error) SELECT :name, iif(:unfinished, NULL, now_ms()), :error
  WHERE :error IS NOT NULL OR EXISTS(SELECT 1 FROM stored_jobs WHERE name = :name)
  ON CONFLICT DO UPDATE SET ran_at = excluded.ran_at, error = excluded.error;

-- procedure job.list()
SELECT name, every, ran_at, error FROM stored_jobs ORDER BY name;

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

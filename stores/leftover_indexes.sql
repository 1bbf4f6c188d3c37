-- Lists the full-text and R-tree indexes, each with its name and the statements CHECK, FIND, VERIFY, CLEAN and FINISH of leftovers.c.
-- :checked is a JSON array of the indexes from which the user has removed the subject. :masks has [table, action, column, argument] for each
-- column that a rule masks, and only the table for a rule that deletes.
--
-- FTS5 deletes a word by adding it once more, and only a merge into its oldest segment drops both. `optimize` does nothing for a single
-- segment, and may not know that its output is the oldest. So FINISH adds a row before one `optimize`, and deletes it before another.
--
-- An index with external content may lack rows or columns on purpose, so it is never rebuilt. A word is *stale* if the column of its row no
-- longer has it. CLEAN fills the index again without deleted rows and stale columns, and commits only if it has added no word, and has lost
-- no other. A stale word in a column that no rule has masked may be the application's own, such as a synonym, so CLEAN fails at it.
--
-- A contentless index does not say which table its rows come from. It counts as clean if it is empty, or if it has only rows of a table whose
-- triggers remove each row that is deleted or masked. An index with its own text is a table like any other, but it is known to keep a copy
-- if a trigger fills it from the table of a rule, and none follows that rule.
--
-- An R-tree leaves deleted cells in the unused part of its nodes, so it is created again.
WITH
-- In bare, words have no spaces or quotes between them, and each parenthesis is a comma.
object AS MATERIALIZED (SELECT type, name, tbl_name, sql,
    replace(replace(replace(replace(replace(replace(replace(replace(replace(replace(replace(lower(sql),
      ' ', ''), char(9), ''), char(10), ''), char(13), ''), '"', ''), '''', ''), '`', ''), '[', ''), ']', ''), '(', ','), ')', ',') AS bare
  FROM sqlite_schema WHERE type = 'trigger' OR (type = 'table' AND rootpage = 0)),
shadow AS MATERIALIZED (SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow'),
mask AS MATERIALIZED (SELECT value ->> 0 AS source, value ->> 2 AS name, CASE value ->> 1
    WHEN 'remove' THEN printf('c."%w" IS NULL', value ->> 2)
    WHEN 'hash' THEN printf('c."%w" GLOB ''anon_*''', value ->> 2)
    WHEN 'round' THEN printf('c."%w" = round(c."%w", %d)', value ->> 2, value ->> 2, value ->> 3)
    ELSE printf('c."%w" = %Q', value ->> 2, value ->> 3) END AS holds
  FROM json_each(:masks) WHERE value ->> 1 NOT NULL),
virtual AS MATERIALIZED (SELECT name, sql, bare, printf('"%w"', name) AS t, name || '_idx' IN shadow AS is_text,
    name || '_content' IN shadow AS has_content, name || '_docsize' IN shadow AS has_sizes,
    name COLLATE NOCASE IN (SELECT value FROM json_each(:checked)) AS is_checked,
    -- FTS5 accepts each prefix of an option's name.
    lower(sql) REGEXP '[(,/\s](c|co|con|cont|conte|conten|content)\s*=\s*(''''|""|``|\[\]|[,)])' AS is_contentless,
    instr(bare, 'contentless_delete=1') > 0 AS deletes,
    CASE WHEN NOT bare REGEXP 'detail=(n|c)' THEN ':phrase' WHEN instr(bare, 'trigram') THEN ':trigrams' ELSE ':words' END AS query,
    (SELECT group_concat(printf('"%w"', c.name), ', ') FROM pragma_table_info(s.name) c) AS columns,
    (SELECT group_concat('''purge''', ', ') FROM pragma_table_info(s.name)) AS filler,
    printf('remove the subject''s rows from it, or empty it and fill it again; then add --checked-index %s', name) AS advice
  FROM object s WHERE type = 'table' AND (name || '_idx' IN shadow OR name || '_node' IN shadow)),

-- The triggers that remove rows from an index. head is the text before the trigger's statements.
remover AS MATERIALIZED (SELECT v.name AS target, o.tbl_name AS source, substr(o.bare, 1, instr(o.bare, 'begin')) AS head
  FROM (SELECT name, lower(replace(name, ' ', '')) AS n FROM virtual) v, object o
  WHERE o.type = 'trigger' AND ((instr(o.bare, 'into' || n || ',' || n || ',') AND instr(lower(o.sql), '''delete'''))
    OR instr(o.bare, 'deletefrom' || n || 'where') OR instr(o.bare, 'update' || n || 'set') OR instr(o.bare, 'replaceinto' || n || ','))),
-- The masked columns whose change no trigger passes on to an index.
missed AS MATERIALIZED (SELECT v.name AS target, m.source, m.name FROM virtual v, mask m WHERE NOT EXISTS(SELECT 1 FROM remover u
  WHERE u.target = v.name AND u.source = m.source COLLATE NOCASE AND ((instr(u.head, 'updateon') AND NOT instr(u.head, 'when'))
    OR (u.head REGEXP 'updateo[fn]' AND instr(substr(u.head, instr(u.head, 'updateo')), lower(replace(m.name, ' ', ''))))))),
keeper AS (SELECT target, source FROM remover d WHERE instr(head, 'deleteon')
  AND EXISTS(SELECT 1 FROM pragma_table_list WHERE schema = 'main' AND name = d.source COLLATE NOCASE AND type = 'table' AND NOT wr)
  AND NOT EXISTS(SELECT 1 FROM missed m WHERE m.target = d.target AND m.source = d.source COLLATE NOCASE)),
copy AS (SELECT v.name, printf('assert(0, ''conflict'', %Q)',
    printf('a trigger copies rows of %s to it, but none follows the rule of that table: %s', min(o.tbl_name), v.advice)) AS refusal
  FROM virtual v JOIN object o ON o.type = 'trigger' AND instr(o.bare, 'into' || lower(replace(v.name, ' ', '')) || ',')
  WHERE has_content AND NOT is_contentless AND NOT is_checked
    AND (EXISTS(SELECT 1 FROM missed m WHERE m.target = v.name AND m.source = o.tbl_name COLLATE NOCASE
        AND instr(o.bare, 'new.' || lower(replace(m.name, ' ', ''))))
      OR (EXISTS(SELECT 1 FROM json_each(:masks) WHERE value ->> 0 = o.tbl_name COLLATE NOCASE AND value ->> 1 IS NULL)
        AND NOT EXISTS(SELECT 1 FROM remover d WHERE d.target = v.name AND d.source = o.tbl_name COLLATE NOCASE AND instr(head, 'deleteon'))))
  GROUP BY v.name),
contentless AS (SELECT name, printf('assert(%s, ''conflict'', %Q)',
    iif(NOT has_sizes, printf('NOT EXISTS(SELECT 1 FROM "%w_idx")', name),
      printf('NOT EXISTS(SELECT 1 FROM "%w_docsize" WHERE true%s)', name,
        (SELECT group_concat(printf(' AND id NOT IN (SELECT _rowid_ FROM "%w")', source), '') FROM keeper WHERE target = v.name))),
    'it is contentless, and no trigger removes all deleted or masked rows from it: ' || advice) AS is_kept,
    printf('assert(NOT EXISTS(SELECT 1 FROM %s(%s)), ''conflict'', %Q)', t, query,
      'it is contentless, and still matches the subject: ' || advice) AS lacks_subject
  FROM virtual v WHERE is_text AND is_contentless AND NOT is_checked),

-- With detail=none, col is NULL.
external AS (SELECT name, replace(replace(replace(replace(replace(replace(
'CREATE VIRTUAL TABLE _purge_words USING fts5vocab({index}, instance);
CREATE TABLE _purge_old AS SELECT * FROM _purge_words;
CREATE TABLE _purge_columns AS SELECT DISTINCT doc, col FROM _purge_old;
CREATE INDEX _purge_documents ON _purge_columns(doc);
CREATE TABLE _purge_rows AS SELECT rowid AS purge_id, {columns} FROM {index}
  WHERE +rowid IN ({documents});
CREATE INDEX _purge_ids ON _purge_rows(purge_id);
INSERT INTO {index}({index}) VALUES (''delete-all'');
INSERT INTO {index}(rowid, {columns}) SELECT * FROM _purge_rows;
CREATE TABLE _purge_stale AS SELECT DISTINCT doc, col
  FROM (SELECT term, doc, col FROM _purge_old EXCEPT SELECT term, doc, col FROM _purge_words);
CREATE INDEX _purge_stale_documents ON _purge_stale(doc);
SELECT assert(EXISTS(SELECT 1 FROM _purge_stale), ''unchanged'', ''the index has no word to remove'');
SELECT assert(0, ''conflict'', ''it has words that row '' || s.doc || '' lacks: '' || {advice})
  FROM _purge_stale s JOIN _purge_rows c ON c.purge_id = s.doc WHERE ({is_masked}) IS NOT true;
INSERT INTO {index}({index}) VALUES (''delete-all'');
INSERT INTO {index}(rowid, {columns}) SELECT purge_id, {kept} FROM _purge_rows c;
SELECT assert(NOT EXISTS(SELECT * FROM _purge_words EXCEPT SELECT * FROM _purge_old)
  AND NOT EXISTS(SELECT 1 FROM (SELECT * FROM _purge_old EXCEPT SELECT * FROM _purge_words) o
    WHERE NOT EXISTS(SELECT 1 FROM _purge_stale s WHERE s.doc = o.doc AND s.col IS o.col)),
  ''conflict'', ''it has words of deleted or masked rows, and its other words differ from its table: '' || {advice});
DROP TABLE _purge_words; DROP TABLE _purge_old; DROP TABLE _purge_columns;
DROP TABLE _purge_rows; DROP TABLE _purge_stale',
    '{index}', t), '{columns}', columns), '{advice}', quote(advice)),
    '{documents}', iif(has_sizes, printf('SELECT id FROM "%w_docsize"', name), 'SELECT doc FROM _purge_columns')),
    '{is_masked}', ifnull((SELECT group_concat(printf('(ifnull(s.col = %Q, true) AND %s)', c.name, holds), ' OR ') FROM masked c
      WHERE c.target = v.name), 'false')),
    '{kept}', (SELECT group_concat(printf('iif(EXISTS(SELECT 1 FROM _purge_columns WHERE doc = +c.purge_id AND ifnull(col = %Q, true))'
        || ' AND NOT EXISTS(SELECT 1 FROM _purge_stale WHERE doc = +c.purge_id AND ifnull(col = %Q, %s)), c."%w", NULL)', i.name, i.name,
        ifnull((SELECT group_concat(holds, ' OR ') FROM masked c WHERE c.target = v.name AND c.name = i.name), 'false'), i.name), ', ')
      FROM pragma_table_info(v.name) i)) AS clean
  FROM virtual v WHERE is_text AND NOT is_contentless AND NOT has_content AND NOT is_checked),
masked AS (SELECT v.name AS target, c.name, m.holds FROM virtual v, pragma_table_info(v.name) c, mask m
  WHERE m.name = c.name COLLATE NOCASE AND instr(v.bare, ',content=' || lower(replace(m.source, ' ', '')) || ','))

SELECT 'full-text table ' || name, ifnull('SELECT ' || ifnull(is_kept, refusal), ''),
    CASE WHEN clean IS NOT NULL THEN 'SELECT 1, NULL' ELSE ifnull('SELECT ' || is_kept || ', ' || lacks_subject, 'SELECT NULL, NULL') END,
    printf('INSERT INTO %s(%s, rank) VALUES (''integrity-check'', 1)', t, t), ifnull(clean, ''),
    printf('INSERT INTO %s(rowid, %s) VALUES (-9223372036854775807, %s); INSERT INTO %s(%s) VALUES (''optimize''); %s;'
      || ' INSERT INTO %s(%s) VALUES (''optimize'')', t, columns, filler, t, t,
      iif(deletes OR (has_content AND NOT is_contentless), printf('DELETE FROM %s WHERE rowid = -9223372036854775807', t),
        printf('INSERT INTO %s(%s, rowid, %s) VALUES (''delete'', -9223372036854775807, %s)', t, t, columns, filler)), t, t)
  FROM virtual LEFT JOIN contentless USING (name) LEFT JOIN copy USING (name) LEFT JOIN external USING (name) WHERE is_text
UNION ALL SELECT 'R-tree ' || name, '', 'SELECT NULL, NULL', '', '',
    printf('CREATE TABLE "%w purge" AS SELECT * FROM %s; DROP TABLE %s; %s
; INSERT INTO %s SELECT * FROM "%w purge"; DROP TABLE "%w purge"', name, t, t, sql, t, name, name)
  FROM virtual WHERE NOT is_text

CREATE TABLE IF NOT EXISTS wide (id INTEGER PRIMARY KEY, x, shown AS (quote(x)) STORED); CREATE INDEX IF NOT EXISTS wide_rounded ON wide (round(x, 2))
INSERT INTO wide (x) VALUES (0.1 + 0.2), (2.675), (json_array(1e300 * 10)), (hex(jsonb('{"a":1}')))
ALTER TABLE wide ADD COLUMN extra TEXT DEFAULT 'none'
UPDATE wide SET extra = concat_ws('-', id, x) WHERE id % 2 RETURNING id
ALTER TABLE wide RENAME COLUMN extra TO spare; ALTER TABLE wide RENAME TO narrow; ALTER TABLE narrow RENAME TO wide
ALTER TABLE wide DROP COLUMN spare
PRAGMA cluster_sql_instructions = 100000
INSERT INTO wide (x) WITH RECURSIVE c (n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c LIMIT 20000) SELECT sum(n) FROM c
PRAGMA cluster_sql_instructions = 5000000000
INSERT INTO wide (x) WITH RECURSIVE c (n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c LIMIT 500000) SELECT sum(n) FROM c
CREATE TABLE json_each (x); INSERT INTO loose (a) SELECT count(*) FROM json_each('[1]')
DROP TABLE IF EXISTS main.json_each
DROP TABLE stored_file_pages
INSERT INTO loose (a) SELECT group_concat(name) FROM sqlite_schema WHERE type = 'table'

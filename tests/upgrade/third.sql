CREATE VIRTUAL TABLE IF NOT EXISTS texts USING fts5(title, body); INSERT INTO texts VALUES ('tea', 'milk'), ('milk', 'tea tea')
INSERT INTO texts VALUES ('a', 'b'); UPDATE accounts SET money = 0 WHERE 0; INSERT INTO loose (a, b) VALUES (changes(), total_changes())
INSERT INTO loose (a) SELECT count(*) FROM sqlite_schema
CREATE TABLE IF NOT EXISTS Cased (id INTEGER PRIMARY KEY, x); CALL changes.enable('cased')
DROP TABLE cased; CREATE TABLE CASED (id INTEGER PRIMARY KEY, x); INSERT INTO cased (x) VALUES (9e999)
CREATE TABLE IF NOT EXISTS keyed (id INTEGER PRIMARY KEY); CALL changes.enable('keyed')
DROP TABLE keyed; CREATE TABLE keyed (id INTEGER PRIMARY KEY) WITHOUT ROWID
INSERT INTO keyed SELECT ifnull(max(id), 0) + 1 FROM keyed
CALL queue.put('once', 'x', dedup => 'same'); CALL queue.drop('once'); CALL queue.put('once', 'y', dedup => 'same')
CALL queue.put('ranked', 'x', priority => 3, keep => '1h'); CALL queue.put('ranked', 'y'); CALL queue.take('ranked', 1, '1h')
CALL queue.take('ranked', 1.5)
CALL usage.record('tiny' || random(), 'c', '{"usd":0.0000004}')
CALL job.set('pay', cron => '@midnight'); CALL job.set('pay', '0')
CALL audit.configure('1d'); CALL audit.configure(0)
CREATE TABLE IF NOT EXISTS _imports_of_mine (x); DROP TABLE _imports_of_mine; DROP TABLE IF EXISTS _import_rows

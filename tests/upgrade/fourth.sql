CREATE TABLE IF NOT EXISTS stamped (id INTEGER PRIMARY KEY, x); CREATE TABLE IF NOT EXISTS stamps (id INTEGER PRIMARY KEY, of)
CREATE TRIGGER IF NOT EXISTS stamp BEFORE INSERT ON stamped BEGIN INSERT INTO stamps (of) VALUES (new.id); END
CREATE VIRTUAL TABLE IF NOT EXISTS pages USING fts5(title, content); CREATE VIRTUAL TABLE IF NOT EXISTS areas USING rtree(id, low, high)
INSERT INTO stamped (x) VALUES (1), (2)
INSERT INTO stamped (x) SELECT 1 UNION SELECT 2.5
CREATE TABLE IF NOT EXISTS stored_queue_mine (x); INSERT INTO stored_queue_mine VALUES (1); DROP TABLE stored_queue_mine
DROP TABLE IF EXISTS main.task_states; CREATE TABLE IF NOT EXISTS task_states (id INTEGER PRIMARY KEY, mine); INSERT INTO task_states (mine) VALUES (1)
INSERT INTO loose (a) SELECT count(*) FROM sqlite_schema
INSERT INTO loose (a) SELECT group_concat(name) FROM sqlite_schema WHERE type = 'table'
CREATE INDEX IF NOT EXISTS by_name ON stored_files (name); DROP INDEX IF EXISTS by_name
ALTER TABLE stored_file_changes RENAME TO changes_away; ALTER TABLE changes_away RENAME TO stored_file_changes
CALL audit.configure('1d')
UPDATE stamped SET x = x + 1 RETURNING id
INSERT INTO stamped (x) SELECT zeroblob(100000) FROM stamped UNION ALL SELECT abs(-9223372036854775808)
CALL audit.configure(0)

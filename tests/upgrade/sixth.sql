CREATE TABLE IF NOT EXISTS shelves (id INTEGER PRIMARY KEY, name UNIQUE); CREATE TABLE IF NOT EXISTS boxes (shelf REFERENCES shelves ON DELETE CASCADE)
INSERT OR IGNORE INTO shelves VALUES (1, 'top'), (2, 'low'); INSERT INTO boxes VALUES (1), (2)
PRAGMA cluster_table_rebuilds = off
PRAGMA foreign_keys = OFF
PRAGMA cluster_table_rebuilds = by_client
PRAGMA cluster_table_rebuilds = on
PRAGMA foreign_keys = OFF
CREATE TABLE new_shelves (id INTEGER PRIMARY KEY, name UNIQUE); INSERT INTO new_shelves SELECT * FROM shelves; DROP TABLE shelves; ALTER TABLE new_shelves RENAME TO shelves
UPDATE boxes SET shelf = 3 - shelf RETURNING shelf
CREATE TEMP TABLE scratch (x)
SELECT load_extension('missing')
SELECT * FROM boxes

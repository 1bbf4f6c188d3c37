INSERT INTO history (what) VALUES ('mine'); CALL queue.put('other', 'x'); INSERT INTO loose (a, b) VALUES (last_insert_rowid(), changes())
INSERT INTO loose (a) VALUES (unistr('a\u0062'))
INSERT INTO loose (a) VALUES (concat('a', 1))
CREATE TABLE IF NOT EXISTS base (x); CREATE VIEW IF NOT EXISTS of_base AS SELECT x FROM base
PRAGMA legacy_alter_table = ON; CREATE TABLE anew (x, y); DROP TABLE base; ALTER TABLE anew RENAME TO base
PRAGMA recursive_triggers = ON; INSERT INTO loose (a) VALUES ('recursive')
CALL kv.put('app', 'escaped', '{"\u0061":1}'); CALL kv.patch('app', 'escaped', '{"a":2}')
CALL log.append('short', 'x'); CALL log.read('short', 1000); CALL log.commit('short', 'g', 1000)
CALL usage.record('big' || random(), 'c', '{"n":9000000000000}'); CALL usage.total('c'); INSERT INTO loose (a) VALUES ('total')
CALL usage.record('text' || random(), 'c', '{"n":1}', NULL, NULL, '2026-01-01')
CALL queue.put('other', 'y', NULL, NULL); CALL queue.take('other', NULL); CALL queue.stats('other')
CALL pay('ada', NULL)
REPLACE INTO stored_procedures (name, parameters, body) VALUES ('outer', 'x, x', 'CALL pay(''ada'', 0)'); CALL outer(1, 1)

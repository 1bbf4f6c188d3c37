BEGIN;
INSERT INTO texts VALUES ('in', 'a transaction');
UPDATE accounts SET money = 0 WHERE 0;
INSERT INTO loose (a, b) VALUES (changes(), last_insert_rowid());
COMMIT;
BEGIN;
INSERT INTO loose (a) SELECT count(*) FROM quorate_kv;
INSERT INTO loose (a) SELECT count(*) FROM sqlite_schema;
COMMIT;

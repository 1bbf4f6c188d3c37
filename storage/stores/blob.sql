-- Blobs: files of up to 1 GiB, in pieces of 256 KiB that are named by the SHA-256 of their bytes. Equal pieces are stored once.
-- A content is a list of pieces. It never changes: a name that is written again points to another one.
CREATE TABLE blob_names(
  name    TEXT PRIMARY KEY,
  content INTEGER NOT NULL UNIQUE,
  size    INTEGER NOT NULL,
  sha256  TEXT NOT NULL,   -- of the whole, as its sender has it
  type    TEXT NOT NULL,   -- as Content-Type has it
  at      INTEGER NOT NULL -- ms since 1970
) STRICT;
-- Contents that no name points to: uploads, and what was replaced or deleted. They go an hour after since, so that a slow reader can end.
CREATE TABLE blob_unnamed(content INTEGER PRIMARY KEY, since INTEGER NOT NULL, ended INTEGER NOT NULL) STRICT;
CREATE INDEX blob_since ON blob_unnamed(since);
CREATE TABLE blob_parts(content INTEGER, number INTEGER, hash TEXT NOT NULL, size INTEGER NOT NULL, PRIMARY KEY(content, number)) STRICT, WITHOUT ROWID;
CREATE INDEX blob_uses ON blob_parts(hash);
CREATE TABLE blob_pieces(hash TEXT PRIMARY KEY, data BLOB NOT NULL) STRICT;
CREATE TRIGGER blob_deleted AFTER DELETE ON blob_names BEGIN
  INSERT INTO blob_unnamed VALUES(OLD.content, now_ms(), 1);
END;
CREATE TRIGGER blob_replaced AFTER UPDATE OF content ON blob_names WHEN OLD.content <> NEW.content BEGIN
  INSERT INTO blob_unnamed VALUES(OLD.content, now_ms(), 1);
END;
-- A piece goes with the last part that uses it.
CREATE TRIGGER blob_unused AFTER DELETE ON blob_parts BEGIN
  DELETE FROM blob_pieces WHERE hash = OLD.hash AND NOT EXISTS(SELECT 1 FROM blob_parts WHERE hash = OLD.hash);
END;

-- procedure blob.add(content number, number number, data)
-- A piece of an upload, whose number the sender draws. Each has 262144 bytes but the last one. Repeating it is harmless.
SELECT assert(:number BETWEEN 0 AND 4095, 'invalid', 'a blob has pieces 0 to 4095'),
  assert(length(CAST(:data AS BLOB)) <= 262144, 'invalid', 'a piece has at most 262144 bytes');
SELECT assert(NOT EXISTS(SELECT 1 FROM blob_names WHERE content = :content) AND NOT EXISTS(SELECT 1 FROM blob_unnamed WHERE content = :content AND ended),
  'conflict', 'the upload has ended');
INSERT INTO blob_unnamed VALUES(:content, now_ms(), 0) ON CONFLICT DO UPDATE SET since = excluded.since;
DELETE FROM blob_parts WHERE content = :content AND number = :number;
INSERT INTO blob_parts VALUES(:content, :number, content_id(:data), length(CAST(:data AS BLOB)));
INSERT INTO blob_pieces SELECT hash, CAST(:data AS BLOB) FROM blob_parts WHERE content = :content AND number = :number ON CONFLICT DO NOTHING;

-- procedure blob.put(name, content number, size number, sha256, type='application/octet-stream', match=null)
-- Makes an upload the blob of this name, if all of it is there. To hash up to 1 GiB here would stop all writes, so only that of a single piece is
-- compared with sha256. match: only if the blob has this SHA-256; '*': only if there is one; '': only if there is none.
SELECT assert(typeof(:name) = 'text' AND length(CAST(:name AS BLOB)) BETWEEN 1 AND 1024, 'invalid', 'the name of a blob has 1 to 1024 bytes'),
  assert(length(:sha256) = 64 AND :sha256 NOT GLOB '*[^0-9a-f]*', 'invalid', 'sha256 must have 64 digits, 0 to 9 and a to f');
SELECT assert(:match IS NULL OR CASE :match WHEN '*' THEN sha256 IS NOT NULL WHEN '' THEN sha256 IS NULL ELSE sha256 IS :match END, 'conflict',
    'the condition does not hold: ' || ifnull('the blob has the SHA-256 ' || sha256, 'there is no such blob'))
  FROM (SELECT (SELECT sha256 FROM blob_names WHERE name = :name) AS sha256);
SELECT assert(EXISTS(SELECT 1 FROM blob_unnamed WHERE content = :content AND NOT ended), 'gone', 'the upload has ended, or nothing came for an hour');
SELECT assert(count(*) = max(1, (:size + 262143) / 262144) AND max(number) = count(*) - 1 AND sum(size) = :size
    AND ifnull(min(iif(size = 262144, NULL, number)), max(number)) = max(number)
    AND sum(EXISTS(SELECT 1 FROM blob_pieces p WHERE p.hash = b.hash)) = count(*), 'conflict', 'pieces of the upload are missing'),
    assert(count(*) > 1 OR max(hash) = :sha256, 'invalid', 'the upload has the SHA-256 ' || max(hash))
  FROM blob_parts b WHERE content = :content;
DELETE FROM blob_unnamed WHERE content = :content;
INSERT INTO blob_names VALUES(:name, :content, :size, :sha256, :type, now_ms()) ON CONFLICT(name) DO UPDATE
  SET content = excluded.content, size = excluded.size, sha256 = excluded.sha256, type = excluded.type, at = excluded.at RETURNING size, sha256;

-- procedure blob.get(name) reads
SELECT content, size, sha256, type, at FROM blob_names WHERE name = :name;

-- procedure blob.read(content number, number number) reads
SELECT hash, (SELECT data FROM blob_pieces p WHERE p.hash = b.hash) AS data FROM blob_parts b WHERE content = :content AND number = :number;

-- procedure blob.list(prefix='', after='', max=100) reads
SELECT name, size, sha256, type, at FROM blob_names WHERE name >= max(CAST(:prefix AS TEXT), CAST(:after AS TEXT)) AND name <> :after AND name < :prefix || CAST(x'ff' AS TEXT)
  ORDER BY name LIMIT max(0, min(:max, 10000));

-- procedure blob.delete(name, match=null)
SELECT assert(:match IS NULL OR iif(:match = '*', sha256 IS NOT NULL, sha256 IS :match), 'conflict',
    'the condition does not hold: ' || ifnull('the blob has the SHA-256 ' || sha256, 'there is no such blob'))
  FROM (SELECT (SELECT sha256 FROM blob_names WHERE name = :name) AS sha256);
DELETE FROM blob_names WHERE name = :name RETURNING size, sha256;

-- procedure blob.sweep(bytes=1000000) every 1m
-- Little at once: other writes wait meanwhile, and what is deleted is overwritten. Up to 100 pieces, until they have so many bytes.
DELETE FROM blob_parts WHERE (content, number) IN (SELECT content, number
  FROM (SELECT content, number, sum(size) OVER (ORDER BY since, content, number) - size AS before
    FROM (SELECT since, b.content, number, size
      FROM (SELECT since, content FROM blob_unnamed WHERE since <= now_ms() - ms('1h') ORDER BY since, content LIMIT 100) u
      CROSS JOIN blob_parts b ON b.content = u.content LIMIT 100))
  WHERE before < :bytes);
DELETE FROM blob_unnamed WHERE content IN (SELECT content FROM blob_unnamed WHERE since <= now_ms() - ms('1h') ORDER BY since, content LIMIT 100)
  AND NOT EXISTS(SELECT 1 FROM blob_parts b WHERE b.content = blob_unnamed.content);
SELECT EXISTS(SELECT 1 FROM blob_unnamed WHERE since <= now_ms() - ms('1h')) AS more;

-- procedure blob.sweep.ready(bytes=1000000)
SELECT min(since) + ms('1h') FROM blob_unnamed;

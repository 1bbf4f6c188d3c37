-- The procedures of blob.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure blob.list(prefix='', after='', max=100)
SELECT name, size, sha256, type, at FROM blob_names WHERE name >= :prefix AND name > :after AND name < :prefix || CAST(x'ff' AS TEXT)
  ORDER BY name LIMIT max(0, min(:max, 10000));

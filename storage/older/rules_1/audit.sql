-- The procedures of audit.sql as entries of rules 0 and 1 call them, where they differ. These texts never change (storage/stores/stores.h).

-- procedure audit.list(since=null, like=null, max=100)
-- The newest rows, in their order. since: ms since 1970, or how long ago, such as 2h.
SELECT * FROM (SELECT number, at, log_index, client, request, statement, result FROM quorate_audit
    WHERE (:since IS NULL OR at >= iif(:since GLOB '*[^0-9]*', now_ms() - ms(:since), CAST(:since AS INTEGER)))
      AND (:like IS NULL OR client LIKE :like OR request LIKE :like OR statement LIKE :like OR result LIKE :like)
    ORDER BY number DESC LIMIT max(0, min(:max, 10000)))
  ORDER BY number;

SELECT CAST(pid AS text) AS pid
FROM pg_locks
WHERE locktype = 'advisory' AND granted AND objsubid = 1 AND random() >= 0
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND (CAST(classid AS bigint) << 32) | CAST(objid AS bigint) = CAST(CAST($1 AS text) AS bigint)
    AND pid IS NOT NULL
LIMIT 1

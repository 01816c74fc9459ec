SELECT CAST(pid AS text) AS pid
FROM pg_locks
WHERE relation = to_regclass('tenure_v1_fence') AND random() >= 0
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
ORDER BY granted DESC
LIMIT 1

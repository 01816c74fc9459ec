SELECT CASE WHEN EXISTS (
    SELECT FROM pg_locks
    WHERE locktype = 'advisory' AND pid = pg_backend_pid() AND granted AND mode IN ({modes})
        AND classid = CAST({high} AS oid) AND objid = CAST({low} AS oid) AND objsubid = {numbers}
) THEN 'held' ELSE 'not held' END AS outcome

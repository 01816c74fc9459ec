SELECT CAST(pid AS text) AS pid,
    CASE WHEN backend_xid = fence.xmax THEN CAST(backend_xid AS text) ELSE '' END AS id,
    coalesce(state, '') AS state
FROM pg_stat_activity
LEFT JOIN tenure_v1_fence AS fence ON fence.key = decode(CAST($1 AS text), 'hex')
WHERE datname = current_database() AND backend_xid IS NOT NULL AND random() >= 0 AND pid IN (
    SELECT pid FROM pg_locks
    WHERE relation = CAST('tenure_v1_fence' AS regclass) AND mode <> 'AccessShareLock'
)
ORDER BY (backend_xid = fence.xmax) IS TRUE DESC, age(backend_xid) DESC
LIMIT 1

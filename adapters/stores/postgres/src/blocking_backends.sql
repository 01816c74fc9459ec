SELECT pid, bool_or(holds_lock), bool_or(holds_lock) AND NOT bool_or(is_exclusive), bool_or(NOT holds_lock),
    pid IS NULL OR pid IN (SELECT pid FROM pg_locks WHERE locktype = 'virtualxid'),
    nullif(application_name, ''), host(client_addr), state,
    CAST(1000 * extract(epoch FROM clock_timestamp() - xact_start) AS bigint)
FROM (
    SELECT pid, locktype = 'advisory' AS holds_lock, locktype = 'advisory' AND mode = 'ExclusiveLock' AS is_exclusive
    FROM pg_locks
    WHERE granted AND (
        locktype = 'advisory' AND objsubid = 1
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
            AND (CAST(classid AS bigint) << 32) | CAST(objid AS bigint) = $1
        OR locktype = 'transactionid' AND mode = 'ExclusiveLock' AND CAST(transactionid AS text) = $2
    )
) AS holder
LEFT JOIN pg_stat_activity USING (pid)
GROUP BY pid, application_name, client_addr, state, xact_start
ORDER BY xact_start, pid

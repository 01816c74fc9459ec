    WHEN pg_try_advisory_lock_shared($2::bigint | (nextval('tenure_v1_token') & 1099511627775)) IS NULL THEN NULL
    WHEN txid_current_if_assigned() IS NULL OR set_config('synchronous_commit', 'off', true) IS NOT NULL THEN lastval()
END, current_setting('tenure.reserved', true), pg_backend_pid()

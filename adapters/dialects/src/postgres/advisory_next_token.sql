SELECT token, current_setting('tenure.reserved', true), pg_backend_pid() FROM (
    SELECT CASE WHEN token <= nullif(current_setting('tenure.reserved', true), '')::bigint THEN token
        ELSE tenure_next_token() END
    FROM (
        -- The first one may be from before the sequence was set right.
        SELECT nextval('tenure_v1_token')
        WHERE ($3::bigint = 0 OR set_config('lock_timeout', $3::bigint::text, true) IS NOT NULL)
            AND set_config('client_min_messages', 'warning', true) IS NOT NULL
            AND pg_advisory_unlock_shared($1::bigint) IS NOT NULL
        OFFSET 0
    ) AS again (token)
    OFFSET 0
) AS drawn (token)
WHERE pg_try_advisory_lock_shared($2::bigint | (token & 1099511627775)) IS NOT NULL

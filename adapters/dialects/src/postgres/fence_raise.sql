INSERT INTO tenure_v1_fence AS fence (key, name, token)
SELECT $1::bytea, encode($2::bytea, 'escape'), $3::bigint
WHERE ($4::bigint = 0 OR set_config('lock_timeout', $4::bigint::text, true) IS NOT NULL)
    AND (current_setting('client_min_messages') <> 'error' OR set_config('client_min_messages', 'warning', true) IS NOT NULL)
ON CONFLICT (key) DO UPDATE SET token = excluded.token WHERE fence.token <= excluded.token
RETURNING token

UPDATE tenure_v1_fence SET token = $1::bigint
WHERE key = $2::bytea AND token = $3::bigint AND set_config('lock_timeout', '500ms', true) IS NOT NULL
    AND (current_setting('client_min_messages') <> 'error' OR set_config('client_min_messages', 'warning', true) IS NOT NULL)
RETURNING token

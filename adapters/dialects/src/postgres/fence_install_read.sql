INSERT INTO tenure_v1_fence AS fence (key, name, token, read_at)
SELECT $1::bytea, encode($2::bytea, 'escape'), $3::bigint, $3
WHERE ($4::bigint = 0 OR set_config('lock_timeout', $4::bigint::text, true) IS NOT NULL)
    AND (current_setting('client_min_messages') <> 'error' OR set_config('client_min_messages', 'warning', true) IS NOT NULL)
ON CONFLICT (key) DO UPDATE SET
    read_written = CASE WHEN fence.read_at = fence.token THEN fence.read_written ELSE fence.token END,
    read_at = GREATEST(fence.token, $3),
    token = GREATEST(fence.token, $3)
RETURNING GREATEST($3, read_written)

WITH held AS MATERIALIZED (
    SELECT key, expires_at FROM tenure_v1_lease
    WHERE key = $1::bytea AND token = $2::bigint AND nonce <> 'tenure:1:readers'
        AND expires_at > clock_timestamp() AND set_config('lock_timeout', '500ms', true) IS NOT NULL
    FOR NO KEY UPDATE
)
UPDATE tenure_v1_lease AS lease SET nonce = NULL, expires_at = '-infinity'
FROM held WHERE lease.key = held.key
RETURNING ceil(extract(epoch FROM held.expires_at - clock_timestamp()) * 1000000)::bigint,
    pg_notify('tenure_v1', encode(lease.key, 'hex'))::text

WITH limits AS MATERIALIZED (
    SELECT set_config('lock_timeout', $4::bigint::text, true), set_config('client_min_messages', 'warning', true)
)
UPDATE tenure_v1_lease AS lease
SET expires_at = GREATEST(lease.expires_at, clock_timestamp() + $3::bigint * interval '1 microsecond')
FROM limits
WHERE lease.key = $1::bytea AND lease.nonce = $2::bytea AND lease.expires_at > clock_timestamp()
RETURNING 1::bigint

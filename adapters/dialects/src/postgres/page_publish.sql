-- Precedes proclaim.sql. A release waits for this commit, so the erasure that follows it sees the value.
WITH held AS MATERIALIZED (
    SELECT 'lease' AS kind, token FROM tenure_v1_lease
    WHERE key = $1::bytea AND nonce = $4::bytea AND expires_at > clock_timestamp()
        AND set_config('lock_timeout', $8::bigint::text, true) IS NOT NULL
    FOR SHARE
)

WITH held AS MATERIALIZED (
    SELECT key, token FROM tenure_v1_lease
    WHERE key = $1::bytea AND nonce = $2::bytea AND token = $3::bigint AND expires_at > clock_timestamp()
        AND set_config('lock_timeout', '500ms', true) IS NOT NULL
    -- A release waits for this commit, so the erasure that follows it sees the record.
    FOR SHARE
), earlier_records AS (
    DELETE FROM tenure_v1_holder WHERE key = $1 AND kind = 'lease' AND token = ANY (ARRAY(
        SELECT token FROM tenure_v1_holder WHERE key = $1 AND kind = 'lease' AND token < (SELECT token FROM held)
        FOR UPDATE SKIP LOCKED))
), earlier_value AS (
    UPDATE tenure_v1_leader SET value = '' WHERE key = $1 AND kind = 'lease' AND token = (
        SELECT token FROM tenure_v1_leader
        WHERE key = $1 AND kind = 'lease' AND token < (SELECT token FROM held) AND value <> ''
        FOR NO KEY UPDATE SKIP LOCKED)
)
INSERT INTO tenure_v1_holder AS holder (key, kind, token, info) SELECT key, 'lease', token, $4::bytea FROM held
ON CONFLICT (key, kind, token) DO UPDATE SET info = excluded.info
WHERE NOT starts_with(encode(holder.info, 'escape'), 'tenure:1:nonce=' || encode($2, 'hex') || '&')

WITH limits AS MATERIALIZED (
    SELECT set_config('lock_timeout', $6::bigint::text, true), set_config('client_min_messages', 'warning', true)
)
-- A repeat also writes, so that its commit waits for the standby, as in acquire.sql.
UPDATE tenure_v1_lease AS lease SET
    token = CASE WHEN lease.nonce = $4::bytea
        THEN lease.token ELSE GREATEST(lease.token + 1, (date_part('epoch', clock_timestamp()) * 1000000)::bigint) END,
    nonce = $4::bytea,
    expires_at = CASE WHEN lease.nonce = $4::bytea
        THEN lease.expires_at ELSE clock_timestamp() + $5::bigint * interval '1 microsecond' END
FROM limits
WHERE lease.key = $1::bytea AND lease.expires_at > clock_timestamp() AND CASE WHEN lease.nonce = $4::bytea
    THEN lease.token > $3::bigint
    ELSE lease.nonce = $2::bytea AND lease.token = $3::bigint AND EXISTS (
        SELECT FROM tenure_v1_holder WHERE key = $1 AND kind = 'lease' AND token = $3
            AND starts_with(encode(info, 'escape'), 'tenure:1:nonce=' || encode($2, 'hex') || '&takeable=1&'))
    END
RETURNING lease.token::text

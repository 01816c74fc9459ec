WITH asked AS MATERIALIZED (
    SELECT place, substr($1::bytea, 56 * place + 1, 32) AS key, substr($1, 56 * place + 33, 16) AS nonce,
        ('x' || encode(substr($1, 56 * place + 49, 8), 'hex'))::bit(64)::bigint * interval '1 microsecond' AS term
    FROM generate_series(0, length($1::bytea) / 56 - 1) AS place
), held AS MATERIALIZED (
    SELECT place, term, locked.ctid AS address FROM asked, LATERAL (
        SELECT ctid FROM tenure_v1_lease WHERE key = asked.key AND nonce = asked.nonce
        FOR NO KEY UPDATE SKIP LOCKED
    ) AS locked
), kept AS (
    UPDATE tenure_v1_lease AS lease SET expires_at = GREATEST(lease.expires_at, clock_timestamp() + held.term)
    FROM held WHERE lease.ctid = held.address AND lease.expires_at > clock_timestamp()
    RETURNING held.place
)
SELECT string_agg(CASE WHEN place IN (SELECT place FROM kept) THEN '1' ELSE coalesce((
    SELECT '0' FROM tenure_v1_lease
    WHERE key = asked.key AND nonce = asked.nonce AND expires_at > clock_timestamp()
), '2') END, '' ORDER BY place)
FROM asked WHERE (SELECT set_config('client_min_messages', 'warning', true)) IS NOT NULL

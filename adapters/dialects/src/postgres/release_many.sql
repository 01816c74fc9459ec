WITH asked AS MATERIALIZED (
    SELECT place, substr($1::bytea, 48 * place + 1, 32) AS key, substr($1, 48 * place + 33, 16) AS nonce
    FROM generate_series(0, length($1::bytea) / 48 - 1) AS place
), held AS MATERIALIZED (
    SELECT place, locked.ctid AS address FROM asked, LATERAL (
        SELECT ctid FROM tenure_v1_lease WHERE key = asked.key AND nonce = asked.nonce
        FOR NO KEY UPDATE SKIP LOCKED
    ) AS locked
), freed AS (
    UPDATE tenure_v1_lease AS lease SET nonce = NULL, expires_at = '-infinity'
    FROM held WHERE lease.ctid = held.address
    -- It notifies as release.sql does.
    RETURNING held.place, CASE WHEN
        NOT pg_try_advisory_xact_lock(1413828181,
            ('x' || encode(sha256(decode(split_part(lease.name, '~', 1), 'escape')), 'hex'))::bit(10)::integer)
        OR EXISTS (
            SELECT FROM tenure_v1_lease WHERE key = set_byte(lease.key, 31, get_byte(lease.key, 31) # 1)
                AND substr(nonce, 17) > timestamptz_send(statement_timestamp()))
    THEN pg_notify('tenure_v1', encode(lease.key, 'hex'))::text END
)
SELECT string_agg(CASE WHEN place IN (SELECT place FROM freed) THEN '1' ELSE coalesce((
    SELECT '0' FROM tenure_v1_lease WHERE key = asked.key AND nonce = asked.nonce
), '2') END, '' ORDER BY place)
FROM asked

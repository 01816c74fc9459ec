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
    RETURNING held.place, pg_notify('tenure_v1', encode(lease.key, 'hex'))::text
)
SELECT string_agg(CASE WHEN place IN (SELECT place FROM freed) THEN '1' ELSE coalesce((
    SELECT '0' FROM tenure_v1_lease WHERE key = asked.key AND nonce = asked.nonce
), '2') END, '' ORDER BY place)
FROM asked

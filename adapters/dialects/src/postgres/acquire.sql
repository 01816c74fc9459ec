-- This follows WITH and the query `reserved`, which has a row if the caller must leave the lock to another.
limits AS MATERIALIZED (
    SELECT set_config('lock_timeout', $5::bigint::text, true), set_config('client_min_messages', 'warning', true)
), seen AS MATERIALIZED (
    -- Only another client's lease is answered by a read. A repeated acquire writes, so that its commit
    -- waits for the standby: the first commit may be visible without having been replicated.
    SELECT token, expires_at FROM tenure_v1_lease
    WHERE key = $1::bytea AND expires_at > clock_timestamp() AND nonce IS DISTINCT FROM $3::bytea
), taken AS (
    INSERT INTO tenure_v1_lease AS lease (key, name, token, nonce, expires_at)
    SELECT $1, encode($2::bytea, 'escape'),
        GREATEST((SELECT token FROM tenure_v1_lease WHERE key = decode(repeat('00', 32), 'hex')),
            (date_part('epoch', clock_timestamp()) * 1000000)::bigint),
        $3::bytea, clock_timestamp() + $4::bigint * interval '1 microsecond'
    FROM limits WHERE NOT EXISTS (SELECT FROM seen) AND NOT EXISTS (SELECT FROM reserved)
    ON CONFLICT (key) DO UPDATE SET
        token = CASE
            WHEN lease.nonce = excluded.nonce AND lease.expires_at > clock_timestamp() THEN lease.token
            ELSE GREATEST(lease.token + 1, (date_part('epoch', clock_timestamp()) * 1000000)::bigint) END,
        nonce = excluded.nonce,
        expires_at = CASE
            WHEN lease.nonce = excluded.nonce AND lease.expires_at > clock_timestamp()
            THEN lease.expires_at ELSE excluded.expires_at END
    WHERE lease.expires_at <= clock_timestamp() OR lease.nonce = excluded.nonce
    RETURNING token
), floor_check AS (
    -- Above read committed, the snapshot is taken before the table is locked, so pruning may not
    -- have waited for it. This insert then fails with 40001 if the floor has changed since.
    INSERT INTO tenure_v1_lease (key, name, token, expires_at)
    SELECT decode(repeat('00', 32), 'hex'), 'tenure:floor', 1, '-infinity'
    WHERE current_setting('transaction_isolation') <> 'read committed'
    ON CONFLICT DO NOTHING
)
SELECT 1::bigint AS granted, token, NULL::bigint AS remaining FROM taken
UNION ALL
SELECT 0, token, ceil(extract(epoch FROM expires_at - clock_timestamp()) * 1000000)::bigint
FROM seen

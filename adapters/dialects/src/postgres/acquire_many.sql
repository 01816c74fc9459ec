WITH limits AS MATERIALIZED (
    SELECT set_config('lock_timeout', $3::bigint::text, true), set_config('client_min_messages', 'warning', true)
), asked AS MATERIALIZED (
    SELECT place, substr($1::bytea, 64 * place + 1, 32) AS key, substr($1, 64 * place + 33, 16) AS nonce,
        ('x' || encode(substr($1, 64 * place + 49, 8), 'hex'))::bit(64)::bigint AS term,
        ('x' || encode(substr($1, 64 * place + 57, 8), 'hex'))::bit(64)::bigint AS name
    FROM generate_series(0, length($1::bytea) / 64 - 1) AS place
), seen AS MATERIALIZED (
    -- As in acquire.sql, a repeated acquire must write.
    SELECT asked.*, held.* FROM asked LEFT JOIN LATERAL (
        SELECT token, expires_at FROM tenure_v1_lease
        WHERE key = asked.key AND expires_at > clock_timestamp() AND nonce IS DISTINCT FROM asked.nonce LIMIT 1
    ) AS held ON true
), waiters AS MATERIALIZED (
    SELECT place, key, nonce, token AS holder, set_byte(key, 31, get_byte(key, 31) # 1) AS reservation_key,
        substr($4::bytea, 24 * place + 1, 8) AS id,
        timestamptz_send(statement_timestamp()
            - ('x' || encode(substr($4, 24 * place + 9, 8), 'hex'))::bit(64)::bigint * interval '1 ms') AS since,
        ('x' || encode(substr($4, 24 * place + 17, 8), 'hex'))::bit(64)::bigint AS ttl,
        -- NULL for a repeated acquire, which must get its grant again.
        (SELECT token FROM tenure_v1_lease WHERE key = seen.key AND nonce IS DISTINCT FROM seen.nonce) AS last_token
    FROM seen WHERE substr($4, 24 * place + 1, 8) > int8send(0)
), behind AS MATERIALIZED (
    -- An older waiter has reserved the next grant.
    SELECT place FROM waiters WHERE (
        SELECT token = last_token AND substr(nonce, 1, 8) <> id AND substr(nonce, 9, 8) <= since
            AND substr(nonce, 17) > timestamptz_send(statement_timestamp())
        FROM tenure_v1_lease WHERE key = reservation_key)
), taken AS (
    -- Rows are locked in the order of their keys, so two batches cannot deadlock.
    INSERT INTO tenure_v1_lease AS lease (key, name, token, nonce, expires_at)
    SELECT DISTINCT ON (key) key, encode(substr($2::bytea, (name >> 32)::integer + 1, (name & 65535)::integer), 'escape'),
        GREATEST((SELECT token FROM tenure_v1_lease WHERE key = decode(repeat('00', 32), 'hex')),
            (date_part('epoch', clock_timestamp()) * 1000000)::bigint),
        nonce, clock_timestamp() + term * interval '1 microsecond'
    FROM limits, seen WHERE seen.token IS NULL AND place NOT IN (SELECT place FROM behind) ORDER BY key, place
    ON CONFLICT (key) DO UPDATE SET
        token = CASE
            WHEN lease.nonce = excluded.nonce AND lease.expires_at > clock_timestamp() THEN lease.token
            ELSE GREATEST(lease.token + 1, (date_part('epoch', clock_timestamp()) * 1000000)::bigint) END,
        nonce = excluded.nonce,
        expires_at = CASE
            WHEN lease.nonce = excluded.nonce AND lease.expires_at > clock_timestamp()
            THEN lease.expires_at ELSE excluded.expires_at END
    WHERE lease.expires_at <= clock_timestamp() OR lease.nonce = excluded.nonce
    RETURNING key, nonce, token, expires_at
), reserved AS (
    -- These rows are locked after all leases, and also in the order of their keys. A waiter that saw no
    -- holder has lost a race, in this batch or against another session. That session's token is newer than
    -- the snapshot, so only a locking read sees it. `taken` has locked that row already.
    INSERT INTO tenure_v1_lease AS reservation (key, name, token, nonce, expires_at)
    SELECT DISTINCT ON (reservation_key) reservation_key, 'tenure:next',
        coalesce(holder, (SELECT token FROM taken WHERE key = waiters.key),
            (SELECT token FROM tenure_v1_lease WHERE key = waiters.key FOR NO KEY UPDATE), 1),
        id || since || timestamptz_send(statement_timestamp() + ttl * interval '1 ms'), '-infinity'::timestamptz
    FROM waiters
    WHERE ttl > 0 AND place NOT IN (SELECT place FROM behind) AND key || nonce NOT IN (SELECT key || nonce FROM taken)
    ORDER BY reservation_key, since
    ON CONFLICT (key) DO UPDATE SET token = excluded.token, nonce = excluded.nonce
    -- An older waiter may have reserved since the snapshot was taken.
    WHERE (reservation.token >= excluded.token
        AND substr(reservation.nonce, 1, 8) <> substr(excluded.nonce, 1, 8)
        AND substr(reservation.nonce, 9, 8) <= substr(excluded.nonce, 9, 8)
        AND substr(reservation.nonce, 17) > timestamptz_send(statement_timestamp())) IS NOT TRUE
), floor_check AS (
    -- Above read committed, the snapshot is taken before the table is locked, so pruning may not
    -- have waited for it. This insert then fails with 40001 if the floor has changed since.
    INSERT INTO tenure_v1_lease (key, name, token, expires_at)
    SELECT decode(repeat('00', 32), 'hex'), 'tenure:floor', 1, '-infinity'
    WHERE current_setting('transaction_isolation') <> 'read committed'
    ON CONFLICT DO NOTHING
)
SELECT string_agg(
    boolsend(coalesce(taken.nonce, '') = seen.nonce)
    || int8send(coalesce(taken.token, seen.token, 0))
    || int8send(coalesce(ceil(
        date_part('epoch', coalesce(taken.expires_at, seen.expires_at) - clock_timestamp()) * 1000000
    )::bigint, 0)),
    '' ORDER BY place)
-- A full join is never planned as a nested loop.
FROM seen FULL JOIN taken USING (key)

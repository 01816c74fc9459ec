WITH limits AS MATERIALIZED (
    SELECT set_config('lock_timeout', $4::bigint::text, true), set_config('client_min_messages', 'warning', true),
        set_config('standard_conforming_strings', 'on', true)
), locks AS MATERIALIZED (
    -- The slots, and as -1 and -2 the turnstile and the queue.
    SELECT number, name, held.nonce, held.expires_at
    FROM limits, generate_series(-2, $5::bigint - 1) AS number,
        LATERAL (SELECT $1::bytea || convert_to(
            CASE number WHEN -1 THEN '~turnstile' WHEN -2 THEN '~queue~' || $5 ELSE '~slot~' || number END, 'UTF8'
        ) AS name) AS named
    LEFT JOIN LATERAL (
        SELECT nonce, expires_at FROM tenure_v1_lease WHERE key = sha256(named.name) AND expires_at > clock_timestamp()
        LIMIT 1
    ) AS held ON true
), state AS MATERIALIZED (
    SELECT count(*) FILTER (WHERE number >= 0 AND expires_at IS NULL) AS free,
        count(expires_at) FILTER (WHERE number = -2 AND $7::bigint = 0) AS reserved,
        count(expires_at) FILTER (WHERE number = -1) AS writers, min(expires_at) AS soonest
    FROM locks
), chosen AS MATERIALIZED (
    SELECT number, name, nonce IS NOT NULL AS repeated, 'acquire' AS request FROM locks, state
    WHERE number >= 0 AND (nonce = $8::bytea OR expires_at IS NULL AND writers = 0 AND free > reserved)
    ORDER BY nonce IS NULL, number < $6::bigint, number LIMIT 1
), joined AS MATERIALIZED (
    -- Every permit locks the name's row before a slot's. The function runs only for a chosen slot.
    SELECT * FROM chosen, tenure_v1_share(chosen.request, sha256($1), $1, $2::bytea, $3::bigint, $4)
), taken AS (
    -- A repeat writes, so that its commit waits for the standby. If the nonce was a reader already, the
    -- snapshot may be too old to show its slot.
    INSERT INTO tenure_v1_lease AS lease (key, name, token, nonce, expires_at)
    SELECT sha256(name), encode(name, 'escape'),
        GREATEST((SELECT token FROM tenure_v1_lease WHERE key = decode(repeat('00', 32), 'hex')),
            (date_part('epoch', clock_timestamp()) * 1000000)::bigint),
        $8, clock_timestamp() + $3 * interval '1 microsecond'
    FROM joined WHERE done = 1 AND (repeated OR remaining IS NULL)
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
)
-- 0 is busy, with the time left. 1 is granted. 2 means that the slot was taken meanwhile: the new reader is removed
-- again, and the caller repeats the statement.
SELECT CASE
        WHEN taken.token IS NOT NULL THEN 1
        WHEN joined.done IS DISTINCT FROM 1 THEN 0
        WHEN joined.remaining IS NOT NULL THEN 2
        ELSE (SELECT 2 + 0 * count(*) FROM tenure_v1_share('release', sha256($1), '', $2, 0, $4))
    END::bigint,
    joined.granted, joined.number::bigint, taken.token,
    coalesce(joined.remaining, ceil(extract(epoch FROM state.soonest - clock_timestamp()) * 1000000)::bigint)
FROM state LEFT JOIN joined ON true LEFT JOIN taken ON true

WITH limits AS MATERIALIZED (
    SELECT set_config('lock_timeout', $3::bigint::text, true)
), freed AS (
    UPDATE tenure_v1_lease AS lease SET nonce = NULL, expires_at = '-infinity'
    FROM limits WHERE lease.key = $1::bytea AND lease.nonce = $2::bytea
    -- It notifies if a waiter has marked the lock's bucket (see marks.rs), or has reserved the lock. A reservation
    -- that a grant has ended counts until it expires, because the next waiter's may not have committed yet.
    RETURNING CASE WHEN
        NOT pg_try_advisory_xact_lock(1413828181,
            ('x' || encode(sha256(decode(split_part(lease.name, '~', 1), 'escape')), 'hex'))::bit(10)::integer)
        OR EXISTS (
            SELECT FROM tenure_v1_lease WHERE key = set_byte(lease.key, 31, get_byte(lease.key, 31) # 1)
                AND substr(nonce, 17) > timestamptz_send(statement_timestamp()))
    THEN pg_notify('tenure_v1', encode(lease.key, 'hex'))::text END AS notified
)
SELECT 1::bigint, notified FROM freed

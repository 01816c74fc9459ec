WITH limits AS MATERIALIZED (
    SELECT set_config('lock_timeout', $3::bigint::text, true)
), cancelled AS (
    UPDATE tenure_v1_lease SET nonce = NULL FROM limits
    WHERE key = set_byte($1::bytea, 31, get_byte($1, 31) # 1) AND substr(nonce, 1, 8) = int8send($2::bigint)
    RETURNING key
)
SELECT 1::bigint, pg_notify('tenure_v1', encode($1, 'hex'))::text FROM cancelled

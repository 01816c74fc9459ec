WITH limits AS MATERIALIZED (
    SELECT set_config('client_min_messages', 'warning', true), set_config('standard_conforming_strings', 'on', true),
        'renew' AS request
), reader AS MATERIALIZED (
    SELECT count(*) AS renewed FROM limits, tenure_v1_share(request, sha256($1::bytea), '', $2::bytea, $3::bigint, $4::bigint)
), slot AS (
    UPDATE tenure_v1_lease AS lease
    SET expires_at = GREATEST(lease.expires_at, clock_timestamp() + $3 * interval '1 microsecond')
    FROM reader
    WHERE lease.key = sha256($1 || convert_to('~slot~' || $5::bigint, 'UTF8'))
        AND lease.nonce = $6::bytea AND lease.expires_at > clock_timestamp()
    RETURNING lease.key
)
-- A join could leave out the reader if the slot is gone.
SELECT 1::bigint FROM reader WHERE renewed * (SELECT count(*) FROM slot) > 0

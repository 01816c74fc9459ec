WITH limits AS MATERIALIZED (
    SELECT set_config('standard_conforming_strings', 'on', true), 'release' AS request
), reader AS MATERIALIZED (
    SELECT count(*) AS released FROM limits, tenure_v1_share(request, sha256($1::bytea), '', $2::bytea, 0, $3::bigint)
), slot AS (
    UPDATE tenure_v1_lease AS lease SET nonce = NULL, expires_at = '-infinity'
    FROM reader
    WHERE lease.nonce = $6::bytea AND lease.key = ANY (ARRAY(
        SELECT sha256($1 || convert_to('~slot~' || number, 'UTF8')) FROM generate_series($4::bigint, $5::bigint) AS number
    ))
    -- It notifies as release.sql does, but nobody reserves a slot.
    RETURNING CASE WHEN
        NOT pg_try_advisory_xact_lock(1413828181,
            ('x' || encode(sha256(decode(split_part(lease.name, '~', 1), 'escape')), 'hex'))::bit(10)::integer)
    THEN pg_notify('tenure_v1', encode(lease.key, 'hex'))::text END
)
-- A join could leave out the reader if the slot is gone.
SELECT 1::bigint FROM reader WHERE released * (SELECT count(*) FROM slot) > 0

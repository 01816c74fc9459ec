WITH removed AS (
    DELETE FROM tenure_v1_lease WHERE key = ANY (ARRAY(
        SELECT key FROM tenure_v1_lease
        WHERE key > $1::bytea AND key <= $2::bytea AND token < $3::bigint AND expires_at <= clock_timestamp()
        FOR UPDATE SKIP LOCKED))
    RETURNING key
), leaders AS (
    DELETE FROM tenure_v1_leader WHERE (key, kind) IN (
        SELECT key, kind FROM tenure_v1_leader
        WHERE kind = 'lease' AND key = ANY (ARRAY(SELECT key FROM removed))
        FOR UPDATE SKIP LOCKED)
)
SELECT count(*) FROM removed

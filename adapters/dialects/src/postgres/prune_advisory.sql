WITH page AS MATERIALIZED (
    SELECT key, token FROM tenure_v1_leader WHERE key > $1::bytea AND kind = 'advisory' ORDER BY key LIMIT 5000
), unused AS MATERIALIZED (
    SELECT leader.ctid AS address FROM page, LATERAL (
        -- A new leader may have replaced the row since it was read.
        SELECT ctid FROM tenure_v1_leader WHERE key = page.key AND kind = 'advisory' AND token = page.token
        FOR UPDATE SKIP LOCKED
    ) AS leader
    WHERE ('x' || encode(substr(page.key, 1, 8), 'hex'))::bit(64)::bigint NOT IN (
        SELECT (classid::bigint << 32) | objid::bigint FROM pg_locks WHERE locktype = 'advisory'
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))
), removed AS (
    DELETE FROM tenure_v1_leader WHERE ctid = ANY (ARRAY(SELECT address FROM unused)) RETURNING 1
)
SELECT encode(key, 'hex'), (SELECT count(*) FROM removed) FROM page ORDER BY key DESC LIMIT 1

WITH given AS (
    SELECT CAST($1 AS text) AS row_wait, CAST($2 AS text) AS idle_timeout,
        decode(CAST($3 AS text), 'hex') AS key, decode(CAST($4 AS text), 'hex') AS name,
        CAST(CAST($5 AS text) AS bigint) AS offered, CAST(CAST($6 AS text) AS bigint) AS claimed,
        CAST(CAST($7 AS text) AS bigint) AS advisory_key, CAST(CAST($8 AS text) AS bigint) AS slice
), own_session AS MATERIALIZED (
    SELECT FROM pg_locks, given
    WHERE locktype = 'advisory' AND granted AND objsubid = 1
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
        AND (CAST(classid AS bigint) << 32) | CAST(objid AS bigint) = CASE mode
            WHEN 'ExclusiveLock' THEN advisory_key
            ELSE (advisory_key >> 40 << 40) | (claimed & 1099511627775) END
    GROUP BY pid HAVING count(*) = 2
), saved AS MATERIALIZED (
    SELECT current_setting('tenure.own_lock_timeout', true) AS own_timeout,
        txid_current_if_assigned() IS NOT NULL AS had_written
), queued AS MATERIALIZED (
    SELECT CASE
        WHEN slice = 0 OR EXISTS (SELECT FROM own_session) THEN NULL
        WHEN set_config('lock_timeout', CAST(greatest(1, slice - floor(1000 * (
            date_part('epoch', clock_timestamp()) - CAST(current_setting('tenure.check_began') AS float8)
        ))) AS text), true) IS NOT NULL THEN pg_advisory_xact_lock(advisory_key)
    END
    FROM saved, given
), limited AS MATERIALIZED (
    SELECT set_config('lock_timeout', row_wait, true),
        set_config(setting, coalesce(nullif(idle_timeout, '0'), current_setting(setting)), true)
    FROM queued, given, (VALUES ('idle_in_transaction_session_timeout')) AS idle (setting)
), raised AS (
    INSERT INTO tenure_v1_fence AS fence (key, name, token)
    SELECT key, encode(name, 'escape'), offered FROM limited, given
    ON CONFLICT (key) DO UPDATE SET token = greatest(fence.token, excluded.token)
    RETURNING token, xmin AS writer
)
SELECT CAST(token AS text) AS highest, CAST(mod(txid_current(), 4294967296) AS text) AS id,
    CAST(writer AS text) AS writer, CAST(had_written AS text) AS written,
    CASE WHEN own_timeout <> '' THEN set_config('lock_timeout', own_timeout, true) ELSE '' END AS restored,
    CASE
        WHEN token <> claimed THEN 'skipped'
        WHEN pg_try_advisory_xact_lock(advisory_key) THEN 'held'
        WHEN EXISTS (SELECT FROM own_session) THEN 'skipped'
        ELSE 'busy'
    END AS advisory
FROM raised, saved, given

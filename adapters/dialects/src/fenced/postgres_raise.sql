WITH saved AS MATERIALIZED (
    SELECT current_setting('tenure.own_lock_timeout', true) AS own_timeout,
        txid_current_if_assigned() IS NOT NULL AS had_written
), limited AS MATERIALIZED (
    SELECT set_config('lock_timeout', CAST($1 AS text), true),
        set_config(setting, coalesce(nullif(CAST($2 AS text), '0'), current_setting(setting)), true)
    FROM saved, (VALUES ('idle_in_transaction_session_timeout')) AS idle (setting)
), raised AS (
    INSERT INTO tenure_v1_fence AS fence (key, name, token)
    SELECT decode(CAST($3 AS text), 'hex'), encode(decode(CAST($4 AS text), 'hex'), 'escape'),
        CAST(CAST($5 AS text) AS bigint)
    FROM limited
    ON CONFLICT (key) DO UPDATE SET token = greatest(fence.token, excluded.token)
    RETURNING token, xmin AS writer
)
SELECT CAST(token AS text) AS highest, CAST(mod(txid_current(), 4294967296) AS text) AS id,
    CAST(writer AS text) AS writer, CAST(had_written AS text) AS written,
    CASE WHEN own_timeout <> '' THEN set_config('lock_timeout', own_timeout, true) ELSE '' END AS restored
FROM raised, saved

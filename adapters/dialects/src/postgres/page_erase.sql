WITH ended AS MATERIALIZED (
    -- A repeated acquire may give the nonce another grant, which has a higher token than this.
    SELECT token FROM tenure_v1_lease
    WHERE key = $1::bytea AND nonce IS DISTINCT FROM $2::bytea AND set_config('lock_timeout', '500ms', true) IS NOT NULL
), records AS (
    DELETE FROM tenure_v1_holder WHERE key = $1 AND kind = 'lease' AND token <= (SELECT token FROM ended)
        AND starts_with(encode(info, 'escape'), 'tenure:1:nonce=' || encode($2, 'hex') || '&')
)
-- Clients have no DELETE privilege on this table.
UPDATE tenure_v1_leader SET value = ''
WHERE key = $1 AND kind = 'lease' AND token <= (SELECT token FROM ended) AND nonce = $2 AND value <> ''

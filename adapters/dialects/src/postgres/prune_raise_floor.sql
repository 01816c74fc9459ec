WITH page AS MATERIALIZED (
    SELECT key, token, expires_at FROM tenure_v1_lease WHERE key > $1::bytea ORDER BY key LIMIT 5000
), raised AS (
    INSERT INTO tenure_v1_lease AS lease (key, name, token, expires_at)
    SELECT decode(repeat('00', 32), 'hex'), 'tenure:floor', max(token) + 1, '-infinity'
    FROM page WHERE expires_at <= clock_timestamp()
    HAVING count(*) > 0 AND set_config('lock_timeout', '500ms', true) IS NOT NULL
    ON CONFLICT (key) DO UPDATE SET token = GREATEST(lease.token, excluded.token)
    RETURNING token
)
SELECT encode(key, 'hex'), (SELECT token FROM raised) FROM page ORDER BY key DESC LIMIT 1

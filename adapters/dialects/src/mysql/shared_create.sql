INSERT INTO tenure_v1_lease (key_hash, name, token, nonce, expires_at, readers)
SELECT ?, ?, IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
    NULL, LAST_INSERT_ID(?)), 'tenure:1:readers', TIMESTAMP '1970-01-01 00:00:00' + INTERVAL ? MICROSECOND, ?
FROM (
    SELECT IFNULL((SELECT token FROM (
        SELECT token FROM tenure_v1_lease WHERE key_hash = UNHEX(REPEAT('0', 64)) LIMIT 1 LOCK IN SHARE MODE
    ) AS token_floor), 1) AS lowest_token
) AS allowed WHERE lowest_token <= ?
ON DUPLICATE KEY UPDATE token = tenure_v1_lease.token + LAST_INSERT_ID(0)

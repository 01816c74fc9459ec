INSERT INTO tenure_v1_lease (key_hash, name, token, nonce, expires_at)
VALUES (?, ?, IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
    NULL, LAST_INSERT_ID(GREATEST(IFNULL((SELECT token FROM (
        SELECT token FROM tenure_v1_lease WHERE key_hash = UNHEX(REPEAT('0', 64)) LIMIT 1 LOCK IN SHARE MODE
    ) AS token_floor), 1), TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))))),
    ?, UTC_TIMESTAMP(6) + INTERVAL ? MICROSECOND)
ON DUPLICATE KEY UPDATE
    token = GREATEST(token, LAST_INSERT_ID(CASE
        WHEN expires_at <= UTC_TIMESTAMP(6)
        THEN GREATEST(token + 1, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)))
        WHEN nonce = ? THEN token
        ELSE 0 END)),
    nonce = IF(expires_at <= UTC_TIMESTAMP(6), ?, nonce),
    expires_at = IF(expires_at <= UTC_TIMESTAMP(6), UTC_TIMESTAMP(6) + INTERVAL ? MICROSECOND,
        expires_at + INTERVAL (LAST_INSERT_ID() > 0) MICROSECOND)

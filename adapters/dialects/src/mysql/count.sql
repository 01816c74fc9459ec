INSERT INTO tenure_v1_counter (key_hash, name, token, connection_id)
VALUES (?, ?, IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
    NULL, LAST_INSERT_ID(IFNULL((SELECT token FROM (
        SELECT token FROM tenure_v1_counter WHERE key_hash = UNHEX(REPEAT('0', 64)) LIMIT 1 LOCK IN SHARE MODE
    ) AS token_floor), 1))), ?)
ON DUPLICATE KEY UPDATE token = LAST_INSERT_ID(token + 1), connection_id = ?

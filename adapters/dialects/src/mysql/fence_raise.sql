INSERT INTO tenure_v1_fence (key_hash, name, token)
VALUES (?, key_hash, IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
    NULL, 1)), (?, key_hash, 1)
ON DUPLICATE KEY UPDATE name = IF(name = key_hash, ?, key_hash), token = LAST_INSERT_ID(GREATEST(token, ?))

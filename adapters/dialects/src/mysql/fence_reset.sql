UPDATE tenure_v1_fence
SET token = IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
    NULL, LAST_INSERT_ID(?))
WHERE key_hash = ? AND token = ?

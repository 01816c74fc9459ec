INSERT INTO tenure_v1_fence (key_hash, name, token, read_at)
VALUES (?, ?, IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
    NULL, LAST_INSERT_ID(?)), ?)
ON DUPLICATE KEY UPDATE
    read_written = IF(LAST_INSERT_ID(GREATEST(?, IF(read_at = token, IFNULL(read_written, 0), token))) > 0
        AND read_at = token, read_written, token),
    read_at = GREATEST(token, ?),
    token = GREATEST(token, ?)

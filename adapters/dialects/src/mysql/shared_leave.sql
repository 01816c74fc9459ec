UPDATE tenure_v1_lease
SET token = IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
        NULL, LAST_INSERT_ID(token)),
    readers = REPLACE(readers, ?, '')
WHERE key_hash = ? AND nonce = 'tenure:1:readers' AND LOCATE(?, readers) > 0
    AND expires_at > TIMESTAMP '1970-01-01 00:00:00' + INTERVAL ? MICROSECOND

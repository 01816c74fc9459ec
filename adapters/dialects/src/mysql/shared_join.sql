UPDATE tenure_v1_lease
SET readers = CONCAT(IF(expires_at > UTC_TIMESTAMP(6), readers, 'shared:1'), ?,
        GREATEST(token + 1, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))), ?),
    token = IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
        NULL, LAST_INSERT_ID(GREATEST(token + 1, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))))),
    nonce = 'tenure:1:readers',
    expires_at = GREATEST(expires_at, TIMESTAMP '1970-01-01 00:00:00' + INTERVAL ? MICROSECOND)
WHERE key_hash = ? AND (expires_at <= UTC_TIMESTAMP(6) OR (nonce = 'tenure:1:readers'
    AND LOCATE(?, readers) = 0 AND LENGTH(readers) - LENGTH(REPLACE(readers, ' ', '')) < 128))

UPDATE tenure_v1_lease
SET token = IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
        NULL, token + (LAST_INSERT_ID(TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires_at)) = 0)),
    nonce = NULL, expires_at = '1970-01-01'
WHERE key_hash = ? AND token = ? AND nonce <> 'tenure:1:readers' AND expires_at > UTC_TIMESTAMP(6)

SELECT 'column', TABLE_NAME, COLUMN_NAME, DATA_TYPE
    FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME LIKE 'tenure%';
SELECT 'lease', HEX(key_hash), name, token, HEX(nonce), IF(expires_at > UTC_TIMESTAMP(6), 'live', 'expired')
    FROM tenure_v1_lease;
SELECT 'readers', name, readers FROM tenure_v1_lease WHERE readers IS NOT NULL;
SELECT 'holder', HEX(key_hash), kind, token, info FROM tenure_v1_holder;
SELECT 'counter', HEX(key_hash), name, token, CONCAT('connection:', connection_id) FROM tenure_v1_counter;
SELECT 'fence', HEX(key_hash), name, token FROM tenure_v1_fence;
SELECT 'leader', HEX(key_hash), kind, name, token, HEX(nonce), edition, value FROM tenure_v1_leader;
SELECT 'user lock', CONCAT_WS('', OBJECT_SCHEMA, OBJECT_NAME)
    FROM performance_schema.metadata_locks WHERE OBJECT_TYPE = 'USER LEVEL LOCK' AND LOCK_STATUS = 'GRANTED';

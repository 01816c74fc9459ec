SELECT key_hash, IF(holder IS NULL, NULL, name), IF(holder = connection_id, token, NULL), NULL, 0,
    CONCAT('connection ', holder, '; see SHOW PROCESSLIST')
FROM (
    SELECT key_hash, name, token, connection_id, IS_USED_LOCK(CONVERT(IF(
        LENGTH(name) <= 64 AND LEFT(name, 7) <> 'tenure:'
            AND HEX(name) REGEXP '^(2[1-9A-F]|[36][0-9A-F]|40|5[B-F]|7[0-9A-E])+$',
        name, CONCAT('tenure:', LOWER(LEFT(HEX(key_hash), 56)))) USING ascii)) AS holder
    FROM tenure_v1_counter WHERE key_hash >= ? ORDER BY key_hash LIMIT 1000
) AS page ORDER BY key_hash

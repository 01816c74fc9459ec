IS_FREE_LOCK(CONCAT('tenure:', LOWER(LEFT(HEX(key_hash), 56))))
    AND IF(LENGTH(name) <= 64 AND HEX(name) REGEXP '^(2[1-9A-F]|[3-6][0-9A-F]|7[0-9A-E])+$',
        IS_FREE_LOCK(CONVERT(name USING ascii)), TRUE)

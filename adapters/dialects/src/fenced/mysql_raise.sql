INSERT INTO tenure_v1_fence (key_hash, name, token)
VALUES (UNHEX($1), key_hash, 1), (UNHEX($2), key_hash, 1)
ON DUPLICATE KEY UPDATE name = IF(name = key_hash, UNHEX($3), key_hash),
    token = LAST_INSERT_ID(GREATEST(token, CAST($4 AS SIGNED)))

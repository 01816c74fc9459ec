SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)), token,
    TIMESTAMPDIFF(MICROSECOND, '1970-01-01', expires_at), nonce, readers,
    IFNULL((SELECT token FROM tenure_v1_lease WHERE key_hash = UNHEX(REPEAT('0', 64))), 1)
FROM (SELECT 1) AS one LEFT JOIN tenure_v1_lease ON key_hash = ?

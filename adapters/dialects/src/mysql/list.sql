SELECT key_hash, IF(expires_at > UTC_TIMESTAMP(6), name, NULL), token,
    TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires_at), nonce = 'tenure:1:readers', NULL
FROM tenure_v1_lease WHERE key_hash >= ? ORDER BY key_hash LIMIT 1000

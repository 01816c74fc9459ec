SELECT key_hash, readers, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))
FROM tenure_v1_lease
WHERE key_hash BETWEEN ? AND ? AND nonce = 'tenure:1:readers' AND expires_at > UTC_TIMESTAMP(6)

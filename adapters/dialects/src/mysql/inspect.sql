SELECT token, TIMESTAMPDIFF(MICROSECOND, UTC_TIMESTAMP(6), expires_at) AS remaining,
    nonce = 'tenure:1:readers' AS has_readers
FROM tenure_v1_lease WHERE key_hash = ? AND expires_at > UTC_TIMESTAMP(6)

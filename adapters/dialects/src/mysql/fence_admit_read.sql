SELECT CAST(GREATEST(?, IFNULL((
    SELECT IF(read_at = token, read_written, token) FROM tenure_v1_fence WHERE key_hash = ?
), 0)) AS SIGNED)

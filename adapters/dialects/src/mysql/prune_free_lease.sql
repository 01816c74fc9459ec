expires_at <= UTC_TIMESTAMP(6)

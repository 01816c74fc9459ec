SELECT token, ceil(extract(epoch FROM expires_at - clock_timestamp()) * 1000000)::bigint, false AS shared
FROM tenure_v1_lease
WHERE key = $1::bytea AND nonce = $2::bytea AND expires_at > clock_timestamp() AND random() >= 0
-- A standby refuses this row lock, and so cannot answer. Renewals and releases do not conflict with it.
FOR KEY SHARE NOWAIT

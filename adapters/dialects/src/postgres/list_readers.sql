SELECT key, readers, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint
FROM tenure_v1_lease
WHERE key BETWEEN $1::bytea AND $2::bytea AND nonce = 'tenure:1:readers' AND expires_at > clock_timestamp()

SELECT token, ceil(extract(epoch FROM expires_at - clock_timestamp()) * 1000000)::bigint,
    nonce = 'tenure:1:readers'
FROM tenure_v1_lease WHERE key = $1::bytea AND expires_at > clock_timestamp() AND random() >= 0

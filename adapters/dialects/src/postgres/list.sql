SELECT key, CASE WHEN expires_at > statement_timestamp() THEN decode(name, 'escape') END, token,
    ceil(extract(epoch FROM GREATEST(expires_at, statement_timestamp()) - statement_timestamp()) * 1000000)::bigint,
    nonce = 'tenure:1:readers', NULL::text
FROM tenure_v1_lease WHERE key >= $1::bytea ORDER BY key LIMIT 1000

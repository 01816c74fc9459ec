SELECT start / 32 AS place, encode(lease.nonce, 'hex') AS nonce, lease.token::text,
    ceil(extract(epoch FROM expires_at - clock_timestamp()) * 1000000)::bigint AS remaining,
    holder.info, leader.edition, leader.value
FROM generate_series(0, octet_length($1::bytea) - 1, 32) AS start
JOIN tenure_v1_lease AS lease ON lease.key = substr($1::bytea, start + 1, 32)
LEFT JOIN tenure_v1_holder AS holder ON (holder.key, holder.kind, holder.token) = (lease.key, 'lease', lease.token)
LEFT JOIN tenure_v1_leader AS leader ON (leader.key, leader.kind, leader.token) = (lease.key, 'lease', lease.token)
WHERE expires_at > clock_timestamp() AND random() >= 0

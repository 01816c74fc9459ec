INSERT INTO tenure_v1_leader AS leader (key, kind, name, token, nonce, edition, value)
SELECT $2::bytea, held.kind, encode($3::bytea, 'escape'), held.token, $4::bytea, $5::bigint, $6::bytea
FROM held WHERE held.token = $7::bigint AND set_config('lock_timeout', $8::bigint::text, true) IS NOT NULL
    AND set_config('client_min_messages', 'warning', true) IS NOT NULL
ON CONFLICT (key, kind) DO UPDATE SET
    token = excluded.token, nonce = excluded.nonce, edition = excluded.edition, value = excluded.value
WHERE (leader.token, leader.edition) <= (excluded.token, excluded.edition)
RETURNING 1::bigint

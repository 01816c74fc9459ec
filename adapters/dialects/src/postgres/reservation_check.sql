reserved AS (
    SELECT FROM tenure_v1_lease
    WHERE key = set_byte($1::bytea, 31, get_byte($1, 31) # 1)
        AND substr(nonce, 17) > timestamptz_send(statement_timestamp())
        AND token = (SELECT token FROM tenure_v1_lease WHERE key = $1 AND nonce IS DISTINCT FROM $3::bytea)
),

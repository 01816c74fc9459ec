-- Fails if a higher token is installed, so that the next statement cannot commit.
SELECT WHERE 0 = 1 / CAST(CAST(CAST($1 AS text) AS bigint) >= (
    SELECT token FROM tenure_v1_fence WHERE key = decode(CAST($2 AS text), 'hex')) AS integer)

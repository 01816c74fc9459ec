SELECT GREATEST($2::bigint, (
    SELECT CASE WHEN read_at = token THEN read_written ELSE token END
    FROM tenure_v1_fence WHERE key = $1::bytea
)) WHERE random() >= 0

DECLARE @key binary(32) = @p1, @writer bigint;
SELECT @writer = CASE WHEN read_at = token THEN read_written ELSE token END
FROM dbo.tenure_v1_fence WHERE key_hash = @key;
SELECT CASE WHEN @writer > @p2 THEN @writer ELSE @p2 END;

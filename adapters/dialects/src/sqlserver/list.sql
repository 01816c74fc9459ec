DECLARE @from binary(32) = @p1, @now datetime2 = SYSUTCDATETIME();
SELECT TOP (1000) key_hash, CASE WHEN expires_at > @now THEN name END, token,
    DATEDIFF_BIG(microsecond, @now, expires_at), 0, NULL
FROM dbo.tenure_v1_lease WHERE key_hash >= @from ORDER BY key_hash;

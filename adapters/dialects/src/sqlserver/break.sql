DECLARE @key binary(32) = @p1, @now datetime2 = SYSUTCDATETIME(), @until datetime2;
UPDATE dbo.tenure_v1_lease WITH (ROWLOCK) SET @until = expires_at, nonce = NULL, expires_at = '1970-01-01'
WHERE key_hash = @key AND token = @p2 AND expires_at > @now;
IF @@ROWCOUNT = 1 SELECT DATEDIFF_BIG(microsecond, @now, @until);

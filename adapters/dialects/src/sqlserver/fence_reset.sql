DECLARE @key binary(32) = @p2;
UPDATE dbo.tenure_v1_fence WITH (ROWLOCK) SET token = @p1 WHERE key_hash = @key AND token = @p3;
IF @@ROWCOUNT = 1 SELECT @p1;

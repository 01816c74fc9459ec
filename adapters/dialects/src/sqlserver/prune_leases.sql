DECLARE @after binary(32) = @p1, @floor binary(32) = 0x00, @now datetime2 = SYSUTCDATETIME();
DECLARE @last binary(32), @highest bigint, @removed bigint = 0;
SELECT @last = MAX(key_hash),
    @highest = MAX(CASE WHEN expires_at <= @now AND token < 9223372036854775807 THEN token ELSE 0 END)
FROM (SELECT TOP (500) key_hash, token, expires_at FROM dbo.tenure_v1_lease
    WHERE key_hash > @after ORDER BY key_hash) AS batch;
IF @highest > 0
BEGIN
    INSERT INTO dbo.tenure_v1_lease (key_hash, name, token, nonce, expires_at)
    SELECT @floor, CAST('tenure:floor' AS varbinary(12)), 1, NULL, '1970-01-01'
    WHERE NOT EXISTS (SELECT 1 FROM dbo.tenure_v1_lease WITH (UPDLOCK, HOLDLOCK) WHERE key_hash = @floor);
    UPDATE dbo.tenure_v1_lease WITH (ROWLOCK) SET token = @highest + 1
    WHERE key_hash = @floor AND token <= @highest;
END;
DECLARE @first bigint = (SELECT token FROM dbo.tenure_v1_lease WHERE key_hash = @floor);
DELETE FROM dbo.tenure_v1_lease WITH (ROWLOCK)
WHERE key_hash > @after AND key_hash <= @last AND token < @first AND expires_at <= @now;
SET @removed = @@ROWCOUNT;
IF OBJECT_ID(N'dbo.tenure_v1_leader', N'U') IS NOT NULL
    DELETE leader FROM dbo.tenure_v1_leader AS leader WITH (ROWLOCK)
    WHERE leader.key_hash > @after AND (@last IS NULL OR leader.key_hash <= @last) AND leader.token < @first
        AND NOT EXISTS (SELECT 1 FROM dbo.tenure_v1_lease AS kept WHERE kept.key_hash = leader.key_hash);
SELECT @removed, @last;

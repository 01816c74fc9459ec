DECLARE @key binary(32) = @p2, @floor binary(32) = 0x00, @token bigint, @removed bigint = 0;
SELECT @token = token FROM dbo.tenure_v1_counter WHERE key_hash = @key AND token < 9223372036854775807;
IF @token IS NOT NULL AND APPLOCK_TEST(N'public', @p1, N'Exclusive', N'Session') = 1
BEGIN
    INSERT INTO dbo.tenure_v1_counter (key_hash, name, token, nonce)
    SELECT @floor, CAST('tenure:floor' AS varbinary(12)), 1, NULL
    WHERE NOT EXISTS (SELECT 1 FROM dbo.tenure_v1_counter WITH (UPDLOCK, HOLDLOCK) WHERE key_hash = @floor);
    UPDATE dbo.tenure_v1_counter WITH (ROWLOCK) SET token = @token + 1
    WHERE key_hash = @floor AND token <= @token;
    DECLARE @first bigint = (SELECT token FROM dbo.tenure_v1_counter WHERE key_hash = @floor);
    DELETE FROM dbo.tenure_v1_counter WITH (ROWLOCK) WHERE key_hash = @key AND token = @token AND token < @first;
    SET @removed = @@ROWCOUNT;
END;
SELECT @removed;

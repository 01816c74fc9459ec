DECLARE @key binary(32) = @p1, @nonce binary(16) = @p3, @token bigint, @now datetime2 = SYSUTCDATETIME();
DECLARE @until datetime2 = DATEADD(microsecond, CAST(@p4 % 1000000 AS int),
    DATEADD(second, CAST(@p4 / 1000000 AS int), @now));
UPDATE dbo.tenure_v1_lease WITH (ROWLOCK)
SET token = token + 1, @token = token + 1, nonce = @nonce, expires_at = @until
WHERE key_hash = @key AND expires_at <= @now;
IF @@ROWCOUNT = 0
BEGIN
    BEGIN TRANSACTION;
    IF NOT EXISTS (SELECT 1 FROM dbo.tenure_v1_lease WITH (UPDLOCK, HOLDLOCK) WHERE key_hash = @key)
    BEGIN
        DECLARE @floor binary(32) = 0x00;
        DECLARE @first bigint = ISNULL((SELECT token FROM dbo.tenure_v1_lease WHERE key_hash = @floor), 1);
        INSERT INTO dbo.tenure_v1_lease (key_hash, name, token, nonce, expires_at)
        VALUES (@key, @p2, @first, @nonce, @until);
        IF @@ROWCOUNT = 1 SET @token = @first;
    END;
    COMMIT TRANSACTION;
END;
IF @token IS NOT NULL
    SELECT 1, @token, NULL;
ELSE
    SELECT CASE WHEN nonce = @nonce THEN 1 ELSE 0 END, token, DATEDIFF_BIG(microsecond, @now, expires_at)
    FROM dbo.tenure_v1_lease WHERE key_hash = @key;

DECLARE @lock nvarchar(255) = @p1, @key binary(32) = @p2, @nonce binary(16) = @p4;
DECLARE @result int = -1, @token bigint, @holder binary(16);
SELECT @token = token, @holder = nonce FROM dbo.tenure_v1_counter WHERE key_hash = @key;
IF APPLOCK_MODE(N'public', @lock, N'Session') = N'NoLock'
BEGIN
    EXEC @result = sys.sp_getapplock @Resource = @lock, @LockMode = 'Exclusive',
        @LockOwner = 'Session', @LockTimeout = 0;
    IF @result >= 0
    BEGIN
        BEGIN TRY
            UPDATE dbo.tenure_v1_counter SET token = token + 1, @token = token + 1, nonce = @nonce
            WHERE key_hash = @key;
            IF @@ROWCOUNT = 0
            BEGIN
                DECLARE @floor binary(32) = 0x00;
                SET @token = ISNULL((SELECT token FROM dbo.tenure_v1_counter WHERE key_hash = @floor), 1);
                INSERT INTO dbo.tenure_v1_counter (key_hash, name, token, nonce) VALUES (@key, @p3, @token, @nonce);
            END;
        END TRY
        BEGIN CATCH
            IF XACT_STATE() <> 0 ROLLBACK TRANSACTION;
            EXEC sys.sp_releaseapplock @Resource = @lock, @LockOwner = 'Session';
            THROW;
        END CATCH;
    END;
END
ELSE IF @holder = @nonce
    SET @result = 0;
SELECT @result, @token;

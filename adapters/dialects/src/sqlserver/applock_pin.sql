DECLARE @marker nvarchar(255) = CONCAT(N'tenure:session:', @@SPID), @result int = -1;
IF APPLOCK_MODE(N'public', @marker, N'Session') = N'NoLock'
    EXEC @result = sys.sp_getapplock @Resource = @marker, @LockMode = 'Exclusive',
        @LockOwner = 'Session', @LockTimeout = 0;
IF @result < 0 THROW 50019, N'This session is shared with another client.', 1;
SELECT CAST(@@SPID AS bigint);

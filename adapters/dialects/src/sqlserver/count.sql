DECLARE @key binary(32) = @p1, @floor binary(32) = 0x00, @token bigint;
BEGIN TRANSACTION;
-- The nonce stays: if the transaction is over, a session may have the lock by now.
UPDATE dbo.tenure_v1_counter WITH (UPDLOCK, HOLDLOCK) SET token = token + 1, @token = token + 1
WHERE key_hash = @key;
IF @@ROWCOUNT = 0
BEGIN
    DECLARE @first bigint = ISNULL((SELECT token FROM dbo.tenure_v1_counter WHERE key_hash = @floor), 1);
    INSERT INTO dbo.tenure_v1_counter (key_hash, name, token, nonce) VALUES (@key, @p2, @first, NULL);
    IF @@ROWCOUNT = 1 SET @token = @first;
END;
COMMIT TRANSACTION;
SELECT @token;

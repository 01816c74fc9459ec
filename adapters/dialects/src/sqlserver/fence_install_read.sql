SET NOCOUNT ON;
SET XACT_ABORT ON;
DECLARE @raised binary(32) = @p1;
INSERT INTO dbo.tenure_v1_fence (key_hash, name, token, read_at)
SELECT @raised, @p3, @p2, @p2
WHERE NOT EXISTS (SELECT 1 FROM dbo.tenure_v1_fence WITH (UPDLOCK, HOLDLOCK) WHERE key_hash = @raised);
UPDATE dbo.tenure_v1_fence WITH (ROWLOCK)
SET read_written = CASE WHEN read_at = token THEN read_written ELSE token END,
    read_at = CASE WHEN token > @p2 THEN token ELSE @p2 END,
    token = CASE WHEN token > @p2 THEN token ELSE @p2 END
WHERE key_hash = @raised;

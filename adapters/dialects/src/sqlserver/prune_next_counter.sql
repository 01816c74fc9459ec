DECLARE @after binary(32) = @p1;
SELECT TOP (1) key_hash, name FROM dbo.tenure_v1_counter WHERE key_hash > @after ORDER BY key_hash;

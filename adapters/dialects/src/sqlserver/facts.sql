SELECT CAST(SERVERPROPERTY('ProductMajorVersion') AS int),
    CASE WHEN CAST(SERVERPROPERTY('EngineEdition') AS int) IN (5, 8, 12) THEN 1 ELSE 0 END,
    CASE WHEN CAST(DATABASEPROPERTYEX(name, 'Updateability') AS nvarchar(128)) = N'READ_WRITE' THEN 1 ELSE 0 END,
    CASE WHEN delayed_durability = 2 THEN 1 ELSE 0 END,
    CASE WHEN replica_id IS NOT NULL THEN 1 ELSE 0 END,
    CASE WHEN CAST(SERVERPROPERTY('IsClustered') AS int) = 1 THEN 1 ELSE 0 END,
    CASE WHEN name = N'tempdb' THEN 1 ELSE 0 END,
    CASE WHEN OBJECT_ID(N'dbo.tenure_v1_lease', N'U') IS NULL THEN 0 ELSE 1 END,
    CASE WHEN OBJECT_ID(N'dbo.tenure_v1_counter', N'U') IS NULL THEN 0 ELSE 1 END
FROM sys.databases WHERE name = DB_NAME();

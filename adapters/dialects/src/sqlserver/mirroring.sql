SELECT CASE WHEN mirroring_guid IS NULL THEN 0 ELSE 1 END
FROM sys.database_mirroring WHERE database_id = DB_ID();

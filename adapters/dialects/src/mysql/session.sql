SET SESSION autocommit = 1, sql_mode = 'STRICT_ALL_TABLES',
    innodb_lock_wait_timeout = 1, lock_wait_timeout = 1, wait_timeout = 30,
    sql_select_limit = 18446744073709551615, sql_big_selects = 1, sql_safe_updates = 0,
    sql_auto_is_null = 0, completion_type = 0
    /*M!, max_statement_time = 0 */ /*!50708, max_execution_time = 0 */;
SET @tenure_isolation = CONCAT('SET SESSION TRANSACTION ISOLATION LEVEL ',
    IF(@@log_bin AND @@binlog_format = 'STATEMENT', 'REPEATABLE READ', 'READ COMMITTED'));
PREPARE tenure_isolation FROM @tenure_isolation;
EXECUTE tenure_isolation;
DEALLOCATE PREPARE tenure_isolation;
SET @tenure_server = @@global.server_id

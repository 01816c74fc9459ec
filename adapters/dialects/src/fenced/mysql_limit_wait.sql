SET @tenure_own_wait = @@session.innodb_lock_wait_timeout, SESSION innodb_lock_wait_timeout = 1,
    @tenure_own_table_wait = @@session.lock_wait_timeout, SESSION lock_wait_timeout = 1

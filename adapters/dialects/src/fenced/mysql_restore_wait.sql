SET SESSION innodb_lock_wait_timeout = @tenure_own_wait, SESSION lock_wait_timeout = @tenure_own_table_wait

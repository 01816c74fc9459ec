SET @tenure_own_wait = @@session.innodb_lock_wait_timeout, SESSION innodb_lock_wait_timeout = 1

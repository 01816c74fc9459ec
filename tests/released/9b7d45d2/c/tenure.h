tenure_result tenure_redis_lock_set_drift(tenure_redis_lock *lock, uint32_t ppm);
tenure_result tenure_redis_lock_set_attempt_timeout(tenure_redis_lock *lock, uint64_t timeout);
tenure_result tenure_redis_lock_set_poll_pause(tenure_redis_lock *lock, uint64_t shortest, uint64_t longest);
tenure_result tenure_redis_lock_set_wake_ups(tenure_redis_lock *lock, uint32_t enabled);
tenure_result tenure_redis_lock_borrow_password(tenure_redis_lock *lock, const char *password, size_t password_length);
tenure_result tenure_redis_lock_acquire_named(tenure_redis_lock *lock, uint64_t now, const char *name, size_t name_length, const uint8_t *entropy, uint64_t until);

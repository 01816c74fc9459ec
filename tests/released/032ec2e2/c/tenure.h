#define TENURE_ACTION_BUFFER 512
typedef enum { TENURE_ACTION_WAIT = 1, TENURE_ACTION_CONNECT = 2, TENURE_ACTION_SEND = 3, TENURE_ACTION_CLOSE = 4, TENURE_ACTION_WARNING = 5, TENURE_ACTION_ERROR = 6, TENURE_ACTION_ACQUIRED = 7, TENURE_ACTION_STOPPING = 8, TENURE_ACTION_LOST = 9, TENURE_ACTION_RELEASED = 10, TENURE_ACTION_DENIED = 11, TENURE_ACTION_FINISHED = 12, } tenure_action;
typedef struct { uint64_t opaque[384]; } tenure_redis_lock;
size_t tenure_redis_lock_size(void);
tenure_result tenure_redis_lock_init(tenure_redis_lock *lock, const char *name, size_t name_length, uint64_t ttl, uint64_t grace, const char *user, size_t user_length, const char *password, size_t password_length, uint32_t database, const char *prefix, size_t prefix_length, uint32_t clock_tokens);
tenure_result tenure_redis_lock_acquire(tenure_redis_lock *lock, uint64_t now, const uint8_t *entropy, uint64_t until);
tenure_result tenure_redis_lock_release(tenure_redis_lock *lock, uint64_t now);
tenure_result tenure_redis_lock_connected(tenure_redis_lock *lock, uint64_t now, uint32_t connection);
tenure_result tenure_redis_lock_received(tenure_redis_lock *lock, uint64_t now, uint32_t connection, const uint8_t *data, size_t length);
tenure_result tenure_redis_lock_closed(tenure_redis_lock *lock, uint64_t now, uint32_t connection);
tenure_result tenure_redis_lock_poll(tenure_redis_lock *lock, uint64_t now, uint8_t *buffer, size_t capacity, uint32_t *action, uint64_t *value, uint64_t *until);
tenure_result tenure_redis_lock_held(const tenure_redis_lock *lock, uint64_t now, uint64_t *token);
uint32_t tenure_redis_lock_should_stop(const tenure_redis_lock *lock, uint64_t now);
tenure_result tenure_period_is_distant(const tenure_period *period, uint64_t unix_now, uint32_t *distant);
void tenure_set_panic_hook(void (*hook)(void));

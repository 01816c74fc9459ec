#define TENURE_RETRY_REFUSALS 256
#define TENURE_LOSS_TIME_LIMIT 6
typedef enum { TENURE_SCHEDULE_EVERY = 1, TENURE_SCHEDULE_AT_LEAST = 2, TENURE_SCHEDULE_BETWEEN = 3, } tenure_schedule_kind;
typedef enum { TENURE_PERIOD_RAISE = 1, TENURE_PERIOD_RUN = 2, TENURE_PERIOD_DONE = 3, TENURE_PERIOD_OTHER_RECORD = 4, TENURE_PERIOD_RECORD_AHEAD = 5, TENURE_PERIOD_RECORDED = 6, } tenure_period_step_kind;
typedef enum { TENURE_RECORD_TEMPORARY = 1, TENURE_RECORD_DENIED = 2, TENURE_RECORD_PERMANENT = 3, } tenure_record_failure;
typedef struct { uint64_t opaque[10]; } tenure_time_limit;
typedef struct { uint64_t opaque[24]; } tenure_period;
typedef struct { uint32_t kind; uint32_t no_retry; uint64_t length; uint64_t offset; uint64_t start; uint64_t end; uint64_t due; } tenure_schedule;
typedef struct { uint32_t kind; uint64_t record; uint64_t start; uint64_t end; } tenure_period_step;
tenure_result tenure_lease_release_found_gone(const tenure_lease *lease, uint32_t *gone);
tenure_result tenure_quorum_release_found_gone(const tenure_quorum *quorum, uint32_t *gone);
tenure_result tenure_election_release_found_gone(const tenure_election *election, uint32_t *gone);
tenure_result tenure_time_limit_init(tenure_time_limit *limit, const tenure_config *config, uint64_t at_most);
tenure_result tenure_time_limit_filter(tenure_time_limit *limit, uint64_t now, tenure_event *event);
tenure_result tenure_time_limit_poll(tenure_time_limit *limit, uint64_t now, tenure_output *output);
tenure_result tenure_time_limit_held(const tenure_time_limit *limit, uint64_t now, tenure_held *held);
tenure_result tenure_time_limit_pause(tenure_time_limit *limit, uint64_t now);
tenure_result tenure_time_limit_start(tenure_time_limit *limit, uint64_t now);
tenure_result tenure_time_limit_cancel(tenure_time_limit *limit);
tenure_result tenure_period_init(tenure_period *period, const tenure_schedule *schedule, uint64_t unix_now);
tenure_result tenure_period_poll(const tenure_period *period, tenure_period_step *step);
tenure_result tenure_period_handle(tenure_period *period, uint64_t unix_now, uint64_t higher);
tenure_result tenure_period_succeeded(tenure_period *period);
tenure_result tenure_period_retry(const tenure_period *period, uint32_t failure, uint64_t elapsed, uint64_t term, uint64_t *pause);
tenure_result tenure_period_record_name(const char *lock, size_t lock_length, char *buffer, size_t capacity, size_t *length);
tenure_result tenure_redis_fence_key(const char *name, size_t name_length, char *buffer, size_t capacity, size_t *length);
uint32_t tenure_postgres_is_unreplicated(const char *routine, size_t routine_length);
tenure_result tenure_settings_sees_notices(tenure_settings *settings);

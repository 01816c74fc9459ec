typedef enum {
    TENURE_STORE_REDIS = 1,
    TENURE_STORE_POSTGRES = 2,
    TENURE_STORE_MYSQL = 3,
    TENURE_STORE_ETCD = 4,
    TENURE_STORE_AZURE_BLOB = 5,
} tenure_store_kind;
typedef struct {
    uint64_t opaque[8];
} tenure_shared_fence;
typedef struct {
    uint64_t highest;
    uint64_t read_at;
    uint64_t written;
} tenure_shared_fence_state;
typedef struct {
    uint64_t opaque[32];
} tenure_settings;
tenure_result tenure_shared_fence_init(tenure_shared_fence *fence,
                                       const tenure_shared_fence_state *state);
tenure_result tenure_shared_fence_install(tenure_shared_fence *fence, uint64_t offered);
tenure_result tenure_shared_fence_admit(tenure_shared_fence *fence, uint64_t offered);
tenure_result tenure_shared_fence_install_read(tenure_shared_fence *fence, uint64_t read_token);
tenure_result tenure_shared_fence_admit_read(const tenure_shared_fence *fence, uint64_t read_token);
tenure_result tenure_shared_fence_save(const tenure_shared_fence *fence,
                                       tenure_shared_fence_state *state);
tenure_result tenure_settings_init(tenure_settings *settings,
                                   uint32_t store,
                                   uint32_t connection_id);
tenure_result tenure_settings_next(tenure_settings *settings,
                                   char *buffer,
                                   size_t capacity,
                                   tenure_http_request *next);
tenure_result tenure_settings_read_redis(tenure_settings *settings,
                                         const uint8_t *received,
                                         size_t received_length,
                                         size_t *used);
tenure_result tenure_settings_read_sql(tenure_settings *settings, const tenure_answer *answer);
tenure_result tenure_settings_read_http(tenure_settings *settings,
                                        const tenure_http_answer *answer);
tenure_result tenure_settings_verdict(const tenure_settings *settings,
                                      uint32_t *refused,
                                      char *text,
                                      size_t capacity);

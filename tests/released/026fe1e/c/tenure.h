#ifndef TENURE_H
#define TENURE_H
#include <stddef.h>
#include <stdint.h>
#define TENURE_VERSION_MAJOR 0
#define TENURE_VERSION_MINOR 1
#define TENURE_VERSION_PATCH 0
#define TENURE_ABI_VERSION 1
#define TENURE_NEVER UINT64_MAX
#define TENURE_FENCES 256
#define TENURE_VALUES 8
typedef enum {
    TENURE_OK = 0,
    TENURE_INCOMPLETE = 1,
    TENURE_AGAIN = 2,
    TENURE_NOT_HELD = 3,
    TENURE_STALE = 4,
    TENURE_OUT_OF_ORDER = 5,
    TENURE_FULL = 6,
    TENURE_ERROR_NULL = 16,
    TENURE_ERROR_MISALIGNED = 17,
    TENURE_ERROR_NOT_INITIALISED = 18,
    TENURE_ERROR_NO_SUCH_VALUE = 19,
    TENURE_ERROR_TOKEN = 20,
    TENURE_ERROR_LENGTH = 21,
    TENURE_ERROR_BUFFER_TOO_SMALL = 22,
    TENURE_ERROR_PANIC = 23,
    TENURE_ERROR_TERM = 32,
    TENURE_ERROR_DRIFT = 33,
    TENURE_ERROR_ATTEMPT_TIMEOUT = 34,
    TENURE_ERROR_POLL_PAUSE = 35,
    TENURE_ERROR_BLOCKING_NEEDS_SESSION = 36,
    TENURE_ERROR_NO_ROOM_TO_RENEW = 37,
    TENURE_ERROR_NAME = 48,
    TENURE_ERROR_UNSUPPORTED = 49,
    TENURE_ERROR_MALFORMED = 50,
    TENURE_ERROR_NODES = 51,
} tenure_result;
typedef enum {
    TENURE_WAITING_POLL = 1,
    TENURE_WAITING_POLL_AND_WATCH = 2,
    TENURE_WAITING_QUEUE = 3,
    TENURE_WAITING_BLOCK = 4,
} tenure_waiting;
typedef enum {
    TENURE_ASSURANCE_TERM = 1,
    TENURE_ASSURANCE_SESSION = 2,
} tenure_assurance;
typedef enum {
    TENURE_OUTPUT_WAIT = 1,
    TENURE_OUTPUT_EVENT = 2,
    TENURE_OUTPUT_REQUEST = 3,
} tenure_output_kind;
typedef enum {
    TENURE_EVENT_ACQUIRED = 1,
    TENURE_EVENT_AT_RISK = 2,
    TENURE_EVENT_RECOVERED = 3,
    TENURE_EVENT_STOPPING = 4,
    TENURE_EVENT_LOST = 5,
    TENURE_EVENT_RELEASED = 6,
    TENURE_EVENT_DENIED = 7,
    TENURE_EVENT_TOKEN_WENT_BACK = 8,
    TENURE_EVENT_CLOSED = 9,
    TENURE_EVENT_LEADER_CHANGED = 10,
} tenure_event_kind;
typedef enum {
    TENURE_BASIS_TERM = 1,
    TENURE_BASIS_SESSION = 2,
} tenure_basis;
typedef enum {
    TENURE_LOSS_EXPIRED = 1,
    TENURE_LOSS_GONE = 2,
    TENURE_LOSS_SESSION_LOST = 3,
    TENURE_LOSS_SESSION_UNKNOWN = 4,
    TENURE_LOSS_CLOCK_WENT_BACK = 5,
} tenure_loss_reason;
typedef enum {
    TENURE_DENY_IN_USE = 1,
    TENURE_DENY_BUSY = 2,
    TENURE_DENY_FAILED = 3,
    TENURE_DENY_TOO_LATE = 4,
    TENURE_DENY_CANCELLED = 5,
    TENURE_DENY_SESSION_LOST = 6,
    TENURE_DENY_CLOCK_WENT_BACK = 7,
} tenure_deny_reason;
typedef enum {
    TENURE_REQUEST_ACQUIRE = 1,
    TENURE_REQUEST_ENQUEUE = 2,
    TENURE_REQUEST_CLAIM = 3,
    TENURE_REQUEST_RENEW = 4,
    TENURE_REQUEST_RELEASE = 5,
    TENURE_REQUEST_DISCONNECT = 6,
    TENURE_REQUEST_WATCH = 7,
    TENURE_REQUEST_UNWATCH = 8,
    TENURE_REQUEST_LOCK = 9,
    TENURE_REQUEST_RAISE = 10,
    TENURE_REQUEST_PROCLAIM = 11,
    TENURE_REQUEST_LOOK = 12,
} tenure_request_kind;
typedef enum {
    TENURE_INPUT_ACQUIRE = 1,
    TENURE_INPUT_RELEASE = 2,
    TENURE_INPUT_REPLY = 3,
    TENURE_INPUT_FAILED = 4,
    TENURE_INPUT_HINT = 5,
    TENURE_INPUT_SESSION_LOST = 6,
    TENURE_INPUT_TICK = 7,
    TENURE_INPUT_PROCLAIM = 8,
    TENURE_INPUT_OBSERVE = 9,
} tenure_input_kind;
typedef enum {
    TENURE_REPLY_GRANTED = 1,
    TENURE_REPLY_BUSY = 2,
    TENURE_REPLY_ENQUEUED = 3,
    TENURE_REPLY_NOT_YET = 4,
    TENURE_REPLY_RENEWED = 5,
    TENURE_REPLY_GONE = 6,
    TENURE_REPLY_RELEASED = 7,
    TENURE_REPLY_WATCHING = 8,
    TENURE_REPLY_LOCKED = 9,
    TENURE_REPLY_RAISED = 10,
    TENURE_REPLY_HIGHER = 11,
    TENURE_REPLY_PROCLAIMED = 12,
    TENURE_REPLY_SEEN = 13,
} tenure_reply_kind;
typedef enum {
    TENURE_PROMISE_TERM = 1,
    TENURE_PROMISE_SESSION = 2,
    TENURE_PROMISE_PLACE = 3,
} tenure_promise;
typedef enum {
    TENURE_FAILURE_NOT_SENT = 1,
    TENURE_FAILURE_UNKNOWN = 2,
    TENURE_FAILURE_REFUSED = 3,
} tenure_failure_kind;
typedef enum {
    TENURE_VALUE_NULL = 1,
    TENURE_VALUE_INTEGER = 2,
    TENURE_VALUE_BYTES = 3,
    TENURE_VALUE_TEXT = 4,
} tenure_value_kind;
typedef enum {
    TENURE_ANSWER_ROW = 1,
    TENURE_ANSWER_NO_ROW = 2,
    TENURE_ANSWER_ERROR = 3,
} tenure_answer_kind;
typedef enum {
    TENURE_REDIS_INSTALL = 1,
    TENURE_REDIS_WRITE = 2,
    TENURE_REDIS_CENSUS = 3,
} tenure_redis_script_kind;
typedef enum {
    TENURE_STORE_REDIS = 1,
    TENURE_STORE_POSTGRES = 2,
    TENURE_STORE_MYSQL = 3,
    TENURE_STORE_ETCD = 4,
    TENURE_STORE_AZURE_BLOB = 5,
} tenure_store_kind;
typedef struct {
    uint64_t term;
    uint64_t grace;
    uint64_t attempt_timeout;
    uint64_t poll_floor;
    uint64_t poll_ceiling;
    uint64_t quantum;
    uint64_t margin;
    uint32_t drift;
    uint32_t waiting;
    uint32_t assurance;
} tenure_config;
typedef struct {
    uint64_t opaque[72];
} tenure_lease;
typedef struct {
    uint32_t instance;
    uint32_t generation;
    uint32_t sequence;
} tenure_op;
typedef struct {
    uint32_t kind;
    uint32_t promise;
    uint8_t nonce[16];
    uint64_t token;
    uint64_t term;
    uint64_t retry_after;
    uint64_t as_of;
    uint32_t accepted;
    uint32_t edition;
} tenure_reply;
typedef struct {
    uint32_t kind;
    uint32_t permanent;
    uint64_t retry_after;
} tenure_failure;
typedef struct {
    uint32_t kind;
    tenure_op op;
    uint8_t entropy[16];
    uint64_t until;
    tenure_reply reply;
    tenure_failure failure;
    uint8_t nonce[16];
} tenure_input;
typedef struct {
    uint32_t kind;
    uint32_t generation;
    uint64_t token;
    uint64_t seen;
    uint32_t basis;
    uint32_t reason;
    uint64_t until;
    uint64_t last_ok;
    tenure_failure failure;
    uint32_t confirmed;
} tenure_event;
typedef struct {
    tenure_op op;
    uint32_t kind;
    uint64_t respond_by;
    uint8_t nonce[16];
    uint64_t term;
    uint32_t block;
    uint32_t round;
    uint32_t node;
    uint32_t edition;
    uint64_t token;
} tenure_request;
typedef struct {
    uint32_t kind;
    tenure_event event;
    tenure_request request;
    uint64_t until;
} tenure_output;
typedef struct {
    uint64_t token;
    uint64_t until;
    uint64_t last_ok;
    uint32_t basis;
} tenure_held;
typedef struct {
    uint64_t opaque[336];
} tenure_quorum;
typedef struct {
    uint64_t opaque[96];
} tenure_election;
typedef struct {
    uint64_t opaque[6];
} tenure_fence;
typedef struct {
    uint64_t opaque[2200];
} tenure_fence_map;
typedef struct {
    uint64_t opaque[8];
} tenure_shared_fence;
typedef struct {
    uint64_t highest;
    uint64_t read_at;
    uint64_t written;
} tenure_shared_fence_state;
typedef struct {
    uint32_t kind;
    int64_t integer;
    const char *bytes;
    size_t length;
} tenure_value;
typedef struct {
    const char *text;
    tenure_value values[TENURE_VALUES];
    size_t count;
    uint8_t storage[80];
} tenure_statement;
typedef struct {
    uint32_t kind;
    const tenure_value *cells;
    size_t count;
    char state[5];
    uint32_t number;
    uint64_t last_id;
} tenure_answer;
typedef struct {
    uint32_t status;
    const char *headers;
    size_t headers_length;
    const char *body;
    size_t body_length;
} tenure_http_answer;
typedef struct {
    const char *method;
    const char *path;
    const char *headers;
    const char *body;
    size_t length;
} tenure_http_request;
typedef struct {
    uint64_t opaque[32];
} tenure_settings;
#ifdef __cplusplus
extern "C" {
#endif // __cplusplus
uint32_t tenure_version(void);
uint32_t tenure_abi_version(void);
const char *tenure_result_text(uint32_t result);
tenure_result tenure_config_init(tenure_config *config);
tenure_result tenure_lease_init(tenure_lease *lease,
                                const tenure_config *config,
                                uint32_t instance);
tenure_result tenure_lease_handle(tenure_lease *lease, uint64_t now, const tenure_input *input);
tenure_result tenure_lease_poll(tenure_lease *lease, tenure_output *output);
tenure_result tenure_lease_held(const tenure_lease *lease, uint64_t now, tenure_held *held);
tenure_result tenure_lease_remember(tenure_lease *lease, uint64_t seen);
tenure_result tenure_quorum_init(tenure_quorum *quorum,
                                 const tenure_config *config,
                                 uint32_t instance,
                                 uint32_t nodes);
tenure_result tenure_quorum_handle(tenure_quorum *quorum, uint64_t now, const tenure_input *input);
tenure_result tenure_quorum_poll(tenure_quorum *quorum, tenure_output *output);
tenure_result tenure_quorum_held(const tenure_quorum *quorum, uint64_t now, tenure_held *held);
tenure_result tenure_quorum_remember(tenure_quorum *quorum, uint64_t seen);
tenure_result tenure_election_init(tenure_election *election,
                                   const tenure_config *config,
                                   uint32_t instance);
tenure_result tenure_election_handle(tenure_election *election,
                                     uint64_t now,
                                     const tenure_input *input);
tenure_result tenure_election_poll(tenure_election *election, tenure_output *output);
tenure_result tenure_election_held(const tenure_election *election,
                                   uint64_t now,
                                   tenure_held *held);
tenure_result tenure_election_leader(const tenure_election *election,
                                     uint64_t now,
                                     uint64_t *token);
tenure_result tenure_election_remember(tenure_election *election, uint64_t seen);
tenure_result tenure_fence_init(tenure_fence *fence, uint64_t highest);
tenure_result tenure_fence_install(tenure_fence *fence, uint64_t offered);
tenure_result tenure_fence_admit(tenure_fence *fence, uint64_t offered);
tenure_result tenure_fence_admit_in_order(tenure_fence *fence, uint64_t offered, uint64_t write);
tenure_result tenure_fence_highest(const tenure_fence *fence, uint64_t *highest);
tenure_result tenure_fence_map_init(tenure_fence_map *fences);
tenure_result tenure_fence_map_install(tenure_fence_map *fences,
                                       const char *name,
                                       size_t name_length,
                                       uint64_t offered);
tenure_result tenure_fence_map_admit(tenure_fence_map *fences,
                                     const char *name,
                                     size_t name_length,
                                     uint64_t offered);
tenure_result tenure_fence_map_highest(const tenure_fence_map *fences,
                                       const char *name,
                                       size_t name_length,
                                       uint64_t *highest);
tenure_result tenure_fence_map_remove(tenure_fence_map *fences,
                                      const char *name,
                                      size_t name_length);
tenure_result tenure_shared_fence_init(tenure_shared_fence *fence,
                                       const tenure_shared_fence_state *state);
tenure_result tenure_shared_fence_install(tenure_shared_fence *fence, uint64_t offered);
tenure_result tenure_shared_fence_admit(tenure_shared_fence *fence, uint64_t offered);
tenure_result tenure_shared_fence_install_read(tenure_shared_fence *fence, uint64_t read_token);
tenure_result tenure_shared_fence_admit_read(const tenure_shared_fence *fence, uint64_t read_token);
tenure_result tenure_shared_fence_save(const tenure_shared_fence *fence,
                                       tenure_shared_fence_state *state);
tenure_result tenure_redis_encode(const tenure_request *request,
                                  const char *lock,
                                  size_t lock_length,
                                  uint8_t *buffer,
                                  size_t capacity,
                                  size_t *length);
tenure_result tenure_redis_encode_for_node(const tenure_request *request,
                                           const uint8_t *node,
                                           const char *lock,
                                           size_t lock_length,
                                           uint8_t *buffer,
                                           size_t capacity,
                                           size_t *length);
tenure_result tenure_redis_decode(tenure_request *request,
                                  const uint8_t *received,
                                  size_t received_length,
                                  tenure_input *input,
                                  size_t *used);
const char *tenure_redis_script(uint32_t script);
tenure_result tenure_redis_explain(const uint8_t *received,
                                   size_t received_length,
                                   char *text,
                                   size_t capacity);
tenure_result tenure_redis_encode_leader(const tenure_request *request,
                                         const char *lock,
                                         size_t lock_length,
                                         const uint8_t *value,
                                         size_t value_length,
                                         uint8_t *buffer,
                                         size_t capacity,
                                         size_t *length);
tenure_result tenure_redis_decode_leader(tenure_request *request,
                                         const uint8_t *received,
                                         size_t received_length,
                                         tenure_input *input,
                                         const uint8_t **value,
                                         size_t *value_length,
                                         size_t *used);
const char *tenure_postgres_schema(void);
tenure_result tenure_postgres_encode(const tenure_request *request,
                                     const char *lock,
                                     size_t lock_length,
                                     uint64_t patience,
                                     tenure_statement *statement);
tenure_result tenure_postgres_decode(const tenure_request *request,
                                     const tenure_answer *answer,
                                     tenure_input *input);
const char *tenure_mysql_schema(void);
const char *tenure_mysql_session(void);
tenure_result tenure_mysql_encode(const tenure_request *request,
                                  const char *lock,
                                  size_t lock_length,
                                  tenure_statement *statement);
tenure_result tenure_mysql_decode(tenure_request *request,
                                  const tenure_answer *answer,
                                  tenure_input *input);
tenure_result tenure_etcd_next(const tenure_request *request,
                               const char *lock,
                               size_t lock_length,
                               const tenure_http_answer *answered,
                               size_t count,
                               char *buffer,
                               size_t capacity,
                               tenure_http_request *next,
                               tenure_input *input);
tenure_result tenure_azure_blob_next(const tenure_request *request,
                                     const tenure_http_answer *answered,
                                     size_t count,
                                     char *buffer,
                                     size_t capacity,
                                     tenure_http_request *next,
                                     tenure_input *input);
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
#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus
#endif  /* TENURE_H */

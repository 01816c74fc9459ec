#ifndef TENURE_CLIENT_H
#define TENURE_CLIENT_H
#include <stddef.h>
#include <stdint.h>
#define TENURE_CLIENT_FOREVER -1
#define TENURE_CLIENT_VERSION_MAJOR 0
#define TENURE_CLIENT_VERSION_MINOR 1
#define TENURE_CLIENT_VERSION_PATCH 0
#define TENURE_CLIENT_ABI_VERSION 1
typedef enum {
    TENURE_CLIENT_OK = 0,
    TENURE_CLIENT_BUSY = 1,
    TENURE_CLIENT_CANCELLED = 2,
    TENURE_CLIENT_STOPPING = 3,
    TENURE_CLIENT_LEASE_LOST = 4,
    TENURE_CLIENT_STALE_TOKEN = 5,
    TENURE_CLIENT_UNCONFIRMED = 6,
    TENURE_CLIENT_UNCHANGED = 7,
    TENURE_CLIENT_UNREACHABLE = 16,
    TENURE_CLIENT_TLS = 17,
    TENURE_CLIENT_AUTHENTICATION = 18,
    TENURE_CLIENT_PERMISSION = 19,
    TENURE_CLIENT_NOT_INITIALISED = 20,
    TENURE_CLIENT_UNSAFE_SETTINGS = 21,
    TENURE_CLIENT_INVALID_ADDRESS = 22,
    TENURE_CLIENT_OVERLOADED = 23,
    TENURE_CLIENT_UNSUPPORTED = 24,
    TENURE_CLIENT_OTHER = 25,
    TENURE_CLIENT_INVALID_ARGUMENT = 48,
    TENURE_CLIENT_INVALID_HANDLE = 49,
    TENURE_CLIENT_FORKED = 50,
    TENURE_CLIENT_PANIC = 51,
} tenure_client_status;
typedef enum {
    TENURE_CLIENT_FENCING_NONE = 1,
    TENURE_CLIENT_FENCING_LOST_WITH_DATA = 2,
    TENURE_CLIENT_FENCING_DURABLE = 3,
} tenure_client_fencing;
typedef enum {
    TENURE_CLIENT_TENANCY_SESSION = 1,
    TENURE_CLIENT_TENANCY_TTL = 2,
} tenure_client_tenancy;
typedef enum {
    TENURE_CLIENT_FAILOVER_MAY_LOSE = 1,
    TENURE_CLIENT_FAILOVER_IMPOSSIBLE = 2,
    TENURE_CLIENT_FAILOVER_KEEPS = 3,
} tenure_client_failover;
typedef enum {
    TENURE_CLIENT_FAIRNESS_NONE = 1,
    TENURE_CLIENT_FAIRNESS_FIFO = 2,
} tenure_client_fairness;
typedef struct {
    uint64_t id;
} tenure_client_store;
typedef struct {
    uint32_t fencing;
    uint32_t tenancy;
    uint32_t failover;
    uint32_t fairness;
    uint32_t shared;
    uint32_t fences;
    uint32_t elections;
    const char *warnings;
} tenure_client_guarantees;
typedef struct {
    uint64_t id;
} tenure_client_canceller;
typedef struct {
    uint64_t ttl_ms;
    uint64_t grace_ms;
    uint64_t at_most_ms;
    uint64_t attempt_timeout_ms;
    tenure_client_canceller canceller;
    const char *label;
    uint32_t shared;
    uint32_t limit;
    uint32_t slots_only;
    uint32_t require_fencing;
    uint32_t require_tenancy;
    uint32_t require_failover;
    uint32_t require_fairness;
    uint32_t reserved[17];
} tenure_client_options;
typedef struct {
    uint64_t id;
} tenure_client_lease;
typedef struct {
    const char *name;
    size_t name_length;
    uint32_t shared;
    uint32_t limit;
    uint32_t slots_only;
} tenure_client_member;
typedef struct {
    uint64_t token;
    uint64_t read_token;
    int64_t slot;
} tenure_client_holding;
typedef void (*tenure_client_callback)(void *data, tenure_client_status status, const char *message);
typedef struct {
    uint64_t token;
    char *value;
    size_t value_length;
} tenure_client_leader;
typedef struct {
    uint64_t id;
} tenure_client_observer;
#ifdef __cplusplus
extern "C" {
#endif // __cplusplus
const char *tenure_client_error_message(void);
const char *tenure_client_error_code(void);
uint32_t tenure_client_version(void);
uint32_t tenure_client_abi_version(void);
const char *tenure_client_status_name(uint32_t status);
tenure_client_status tenure_client_connect(const char *url, tenure_client_store *store);
tenure_client_status tenure_client_close(tenure_client_store store);
tenure_client_status tenure_client_init_store(const char *url);
tenure_client_status tenure_client_get_guarantees(tenure_client_store store,
                                                  tenure_client_guarantees *guarantees);
tenure_client_status tenure_client_canceller_new(tenure_client_canceller *canceller);
tenure_client_status tenure_client_cancel(tenure_client_canceller canceller);
tenure_client_status tenure_client_canceller_close(tenure_client_canceller canceller);
tenure_client_status tenure_client_acquire(tenure_client_store store,
                                           const char *name,
                                           size_t name_length,
                                           const tenure_client_options *options,
                                           int64_t timeout_ms,
                                           tenure_client_lease *lease);
tenure_client_status tenure_client_acquire_all(tenure_client_store store,
                                               const tenure_client_member *members,
                                               size_t count,
                                               const tenure_client_options *options,
                                               int64_t timeout_ms,
                                               tenure_client_lease *lease);
tenure_client_status tenure_client_token(tenure_client_lease lease, uint64_t *token);
tenure_client_status tenure_client_get_holding(tenure_client_lease lease,
                                               size_t index,
                                               tenure_client_holding *holding);
tenure_client_status tenure_client_held(tenure_client_lease lease, int64_t *remaining_ms);
tenure_client_status tenure_client_release(tenure_client_lease lease);
tenure_client_status tenure_client_begin_release(tenure_client_lease lease);
tenure_client_status tenure_client_finish_releases(void);
tenure_client_status tenure_client_wait_stopping(tenure_client_lease lease,
                                                 int64_t timeout_ms);
tenure_client_status tenure_client_wait_lost(tenure_client_lease lease, int64_t timeout_ms);
tenure_client_status tenure_client_on_stopping(tenure_client_lease lease,
                                               tenure_client_callback callback,
                                               void *data);
tenure_client_status tenure_client_on_lost(tenure_client_lease lease,
                                           tenure_client_callback callback,
                                           void *data);
tenure_client_status tenure_client_stopping_fd(tenure_client_lease lease, int *fd);
tenure_client_status tenure_client_lost_fd(tenure_client_lease lease, int *fd);
tenure_client_status tenure_client_install_fence(tenure_client_lease lease);
tenure_client_status tenure_client_check_fence(tenure_client_lease lease);
tenure_client_status tenure_client_fence_admit(tenure_client_store store,
                                               const char *resource,
                                               size_t resource_length,
                                               uint64_t token);
tenure_client_status tenure_client_fence_install_read(tenure_client_store store,
                                                      const char *resource,
                                                      size_t resource_length,
                                                      uint64_t read_token);
tenure_client_status tenure_client_fence_admit_read(tenure_client_store store,
                                                    const char *resource,
                                                    size_t resource_length,
                                                    uint64_t read_token);
tenure_client_status tenure_client_campaign(tenure_client_store store,
                                            const char *name,
                                            size_t name_length,
                                            const char *value,
                                            size_t value_length,
                                            const tenure_client_options *options,
                                            int64_t timeout_ms,
                                            tenure_client_lease *lease);
tenure_client_status tenure_client_proclaim(tenure_client_lease lease,
                                            const char *value,
                                            size_t value_length);
tenure_client_status tenure_client_get_leader(tenure_client_store store,
                                              const char *name,
                                              size_t name_length,
                                              tenure_client_leader *leader);
tenure_client_status tenure_client_observe(tenure_client_store store,
                                           const char *name,
                                           size_t name_length,
                                           tenure_client_observer *observer);
tenure_client_status tenure_client_observer_next(tenure_client_observer observer,
                                                 int64_t timeout_ms,
                                                 tenure_client_leader *leader);
tenure_client_status tenure_client_observer_close(tenure_client_observer observer);
#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus
#endif  /* TENURE_CLIENT_H */

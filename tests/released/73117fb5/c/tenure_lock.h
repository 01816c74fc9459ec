#ifndef TENURE_LOCK_H
#define TENURE_LOCK_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "tenure.h"
#ifdef __cplusplus
#endif
#define TENURE_LOCK_FOREVER UINT32_MAX
typedef enum { TENURE_LOCK_OK = 0, TENURE_LOCK_PENDING = 1, TENURE_LOCK_BUSY = 2, TENURE_LOCK_FAILED = 3, TENURE_LOCK_LOST = 4, TENURE_LOCK_NOT_HELD = 5, TENURE_LOCK_INVALID = 6, } tenure_lock_status;
typedef struct { void *context; int (*connect)(void *context, uint32_t timeout_ms); int (*send)(void *context, const uint8_t *bytes, size_t length, uint32_t timeout_ms); int (*receive)(void *context, uint8_t *buffer, size_t capacity, uint32_t timeout_ms); void (*close)(void *context); uint64_t (*now_us)(void *context); bool (*random)(void *context, uint8_t *bytes, size_t length); void (*log)(void *context, const char *message); } tenure_lock_host;
typedef struct { tenure_lock_host host; const char *name; uint32_t ttl_ms; uint32_t grace_ms; uint32_t attempt_timeout_ms; uint32_t drift_ppm; const char *user; const char *password; uint32_t database; const char *prefix; bool clock_tokens; bool wake_ups; } tenure_lock_options;
typedef struct { } tenure_lock;
tenure_lock_status tenure_lock_init(tenure_lock *lock, const tenure_lock_options *options);
tenure_lock_status tenure_lock_acquire(tenure_lock *lock, uint32_t wait_ms, uint32_t timeout_ms);
tenure_lock_status tenure_lock_service(tenure_lock *lock, uint32_t timeout_ms);
tenure_lock_status tenure_lock_release(tenure_lock *lock, uint32_t timeout_ms);
bool tenure_lock_should_stop(const tenure_lock *lock);
uint64_t tenure_lock_token(const tenure_lock *lock);
#ifdef __cplusplus
#endif
#endif

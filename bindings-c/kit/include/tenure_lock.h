// Tenure's C kit: a distributed lock on one Redis server, without a heap or threads.
//
// Nothing is renewed, and nothing stops, unless your program calls these functions. Use a lock from
// one task at a time, and never from its own callbacks. The kit's README has an example.

#ifndef TENURE_LOCK_H
#define TENURE_LOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tenure.h"

#ifdef __cplusplus
extern "C" {
#endif

// A wait or a timeout without a limit.
#define TENURE_LOCK_FOREVER UINT32_MAX

// The result of a call. The host's `log` gets the cause of FAILED, LOST and INVALID.
typedef enum {
    // The call succeeded. After an acquire or a service, the lock is held and the work may continue.
    TENURE_LOCK_OK = 0,
    // The call's timeout passed first. Repeat the call, or call tenure_lock_service().
    TENURE_LOCK_PENDING = 1,
    // Another client held the lock for the whole wait.
    TENURE_LOCK_BUSY = 2,
    // The lock was not acquired, because the server, the link or the random source failed.
    TENURE_LOCK_FAILED = 3,
    // The lease was lost or is about to end. Stop the work, treat it as failed, and release the lock.
    TENURE_LOCK_LOST = 4,
    // The lock is not held, and there is no failure to report.
    TENURE_LOCK_NOT_HELD = 5,
    // An option or an argument is invalid, or the lock is not initialised.
    TENURE_LOCK_INVALID = 6
} tenure_lock_status;

// What the kit needs from your platform. Only `context` and `log` may be NULL.
//
// A callback with a `timeout_ms` may block for that long, and should return as soon as it has made
// progress. The timeout is often 0, and never above a second. A negative result ends the connection.
typedef struct {
    // The first argument of each callback.
    void *context;

    // Begins to open a new connection, or continues after it returned 0. Returns 1 if the connection
    // is open, 0 if it is not open yet, or -1 if it failed. Never take one from a shared pool.
    int (*connect)(void *context, uint32_t timeout_ms);

    // Writes up to `length` bytes. Returns their number, 0 if there was no room in time, or -1 after
    // an error. The link must buffer 512 received bytes meanwhile.
    int (*send)(void *context, const uint8_t *bytes, size_t length, uint32_t timeout_ms);

    // Reads up to `capacity` bytes. Returns their number, 0 if none came in time, or -1 after an error
    // and AT THE END OF THE STREAM. Without a connection, it sleeps for the timeout and returns 0.
    int (*receive)(void *context, uint8_t *buffer, size_t capacity, uint32_t timeout_ms);

    // Closes the connection or abandons the connect, without blocking. It is called once for each
    // connection that was begun, even if that failed. None of its bytes may reach a later one.
    void (*close)(void *context);

    // Reads a clock in microseconds, from any origin. It must never go back or wrap around, must count
    // while the device sleeps, and must not be a cached value.
    uint64_t (*now_us)(void *context);

    // Fills `bytes` with random bytes that no other device, and no other start of this one, gets.
    // Returns false if it cannot.
    bool (*random)(void *context, uint8_t *bytes, size_t length);

    // Shows an error or a warning, which has no newline and is valid only during the call.
    void (*log)(void *context, const char *message);
} tenure_lock_host;

// Zero or NULL selects the default, except for `host` and `name`. The strings are NOT copied: keep them
// valid and unchanged while you use the lock.
typedef struct {
    tenure_lock_host host;
    // The lock's name. Together with the prefix it may have 192 bytes.
    const char *name;
    // How long the lease lasts without a renewal. Default: 30 s.
    uint32_t ttl_ms;
    // How long before the lease ends the work is told to stop. It must cover your longest step.
    // Default: a tenth of the TTL, from 100 ms to 5 s. Keep it below a quarter of the TTL, because it
    // must leave room for two renewals with the default attempt timeout.
    uint32_t grace_ms;
    // How long to wait for a reply. Default: a sixth of the TTL, at most 5 s.
    uint32_t attempt_timeout_ms;
    // How much slower than the server's your clock may run, in parts per million. The default of 1000
    // suits a crystal. An RC oscillator needs the worst case of its data sheet, such as 50000 for 5%.
    uint32_t drift_ppm;
    // The login. A password without a user is that of the user `default`.
    const char *user;
    const char *password;
    // As in the URL redis://host/DATABASE?prefix=PREFIX. All clients of the lock must agree.
    uint32_t database;
    const char *prefix;
    // It has no effect: tokens follow the server's clock unless `counter_tokens` is set.
    bool clock_tokens;
    // Whether a release wakes this lock while it waits. Otherwise it polls, and busy clients can starve
    // it. With wake-ups it subscribes to the lock's own channel while it waits.
    bool wake_ups;
    // Whether tokens count from 1, as with tokens=counter in a URL. They then go back if the server loses
    // data, and stay small only if every client of the database and the prefix counts.
    bool counter_tokens;
    // Whether to accept a server that has a maxmemory-policy of volatile-* and a memory limit. It evicts
    // held locks, so a lock can then have two holders.
    bool allow_eviction;
} tenure_lock_options;

// A lock and its buffers. It takes about 4 KiB, so make it `static`. All fields are private.
typedef struct {
    tenure_redis_lock machine;
    tenure_lock_options options;
    uint64_t wait_until;
    uint64_t cleanup_start;
    uint64_t send_start;
    uint64_t acquire_start;
    uint64_t last_return;
    uint64_t absence;
    uint64_t last_token;
    uint32_t retry_pause;
    uint32_t mark;
    uint32_t connection;
    uint16_t output_length;
    uint16_t output_sent;
    uint8_t claim;
    uint8_t phase;
    uint8_t link;
    uint8_t outcome;
    bool has_forgotten_token;
    bool has_kept_link_waiting;
    uint8_t entropy[16];
    uint8_t input[128];
    uint8_t output[TENURE_ACTION_BUFFER];
} tenure_lock;

// Checks and copies the options, without any I/O. Returns OK or INVALID. Before you initialise a lock
// again or discard it, finish its release, or its connection stays open.
tenure_lock_status tenure_lock_init(tenure_lock *lock, const tenure_lock_options *options);

// Tries to get the lock for `wait_ms`, where 0 tries once. Blocks for at most `timeout_ms`.
// Returns OK, PENDING, BUSY, FAILED or LOST. After BUSY or FAILED there is nothing to release.
//
// While an acquire is pending, this continues it with its first `wait_ms`. While the lock is held or
// LOST, it is tenure_lock_service(lock, 0): the lock is not recursive. Otherwise it starts a new
// acquire, even if tenure_lock_service() has just returned BUSY or FAILED.
//
// If the last acquire got no grant, the new one is PENDING until a pause after that one's start has
// passed: about 125 ms, doubling to at most 1 s. Its `wait_ms` counts from the end of the pause.
tenure_lock_status tenure_lock_acquire(tenure_lock *lock, uint32_t wait_ms, uint32_t timeout_ms);

// Renews the lease when that is due, or continues an acquire or a release. Call it at least five
// times per attempt timeout, so once a second by default, and five times during a shorter wait.
//
// Returns OK only if the lock is held and the work may continue. While the result is OK or PENDING, it
// blocks until that changes or `timeout_ms` has passed. With any other result it returns at once.
tenure_lock_status tenure_lock_service(tenure_lock *lock, uint32_t timeout_ms);

// Releases the lock, or cancels an acquire, and closes the connection. Stop the work first.
// Blocks for at most `timeout_ms`. If the server does not answer within the attempt timeout, the
// release ends all the same, logs that, and the lease expires.
//
// Returns OK, PENDING, or LOST if the work had to stop or the release found the lease gone. A repeated
// call gives the same result, until the next acquire. If that begins while the release is pending, a
// loss is only logged.
tenure_lock_status tenure_lock_release(tenure_lock *lock, uint32_t timeout_ms);

// Returns true if the grace period has begun or the lock is not held. Call it before each step of the
// work. It reads the clock, so it is right however long ago the lock was serviced.
bool tenure_lock_should_stop(const tenure_lock *lock);

// Returns the fencing token, or 0 if the lease is not valid. It reads the clock. The lease is still
// valid during the grace period, so that the work can finish its step.
uint64_t tenure_lock_token(const tenure_lock *lock);

#ifdef __cplusplus
}
#endif

#endif

// The Tenure client: distributed locks with fencing tokens, on any store by URL. The library
// connects and renews leases on a thread of its own. tenure.h is the library without I/O; a
// program can use both.
//
//     tenure_client_connect("redis://127.0.0.1:6379", &store);
//     tenure_client_acquire(store, "nightly", 7, NULL, TENURE_CLIENT_FOREVER, &lease);
//     tenure_client_token(lease, &token);
//     while (has_work() && tenure_client_wait_stopping(lease, 0) == TENURE_CLIENT_OK)
//         write_with(token);
//     tenure_client_release(lease);
//
// Errors. After any status but TENURE_CLIENT_OK, tenure_client_error_message() has the details.
// Results are written only with TENURE_CLIENT_OK, except that a failed call zeroes the handle that
// it would have returned. A NULL or misaligned pointer gives an error instead of a crash.
//
// Handles. A handle is a number that is never reused. Copy it freely, and use it from any number of
// threads at once. One that is zero, closed or released gives TENURE_CLIENT_INVALID_HANDLE.
//
// Names and values are bytes with a length. URLs and labels are NUL-terminated UTF-8. Durations are
// in milliseconds. No function keeps a pointer, except the `data` of a callback.
//
// Signals and fork. The library installs no signal handler, its threads block all asynchronous
// signals, and it never raises SIGPIPE in your threads. Signals do not interrupt its waits, and no
// function is async-signal-safe. In a forked child, the parent's handles give TENURE_CLIENT_FORKED:
// connect again there. A child never renews or releases its parent's leases.
//
// Windows has neither signals nor fork. There, use the library's C runtime (the DLL one, /MD) so that
// free() accepts what the library returns, and do not unload the library: its thread keeps running.

#ifndef TENURE_CLIENT_H
#define TENURE_CLIENT_H

#include <stddef.h>
#include <stdint.h>

// The timeout of a wait without a limit. Any other timeout must be 0 or more.
#define TENURE_CLIENT_FOREVER -1

// The major version of the library that this header belongs to.
#define TENURE_CLIENT_VERSION_MAJOR 0

// The minor version.
#define TENURE_CLIENT_VERSION_MINOR 2

// The patch version.
#define TENURE_CLIENT_VERSION_PATCH 0

// Increases whenever programs must be recompiled because a size, a value or a function changed.
#define TENURE_CLIENT_ABI_VERSION 1

// The call acquires `members`, and nothing else runs under its lease.
#define TENURE_CLIENT_FENCED_ON_LOCK 1

// The call runs under `lease`.
#define TENURE_CLIENT_FENCED_ON_LEASE 2

// The call has received `token` for the lock that its one member names.
#define TENURE_CLIENT_FENCED_ON_TOKEN 3

// The data is in PostgreSQL.
#define TENURE_CLIENT_FENCED_POSTGRES 1

// The data is in MySQL or MariaDB.
#define TENURE_CLIENT_FENCED_MYSQL 2

// The data is in SQLite.
#define TENURE_CLIENT_FENCED_SQLITE 3

// Placeholders are `$1`, `$2` and so on.
#define TENURE_CLIENT_FENCED_DOLLARS 1

// Each placeholder is `?`.
#define TENURE_CLIENT_FENCED_QUESTION_MARKS 2

// Placeholders are `@p1`, `@p2` and so on.
#define TENURE_CLIENT_FENCED_NAMES 3

// An isolation level. 0 is the client's default.
#define TENURE_CLIENT_FENCED_READ_UNCOMMITTED 1

// An isolation level.
#define TENURE_CLIENT_FENCED_READ_COMMITTED 2

// An isolation level.
#define TENURE_CLIENT_FENCED_REPEATABLE_READ 3

// An isolation level.
#define TENURE_CLIENT_FENCED_SERIALIZABLE 4

// Acquire the lock, and answer DONE with its `lease`. Release it after the call is freed, and only
// log a loss or a failure of that release.
#define TENURE_CLIENT_FENCED_ACQUIRE 1

// Wait for the earlier calls of the lease or the name, with tenure_client_fenced_wait().
//
// A program that must not block keeps the queues itself instead, for all its calls: join the FIFO
// queue that has the number `queue`, unless the call is in it already, and wait at most `duration_ms`
// to be the first. Answer DONE if it is, and otherwise FAILED. Leave the queue after the call is freed.
#define TENURE_CLIENT_FENCED_WAIT 2

// Sleep for `duration_ms`.
#define TENURE_CLIENT_FENCED_PAUSE 3

// Take a connection, and begin a transaction at the level `isolation`. After a failure, give the
// connection back.
#define TENURE_CLIENT_FENCED_BEGIN 4

// Send `text` with `values`, read the whole result, and answer with its first row, if it has one.
#define TENURE_CLIENT_FENCED_QUERY 5

// Send `text` with `values`, and ignore any rows.
#define TENURE_CLIENT_FENCED_EXECUTE 6

// Run the application's block. Answer FAILED for any error of it, also a cancellation. Unless
// `duration_ms` is TENURE_CLIENT_FOREVER, a block that takes longer is rolled back, so stop it then.
#define TENURE_CLIENT_FENCED_RUN_BLOCK 7

// Commit. After a success, give the connection back, and answer DONE even if that fails.
#define TENURE_CLIENT_FENCED_COMMIT 8

// Roll back, if the transaction is still open, and give the connection back. It also follows a
// failed commit. Its answer is ignored.
#define TENURE_CLIENT_FENCED_ROLL_BACK 9

// An outcome, as are all higher numbers: the transaction has committed.
#define TENURE_CLIENT_FENCED_COMMITTED 32

// The acquire or the block has failed. Report that error.
#define TENURE_CLIENT_FENCED_OWN_ERROR 33

// Nothing was committed, because of the client's first error since the last BEGIN. Each outcome from
// this one on has a message in `text`.
#define TENURE_CLIENT_FENCED_DATABASE_ERROR 34

// Another transaction kept the fence locked, so the block did not run.
#define TENURE_CLIENT_FENCED_TIMEOUT 35

// The call cannot be fenced, so the block did not run.
#define TENURE_CLIENT_FENCED_REFUSED 36

// The block returned, but its transaction had failed or ended.
#define TENURE_CLIENT_FENCED_NOT_COMMITTED 37

// The commit failed with the client's error, and may have taken effect.
#define TENURE_CLIENT_FENCED_COMMIT_UNKNOWN 38

// The action has succeeded. This is also the answer with which a call starts.
#define TENURE_CLIENT_FENCED_DONE 0

// The action has failed. For a database's error, the one cell is PostgreSQL's SQLSTATE, MySQL's
// error number or SQLite's message. There is no cell if the server sent none of these.
#define TENURE_CLIENT_FENCED_FAILED 1

// A cancellable action was interrupted or left out, because the caller has cancelled the call or the
// lease is lost.
#define TENURE_CLIENT_FENCED_CANCELLED 2

// The client did not send the statement or the commit, because the block has ended the transaction.
#define TENURE_CLIENT_FENCED_ENDED 3

// For BEGIN: the application has a transaction open on the connection, or around the call.
#define TENURE_CLIENT_FENCED_ALREADY_OPEN 4

// How long to let a statement go on after the caller has cancelled the call. Interrupting it aborts
// the transaction, so that is only for a server that does not answer.
#define TENURE_CLIENT_TRANSACTION_LOCK_GRACE_MS 5000

// Send `text`, which has no placeholders, in the transaction. Await its result even if the caller has
// cancelled the call, and answer with its first cell, if it has one.
#define TENURE_CLIENT_TRANSACTION_LOCK_QUERY 1

// An outcome: the transaction holds the lock.
#define TENURE_CLIENT_TRANSACTION_LOCK_HELD 32

// The outcome after the answer FAILED. Report your client's error, such as that of a deadlock.
#define TENURE_CLIENT_TRANSACTION_LOCK_OWN_ERROR 33

// The statement has succeeded. This is also the answer with which a call starts.
#define TENURE_CLIENT_TRANSACTION_LOCK_DONE 0

// The statement has failed.
#define TENURE_CLIENT_TRANSACTION_LOCK_FAILED 1

// The client knows that the transaction has ended.
#define TENURE_CLIENT_TRANSACTION_LOCK_ENDED 2

// The client is not for PostgreSQL. The cell names its database.
#define TENURE_CLIENT_TRANSACTION_LOCK_OTHER_DATABASE 3

// The return value of a function, which is also the kind of an error. The numbers never change;
// treat one that you do not know like TENURE_CLIENT_OTHER.
typedef enum {
    // Success.
    TENURE_CLIENT_OK = 0,
    // The lock had another holder for as long as the caller was willing to wait.
    TENURE_CLIENT_BUSY = 1,
    // The wait was cancelled. The caller does not hold the lock.
    TENURE_CLIENT_CANCELLED = 2,
    // The grace period has begun: the lease is still held, but is about to end. Stop the work.
    TENURE_CLIENT_STOPPING = 3,
    // The lease was lost, and another client may hold the lock.
    TENURE_CLIENT_LEASE_LOST = 4,
    // A fence has seen a later holder. Do not apply the write, or use what was read.
    TENURE_CLIENT_STALE_TOKEN = 5,
    // The lease has ended, but the store did not confirm the release. The lock may stay taken
    // until its TTL has passed.
    TENURE_CLIENT_UNCONFIRMED = 6,
    // The leader did not change before the timeout.
    TENURE_CLIENT_UNCHANGED = 7,
    // The server cannot be reached, did not answer in time, or is not ready to serve.
    TENURE_CLIENT_UNREACHABLE = 16,
    // The TLS handshake failed, for example because a certificate is not trusted.
    TENURE_CLIENT_TLS = 17,
    // The server rejected the credentials, or requires credentials and got none.
    TENURE_CLIENT_AUTHENTICATION = 18,
    // The user lacks a permission.
    TENURE_CLIENT_PERMISSION = 19,
    // The store's tables or container have not been created. See tenure_client_init_store().
    TENURE_CLIENT_NOT_INITIALISED = 20,
    // The server's configuration would break the lock's guarantees.
    TENURE_CLIENT_UNSAFE_SETTINGS = 21,
    // The URL is malformed, or names something that does not exist.
    TENURE_CLIENT_INVALID_ADDRESS = 22,
    // The server or this client is at capacity. The call may succeed later.
    TENURE_CLIENT_OVERLOADED = 23,
    // The store lacks a feature or a guarantee that the caller asked for.
    TENURE_CLIENT_UNSUPPORTED = 24,
    // Any other cause.
    TENURE_CLIENT_OTHER = 25,
    // A pointer is NULL or misaligned, or a name, a number or an option is invalid.
    TENURE_CLIENT_INVALID_ARGUMENT = 48,
    // A handle is zero, closed or released, or has another type.
    TENURE_CLIENT_INVALID_HANDLE = 49,
    // A handle belongs to the parent of this forked process.
    TENURE_CLIENT_FORKED = 50,
    // A bug in this library.
    TENURE_CLIENT_PANIC = 51,
    // The job is not due: it has run in this period, or its minimum interval has not passed.
    TENURE_CLIENT_ALREADY_DONE = 64,
    // The job is not due, but may not have run in this period: its record comes from a later
    // period, another schedule or an operator. Show the message as a warning.
    TENURE_CLIENT_SKIPPED = 65,
} tenure_client_status;

// How durable a store's fencing tokens are. In this enum and the next three, higher is stronger.
typedef enum {
    // The store has no increasing token.
    TENURE_CLIENT_FENCING_NONE = 1,
    // Tokens increase until the store loses its data.
    TENURE_CLIENT_FENCING_LOST_WITH_DATA = 2,
    // Tokens increase as long as the store's disk is intact.
    TENURE_CLIENT_FENCING_DURABLE = 3,
} tenure_client_fencing;

// What ends a lock whose holder has failed.
typedef enum {
    // The end of a session, which the holder learns of later than the store.
    TENURE_CLIENT_TENANCY_SESSION = 1,
    // A TTL. The holder is told to stop before it passes.
    TENURE_CLIENT_TENANCY_TTL = 2,
} tenure_client_tenancy;

// What a failover does to held locks.
typedef enum {
    // It may lose a held lock.
    TENURE_CLIENT_FAILOVER_MAY_LOSE = 1,
    // There is no failover: the store is a single server, or local.
    TENURE_CLIENT_FAILOVER_IMPOSSIBLE = 2,
    // It keeps every lease.
    TENURE_CLIENT_FAILOVER_KEEPS = 3,
} tenure_client_failover;

// The order in which waiters acquire a lock.
typedef enum {
    // No particular order.
    TENURE_CLIENT_FAIRNESS_NONE = 1,
    // The order of arrival.
    TENURE_CLIENT_FAIRNESS_FIFO = 2,
} tenure_client_fairness;

// The level of a log record. Higher is more detailed.
typedef enum {
    // An error.
    TENURE_CLIENT_LOG_ERROR = 1,
    // Something that an operator should know of, such as a failed renewal.
    TENURE_CLIENT_LOG_WARNING = 2,
    // A normal event.
    TENURE_CLIENT_LOG_INFO = 3,
    // A detail.
    TENURE_CLIENT_LOG_DEBUG = 4,
} tenure_client_log_level;

// A connection to a store. Open one, and share it between all threads and locks.
typedef struct {
    // Opaque; 0 is no store.
    uint64_t id;
} tenure_client_store;

// One run of a scheduled job that was due. It comes from another process, and nothing verifies it.
typedef struct {
    // The run's fencing token, or 0 if no run is recorded. All other fields are then zero too.
    uint64_t token;
    // When the run began, in Unix milliseconds by its own clock.
    int64_t started_ms;
    // When it ended, or 0 if it is running or was interrupted.
    int64_t ended_ms;
    // "running", "succeeded", "failed", "stopped", or "interrupted" if its end was not recorded. The
    // text is static.
    const char *state;
    // The process id.
    uint32_t pid;
    // The host name, followed by a NUL.
    char host[256];
    // The label, or "".
    char label[256];
} tenure_client_attempt;

// What a store guarantees, as determined when it was connected.
typedef struct {
    // A tenure_client_fencing.
    uint32_t fencing;
    // A tenure_client_tenancy.
    uint32_t tenancy;
    // A tenure_client_failover.
    uint32_t failover;
    // A tenure_client_fairness.
    uint32_t fairness;
    // 1 if readers can share a lock, otherwise 0.
    uint32_t shared;
    // 1 if the store keeps fences, otherwise 0.
    uint32_t fences;
    // 1 if the store supports elections, otherwise 0.
    uint32_t elections;
    // Warnings about the server's settings, one per line, or "". Valid until the store is closed.
    const char *warnings;
} tenure_client_guarantees;

// Lets another thread cancel the waits that have it in their options.
typedef struct {
    // Opaque; 0 is no canceller.
    uint64_t id;
} tenure_client_canceller;

// The settings of an acquire. Start from all zeros, which selects every default, as does a NULL
// pointer to this struct.
typedef struct {
    // The TTL of the lease: a holder that crashes is replaced after about this long. The default is
    // 30 s.
    uint64_t ttl_ms;
    // The grace period: how long before the deadline TENURE_CLIENT_STOPPING begins. Allow the time
    // that your work needs to stop. The default is a tenth of the TTL, between 100 ms and 5 s.
    uint64_t grace_ms;
    // Ends the lease this long after its grant, with a warning one grace period earlier, even if
    // the work hangs. By default there is no limit.
    uint64_t at_most_ms;
    // The timeout of one request. The default is a sixth of the TTL, and at most 5 s.
    uint64_t attempt_timeout_ms;
    // Lets another thread cancel the wait.
    tenure_client_canceller canceller;
    // Unless it is NULL, the store records the host name, the process id and this label (which may
    // be "") for `tenure status`. That takes one more request.
    const char *label;
    // If not 0, acquires a read lock, which readers share and which excludes every other holder.
    uint32_t shared;
    // If not 0, acquires a permit of a semaphore with at most this many holders, up to 128.
    uint32_t limit;
    // If not 0, the permit does not exclude a plain lock of the same name. A store without a shared
    // mode offers semaphores only with this option.
    uint32_t slots_only;
    // The weakest acceptable tenure_client_fencing. A weaker store gives TENURE_CLIENT_UNSUPPORTED.
    uint32_t require_fencing;
    // The weakest acceptable tenure_client_tenancy.
    uint32_t require_tenancy;
    // The weakest acceptable tenure_client_failover.
    uint32_t require_failover;
    // The weakest acceptable tenure_client_fairness.
    uint32_t require_fairness;
    // How far the clock rates of this host and the store may differ, in parts per million. The
    // default is 1000, so the smallest bound is 1.
    uint32_t drift_ppm;
    // If not 0, the store records nothing about the holder, even with a `label`. By default, up to 64
    // leases of a process record their holder after their first renewal, on Redis and in
    // PostgreSQL's lease table.
    uint32_t anonymous;
    // For later options. Must be zero.
    uint32_t reserved[15];
} tenure_client_options;

// An acquired lock, read lock, permit, multi-lock or leadership. Release it even after it is lost,
// to free the handle.
typedef struct {
    // Opaque; 0 is no lease.
    uint64_t id;
} tenure_client_lease;

// One lock of a multi-lock.
typedef struct {
    // The lock's name.
    const char *name;
    // The number of bytes in `name`.
    size_t name_length;
    // As in tenure_client_options.
    uint32_t shared;
    // As in tenure_client_options.
    uint32_t limit;
    // As in tenure_client_options.
    uint32_t slots_only;
} tenure_client_member;

// What a lease holds of one lock.
typedef struct {
    // The token for writes, or 0 for a read lock. A permit's token is that of its slot: keep one
    // fence for each slot.
    uint64_t token;
    // The token for the read functions of a fence. It is 0 for an exclusive lock, and with
    // `slots_only`. Never use it for a write.
    uint64_t read_token;
    // A permit's slot, from 0 and below the limit. Otherwise -1.
    int64_t slot;
} tenure_client_holding;

// Receives TENURE_CLIENT_STOPPING or TENURE_CLIENT_LEASE_LOST, and a message that is valid during
// the call. It runs on a thread of the library, whose signals are blocked. It may block and call any
// function here, but must not throw or longjmp.
typedef void (*tenure_client_callback)(void *data, tenure_client_status status, const char *message);

// One fenced call. Use it from one thread at a time.
typedef struct {
    // Opaque; 0 is no call.
    uint64_t id;
} tenure_client_fenced;

// The arguments of a call. Start from all zeros.
typedef struct {
    // ON_LOCK, ON_LEASE or ON_TOKEN.
    uint32_t form;
    // POSTGRES, MYSQL or SQLITE.
    uint32_t server;
    // DOLLARS, QUESTION_MARKS or NAMES.
    uint32_t placeholders;
    // The isolation level of the block's transaction.
    uint32_t isolation;
    // Not 0 if the lock of ON_LOCK has a schedule, which is refused.
    uint32_t has_schedule;
    // If 0, `timeout_ms` is ignored, and the timeout is two TTLs, or 60 s for ON_TOKEN.
    uint32_t has_timeout;
    // How long the call waits behind one other transaction, or TENURE_CLIENT_FOREVER.
    int64_t timeout_ms;
    // If not 0, PostgreSQL ends the session if the transaction sends nothing for this long.
    uint64_t idle_timeout_ms;
    // A number that two calls share only if they use the same database, or 0 if you have none.
    uint64_t database;
    // For ON_LEASE.
    tenure_client_lease lease;
    // For ON_TOKEN.
    uint64_t token;
    // For ON_LOCK and ON_TOKEN.
    const tenure_client_member *members;
    // The number of `members`.
    size_t member_count;
    // The calls whose blocks have led to this one, from the outermost to the innermost. Those that
    // have ended are ignored.
    const tenure_client_fenced *enclosing;
    // The number of `enclosing`.
    size_t enclosing_count;
    // For later options. Must be zero.
    uint64_t reserved[4];
} tenure_client_fenced_request;

// The result of an action.
typedef struct {
    // DONE, FAILED, CANCELLED, ENDED or ALREADY_OPEN.
    uint32_t kind;
    // The number of `cells`.
    uint32_t cell_count;
    // A row, or an error's code, as NUL-terminated texts. SQL's NULL is "".
    const char *const *cells;
    // For ACQUIRE.
    tenure_client_lease lease;
} tenure_client_fenced_answer;

// What to do next. Its pointers are valid until the next step, or until the call is freed.
typedef struct {
    // One of the actions or outcomes.
    uint32_t kind;
    // If 0, the action must be carried out and awaited, even if the caller has cancelled the call.
    uint32_t is_cancellable;
    // For BEGIN. It is 0 unless the server needs the level before the transaction.
    uint32_t isolation;
    // The number of `values`.
    uint32_t value_count;
    // For WAIT, PAUSE and RUN_BLOCK.
    int64_t duration_ms;
    // For WAIT.
    uint64_t queue;
    // A statement, or an outcome's message. It is never NULL.
    const char *text;
    // The values of the statement's placeholders, in order, or NULL. Send them as text.
    const char *const *values;
} tenure_client_fenced_action;

// The arguments of a call. Start from all zeros.
typedef struct {
    // The key, if `number_count` is 0. It is the same lock as on postgres+advisory://.
    const char *name;
    // The length of `name`.
    size_t name_length;
    // The arguments of pg_advisory_lock(): one number of 64 bits, or two of 32 bits.
    int64_t numbers[2];
    // How many of `numbers` are the key: 0, 1 or 2.
    uint32_t number_count;
    // Not 0 for a lock that admits other shared holders.
    uint32_t shared;
    // Not 0 if the caller may cancel the call, or the client limits the time of a statement. The wait
    // then has slices of at most the server's deadlock_timeout and 3 s, and others can overtake it.
    uint32_t is_cancellable;
    // Not 0 if you set `is_in_transaction` in each answer. Otherwise the first lock of a transaction
    // takes a second round trip to find that out.
    uint32_t has_status;
    // How long to wait, or TENURE_CLIENT_FOREVER. 0 tries once.
    int64_t timeout_ms;
    // For later options. Must be zero.
    uint64_t reserved[4];
} tenure_client_transaction_lock_request;

// One call that locks a transaction. Use it from one thread at a time.
typedef struct {
    // Opaque; 0 is no call.
    uint64_t id;
} tenure_client_transaction_lock;

// The result of a statement.
typedef struct {
    // DONE, FAILED, ENDED or OTHER_DATABASE. Each can be the first answer.
    uint32_t kind;
    // Not 0 if the caller has cancelled the call. It ends as soon as that leaves the transaction usable.
    uint32_t is_cancelled;
    // With `has_status`, not 0 if the connection is in a transaction after the statement.
    uint32_t is_in_transaction;
    // The first cell, as NUL-terminated text. NULL counts as empty.
    const char *cell;
} tenure_client_transaction_lock_answer;

// What to do next.
typedef struct {
    // QUERY, HELD or OWN_ERROR.
    uint32_t kind;
    // The statement of QUERY, and otherwise "". It is valid until the next step, or until the call is
    // freed.
    const char *text;
} tenure_client_transaction_lock_action;

// An election's leader. All fields are zero if there is none.
typedef struct {
    // The fencing token of the leadership.
    uint64_t token;
    // The published value, followed by a NUL. Free it with free().
    char *value;
    // The number of bytes in `value`, without the NUL.
    size_t value_length;
} tenure_client_leader;

// Follows the leader of an election, without campaigning.
typedef struct {
    // Opaque; 0 is no observer.
    uint64_t id;
} tenure_client_observer;

// How often a job may run. Start from all zeros, and set one of `once_per_ms`, `at_least_ms`, or
// `start` and `end`. Times are in Unix seconds, as from time().
typedef struct {
    // The job runs until it has succeeded once in each period of this length, which must be a whole
    // number of seconds. Periods count from 1970 in UTC.
    uint64_t once_per_ms;
    // Moves the boundaries of `once_per_ms` later, by a whole number of seconds.
    uint64_t offset_ms;
    // The shortest time between the starts of two runs, successful or not.
    uint64_t at_least_ms;
    // The start of one period of your own calendar, such as a month or a local day.
    int64_t start;
    // Its end, which should be the start of the next period.
    int64_t end;
    // The time for which this run was scheduled, if a delay could move it into the next period. The
    // default is `start`, or else the time of the call.
    int64_t due;
    // If not 0, the period is recorded before the run, so a run that fails is not repeated.
    uint32_t no_retry;
    // For later options. Must be zero.
    uint32_t reserved[7];
} tenure_client_schedule;

// The result of an asynchronous function. Later versions may add fields at the end.
typedef struct {
    // What the blocking function would have returned.
    tenure_client_status status;
    // As from tenure_client_error_message(), or "" after a success. Valid during the completion.
    const char *message;
    // Likewise, as from tenure_client_error_code().
    const char *code;
    // The lease of an acquire or a campaign that has succeeded. Release it.
    tenure_client_lease lease;
    // The leader that an observer has seen. Free its value.
    tenure_client_leader leader;
} tenure_client_result;

// Receives the result of a function whose name ends in _async. Such a function copies its arguments,
// and holds no thread while it waits. If it returns TENURE_CLIENT_OK, the completion is called exactly
// once, possibly before it returns. Otherwise the completion is never called.
//
// All completions run on one thread of the library, whose signals are blocked. One that blocks delays
// all asynchronous functions, but no renewal. It must not wait for a lock, throw or longjmp.
typedef void (*tenure_client_completion)(void *data, const tenure_client_result *result);

// One holder of a lock. Its texts come from other processes, and nothing verifies them.
typedef struct {
    // The fencing token, or 0 if the store does not know it.
    uint64_t token;
    // The remaining TTL, or -1 if there is none or the store does not know it.
    int64_t remaining_ms;
    // When the lock was acquired, in Unix milliseconds by the holder's clock. It is 0 without `host`.
    int64_t since_ms;
    // What the store itself knows about the holder, such as a process or a session, or NULL.
    const char *description;
    // The holder's host name, or NULL if it did not record it: see `label` and `anonymous` in the
    // options.
    const char *host;
    // The holder's label, or NULL.
    const char *label;
    // The holder's process id. It is 0 without `host`, and for a detached lease.
    uint32_t pid;
} tenure_client_holder;

// A lock and its holders.
typedef struct {
    // The lock's name, followed by a NUL.
    const char *name;
    // The number of bytes in `name`, without the NUL.
    size_t name_length;
    // The holders.
    const tenure_client_holder *holders;
    // Their number, which is 0 if the lock is free.
    size_t holder_count;
    // A writer that waits and holds off new readers, or NULL. A listing need not include it.
    const tenure_client_holder *waiting_writer;
    // One line for each key that blocks the lock and may be application data, or "".
    const char *warnings;
    // 1 if the holders are readers, otherwise 0.
    uint32_t shared;
} tenure_client_lock_status;

// The status of one lock, or a page of a listing. Its pointers are valid until it is closed.
typedef struct {
    // Opaque; 0 is no report.
    uint64_t id;
    // The locks.
    const tenure_client_lock_status *locks;
    // Their number.
    size_t count;
    // Where the next page begins, or NULL if there is none.
    const char *cursor;
    // The number of bytes in `cursor`.
    size_t cursor_length;
} tenure_client_report;

// A detail of a log record, such as the lock's name.
typedef struct {
    // The field's name.
    const char *name;
    // Its value.
    const char *value;
} tenure_client_log_field;

// A log record, which is valid during the call of the logger. It contains no secret.
typedef struct {
    // A tenure_client_log_level.
    uint32_t level;
    // What happened.
    const char *message;
    // The details.
    const tenure_client_log_field *fields;
    // Their number.
    size_t field_count;
} tenure_client_log_record;

// Receives the library's log records, one at a time, on a thread of its own whose signals are blocked.
// It may block and call any function here, but must not throw or longjmp. If it falls 10,000 records
// behind, further ones are dropped and a warning gives their number.
typedef void (*tenure_client_logger)(void *data, const tenure_client_log_record *record);

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// Reads the last run of the scheduled job `name` that was due, like `tenure period show`. Stores other
// than Redis, PostgreSQL and files return TENURE_CLIENT_UNSUPPORTED.
tenure_client_status tenure_client_get_last_attempt(tenure_client_store store,
                                                    const char *name,
                                                    size_t name_length,
                                                    tenure_client_attempt *attempt);

// Returns the full message of the last call on this thread that did not return TENURE_CLIENT_OK,
// or "" if there was none. It contains no secret, and is valid until the next such call on this
// thread. Never returns NULL.
const char *tenure_client_error_message(void);

// Returns the server's own code for the same error, such as "WRONGPASS" or "28P01", or "" if it
// gave none. It is valid for as long as the message.
const char *tenure_client_error_code(void);

// Returns the version of the linked library: major << 16 | minor << 8 | patch.
uint32_t tenure_client_version(void);

// Returns the TENURE_CLIENT_ABI_VERSION of the linked library. Do not use the library if it differs
// from the header's.
uint32_t tenure_client_abi_version(void);

// Returns the static name of a status, such as "lease_lost", or "unknown". Never returns NULL.
const char *tenure_client_status_name(uint32_t status);

// Connects to the store at `url`, which is anything that the `tenure` command accepts: for example
// "rediss://:password@host", "postgres://user@host/database" or the path of a folder. A server
// whose settings are unsafe for locks is refused. Broken connections are reopened automatically.
//
// For tests, "memory://NAME" is one store for each name and process.
tenure_client_status tenure_client_connect(const char *url, tenure_client_store *store);

// Closes the handle. Leases, observers and waits that use the store go on, and the connections are
// closed after the last of them.
tenure_client_status tenure_client_close(tenure_client_store store);

// Creates the tables or the container that the store at `url` needs, like `tenure store init`. It
// keeps whatever exists.
tenure_client_status tenure_client_init_store(const char *url);

// Writes the SQL that tenure_client_init_store() runs, for a migration tool. `url` may be a scheme
// alone, such as "postgres". Nothing is sent to the store. Free the text with free().
tenure_client_status tenure_client_schema(const char *url, char **sql);

// Writes the store's guarantees. This sends no request.
tenure_client_status tenure_client_get_guarantees(tenure_client_store store,
                                                  tenure_client_guarantees *guarantees);

// Creates a canceller. Close it when it is no longer needed.
tenure_client_status tenure_client_canceller_new(tenure_client_canceller *canceller);

// Makes all current and future waits with this canceller return TENURE_CLIENT_CANCELLED. Leases
// that have been acquired are not affected.
tenure_client_status tenure_client_cancel(tenure_client_canceller canceller);

// After a wait for a lock or a leadership has returned TENURE_CLIENT_CANCELLED, returns what was in
// its way: TENURE_CLIENT_BUSY, the status of a failed request, or TENURE_CLIENT_UNREACHABLE if the
// store had not answered yet. tenure_client_error_message() has the details.
//
// It describes the last such wait that this canceller ended. Returns TENURE_CLIENT_OK if there was
// none, or if it was cancelled before it began.
tenure_client_status tenure_client_last_obstacle(tenure_client_canceller canceller);

// Cancels any wait that still uses the canceller, and closes the handle.
tenure_client_status tenure_client_canceller_close(tenure_client_canceller canceller);

// Returns the size of tenure_client_options in bytes, for a language that does not read this header.
size_t tenure_client_options_size(void);

// Acquires the lock `name`, and renews it in the background until it is released or lost. Locks are
// not re-entrant: two threads exclude each other just as two processes do.
//
// With a `timeout_ms` of 0 it does not wait for another holder, and with TENURE_CLIENT_FOREVER it
// waits without a limit, even while the store is unreachable. Returns TENURE_CLIENT_BUSY if the lock
// stays held, and TENURE_CLIENT_CANCELLED if the canceller in `options` is cancelled first. After
// any error there is nothing to release.
//
// If only another waiter's reservation has kept it from a free lock, the wait ends with one try,
// which adds a round trip and at most 1 s.
tenure_client_status tenure_client_acquire(tenure_client_store store,
                                           const char *name,
                                           size_t name_length,
                                           const tenure_client_options *options,
                                           int64_t timeout_ms,
                                           tenure_client_lease *lease);

// Like tenure_client_acquire(), for several locks with different names: all or none. Two such calls
// never deadlock, whatever the order of their members. The one lease ends when any member's does.
// Each member has its own mode, so `shared`, `limit` and `slots_only` must be 0 in `options`.
tenure_client_status tenure_client_acquire_all(tenure_client_store store,
                                               const tenure_client_member *members,
                                               size_t count,
                                               const tenure_client_options *options,
                                               int64_t timeout_ms,
                                               tenure_client_lease *lease);

// Writes the fencing token, which stays the same for the whole lease and after its loss. Send it
// with every write. A read lock or a multi-lock gives TENURE_CLIENT_INVALID_ARGUMENT: use
// tenure_client_get_holding() for those.
tenure_client_status tenure_client_token(tenure_client_lease lease, uint64_t *token);

// Writes the tokens of the member at `index`, in the order that was passed to
// tenure_client_acquire_all(). Any other lease has only index 0.
tenure_client_status tenure_client_get_holding(tenure_client_lease lease,
                                               size_t index,
                                               tenure_client_holding *holding);

// Writes the name of a semaphore's slot, followed by a NUL. It is also the name of the slot's fence.
// Free it with free().
tenure_client_status tenure_client_slot_name(const char *name,
                                             size_t name_length,
                                             uint32_t slot,
                                             char **slot_name,
                                             size_t *slot_name_length);

// Reads the clock, and returns TENURE_CLIENT_OK if the lease is held, even in its grace period, or
// else TENURE_CLIENT_LEASE_LOST. Unless `remaining_ms` is NULL, writes the time until the deadline,
// or TENURE_CLIENT_FOREVER for a session lock, which has none.
tenure_client_status tenure_client_held(tenure_client_lease lease, int64_t *remaining_ms);

// Releases the lease, and waits for the store to confirm that, for at most 5 s or the timeout of one
// request if that is longer. The release then goes on in the background. The handle is invalid
// afterwards, whatever the status.
//
// Returns TENURE_CLIENT_LEASE_LOST if the lease was lost before this call, or the store no longer had
// it, so that the work may have overlapped with another holder's. TENURE_CLIENT_UNCONFIRMED means that
// no loss is known.
tenure_client_status tenure_client_release(tenure_client_lease lease);

// Like tenure_client_release(), but does not wait for the store, and so cannot report a loss that only
// the store knows of. For event loops.
tenure_client_status tenure_client_begin_release(tenure_client_lease lease);

// Waits at most 2 s for the releases that run in the background, after
// tenure_client_begin_release() or a cancelled wait. Leases that are held are left to expire.
//
// exit() does this by itself. Call it before _exit() or exec(), and before a Go program ends.
tenure_client_status tenure_client_finish_releases(void);

// Waits at most `timeout_ms` for the work to have to stop. Returns TENURE_CLIENT_OK after the timeout
// if the work can go on, TENURE_CLIENT_STOPPING in the grace period, TENURE_CLIENT_LEASE_LOST after a
// loss, and TENURE_CLIENT_INVALID_HANDLE as soon as another thread releases the lease.
//
// Use it as the sleep of a loop, or with a timeout of 0 as the check before each step. There is no
// grace period if the store reports that the lease is gone, or if its session ends.
tenure_client_status tenure_client_wait_stopping(tenure_client_lease lease,
                                                 int64_t timeout_ms);

// Like tenure_client_wait_stopping(), but waits through the grace period.
tenure_client_status tenure_client_wait_lost(tenure_client_lease lease, int64_t timeout_ms);

// Calls `callback` once, when the grace period begins or the lease is lost without one, or soon if
// that has happened already. A lease can have any number of callbacks.
//
// A release waits for callbacks that are running on other threads, and none starts afterwards. So
// `data` can be freed after the release, and a callback must not wait for the thread that releases.
// If a callback has released the lease, the owner's release gives TENURE_CLIENT_INVALID_HANDLE, and
// still waits for it. Only a release from within another callback does not wait in that case.
tenure_client_status tenure_client_on_stopping(tenure_client_lease lease,
                                               tenure_client_callback callback,
                                               void *data);

// Like tenure_client_on_stopping(), but only for the loss.
tenure_client_status tenure_client_on_lost(tenure_client_lease lease,
                                           tenure_client_callback callback,
                                           void *data);

// Opens a descriptor for poll(), epoll or kqueue. It becomes readable, and stays so, when the grace
// period begins or the lease is lost or released; tenure_client_wait_stopping() then says which. A
// read returns end of file. The descriptor is close-on-exec, and is yours to close at any time.
// On Windows this returns TENURE_CLIENT_UNSUPPORTED: set an event from a callback instead.
tenure_client_status tenure_client_stopping_fd(tenure_client_lease lease, int *fd);

// Like tenure_client_stopping_fd(), but not readable in the grace period.
tenure_client_status tenure_client_lost_fd(tenure_client_lease lease, int *fd);

// Like tenure_client_held() for `count` leases, but also renews them, because a store may have
// dropped one unnoticed. Call it before a commit that precedes their release. With
// TENURE_CLIENT_LEASE_LOST, it writes the index of a lost lease to `lost`.
//
// It waits for at most one request's timeout, and a quarter of any lease's remaining time. A store
// that fails or does not answer has reported no loss, and SQLite is not asked.
tenure_client_status tenure_client_confirm(const tenure_client_lease *leases,
                                           size_t count,
                                           size_t *lost);

// Installs the lease's token at the fence that is named after its lock, in the lock's store, so that
// earlier holders are rejected from then on. Call it once, before reading the protected data. Returns
// TENURE_CLIENT_STALE_TOKEN if a later holder has installed its own.
//
// It works for every kind of lease: readers reject earlier writers but not each other, a permit has
// the fence of its slot, and a multi-lock has the fence of each member.
tenure_client_status tenure_client_install_fence(tenure_client_lease lease);

// Returns TENURE_CLIENT_STALE_TOKEN if the same fence has seen a later holder. One can still get in
// between this check and a write; only a check in the write's own transaction prevents that.
tenure_client_status tenure_client_check_fence(tenure_client_lease lease);

// For a service that receives tokens: checks a writer's `token` at the fence `resource` in `store`,
// and raises the fence to it. This also installs a new holder's token. Returns
// TENURE_CLIENT_STALE_TOKEN if the fence has seen a later reader or writer.
//
// A check and a later write are not atomic: a later holder can still get in between them. Only a
// check in the write's own transaction prevents that.
tenure_client_status tenure_client_fence_admit(tenure_client_store store,
                                               const char *resource,
                                               size_t resource_length,
                                               uint64_t token);

// Installs a reader's token at the fence `resource`, so that earlier writers are rejected. Returns
// TENURE_CLIENT_STALE_TOKEN if the fence has seen a later writer.
tenure_client_status tenure_client_fence_install_read(tenure_client_store store,
                                                      const char *resource,
                                                      size_t resource_length,
                                                      uint64_t read_token);

// Checks an installed reader's token after a read, and changes nothing. Returns
// TENURE_CLIENT_STALE_TOKEN if the fence has seen a later writer.
tenure_client_status tenure_client_fence_admit_read(tenure_client_store store,
                                                    const char *resource,
                                                    size_t resource_length,
                                                    uint64_t read_token);

// Creates a fenced call, which runs your *block* of code in one transaction on your own connection
// to PostgreSQL, MySQL or SQLite. That commits only if no later holder of the lock has written. The
// database needs the tables of tenure_client_init_store().
//
// Call tenure_client_fenced_step() and carry out each action, until its kind is
// TENURE_CLIENT_FENCED_COMMITTED or higher. The block runs at most once.
tenure_client_status tenure_client_fenced_new(const tenure_client_fenced_request *request,
                                              tenure_client_fenced *fenced);

// Takes the answer to the last action, and writes the next one. The first answer is all zeros. This
// neither blocks nor does I/O.
//
// TENURE_CLIENT_INVALID_ARGUMENT refuses the answer, and leaves the call and its transaction as they were.
// A cell that is NULL counts as empty.
//
// These statuses are outcomes too, at which nothing was committed and no transaction
// is open: TENURE_CLIENT_STALE_TOKEN, TENURE_CLIENT_NOT_INITIALISED, TENURE_CLIENT_PERMISSION,
// TENURE_CLIENT_CANCELLED, TENURE_CLIENT_LEASE_LOST (before the block, or at its time limit), or
// TENURE_CLIENT_INVALID_HANDLE for a lease that was released.
tenure_client_status tenure_client_fenced_step(tenure_client_fenced fenced,
                                               const tenure_client_fenced_answer *answer,
                                               tenure_client_fenced_action *action);

// Carries out the action WAIT in the library's own queue: pass its `duration_ms`. Answer DONE after
// TENURE_CLIENT_OK, and FAILED after TENURE_CLIENT_BUSY.
tenure_client_status tenure_client_fenced_wait(tenure_client_fenced fenced, int64_t timeout_ms);

// Frees a call. If it has no outcome yet, roll its transaction back first.
tenure_client_status tenure_client_fenced_free(tenure_client_fenced fenced);

// Creates a call that takes an advisory lock in the transaction that you have open on PostgreSQL. The
// lock ends with that transaction, and needs no store and no tables. Read the data after the call.
//
// Call tenure_client_transaction_lock_step() and send each statement, until there is an outcome. Send
// nothing else on the connection meanwhile. The logger gets a warning after 30 s of waiting, and the
// event "request ended".
tenure_client_status tenure_client_transaction_lock_new(const tenure_client_transaction_lock_request *request,
                                                        tenure_client_transaction_lock *lock);

// Takes the answer to the last action, and writes the next one. The first answer is all zeros. This
// neither blocks nor does I/O.
//
// These statuses are outcomes too:
//
// - TENURE_CLIENT_BUSY and TENURE_CLIENT_CANCELLED. The transaction is still usable, unless a
//   statement has failed.
// - TENURE_CLIENT_INVALID_ARGUMENT if no transaction is open, and at REPEATABLE READ or SERIALIZABLE,
//   where the snapshot is older than the lock.
// - TENURE_CLIENT_UNSAFE_SETTINGS on a standby or on YugabyteDB, and TENURE_CLIENT_UNSUPPORTED on
//   another database.
tenure_client_status tenure_client_transaction_lock_step(tenure_client_transaction_lock lock,
                                                         const tenure_client_transaction_lock_answer *answer,
                                                         tenure_client_transaction_lock_action *action);

// Frees a call, which does not release the lock. If it has no outcome yet, roll the transaction back.
tenure_client_status tenure_client_transaction_lock_free(tenure_client_transaction_lock lock);

// Like tenure_client_acquire(), and then publishes `value`, such as this process's address. The
// holder of the lease is the leader of the election `name`. Release the lease to resign.
tenure_client_status tenure_client_campaign(tenure_client_store store,
                                            const char *name,
                                            size_t name_length,
                                            const char *value,
                                            size_t value_length,
                                            const tenure_client_options *options,
                                            int64_t timeout_ms,
                                            tenure_client_lease *lease);

// Publishes a new value for a lease from tenure_client_campaign(). It returns at once, and the value
// is written as soon as the store is reachable.
tenure_client_status tenure_client_proclaim(tenure_client_lease lease,
                                            const char *value,
                                            size_t value_length);

// Reads the leader of the election `name` from the store once.
tenure_client_status tenure_client_get_leader(tenure_client_store store,
                                              const char *name,
                                              size_t name_length,
                                              tenure_client_leader *leader);

// Creates an observer of the election `name`. Close it when it is no longer needed.
tenure_client_status tenure_client_observe(tenure_client_store store,
                                           const char *name,
                                           size_t name_length,
                                           tenure_client_observer *observer);

// Waits at most `timeout_ms` for a new leader, a new value, or the end of a leadership. The first
// change is the current leader, if there is one. Returns TENURE_CLIENT_UNCHANGED after the timeout,
// and TENURE_CLIENT_CANCELLED if another thread closes the observer.
//
// The store is read about once a second, and only during these calls. If several threads wait, one
// of them gets each change.
tenure_client_status tenure_client_observer_next(tenure_client_observer observer,
                                                 int64_t timeout_ms,
                                                 tenure_client_leader *leader);

// Cancels any wait for the observer, and closes the handle.
tenure_client_status tenure_client_observer_close(tenure_client_observer observer);

// Like tenure_client_acquire_all(), for a job that many machines start and one should run. The
// first member is the job's lock, which must be exclusive; its store must have fences. After a
// successful run, call tenure_client_done(). A release records nothing.
//
// Returns TENURE_CLIENT_ALREADY_DONE or TENURE_CLIENT_SKIPPED if the job is not due. The timeout and
// the canceller also cover that check, which gets at least 1 s, or half the TTL with a timeout of 0.
tenure_client_status tenure_client_acquire_scheduled(tenure_client_store store,
                                                     const tenure_client_member *members,
                                                     size_t count,
                                                     const tenure_client_schedule *schedule,
                                                     const tenure_client_options *options,
                                                     int64_t timeout_ms,
                                                     tenure_client_lease *lease);

// Writes the start and the end of the lease's period, in Unix seconds.
tenure_client_status tenure_client_get_period(tenure_client_lease lease,
                                              int64_t *start,
                                              int64_t *end);

// Records that the job has succeeded in its period, and then releases the lease. For a lease without
// a period it is tenure_client_release(). The handle is invalid afterwards, whatever the status.
//
// A job that was told to stop is only released, with TENURE_CLIENT_STOPPING or
// TENURE_CLIENT_LEASE_LOST. A record that fails is retried for the longer of 30 s and one TTL, even
// if the lease is lost meanwhile; after that the status is the store's error, and the job may run
// again. With TENURE_CLIENT_UNCONFIRMED the run is recorded. It is also recorded if only the release
// reveals a loss, and the error's message then says so.
tenure_client_status tenure_client_done(tenure_client_lease lease);

// Reports that the job has returned, for a program that cannot call tenure_client_done() at once. A
// later warning or loss then does not prevent the record. It does not block.
tenure_client_status tenure_client_end_job(tenure_client_lease lease);

// Reports that the job has returned because the program told it to stop, as at a shutdown. After the
// release, its attempt is shown as stopped, and not as failed. It does not block.
tenure_client_status tenure_client_stop_job(tenure_client_lease lease);

// Stops holding and renewing the lease, leaves it in the store, and writes its ticket: a string with
// which any process can extend or release it. Free the ticket with free(). It is a secret, so keep it
// out of logs and command lines. Two processes with one ticket would be two holders with one token, so
// fence every write.
//
// After TENURE_CLIENT_OK the handle is invalid, and the lease ends with its TTL unless it is extended.
// Otherwise `*ticket` is NULL and the lease is unchanged, so release it or call this again:
// TENURE_CLIENT_UNREACHABLE means that its last renewal failed or was not answered, and
// TENURE_CLIENT_UNSUPPORTED that it is not a plain exclusive lock on a store with tickets.
tenure_client_status tenure_client_detach(tenure_client_lease lease,
                                          char **ticket);

// Makes the ticket's lease last for at least `ttl_ms` from now, or with 0 for its own TTL. It never
// shortens the lease. Unless `remaining_ms` is NULL, writes how long the caller can rely on it.
//
// Returns TENURE_CLIENT_LEASE_LOST if the lease has ended, and TENURE_CLIENT_INVALID_ARGUMENT if the
// ticket is malformed or from another store. A failed request is retried for 5 s, and at least once.
tenure_client_status tenure_client_extend_ticket(tenure_client_store store,
                                                 const char *ticket,
                                                 uint64_t ttl_ms,
                                                 int64_t *remaining_ms);

// Releases the ticket's lease, and never a later holder's. The statuses are those of
// tenure_client_extend_ticket(): after TENURE_CLIENT_LEASE_LOST, the work may have overlapped with
// another holder's.
tenure_client_status tenure_client_release_ticket(tenure_client_store store, const char *ticket);

// Writes the fencing token of the ticket's lease. Nothing is sent to the store.
tenure_client_status tenure_client_ticket_token(const char *ticket, uint64_t *token);

// Writes the name of the ticket's lock, followed by a NUL. Free it with free(). Nothing is sent to the
// store.
tenure_client_status tenure_client_ticket_name(const char *ticket,
                                               char **name,
                                               size_t *name_length);

// The asynchronous form of tenure_client_acquire_all(), or with a `schedule` that is not NULL, of
// tenure_client_acquire_scheduled(). A wait that is cancelled just after its grant still succeeds.
tenure_client_status tenure_client_acquire_async(tenure_client_store store,
                                                 const tenure_client_member *members,
                                                 size_t count,
                                                 const tenure_client_schedule *schedule,
                                                 const tenure_client_options *options,
                                                 int64_t timeout_ms,
                                                 tenure_client_completion completion,
                                                 void *data);

// The asynchronous form of tenure_client_campaign().
tenure_client_status tenure_client_campaign_async(tenure_client_store store,
                                                  const char *name,
                                                  size_t name_length,
                                                  const char *value,
                                                  size_t value_length,
                                                  const tenure_client_options *options,
                                                  int64_t timeout_ms,
                                                  tenure_client_completion completion,
                                                  void *data);

// The asynchronous form of tenure_client_observer_next(), with a canceller in place of the timeout.
// The canceller may be zero. A wait that is cancelled loses no change.
tenure_client_status tenure_client_observer_next_async(tenure_client_observer observer,
                                                       tenure_client_canceller canceller,
                                                       tenure_client_completion completion,
                                                       void *data);

// The asynchronous form of tenure_client_wait_stopping(), without a timeout. A release completes it
// with TENURE_CLIENT_INVALID_HANDLE, but does not wait for the completion.
tenure_client_status tenure_client_wait_stopping_async(tenure_client_lease lease,
                                                       tenure_client_completion completion,
                                                       void *data);

// Like tenure_client_wait_stopping_async(), but waits through the grace period.
tenure_client_status tenure_client_wait_lost_async(tenure_client_lease lease,
                                                   tenure_client_completion completion,
                                                   void *data);

// The asynchronous form of tenure_client_release(). After TENURE_CLIENT_OK the handle is invalid. Like
// every release, the call itself waits for the lease's running callbacks and fence requests.
tenure_client_status tenure_client_release_async(tenure_client_lease lease,
                                                 tenure_client_completion completion,
                                                 void *data);

// Like tenure_client_release_async(), for tenure_client_done().
tenure_client_status tenure_client_done_async(tenure_client_lease lease,
                                              tenure_client_completion completion,
                                              void *data);

// Reads the holders of the lock `name`, like `tenure status`. The report has exactly one lock. This is
// for monitoring: it may be out of date when it arrives, so never base a write on it.
tenure_client_status tenure_client_get_status(tenure_client_store store,
                                              const char *name,
                                              size_t name_length,
                                              tenure_client_report *report);

// Reads one page of the held locks whose names start with `prefix`, like `tenure list`. Pass a NULL
// `cursor` for the first page, and then each report's until that is NULL. A page can be empty
// although more follow, and a lock can appear twice.
tenure_client_status tenure_client_list(tenure_client_store store,
                                        const char *prefix,
                                        size_t prefix_length,
                                        const char *cursor,
                                        size_t cursor_length,
                                        tenure_client_report *report);

// Frees the grant of the lock `name` that has this token, like `tenure break`, and writes 1 to `freed`,
// or 0 if there is no such grant. Take the token from the status of the same name: a permit is the
// lock of its slot.
//
// The holder relies on its lease until its next renewal fails, so it can overlap with its successor.
// Fences still reject its writes. A key that no lock client wrote is never deleted.
tenure_client_status tenure_client_break_lock(tenure_client_store store,
                                              const char *name,
                                              size_t name_length,
                                              uint64_t token,
                                              uint32_t *freed);

// Frees everything that the report points to.
tenure_client_status tenure_client_report_close(tenure_client_report report);

// Sets the process's logger for the records up to `level`, a tenure_client_log_level. NULL removes
// it. By default there is none, as in a forked child.
//
// This waits until the previous logger has received its records, so its `data` can then be freed. If
// that logger is the caller, those records are dropped instead.
tenure_client_status tenure_client_set_logger(tenure_client_logger logger,
                                              void *data,
                                              uint32_t level);

// Changes the level of the process's logger, if there is one, without waiting for it. Records that
// are already queued are still delivered.
tenure_client_status tenure_client_set_log_level(uint32_t level);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* TENURE_CLIENT_H */

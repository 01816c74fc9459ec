// Tenure: distributed locks with leases and fencing tokens.
//
// The library does no I/O, reads no clock, starts no thread and allocates no memory. For one lock on
// Redis, use tenure_redis_lock, which also runs the connection. For anything else, your program
// drives a state machine in this loop:
//
//     tenure_lease_handle(&lease, now, &input);    pass in a command, a reply or a timer tick
//     tenure_lease_poll(&lease, &output);          repeat until the output is TENURE_OUTPUT_WAIT
//
// An output is an event for your application, a request for the store, or a time to wait until.
// The functions for each store (its dialect) encode requests and decode replies into inputs.
// Before each protected step, call tenure_lease_held() and pass its token to the resource that you
// write to, where a fence rejects older holders. Close a connection after a timeout, or its late
// reply will answer the next request.
//
// Instants are readings of your clock in microseconds, from any origin. The clock must never go
// backwards and must keep counting while the host is suspended (CLOCK_BOOTTIME on Linux,
// CLOCK_MONOTONIC_RAW on macOS, CLOCK_MONOTONIC elsewhere).
// TENURE_NEVER is not a valid reading. Durations are in microseconds
// too. A `term` is the TTL of a lease. Read the clock for each call: an event loop's cached time
// stands still while your work runs, and hides an expiry.
//
// Any thread may call any function, but only one at a time may use a given object; read the clock
// under the same mutex. Only tenure_redis_lock_borrow_password() keeps a pointer to your data.
// Results are written only with TENURE_OK, unless stated otherwise. A NULL or misaligned pointer, or
// an uninitialised object, gives an error code instead of a crash.

#ifndef TENURE_H
#define TENURE_H

#include <stddef.h>
#include <stdint.h>

// The library version that this header belongs to.
#define TENURE_VERSION_MAJOR 0

#define TENURE_VERSION_MINOR 2

#define TENURE_VERSION_PATCH 0

// Increases whenever programs must be recompiled because a size, a value or a function changed.
#define TENURE_ABI_VERSION 1

// Stands for "no limit" or "no such instant".
#define TENURE_NEVER UINT64_MAX

// Add it to `assurance` with `|` to retry a renewal or a release after a permanent refusal. New
// programs should: a login or a permission that worked for the grant is often missing only briefly.
#define TENURE_RETRY_REFUSALS 256

// The size of the buffer that tenure_redis_lock_poll() needs.
#define TENURE_ACTION_BUFFER 512

// The reason of a loss that tenure_time_limit_poll() reports, in place of a tenure_loss_reason.
#define TENURE_LOSS_TIME_LIMIT 6

// The number of resources that a tenure_fence_map can hold.
#define TENURE_FENCES 256

// The maximum number of parameters of a statement.
#define TENURE_VALUES 8

// The return value of a function. The numbers never change; new ones are added at the end of their
// group.
typedef enum {
    // Success.
    TENURE_OK = 0,
    // The response is incomplete. Receive more bytes, then decode again from its start.
    TENURE_INCOMPLETE = 1,
    // Another round trip is needed. Encode the same request again and send it.
    TENURE_AGAIN = 2,
    // The lease is not held.
    TENURE_NOT_HELD = 3,
    // The fence has seen a newer token. Do not apply the write.
    TENURE_STALE = 4,
    // The same holder has already made this write or a later one. Do not apply the write.
    TENURE_OUT_OF_ORDER = 5,
    // The fence map is full.
    TENURE_FULL = 6,
    // A pointer is NULL.
    TENURE_ERROR_NULL = 16,
    // A pointer is not aligned for its type.
    TENURE_ERROR_MISALIGNED = 17,
    // The object was never initialised, has another type, or was freed.
    TENURE_ERROR_NOT_INITIALISED = 18,
    // A `kind`, or another field that holds an enum, has an invalid value. Also an invalid schedule or
    // time limit, and `entropy` that is all zeros.
    TENURE_ERROR_NO_SUCH_VALUE = 19,
    // A fencing token is 0, or above INT64_MAX.
    TENURE_ERROR_TOKEN = 20,
    // A length or count is out of range.
    TENURE_ERROR_LENGTH = 21,
    // The buffer is too small. The required length was written.
    TENURE_ERROR_BUFFER_TOO_SMALL = 22,
    // A bug in this library. Do not use the object again.
    TENURE_ERROR_PANIC = 23,
    // The TTL (`term`) is below 1 ms or above 365 days.
    TENURE_ERROR_TERM = 32,
    // The drift bound leaves no usable TTL.
    TENURE_ERROR_DRIFT = 33,
    // The attempt timeout is zero.
    TENURE_ERROR_ATTEMPT_TIMEOUT = 34,
    // `poll_floor` is below 1 ms or above `poll_ceiling`.
    TENURE_ERROR_POLL_PAUSE = 35,
    // TENURE_WAITING_BLOCK requires a session, because the wait would use up a TTL.
    TENURE_ERROR_BLOCKING_NEEDS_SESSION = 36,
    // Two renewal attempts and the grace period do not fit into the TTL.
    TENURE_ERROR_NO_ROOM_TO_RENEW = 37,
    // The store does not accept this lock name.
    TENURE_ERROR_NAME = 48,
    // The store or the state machine does not support this request or input.
    TENURE_ERROR_UNSUPPORTED = 49,
    // The received bytes are not valid in the store's protocol. Close the connection.
    TENURE_ERROR_MALFORMED = 50,
    // A quorum must have 3, 5, 7 or 9 nodes.
    TENURE_ERROR_NODES = 51,
} tenure_result;

// How a client waits for a lock that is held.
typedef enum {
    // Retry periodically.
    TENURE_WAITING_POLL = 1,
    // Retry periodically, and also when the store reports a change.
    TENURE_WAITING_POLL_AND_WATCH = 2,
    // Join the store's queue.
    TENURE_WAITING_QUEUE = 3,
    // Send one request, which the store answers when the lock is free. Requires a session.
    TENURE_WAITING_BLOCK = 4,
} tenure_waiting;

// What limits the lifetime of this store's leases.
typedef enum {
    // A TTL.
    TENURE_ASSURANCE_TERM = 1,
    // A session, which guarantees no minimum duration.
    TENURE_ASSURANCE_SESSION = 2,
} tenure_assurance;

// What tenure_redis_lock_poll() asks for. `value` and `until` are 0 where they are not mentioned.
typedef enum {
    // Poll again after any other call, and no later than `until`, which may be TENURE_NEVER.
    // Meanwhile, pass whatever the socket receives to tenure_redis_lock_received().
    TENURE_ACTION_WAIT = 1,
    // Open a new socket, whose number is `value`. Then call tenure_redis_lock_connected(), or
    // tenure_redis_lock_closed() if it fails. A connect that blocks must give up at `until`.
    TENURE_ACTION_CONNECT = 2,
    // Write all `value` bytes of the buffer to the socket, or call tenure_redis_lock_closed(). They
    // may contain the password. The next poll overwrites them.
    TENURE_ACTION_SEND = 3,
    // Close the socket or abandon the connect, and discard anything unwritten. This comes once between
    // any two connects, also after tenure_redis_lock_closed().
    TENURE_ACTION_CLOSE = 4,
    // Log the text in the buffer, which has `value` bytes and a NUL: a weakened guarantee.
    TENURE_ACTION_WARNING = 5,
    // The same for a failure, with the server's own text if it sent one. Continue to poll.
    TENURE_ACTION_ERROR = 6,
    // The lock is acquired. `value` is the fencing token, and `until` the first deadline.
    TENURE_ACTION_ACQUIRED = 7,
    // The lease could not be renewed. Stop the work before `until`, and release the lock.
    TENURE_ACTION_STOPPING = 8,
    // The lease was lost, or its release found it gone. `value` is a tenure_loss_reason.
    TENURE_ACTION_LOST = 9,
    // The lock is released. `value` is 1 if the server confirmed that; otherwise the lease expires.
    TENURE_ACTION_RELEASED = 10,
    // The lock was not acquired. `value` is a tenure_deny_reason.
    TENURE_ACTION_DENIED = 11,
    // The cleanup after LOST, RELEASED or DENIED has ended. Acquire again, or close the socket and
    // discard the object. If the server is down, this can take a TTL, so wait for at most one attempt
    // timeout. Then close the socket, and discard the object or initialise it again.
    TENURE_ACTION_FINISHED = 12,
} tenure_action;

typedef enum {
    // There are no more outputs.
    TENURE_OUTPUT_WAIT = 1,
    TENURE_OUTPUT_EVENT = 2,
    TENURE_OUTPUT_REQUEST = 3,
} tenure_output_kind;

typedef enum {
    // The lease is held.
    TENURE_EVENT_ACQUIRED = 1,
    // A renewal failed. After a permanent refusal it is retried only with TENURE_RETRY_REFUSALS.
    TENURE_EVENT_AT_RISK = 2,
    // A renewal succeeded after AT_RISK.
    TENURE_EVENT_RECOVERED = 3,
    // The lease is about to end and cannot recover. Stop the protected work before `until`.
    TENURE_EVENT_STOPPING = 4,
    // The lease was lost.
    TENURE_EVENT_LOST = 5,
    // The release that you requested has finished.
    TENURE_EVENT_RELEASED = 6,
    // The lease was not acquired.
    TENURE_EVENT_DENIED = 7,
    // The store granted a token that is not higher than an earlier one, so it has lost data. A
    // fence that has seen a higher token will reject this one.
    TENURE_EVENT_TOKEN_WENT_BACK = 8,
    // All clean-up at the store has finished. The machine can be discarded or reused.
    TENURE_EVENT_CLOSED = 9,
    // Elections: the leader or its value changed. The value is the one that came with your last
    // TENURE_REPLY_SEEN.
    TENURE_EVENT_LEADER_CHANGED = 10,
} tenure_event_kind;

// What keeps a held lease valid.
typedef enum {
    // A TTL: no other client can hold the lease before `until`.
    TENURE_BASIS_TERM = 1,
    // A session, which may have ended without the client knowing yet.
    TENURE_BASIS_SESSION = 2,
} tenure_basis;

// Why a lease was lost.
typedef enum {
    // The deadline passed without a renewal.
    TENURE_LOSS_EXPIRED = 1,
    // The store has no record of the lease.
    TENURE_LOSS_GONE = 2,
    // The session has ended.
    TENURE_LOSS_SESSION_LOST = 3,
    // The session stopped responding.
    TENURE_LOSS_SESSION_UNKNOWN = 4,
    // Your clock went backwards.
    TENURE_LOSS_CLOCK_WENT_BACK = 5,
} tenure_loss_reason;

// Why a lease was not acquired.
typedef enum {
    // This machine is already acquiring or holding a lease, which is not affected.
    TENURE_DENY_IN_USE = 1,
    // Another client held the lock for the whole wait.
    TENURE_DENY_BUSY = 2,
    // The store did not respond or refused the request. See `failure`.
    TENURE_DENY_FAILED = 3,
    // The grant arrived with too little of its TTL left.
    TENURE_DENY_TOO_LATE = 4,
    // The caller cancelled the wait.
    TENURE_DENY_CANCELLED = 5,
    // The session was lost before the grant.
    TENURE_DENY_SESSION_LOST = 6,
    // Your clock went backwards.
    TENURE_DENY_CLOCK_WENT_BACK = 7,
} tenure_deny_reason;

typedef enum {
    // Acquire the lease if it is free or already belongs to this nonce. Reply: GRANTED or BUSY.
    TENURE_REQUEST_ACQUIRE = 1,
    // Join the queue. Reply: ENQUEUED, or GRANTED if the queue was empty.
    TENURE_REQUEST_ENQUEUE = 2,
    // Acquire the lease if this queue entry is first. Reply: GRANTED, NOT_YET or GONE.
    TENURE_REQUEST_CLAIM = 3,
    // Extend the lease or the queue entry. Reply: RENEWED or GONE.
    TENURE_REQUEST_RENEW = 4,
    // Remove the lease or queue entry of this nonce. Reply: RELEASED or GONE.
    TENURE_REQUEST_RELEASE = 5,
    // Close the connection that this nonce used. Reply: RELEASED.
    TENURE_REQUEST_DISCONNECT = 6,
    // Start delivering TENURE_INPUT_HINT for this lock. Reply: WATCHING.
    TENURE_REQUEST_WATCH = 7,
    // Stop delivering hints. There is no reply.
    TENURE_REQUEST_UNWATCH = 8,
    // Quorum nodes: make the nonce the owner unless another nonce is, and raise the node's counter
    // to `token` if that is higher. Reply: LOCKED or BUSY.
    TENURE_REQUEST_LOCK = 9,
    // Quorum nodes: raise the counter to `token` if the nonce is the owner and `token` is higher.
    // Reply: RAISED, HIGHER or GONE.
    TENURE_REQUEST_RAISE = 10,
    // Elections: publish your value. Reply: PROCLAIMED. The store refuses if the nonce does not
    // hold the lease or has published a later edition.
    TENURE_REQUEST_PROCLAIM = 11,
    // Elections: read the current leader and its value. Reply: SEEN.
    TENURE_REQUEST_LOOK = 12,
} tenure_request_kind;

typedef enum {
    // Acquire the lease.
    TENURE_INPUT_ACQUIRE = 1,
    // Release the lease, or stop waiting for it.
    TENURE_INPUT_RELEASE = 2,
    // The store replied. A dialect function such as tenure_redis_decode() writes this input.
    TENURE_INPUT_REPLY = 3,
    // A request failed.
    TENURE_INPUT_FAILED = 4,
    // The lock may have become free. Hints may be lost, repeated or late.
    TENURE_INPUT_HINT = 5,
    // The session of a nonce has ended.
    TENURE_INPUT_SESSION_LOST = 6,
    // Time has passed.
    TENURE_INPUT_TICK = 7,
    // Elections: you have a new value. It is published at once if you lead, and otherwise when you
    // are elected.
    TENURE_INPUT_PROCLAIM = 8,
    // Elections: start reporting leader changes. An observer does not have to be a candidate.
    TENURE_INPUT_OBSERVE = 9,
} tenure_input_kind;

typedef enum {
    // The nonce holds the lease.
    TENURE_REPLY_GRANTED = 1,
    // Another client holds the lease.
    TENURE_REPLY_BUSY = 2,
    // The nonce has an entry in the queue.
    TENURE_REPLY_ENQUEUED = 3,
    // The queue entry is not first yet.
    TENURE_REPLY_NOT_YET = 4,
    // The lease or queue entry was extended.
    TENURE_REPLY_RENEWED = 5,
    // The store has no record of the nonce.
    TENURE_REPLY_GONE = 6,
    // The lease or queue entry was removed.
    TENURE_REPLY_RELEASED = 7,
    // The watch is established.
    TENURE_REPLY_WATCHING = 8,
    // Quorum nodes: the nonce is the owner.
    TENURE_REPLY_LOCKED = 9,
    // Quorum nodes: the counter was raised to the token.
    TENURE_REPLY_RAISED = 10,
    // Quorum nodes: the counter was already at or above the token.
    TENURE_REPLY_HIGHER = 11,
    // Elections: the value was published.
    TENURE_REPLY_PROCLAIMED = 12,
    // Elections: the current leader, if there is one.
    TENURE_REPLY_SEEN = 13,
} tenure_reply_kind;

// How long a grant is valid.
typedef enum {
    // For the reply's `term`.
    TENURE_PROMISE_TERM = 1,
    // As long as the session is alive.
    TENURE_PROMISE_SESSION = 2,
    // As long as the queue entry is valid.
    TENURE_PROMISE_PLACE = 3,
} tenure_promise;

// Whether the store may have executed a failed request.
typedef enum {
    // It was not executed, because it never left this host.
    TENURE_FAILURE_NOT_SENT = 1,
    // It may have been executed: it was sent, but no response arrived.
    TENURE_FAILURE_UNKNOWN = 2,
    // It was not executed, because the store rejected it.
    TENURE_FAILURE_REFUSED = 3,
} tenure_failure_kind;

typedef enum {
    TENURE_VALUE_NULL = 1,
    // bigint.
    TENURE_VALUE_INTEGER = 2,
    // bytea or VARBINARY. Not NUL-terminated.
    TENURE_VALUE_BYTES = 3,
    // text or VARCHAR. Not NUL-terminated. In a result, use it for every column that arrived as
    // text, including numbers.
    TENURE_VALUE_TEXT = 4,
} tenure_value_kind;

typedef enum {
    // The statement returned at least one row.
    TENURE_ANSWER_ROW = 1,
    // The statement returned no rows.
    TENURE_ANSWER_NO_ROW = 2,
    // The statement failed.
    TENURE_ANSWER_ERROR = 3,
} tenure_answer_kind;

// Scripts that your program runs itself, outside any state machine.
typedef enum {
    // Raises the fence of data kept in Redis. A new holder runs it before its first read. Key: the
    // fence. Argument: the token. Returns "installed", or "stale" and the highest token.
    TENURE_REDIS_INSTALL = 1,
    // Sets a key if the fence admits the token. Keys: the fence and the key to set. Arguments: the
    // token and the value. Returns "written", or "stale" and the highest token. To fence a script
    // of your own, start it with the lines before the second SET.
    TENURE_REDIS_WRITE = 2,
    // Reports a server's membership in a quorum. Key: "__tenure:1:quorum". Returns "seated", the
    // node ID, the quorum ID and the number of nodes; any other reply means that the server does
    // not vote. All servers must report the same quorum and its full size. A Rust client forms the
    // quorum when it first connects.
    TENURE_REDIS_CENSUS = 3,
} tenure_redis_script_kind;

// The stores whose settings can be checked.
typedef enum {
    TENURE_STORE_REDIS = 1,
    TENURE_STORE_POSTGRES = 2,
    // MySQL or MariaDB.
    TENURE_STORE_MYSQL = 3,
    TENURE_STORE_ETCD = 4,
    TENURE_STORE_AZURE_BLOB = 5,
} tenure_store_kind;

typedef enum {
    // Periods of one length, counted from 1970 in UTC.
    TENURE_SCHEDULE_EVERY = 1,
    // A minimum time between the starts of two runs, successful or not.
    TENURE_SCHEDULE_AT_LEAST = 2,
    // One period of your own calendar.
    TENURE_SCHEDULE_BETWEEN = 3,
} tenure_schedule_kind;

typedef enum {
    // Admit the token at the record's fence, and pass the result to tenure_period_handle(). Never
    // read the fence instead, because a replica could answer.
    TENURE_PERIOD_RAISE = 1,
    // Check that the lease is still held, and run the job.
    TENURE_PERIOD_RUN = 2,
    // Skip the job: it has run in this period, or its minimum interval has not passed.
    TENURE_PERIOD_DONE = 3,
    // Skip the job, with a warning. The record does not show that this period has run: it comes from
    // a later period, another schedule or an operator.
    TENURE_PERIOD_OTHER_RECORD = 4,
    // Fail. The record is so far ahead that a clock is wrong, or the period was shortened.
    TENURE_PERIOD_RECORD_AHEAD = 5,
    // The run is recorded. Release the lock.
    TENURE_PERIOD_RECORDED = 6,
} tenure_period_step_kind;

// How a request for the record failed.
typedef enum {
    // No reply came, or the store refused for now.
    TENURE_RECORD_TEMPORARY = 1,
    // The store refused the login or a permission.
    TENURE_RECORD_DENIED = 2,
    // The store refused for another permanent reason.
    TENURE_RECORD_PERMANENT = 3,
} tenure_record_failure;

// The configuration of a lease. Call tenure_config_init() for the defaults, then change what you
// need. Durations are in microseconds.
typedef struct {
    // The TTL to request, from 1 ms to 365 days. A holder that crashes is replaced after about
    // this long. Default: 30 s.
    uint64_t term;
    // How long before the deadline TENURE_EVENT_STOPPING is reported. Set it to the time your work
    // needs to stop. The default, TENURE_NEVER, means a tenth of the TTL, limited to between 100
    // ms and 5 s.
    uint64_t grace;
    // The timeout for one request. The default, TENURE_NEVER, means a sixth of the TTL, at most 5
    // s. A quorum waits half as long for each node, so set it to more than twice the slowest
    // response time.
    uint64_t attempt_timeout;
    // The shortest and the longest pause between attempts while another client holds the lock.
    // Defaults: 20 ms and 1 s.
    uint64_t poll_floor;
    uint64_t poll_ceiling;
    // The resolution of the store's clock. Default: 1 ms.
    uint64_t quantum;
    // A safety margin subtracted from every TTL. It must cover the resolution of your own clock.
    // Default: 1 ms.
    uint64_t margin;
    // The largest difference between the rates of your clock and the store's, in parts per
    // million. Default: 1000.
    uint32_t drift;
    // A tenure_waiting. Default: TENURE_WAITING_POLL.
    uint32_t waiting;
    // A tenure_assurance, optionally with TENURE_RETRY_REFUSALS. Default: TENURE_ASSURANCE_TERM.
    uint32_t assurance;
} tenure_config;

// An exclusive lock with its own connection to one Redis server. It logs in, selects the database,
// checks the server, loads scripts, matches replies to requests, retries, and says when to reconnect.
// Your program supplies a socket, a clock and random bytes.
//
// Its functions take only numbers and byte buffers. A cluster is refused. Except in firmware, it holds
// acquires back after the server has restarted, until the uptime reaches their TTL or 30 s.
typedef struct {
    uint64_t opaque[384];
} tenure_redis_lock;

// The state machine of one client for one lock. You allocate it; its contents are private. It
// holds no pointers and needs no destructor, so it can be discarded after TENURE_EVENT_CLOSED.
// A language with a moving garbage collector can keep it in managed memory.
typedef struct {
    uint64_t opaque[72];
} tenure_lease;

// The identifier of one request.
typedef struct {
    uint32_t instance;
    uint32_t generation;
    uint32_t sequence;
} tenure_op;

// A store's reply. Each field lists the kinds for which it is read.
typedef struct {
    // A tenure_reply_kind.
    uint32_t kind;
    // GRANTED: a tenure_promise.
    uint32_t promise;
    // GRANTED, ENQUEUED, LOCKED, SEEN: the attempt that owns the lease or queue entry.
    uint8_t nonce[16];
    // GRANTED: the fencing token. BUSY: the holder's token, or 0. SEEN: the leader's token, or 0
    // if there is no leader. From a quorum node: its counter, or 0.
    uint64_t token;
    // GRANTED with TENURE_PROMISE_TERM, ENQUEUED, RENEWED, LOCKED: the granted TTL, in
    // microseconds.
    uint64_t term;
    // BUSY, SEEN: the holder's remaining TTL, or TENURE_NEVER if the store does not report it.
    uint64_t retry_after;
    // When the exchange that produced this reply began, if that was before the request was polled;
    // otherwise TENURE_NEVER. It can only make a deadline earlier.
    uint64_t as_of;
    // LOCKED: 1 if the token was higher than the node's counter, which was raised to it.
    uint32_t accepted;
    // SEEN: the version of the leader's value.
    uint32_t edition;
} tenure_reply;

// Why a request failed.
typedef struct {
    // A tenure_failure_kind.
    uint32_t kind;
    // REFUSED: 1 if a retry cannot succeed. With TENURE_RETRY_REFUSALS, a renewal or a release is
    // retried all the same.
    uint32_t permanent;
    // REFUSED: how long to wait before a retry, in microseconds, or TENURE_NEVER if the store does
    // not say.
    uint64_t retry_after;
} tenure_failure;

// An input to a state machine. `kind` selects the fields that are read; set the others to zero.
typedef struct {
    // A tenure_input_kind.
    uint32_t kind;
    // REPLY, FAILED: the `op` of the request.
    tenure_op op;
    // ACQUIRE: 16 fresh random bytes. Never reuse them, on any host. All zeros is refused with
    // TENURE_ERROR_NO_SUCH_VALUE.
    uint8_t entropy[16];
    // ACQUIRE: the instant at which to stop waiting for another holder. Use 0 to not wait, or
    // TENURE_NEVER to wait indefinitely.
    uint64_t until;
    // REPLY: the store's reply.
    tenure_reply reply;
    // FAILED: why there is no reply.
    tenure_failure failure;
    // SESSION_LOST: the attempt whose session ended.
    uint8_t nonce[16];
} tenure_input;

// An event for your application. Each field lists the kinds for which it is set.
typedef struct {
    // A tenure_event_kind.
    uint32_t kind;
    // Numbers this machine's leases, starting at 1.
    uint32_t generation;
    // ACQUIRED: the fencing token, to pass with every write. TOKEN_WENT_BACK: the token that was
    // granted. LEADER_CHANGED: the leader's token, to send with every request to it, or 0 if no
    // leader is known.
    uint64_t token;
    // TOKEN_WENT_BACK: the highest token seen before.
    uint64_t seen;
    // ACQUIRED, RECOVERED: a tenure_basis.
    uint32_t basis;
    // LOST: a tenure_loss_reason. DENIED: a tenure_deny_reason.
    uint32_t reason;
    // ACQUIRED, RECOVERED, STOPPING: the deadline, or 0 for a session lease.
    uint64_t until;
    // ACQUIRED, RECOVERED, for a session lease: when the session was last known to be alive.
    uint64_t last_ok;
    // DENIED with TENURE_DENY_FAILED: the failure.
    tenure_failure failure;
    // RELEASED: 1 if the store confirmed the release, or 0 if the lease is left to expire.
    uint32_t confirmed;
} tenure_event;

// A request for the store. A dialect function such as tenure_redis_encode() converts it to the
// store's protocol.
typedef struct {
    // Identifies the request. Pass it back with the reply.
    tenure_op op;
    // A tenure_request_kind.
    uint32_t kind;
    // The response deadline. After it, the machine assumes TENURE_FAILURE_UNKNOWN.
    uint64_t respond_by;
    // Identifies the acquisition attempt, and so the holder, at the store.
    uint8_t nonce[16];
    // ACQUIRE, ENQUEUE, CLAIM, RENEW, LOCK: the requested TTL, in microseconds.
    uint64_t term;
    // ACQUIRE: 1 if the store may delay its response until the lock is free.
    uint32_t block;
    // The number of responses that the dialect has processed. Do not change it.
    uint32_t round;
    // Quorums: the index of the node to send it to, starting at 0.
    uint32_t node;
    // PROCLAIM: the version of your value.
    uint32_t edition;
    // LOCK, RAISE: the token that the lease gets if a majority of nodes accepts it. PROCLAIM: the
    // leader's token.
    uint64_t token;
} tenure_request;

// An output of a state machine. `kind` selects the valid field; the others are zero.
typedef struct {
    // A tenure_output_kind.
    uint32_t kind;
    // TENURE_OUTPUT_EVENT: the event for your application.
    tenure_event event;
    // TENURE_OUTPUT_REQUEST: the request to send to the store.
    tenure_request request;
    // TENURE_OUTPUT_WAIT: call `handle` when something happens, and at this instant at the latest.
    uint64_t until;
} tenure_output;

// The state of a held lease.
typedef struct {
    // The fencing token, to pass with every write.
    uint64_t token;
    // The deadline, or 0 for a session lease.
    uint64_t until;
    // For a session lease: when the session was last known to be alive.
    uint64_t last_ok;
    // A tenure_basis.
    uint32_t basis;
} tenure_held;

// The state machine of one client for a lock that is held on a majority of 3, 5, 7 or 9
// independent stores. Use it like a tenure_lease, but send each request to the node that it names.
typedef struct {
    uint64_t opaque[336];
} tenure_quorum;

// The state machine of one participant in a leader election. The holder of the lease is the leader
// and publishes a value, such as its address. Use it like a tenure_lease; it has a few more inputs
// and requests and one more event. Your program stores the value, and the machine says when to
// publish it and when to read the leader's.
typedef struct {
    uint64_t opaque[96];
} tenure_election;

// The check that a resource applies to writes: once a newer holder is installed, it rejects the
// writes of older holders. Store the highest token with the data, and update both in one
// transaction.
typedef struct {
    uint64_t opaque[6];
} tenure_fence;

// A set of fences, looked up by resource name. A full map rejects new names and never evicts one,
// because a forgotten fence would admit a stale holder. For more resources, store a tenure_fence
// with each one in a map of your own.
typedef struct {
    uint64_t opaque[2200];
} tenure_fence_map;

// A fence for a resource that has readers as well as writers. Once a holder is accepted, every
// earlier holder that conflicts with it is rejected. Readers never reject each other.
typedef struct {
    uint64_t opaque[8];
} tenure_shared_fence;

// What to store with the data, and update in the same transaction. All zeros is a new fence.
typedef struct {
    // The highest token of any reader or writer: the same number as in a tenure_fence.
    uint64_t highest;
    // What `highest` was after the latest reader was installed, or 0 if none was.
    uint64_t read_at;
    // The last writer's token at that time, or 0 if there was none.
    uint64_t written;
} tenure_shared_fence_state;

// Limits how long a lease is held, however often it is renewed. It warns one grace period before the
// limit, and ends the lease at the limit. It works beside a lease, a quorum or an election.
typedef struct {
    uint64_t opaque[10];
} tenure_time_limit;

// Decides whether one run of a scheduled job is due, and what to record. The record is a fence in
// the lock's store, whose token is the time until which the job is done.
typedef struct {
    uint64_t opaque[24];
} tenure_period;

// How often a job may run. Set the fields that `kind` does not use to zero. Periods use the time of
// day, so **all their times are Unix seconds**, as from time(). Durations are in microseconds.
typedef struct {
    // A tenure_schedule_kind.
    uint32_t kind;
    // EVERY, BETWEEN: if not 0, the period is recorded before the run instead of after its success.
    uint32_t no_retry;
    // EVERY: the length of a period, a whole number of seconds. AT_LEAST: the interval.
    uint64_t length;
    // EVERY: moves the boundaries later, by a whole number of seconds.
    uint64_t offset;
    // BETWEEN: the start of the period.
    uint64_t start;
    // BETWEEN: its end, which should be the start of the next period.
    uint64_t end;
    // The time for which the run was scheduled. With 0 it is `start`, or else the current time.
    uint64_t due;
} tenure_schedule;

// What to do next for a tenure_period.
typedef struct {
    // A tenure_period_step_kind.
    uint32_t kind;
    // RAISE: the token to admit. DONE, OTHER_RECORD, RECORD_AHEAD: the record. Otherwise 0.
    uint64_t record;
    // The start of the run's period.
    uint64_t start;
    // Its end.
    uint64_t end;
} tenure_period_step;

// A parameter of a statement, or a column of a result row.
typedef struct {
    // A tenure_value_kind.
    uint32_t kind;
    // INTEGER.
    int64_t integer;
    // BYTES, TEXT.
    const char *bytes;
    size_t length;
} tenure_value;

// A statement for a SQL store. Send it on its own, outside any transaction, and only once. Do not
// move or copy the struct: its values point into it, or to your lock name.
typedef struct {
    // The NUL-terminated SQL. It is one of a few static strings, so it can be prepared once. NULL
    // means that there is nothing to send and no reply to wait for.
    const char *text;
    // The parameters, of which the first `count` are set.
    tenure_value values[TENURE_VALUES];
    size_t count;
    uint8_t storage[80];
} tenure_statement;

// A SQL store's response to a statement.
typedef struct {
    // A tenure_answer_kind.
    uint32_t kind;
    // ROW: the columns of the first row.
    const tenure_value *cells;
    size_t count;
    // ERROR: the five characters of the SQLSTATE.
    char state[5];
    // ERROR: the MySQL error number.
    uint32_t number;
    // NO_ROW: MySQL's last insert ID.
    uint64_t last_id;
} tenure_answer;

// A store's HTTP response.
typedef struct {
    uint32_t status;
    // The response headers, one per line.
    const char *headers;
    size_t headers_length;
    const char *body;
    size_t body_length;
} tenure_http_answer;

// An HTTP request for a store. The strings are NUL-terminated and point into your buffer.
typedef struct {
    const char *method;
    // What to append to your base URL: a path, or a query without its question mark.
    const char *path;
    // Header lines, each ending in CRLF. Add your authentication headers and Content-Length.
    const char *headers;
    const char *body;
    // The number of bytes used in the buffer.
    size_t length;
} tenure_http_request;

// A check of one server's settings, with the same rules as the `tenure` command. Run it on each
// new connection, before the first lock request.
//
// While tenure_settings_next() returns TENURE_AGAIN, send its query and pass the response to the
// tenure_settings_read_*() function for the store. Then call tenure_settings_verdict(). If a
// response does not arrive, repeat the check: never skip it.
typedef struct {
    uint64_t opaque[32];
} tenure_settings;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// Returns the version of the linked library: major << 16 | minor << 8 | patch.
uint32_t tenure_version(void);

// Returns the TENURE_ABI_VERSION of the linked library. Do not use the library if it differs from
// the header's.
uint32_t tenure_abi_version(void);

// Returns a static description of a result. Never returns NULL.
const char *tenure_result_text(uint32_t result);

// Fills `config` with the defaults.
tenure_result tenure_config_init(tenure_config *config);

// Returns `sizeof(tenure_redis_lock)`, for a language that cannot read this header. The memory must
// be aligned to 8 bytes.
size_t tenure_redis_lock_size(void);

// Initialises a lock, and copies the texts into it. `ttl` and `grace` are as in tenure_config, so a
// `grace` of TENURE_NEVER is the default. Each later argument may be 0 or NULL.
//
// An empty `user` is `default`. `prefix` is the address option of that name. It and `database` must be
// the same for all clients of the lock. `clock_tokens` (0 or 1) has no effect: tokens follow the server's
// clock unless you call tenure_redis_lock_set_counter_tokens().
//
// Returns TENURE_ERROR_NAME if the name is empty or reserved, the prefix is invalid, or both together
// exceed 192 bytes, and TENURE_ERROR_LENGTH if the user or the password exceeds 256.
tenure_result tenure_redis_lock_init(tenure_redis_lock *lock,
                                     const char *name,
                                     size_t name_length,
                                     uint64_t ttl,
                                     uint64_t grace,
                                     const char *user,
                                     size_t user_length,
                                     const char *password,
                                     size_t password_length,
                                     uint32_t database,
                                     const char *prefix,
                                     size_t prefix_length,
                                     uint32_t clock_tokens);

// Sets how much slower than the server's your clock may run, in parts per million. The default of 1000
// suits a crystal. An RC oscillator needs the worst case of its data sheet, such as 50000 for 5%.
//
// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED, and
// TENURE_ERROR_DRIFT or TENURE_ERROR_NO_ROOM_TO_RENEW if the bound leaves too little of the TTL. The
// lock then keeps its previous bound.
tenure_result tenure_redis_lock_set_drift(tenure_redis_lock *lock,
                                          uint32_t ppm);

// Sets how long to wait for the reply to one request. The default is a sixth of the TTL, up to 5 s.
// tenure_redis_lock_init() checks the grace period against that default.
//
// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED,
// TENURE_ERROR_ATTEMPT_TIMEOUT for 0, and TENURE_ERROR_NO_ROOM_TO_RENEW if two attempts to renew would
// not fit into the TTL. Nothing changes then.
tenure_result tenure_redis_lock_set_attempt_timeout(tenure_redis_lock *lock,
                                                    uint64_t timeout);

// Sets the shortest and the longest pause between a waiter's polls. The defaults are 20 ms and 1 s.
//
// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED, and
// TENURE_ERROR_POLL_PAUSE unless 1 ms <= `shortest` <= `longest`. Nothing changes then.
tenure_result tenure_redis_lock_set_poll_pause(tenure_redis_lock *lock,
                                               uint64_t shortest,
                                               uint64_t longest);

// Sets whether a release wakes this lock while it waits (1), or it only polls (0, the default), so
// that two busy clients can starve it. With wake-ups, its socket is subscribed to the lock's own
// channel while it waits. If the server refuses RESP3 or SUBSCRIBE, it polls.
//
// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED.
tenure_result tenure_redis_lock_set_wake_ups(tenure_redis_lock *lock, uint32_t enabled);

// Sets whether tokens count from 1 (1), like `tokens=counter` in an address, or are raised to the
// server's time in microseconds (0, the default). Counted tokens go back if the server loses data, and
// stay small only if every client of the database and the prefix counts.
//
// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED.
tenure_result tenure_redis_lock_set_counter_tokens(tenure_redis_lock *lock,
                                                   uint32_t enabled);

// Sets whether to accept a server that evicts held locks (1), like `allow_eviction=true` in an address.
// A lock can then have two holders. With 0, the default, acquires are denied on a server that has a
// `maxmemory-policy` of `volatile-*` and a memory limit. `allkeys-*` is refused in any case.
//
// Returns TENURE_ERROR_UNSUPPORTED between an acquire and its TENURE_ACTION_FINISHED.
tenure_result tenure_redis_lock_set_allow_eviction(tenure_redis_lock *lock,
                                                   uint32_t enabled);

// Replaces the password for later connections, at any time. It may have any length, as a cloud's
// login token needs. A handshake in progress starts again, and a connection that is ready stays.
//
// The password is NOT copied. Keep its bytes valid and unchanged until the next call of this function
// or of tenure_redis_lock_init() has returned TENURE_OK, or you have discarded the lock.
tenure_result tenure_redis_lock_borrow_password(tenure_redis_lock *lock,
                                                const char *password,
                                                size_t password_length);

// Starts to acquire the lock. `entropy` points to 16 fresh random bytes; all zeros is refused with
// TENURE_ERROR_NO_SUCH_VALUE. `until` is the instant at which to stop waiting: 0 to try once, or
// TENURE_NEVER. Returns TENURE_ERROR_UNSUPPORTED until TENURE_ACTION_FINISHED has ended the last acquire.
tenure_result tenure_redis_lock_acquire(tenure_redis_lock *lock,
                                        uint64_t now,
                                        const uint8_t *entropy,
                                        uint64_t until);

// Like tenure_redis_lock_acquire(), but for the lock `name`, which is copied and applies to this
// acquire only. The connection stays. Returns TENURE_ERROR_NAME as tenure_redis_lock_init() does.
tenure_result tenure_redis_lock_acquire_named(tenure_redis_lock *lock,
                                              uint64_t now,
                                              const char *name,
                                              size_t name_length,
                                              const uint8_t *entropy,
                                              uint64_t until);

// Releases the lock, or stops waiting for it. Then poll, as TENURE_ACTION_FINISHED describes. It
// does nothing if the lease has already ended.
tenure_result tenure_redis_lock_release(tenure_redis_lock *lock, uint64_t now);

// Reports that the socket numbered `connection` is ready for writing.
tenure_result tenure_redis_lock_connected(tenure_redis_lock *lock,
                                          uint64_t now,
                                          uint32_t connection);

// Takes bytes from the socket numbered `connection`, in pieces of any size. Those of an earlier
// socket are ignored.
tenure_result tenure_redis_lock_received(tenure_redis_lock *lock,
                                         uint64_t now,
                                         uint32_t connection,
                                         const uint8_t *data,
                                         size_t length);

// Reports that the socket numbered `connection` has ended or failed, or could not be opened. An
// earlier socket is ignored.
tenure_result tenure_redis_lock_closed(tenure_redis_lock *lock, uint64_t now, uint32_t connection);

// Writes the next tenure_action, with its `value`, its `until` and any bytes. Call it after each of
// the functions above, until the action is TENURE_ACTION_WAIT. Returns TENURE_ERROR_LENGTH if
// `capacity` is less than TENURE_ACTION_BUFFER.
tenure_result tenure_redis_lock_poll(tenure_redis_lock *lock,
                                     uint64_t now,
                                     uint8_t *buffer,
                                     size_t capacity,
                                     uint32_t *action,
                                     uint64_t *value,
                                     uint64_t *until);

// Writes the fencing token if the lease is valid at `now`, which it still is during the grace period.
// Otherwise returns TENURE_NOT_HELD.
tenure_result tenure_redis_lock_held(const tenure_redis_lock *lock,
                                     uint64_t now,
                                     uint64_t *token);

// Returns 0 if the work may take another step. Returns 1 if the grace period has begun at `now`, the
// lease is not held, or `lock` is invalid. Call it before each step, with a fresh reading of the clock.
uint32_t tenure_redis_lock_should_stop(const tenure_redis_lock *lock,
                                       uint64_t now);

// Initialises an idle state machine. Give each of your machines a different `instance`, which
// identifies its requests.
tenure_result tenure_lease_init(tenure_lease *lease,
                                const tenure_config *config,
                                uint32_t instance);

// Processes one input. `now` is the current reading of your clock. Afterwards, call
// tenure_lease_poll() until it reports TENURE_OUTPUT_WAIT.
tenure_result tenure_lease_handle(tenure_lease *lease, uint64_t now, const tenure_input *input);

// Writes the next output. Call it until the output is TENURE_OUTPUT_WAIT.
tenure_result tenure_lease_poll(tenure_lease *lease, tenure_output *output);

// Checks whether the lease is held at `now`. Call it before every protected step. Returns
// TENURE_OK and fills `held`, or returns TENURE_NOT_HELD.
tenure_result tenure_lease_held(const tenure_lease *lease, uint64_t now, tenure_held *held);

// Writes whether the release showed that the lease had been lost, so that another holder may have
// overlapped with your work. Call it at TENURE_EVENT_RELEASED. It is 1 if the store answered
// TENURE_REPLY_GONE before the deadline, to a release that the machine sent only once. If your
// client may have repeated a release by itself, pass TENURE_REPLY_RELEASED instead.
tenure_result tenure_lease_release_found_gone(const tenure_lease *lease, uint32_t *gone);

// Records a token seen earlier for this lock, for example in a previous run of your program, so
// that the machine can detect a store that lost its data.
tenure_result tenure_lease_remember(tenure_lease *lease, uint64_t seen);

// Like tenure_lease_init(), for `nodes` stores. A quorum always polls and uses a TTL, regardless
// of `waiting` and `assurance` in `config`.
tenure_result tenure_quorum_init(tenure_quorum *quorum,
                                 const tenure_config *config,
                                 uint32_t instance,
                                 uint32_t nodes);

// Processes one input. See tenure_lease_handle().
tenure_result tenure_quorum_handle(tenure_quorum *quorum, uint64_t now, const tenure_input *input);

// Writes the next output. See tenure_lease_poll().
tenure_result tenure_quorum_poll(tenure_quorum *quorum, tenure_output *output);

// Checks whether the lease is held. See tenure_lease_held().
tenure_result tenure_quorum_held(const tenure_quorum *quorum, uint64_t now, tenure_held *held);

// Writes whether the release found no majority. See tenure_lease_release_found_gone().
tenure_result tenure_quorum_release_found_gone(const tenure_quorum *quorum, uint32_t *gone);

// Records a token seen earlier. See tenure_lease_remember().
tenure_result tenure_quorum_remember(tenure_quorum *quorum, uint64_t seen);

// Initialises an idle state machine. See tenure_lease_init().
tenure_result tenure_election_init(tenure_election *election,
                                   const tenure_config *config,
                                   uint32_t instance);

// Processes one input. TENURE_INPUT_ACQUIRE campaigns and TENURE_INPUT_RELEASE resigns. See
// tenure_lease_handle().
tenure_result tenure_election_handle(tenure_election *election,
                                     uint64_t now,
                                     const tenure_input *input);

// Writes the next output. See tenure_lease_poll().
tenure_result tenure_election_poll(tenure_election *election, tenure_output *output);

// Checks whether this participant is the leader. See tenure_lease_held().
tenure_result tenure_election_held(const tenure_election *election,
                                   uint64_t now,
                                   tenure_held *held);

// Writes whether resigning revealed a loss. See tenure_lease_release_found_gone().
tenure_result tenure_election_release_found_gone(const tenure_election *election, uint32_t *gone);

// Writes the token of the leader that this observer knows of at `now`. Send that token with every
// request to the leader. Returns TENURE_NOT_HELD if no leader is known.
tenure_result tenure_election_leader(const tenure_election *election,
                                     uint64_t now,
                                     uint64_t *token);

// Records a token seen earlier. See tenure_lease_remember().
tenure_result tenure_election_remember(tenure_election *election, uint64_t seen);

// Initialises a fence from the `highest` token that you stored, or 0 if there is none.
tenure_result tenure_fence_init(tenure_fence *fence, uint64_t highest);

// Raises the fence to a new holder's token. Call it before that holder first reads the data.
// Returns TENURE_STALE if there is a newer holder. Restrict access to it: a caller that installs a
// high token locks out all other clients.
tenure_result tenure_fence_install(tenure_fence *fence, uint64_t offered);

// Checks the token of a write. Do not apply the write unless the result is TENURE_OK; an older
// holder gets TENURE_STALE.
tenure_result tenure_fence_admit(tenure_fence *fence, uint64_t offered);

// Like tenure_fence_admit(), for a holder that gives its writes increasing numbers. A duplicate or
// reordered write gets TENURE_OUT_OF_ORDER.
tenure_result tenure_fence_admit_in_order(tenure_fence *fence, uint64_t offered, uint64_t write);

// Writes the highest token seen, or 0 if there is none. Store it with the data.
tenure_result tenure_fence_highest(const tenure_fence *fence, uint64_t *highest);

// Initialises an empty map.
tenure_result tenure_fence_map_init(tenure_fence_map *fences);

// Like tenure_fence_install(), for the named resource. Returns TENURE_FULL if there is no room for
// a new name. After tenure_fence_map_init(), call it with the stored token of each resource.
tenure_result tenure_fence_map_install(tenure_fence_map *fences,
                                       const char *name,
                                       size_t name_length,
                                       uint64_t offered);

// Like tenure_fence_admit(), for the named resource. Returns TENURE_FULL if there is no room for a
// new name.
tenure_result tenure_fence_map_admit(tenure_fence_map *fences,
                                     const char *name,
                                     size_t name_length,
                                     uint64_t offered);

// Like tenure_fence_highest(), for the named resource. Writes 0 for an unknown name.
tenure_result tenure_fence_map_highest(const tenure_fence_map *fences,
                                       const char *name,
                                       size_t name_length,
                                       uint64_t *highest);

// Removes a resource's fence. Do this only when none of its older holders can still write.
tenure_result tenure_fence_map_remove(tenure_fence_map *fences,
                                      const char *name,
                                      size_t name_length);

// Initialises a fence from its stored state.
tenure_result tenure_shared_fence_init(tenure_shared_fence *fence,
                                       const tenure_shared_fence_state *state);

// Installs a new writer's token, so that all earlier readers and writers are rejected. Returns
// TENURE_STALE if there is a later reader or writer.
tenure_result tenure_shared_fence_install(tenure_shared_fence *fence, uint64_t offered);

// Checks the token of a write, and installs it. Do not apply the write unless the result is
// TENURE_OK. The fence cannot tell a reader's token from a writer's, so never pass a reader's.
tenure_result tenure_shared_fence_admit(tenure_shared_fence *fence, uint64_t offered);

// Installs a reader's token, so that all earlier writers are rejected. Call it once, and store the
// new state, before the first read. Returns TENURE_STALE if there is a later writer.
tenure_result tenure_shared_fence_install_read(tenure_shared_fence *fence, uint64_t read_token);

// Checks an installed reader's token, and changes nothing. Use the state from the same snapshot as
// the read. Returns TENURE_STALE if there is a later writer: discard what was read.
tenure_result tenure_shared_fence_admit_read(const tenure_shared_fence *fence, uint64_t read_token);

// Writes the state to store with the data.
tenure_result tenure_shared_fence_save(const tenure_shared_fence *fence,
                                       tenure_shared_fence_state *state);

// Initialises a limit of `at_most`, which is not counting yet. `config` is that of the lease. If it
// has the default `grace`, the warning comes no earlier than half-way to the limit. Returns
// TENURE_ERROR_NO_SUCH_VALUE unless the limit is longer than the grace period.
tenure_result tenure_time_limit_init(tenure_time_limit *limit,
                                     const tenure_config *config,
                                     uint64_t at_most);

// Pass each event of the lease through this function before your application sees it.
// TENURE_EVENT_ACQUIRED starts the limit, and no deadline is left later than the limit. An event that
// would undo or repeat the warning is zeroed: drop it if its `kind` is 0.
tenure_result tenure_time_limit_filter(tenure_time_limit *limit,
                                       uint64_t now,
                                       tenure_event *event);

// Writes TENURE_EVENT_STOPPING once the grace period has begun, and TENURE_EVENT_LOST with
// TENURE_LOSS_TIME_LIMIT at the limit, each at most once. After that loss, release the lease.
// Otherwise it writes TENURE_OUTPUT_WAIT, with the instant at which to call it again.
tenure_result tenure_time_limit_poll(tenure_time_limit *limit, uint64_t now, tenure_output *output);

// Call it after tenure_lease_held() has filled `held`. Returns TENURE_NOT_HELD from the limit on, and
// otherwise shortens the deadline to the limit.
tenure_result tenure_time_limit_held(const tenure_time_limit *limit,
                                     uint64_t now,
                                     tenure_held *held);

// Stops counting, while the holder waits for another lease that its work needs. It does nothing once
// a warning is due. Do not filter the events of that lease: any loss or release ends the limit.
tenure_result tenure_time_limit_pause(tenure_time_limit *limit,
                                      uint64_t now);

// Counts the whole limit from `now`, when the last lease that the work needs is granted. It does
// nothing once a warning is due.
tenure_result tenure_time_limit_start(tenure_time_limit *limit, uint64_t now);

// Ends the limit, so that it reports nothing more. Call it when you pass TENURE_INPUT_RELEASE.
tenure_result tenure_time_limit_cancel(tenure_time_limit *limit);

// Selects the period of a run that starts at `unix_now`. Call it before waiting for the job's lock,
// so that a long wait does not move the run into the next period.
//
// Returns TENURE_ERROR_NO_SUCH_VALUE if a period is empty or not a whole number of seconds, a time is
// not in Unix seconds, or a field of the schedule does not suit its kind.
tenure_result tenure_period_init(tenure_period *period,
                                 const tenure_schedule *schedule,
                                 uint64_t unix_now);

// Writes 1 if the period ended more than 20 years before `unix_now`, or starts more than 10 years
// after it, and otherwise 0. Warn your user if it is 1: `due` is probably in the wrong unit, and runs
// would then be skipped.
tenure_result tenure_period_is_distant(const tenure_period *period,
                                       uint64_t unix_now,
                                       uint32_t *distant);

// Writes the next step, to be taken while holding the job's lock. It stays the same until
// tenure_period_handle() or tenure_period_succeeded() is called.
tenure_result tenure_period_poll(const tenure_period *period, tenure_period_step *step);

// Takes the result of TENURE_PERIOD_RAISE. `higher` is 0 if the fence admitted the token, and
// otherwise the fence's own token.
tenure_result tenure_period_handle(tenure_period *period, uint64_t unix_now, uint64_t higher);

// Reports that the job ran to its own end, with success. Do not call it for a job that was told to
// stop. Poll until TENURE_PERIOD_RECORDED before you release the lock.
tenure_result tenure_period_succeeded(tenure_period *period);

// Writes the pause before a failed TENURE_PERIOD_RAISE is sent again, or TENURE_NEVER to give up.
// `failure` is a tenure_record_failure, `elapsed` is the time since the request's first attempt, and
// `term` is the TTL of the job's lock. A request is retried for the longer of 30 s and one TTL.
tenure_result tenure_period_retry(const tenure_period *period,
                                  uint32_t failure,
                                  uint64_t elapsed,
                                  uint64_t term,
                                  uint64_t *pause);

// Writes the name of the fence that is the record of the job `lock`, without a NUL, and its length.
// After TENURE_ERROR_BUFFER_TOO_SMALL, `length` is the required size. `buffer` must not overlap `lock`.
tenure_result tenure_period_record_name(const char *lock,
                                        size_t lock_length,
                                        char *buffer,
                                        size_t capacity,
                                        size_t *length);

// Encodes a request as a Redis command. `lock` is the name of a key. The server must be
// standalone; Redis Cluster is not supported. A grant's token is raised to the server's time in
// microseconds, so it needs 64 bits.
//
// A command takes at most 2000 bytes plus twice the length of the name. With
// TENURE_ERROR_BUFFER_TOO_SMALL, `length` is the required size. A `length` of 0 means that there
// is nothing to send and no reply to wait for.
tenure_result tenure_redis_encode(const tenure_request *request,
                                  const char *lock,
                                  size_t lock_length,
                                  uint8_t *buffer,
                                  size_t capacity,
                                  size_t *length);

// Like tenure_redis_encode(), but tokens count from 1, like `tokens=counter` in an address. They go
// back if the server loses data, and stay small only if every client of the database counts.
tenure_result tenure_redis_encode_with_counter_tokens(const tenure_request *request,
                                                      const char *lock,
                                                      size_t lock_length,
                                                      uint8_t *buffer,
                                                      size_t capacity,
                                                      size_t *length);

// Like tenure_redis_encode(), for a request from a tenure_quorum to one of its servers. `node`
// points to the server's 16-byte ID, which TENURE_REDIS_CENSUS returns as 32 hexadecimal digits.
tenure_result tenure_redis_encode_for_node(const tenure_request *request,
                                           const uint8_t *node,
                                           const char *lock,
                                           size_t lock_length,
                                           uint8_t *buffer,
                                           size_t capacity,
                                           size_t *length);

// Decodes the reply to a request from the bytes received since it was sent.
//
// On TENURE_OK, pass `input` to the state machine. On TENURE_INCOMPLETE, receive more bytes. On
// TENURE_AGAIN, the server did not have the script cached: encode the request again and send it.
// With TENURE_OK and TENURE_AGAIN, `used` is the length of the reply.
tenure_result tenure_redis_decode(tenure_request *request,
                                  const uint8_t *received,
                                  size_t received_length,
                                  tenure_input *input,
                                  size_t *used);

// Returns the NUL-terminated source of a script for EVAL, or NULL if `script` is not a
// tenure_redis_script_kind.
const char *tenure_redis_script(uint32_t script);

// Writes the key under which Tenure's clients keep the fence `name`, without a NUL, and its length.
// After TENURE_ERROR_BUFFER_TOO_SMALL, `length` is the required size. `buffer` must not overlap `name`.
tenure_result tenure_redis_fence_key(const char *name,
                                     size_t name_length,
                                     char *buffer,
                                     size_t capacity,
                                     size_t *length);

// Describes an error reply from Redis and how to fix it. Writes at most `capacity` bytes to
// `text`, including the terminating NUL. The text is empty if the reply is not an error.
tenure_result tenure_redis_explain(const uint8_t *received,
                                   size_t received_length,
                                   char *text,
                                   size_t capacity);

// Like tenure_redis_encode(), for the two requests that only a tenure_election makes: PROCLAIM,
// which publishes `value`, and LOOK, which ignores it. The lock name may have at most 512 bytes.
tenure_result tenure_redis_encode_leader(const tenure_request *request,
                                         const char *lock,
                                         size_t lock_length,
                                         const uint8_t *value,
                                         size_t value_length,
                                         uint8_t *buffer,
                                         size_t capacity,
                                         size_t *length);

// Like tenure_redis_decode(), for PROCLAIM and LOOK. After a LOOK, `value` points to the leader's
// value inside `received`, or is NULL if there is none.
tenure_result tenure_redis_decode_leader(tenure_request *request,
                                         const uint8_t *received,
                                         size_t received_length,
                                         tenure_input *input,
                                         const uint8_t **value,
                                         size_t *value_length,
                                         size_t *used);

// Returns the SQL that creates Tenure's tables and functions in a PostgreSQL database. It is safe
// to run repeatedly and concurrently. It includes the fence: run SELECT tenure_admit('orders',
// token) in the transaction of each write.
const char *tenure_postgres_schema(void);

// Encodes a request about `lock` as a PostgreSQL statement. `timeout` is how long, in
// microseconds, the server may wait for another client's concurrent update. Keep it below your
// response timeout.
tenure_result tenure_postgres_encode(const tenure_request *request,
                                     const char *lock,
                                     size_t lock_length,
                                     uint64_t timeout,
                                     tenure_statement *statement);

// Decodes PostgreSQL's response to a request. Pass `input` to the state machine.
tenure_result tenure_postgres_decode(const tenure_request *request,
                                     const tenure_answer *answer,
                                     tenure_input *input);

// Returns 1 if a notice reports a commit that the synchronous standby has not confirmed, and
// otherwise 0. `routine` is the notice's field PG_DIAG_SOURCE_FUNCTION.
//
// PostgreSQL reports success after that notice, although a failover may undo the commit. Do not
// decode the response: report TENURE_FAILURE_UNKNOWN for every request in flight on the connection.
uint32_t tenure_postgres_is_unreplicated(const char *routine, size_t routine_length);

// Returns the SQL statements that create Tenure's tables in a MySQL or MariaDB database. They are
// safe to run repeatedly and concurrently.
const char *tenure_mysql_schema(void);

// Returns the SQL statements to run first on every connection. They also make the server close the
// connection after 30 s of inactivity.
const char *tenure_mysql_session(void);

// Encodes a request about `lock` as a MySQL or MariaDB statement.
tenure_result tenure_mysql_encode(const tenure_request *request,
                                  const char *lock,
                                  size_t lock_length,
                                  tenure_statement *statement);

// Decodes the server's response to a request. On TENURE_OK, pass `input` to the state machine. On
// TENURE_AGAIN, encode the request again and send it: the lock is held, and a second statement
// reads its remaining TTL.
tenure_result tenure_mysql_decode(tenure_request *request,
                                  const tenure_answer *answer,
                                  tenure_input *input);

// Computes the next step of a request about `lock` for the JSON gateway of etcd 3.4 or later. Pass
// all responses received for this request so far, oldest first. On TENURE_AGAIN, send `next`,
// append its response and call again. On TENURE_OK, pass `input` to the state machine, whose
// `waiting` must be TENURE_WAITING_QUEUE.
//
// If a response does not arrive, report TENURE_FAILURE_UNKNOWN, or TENURE_FAILURE_NOT_SENT if not
// even the first HTTP request was sent. With TENURE_ERROR_BUFFER_TOO_SMALL, `next.length` is the
// required size.
//
// etcd answers TENURE_REQUEST_WATCH with an endless stream. Either report TENURE_FAILURE_NOT_SENT
// without calling this function, so that the machine polls, or keep the stream open: its first
// line is the response, and each later line is a TENURE_INPUT_HINT. No other request needs more
// than 8 responses.
tenure_result tenure_etcd_next(const tenure_request *request,
                               const char *lock,
                               size_t lock_length,
                               const tenure_http_answer *answered,
                               size_t count,
                               char *buffer,
                               size_t capacity,
                               tenure_http_request *next,
                               tenure_input *input);

// Like tenure_etcd_next(), for a lock that is a lease on a blob in Azure Storage. Your base URL is
// the blob's, and `path` is a query to add to it. Use TENURE_WAITING_POLL and a TTL of 15 to 60 s.
// Set `quantum` to 1 s, the resolution of this store's clock: with the default, two clients may
// briefly hold the lock at once.
tenure_result tenure_azure_blob_next(const tenure_request *request,
                                     const tenure_http_answer *answered,
                                     size_t count,
                                     char *buffer,
                                     size_t capacity,
                                     tenure_http_request *next,
                                     tenure_input *input);

// Starts a check of a `store`, which is a tenure_store_kind. `connection_id` reveals poolers and
// proxies: pass PQbackendPID() for PostgreSQL, mysql_thread_id() for MySQL, and otherwise 0.
tenure_result tenure_settings_init(tenure_settings *settings,
                                   uint32_t store,
                                   uint32_t connection_id);

// Writes the next query and returns TENURE_AGAIN, or returns TENURE_OK if none is left.
//
// For etcd and Azure, `next` is an HTTP request. For PostgreSQL and MySQL, `next.body` is SQL
// without parameters. For Redis, it is an inline command: send it followed by CRLF. With
// TENURE_ERROR_BUFFER_TOO_SMALL, `next.length` is the required size; 4096 bytes are enough.
tenure_result tenure_settings_next(tenure_settings *settings,
                                   char *buffer,
                                   size_t capacity,
                                   tenure_http_request *next);

// Reads Redis's reply from the bytes received since the query was sent; the reply to INFO has
// several kilobytes. On TENURE_INCOMPLETE, receive more. On TENURE_AGAIN, the server is busy or
// rejected the login (see tenure_redis_explain()), and the query stays pending. With TENURE_OK and
// TENURE_AGAIN, `used` is the length of the reply.
tenure_result tenure_settings_read_redis(tenure_settings *settings,
                                         const uint8_t *received,
                                         size_t received_length,
                                         size_t *used);

// Reads a SQL store's response. Pass each row as TENURE_ANSWER_ROW (the first 16 columns are
// enough) and then TENURE_ANSWER_NO_ROW, or pass TENURE_ANSWER_ERROR. On TENURE_AGAIN, the error
// is temporary and the query stays pending.
tenure_result tenure_settings_read_sql(tenure_settings *settings, const tenure_answer *answer);

// Reads the response of etcd or Azure, whatever its status. On TENURE_AGAIN, the failure is
// temporary and the query stays pending.
tenure_result tenure_settings_read_http(tenure_settings *settings,
                                        const tenure_http_answer *answer);

// Declares that PostgreSQL's notices reach your program, and that it passes each one to
// tenure_postgres_is_unreplicated(). Without this, the verdict on a server with synchronous standbys
// warns that a failover may lose a lease. Call it after the last query; before that, it returns
// TENURE_INCOMPLETE.
tenure_result tenure_settings_sees_notices(tenure_settings *settings);

// Accepts a Redis server that evicts held locks, like `allow_eviction=true` in an address. A lock can
// then have two holders. Without it, the verdict refuses a `maxmemory-policy` of `volatile-*` with a
// memory limit. Returns TENURE_ERROR_UNSUPPORTED for another store.
//
// It may also be called after a refusal. If a second verdict then accepts the server, only acquires are
// unsafe: go on renewing and releasing the leases that you hold.
tenure_result tenure_settings_allow_eviction(tenure_settings *settings);

// Writes the verdict, or returns TENURE_INCOMPLETE while a query is pending.
//
// If `refused` is 1, do not use the server: `text` gives the reason. If it is 0, `text` has one
// line for each warning, including settings that the server does not reveal. At most `capacity`
// bytes are written, including the terminating NUL.
tenure_result tenure_settings_verdict(const tenure_settings *settings,
                                      uint32_t *refused,
                                      char *text,
                                      size_t capacity);

// Sets the function that a firmware build calls after a panic, which means a bug in the library or
// corrupted memory. NULL removes it. The hook should stop the protected work and reset the device,
// and must not call the library. Without a hook, or if it returns, the failed call spins for ever.
//
// The hook runs on the stack of the failed call. It gets no message or source location, because
// those would cost every program several KiB of flash.
//
// Other builds never call the hook: they return TENURE_ERROR_PANIC, or trap in WebAssembly.
void tenure_set_panic_hook(void (*hook)(void));

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* TENURE_H */

// The loop that drives a tenure_redis_lock with the host's callbacks. The state machine decides what to
// send and when to retry; this file only carries out its actions.

#include "tenure_lock.h"

#include <string.h>

#define US_PER_MS UINT64_C(1000)

// Tells an initialised lock from other memory.
#define MARK UINT32_C(0x746e4c6b)

#define DEFAULT_TTL_MS UINT32_C(30000)

// The state machine's default attempt timeout, by which the host must limit a cleanup.
#define ATTEMPTS_PER_TTL 6
#define LONGEST_DEFAULT_ATTEMPT_MS UINT32_C(5000)

// A host's timer may stop during a suspend, so the clock is read at least this often.
#define LONGEST_WAIT_MS 1000

// The state machine cannot be asked for its next deadline in the middle of a send, so a blocked send
// checks this often whether the work must stop.
#define LONGEST_SEND_WAIT_MS 10

// Enough for the replies of a handshake. A flood of wake-ups must not keep a call from returning.
#define MOST_BUFFERS_PER_TURN 64

// Each acquire opens a connection. So after one without a grant, the next starts no earlier than a pause
// after its start. The pause doubles, up to that between the polls of a long wait.
#define FIRST_RETRY_PAUSE_US UINT32_C(125000)
#define LONGEST_RETRY_PAUSE_US UINT32_C(1000000)

// How often the program must call for a handshake and a request to fit into one attempt timeout.
#define CALLS_PER_ATTEMPT 5

// A program that stays away for this part of the TTL can lose its lease on a healthy server.
#define FATAL_ABSENCES_PER_TTL 4

#define CALLED_TOO_LATE "the program called too late: call the kit at least five times per attempt timeout or wait"
#define NOT_CONFIRMED "the server did not confirm the release, so a lease may stay until it expires"

// What the program has asked for.
enum claim {
    CLAIM_NONE,
    // An acquire that has not been given to the state machine, which may still clean up the last one.
    CLAIM_QUEUED,
    CLAIM_ACQUIRING,
    // From the grant until the program releases, even if the lease is lost before that.
    CLAIM_GRANTED
};

// What the state machine is doing.
enum phase {
    PHASE_IDLE,
    PHASE_ACTIVE,
    PHASE_CLEANUP,
    // Its cleanup took too long. It must be initialised again before the next acquire.
    PHASE_ABANDONED
};

enum link { LINK_CLOSED, LINK_CONNECTING, LINK_OPEN };

// Time and messages

static uint64_t now(const tenure_lock *lock) {
    return lock->options.host.now_us(lock->options.host.context);
}

static uint64_t smaller(uint64_t first, uint64_t second) {
    return first < second ? first : second;
}

static uint64_t microseconds(uint32_t milliseconds) {
    return milliseconds == TENURE_LOCK_FOREVER ? TENURE_NEVER : milliseconds * US_PER_MS;
}

// Returns what is left of a `duration` from `start`. A clock that goes back ends any finite one.
static uint64_t time_left(const tenure_lock *lock, uint64_t start, uint64_t duration) {
    uint64_t elapsed = now(lock) - start;
    return elapsed < duration ? duration - elapsed : 0;
}

// Rounds up, because the loop would otherwise spin through the last millisecond.
static uint32_t callback_timeout(uint64_t wait) {
    uint32_t limited = (uint32_t)smaller(wait, LONGEST_WAIT_MS * US_PER_MS);
    return (limited + (uint32_t)US_PER_MS - 1) / (uint32_t)US_PER_MS;
}

static uint64_t attempt_timeout(const tenure_lock *lock) {
    if (lock->options.attempt_timeout_ms != 0) {
        return microseconds(lock->options.attempt_timeout_ms);
    }
    return smaller(lock->options.ttl_ms / ATTEMPTS_PER_TTL, LONGEST_DEFAULT_ATTEMPT_MS) * US_PER_MS;
}

static void report(const tenure_lock *lock, const char *message) {
    if (lock->options.host.log != NULL) {
        lock->options.host.log(lock->options.host.context, message);
    }
}

// Options

static size_t length_of(const char *text) {
    return text == NULL ? 0 : strlen(text);
}

static tenure_result init_machine(tenure_lock *lock) {
    const tenure_lock_options *options = &lock->options;
    tenure_redis_lock *machine = &lock->machine;
    uint64_t grace = options->grace_ms == 0 ? TENURE_NEVER : options->grace_ms * US_PER_MS;

    tenure_result result = tenure_redis_lock_init(
        machine, options->name, length_of(options->name), microseconds(options->ttl_ms), grace,
        options->user, length_of(options->user), NULL, 0, options->database,
        options->prefix, length_of(options->prefix), 0);

    // A borrowed password may have any length, as a cloud's login token needs.
    if (result == TENURE_OK) {
        result = tenure_redis_lock_borrow_password(machine, options->password, length_of(options->password));
    }
    if (result == TENURE_OK && options->attempt_timeout_ms != 0) {
        result = tenure_redis_lock_set_attempt_timeout(machine, options->attempt_timeout_ms * US_PER_MS);
    }
    if (result == TENURE_OK && options->drift_ppm != 0) {
        result = tenure_redis_lock_set_drift(machine, options->drift_ppm);
    }
    if (result == TENURE_OK) {
        result = tenure_redis_lock_set_wake_ups(machine, options->wake_ups);
    }
    if (result == TENURE_OK) {
        result = tenure_redis_lock_set_counter_tokens(machine, options->counter_tokens);
    }
    if (result == TENURE_OK) {
        result = tenure_redis_lock_set_allow_eviction(machine, options->allow_eviction);
    }
    return result;
}

// Returns what is wrong with the options, or NULL if the state machine is now initialised.
static const char *apply_options(tenure_lock *lock) {
    const tenure_lock_host *host = &lock->options.host;
    if (tenure_abi_version() != TENURE_ABI_VERSION) {
        return "tenure.h does not match the linked library";
    }
    if (host->connect == NULL || host->send == NULL || host->receive == NULL || host->close == NULL) {
        return "the host needs connect, send, receive and close";
    }
    if (host->now_us == NULL || host->random == NULL) {
        return "the host needs now_us and random";
    }

    switch (init_machine(lock)) {
    case TENURE_OK:
        return NULL;
    case TENURE_ERROR_NAME:
        return "the name is empty or reserved, the prefix is invalid, or both are too long";
    case TENURE_ERROR_LENGTH:
        return "the user is too long";
    case TENURE_ERROR_TERM:
        return "ttl_ms must be finite";
    case TENURE_ERROR_DRIFT:
        return "drift_ppm is too large";
    default:
        return "ttl_ms is too short for grace_ms, drift_ppm and two attempt timeouts, both yours and the default";
    }
}

// The connection

static bool is_sending(const tenure_lock *lock) {
    return lock->output_sent < lock->output_length;
}

static void close_link(tenure_lock *lock) {
    if (lock->link != LINK_CLOSED) {
        lock->options.host.close(lock->options.host.context);
    }
    lock->link = LINK_CLOSED;
    lock->output_length = 0;
    lock->output_sent = 0;
}

// Closes a connection that the state machine has not asked to close.
static void drop_link(tenure_lock *lock) {
    close_link(lock);
    tenure_redis_lock_closed(&lock->machine, now(lock), lock->connection);
}

// Returns whether the connection is open.
static bool continue_connect(tenure_lock *lock, uint32_t timeout_ms) {
    int result = lock->options.host.connect(lock->options.host.context, timeout_ms);
    if (result < 0) {
        drop_link(lock);
    } else if (result > 0) {
        lock->link = LINK_OPEN;
        tenure_redis_lock_connected(&lock->machine, now(lock), lock->connection);
    }
    return result > 0;
}

// Writes until the output is sent or the link is full. Only the first write may wait. Returns whether
// the link took any bytes without failing.
static bool continue_send(tenure_lock *lock, uint32_t timeout_ms) {
    const tenure_lock_host *host = &lock->options.host;
    bool has_written = false;
    while (is_sending(lock)) {
        size_t unsent = (size_t)(lock->output_length - lock->output_sent);
        int count = host->send(host->context, lock->output + lock->output_sent, unsent, timeout_ms);
        if (count == 0) {
            break;
        }
        if (count < 0 || (size_t)count > unsent) {
            drop_link(lock);
            return false;
        }
        lock->output_sent = (uint16_t)(lock->output_sent + count);
        has_written = true;
        timeout_ms = 0;
    }

    if (is_sending(lock) && time_left(lock, lock->send_start, attempt_timeout(lock)) == 0) {
        drop_link(lock);
    }
    return has_written;
}

// Fills the input buffer before it passes that on, because a late reply counts only if it is complete.
// Only the first read may wait. Returns the number of bytes.
static size_t receive_buffer(tenure_lock *lock, uint32_t timeout_ms) {
    const tenure_lock_host *host = &lock->options.host;
    size_t length = 0;
    bool has_failed = false;
    while (length < sizeof lock->input) {
        size_t room = sizeof lock->input - length;
        int count = host->receive(host->context, lock->input + length, room, timeout_ms);
        has_failed = count < 0 || (size_t)count > room;
        if (has_failed || count == 0) {
            break;
        }
        length += (size_t)count;
        timeout_ms = 0;
    }

    if (length > 0) {
        tenure_redis_lock_received(&lock->machine, now(lock), lock->connection, lock->input, length);
    }
    if (has_failed) {
        drop_link(lock);
    }
    return length;
}

// Returns whether any bytes came.
static bool receive_input(tenure_lock *lock, uint32_t timeout_ms) {
    size_t length = receive_buffer(lock, timeout_ms);
    bool has_received = length > 0;
    for (int buffers = 1; length == sizeof lock->input && buffers < MOST_BUFFERS_PER_TURN; buffers++) {
        length = receive_buffer(lock, 0);
    }
    return has_received;
}

// Does the I/O that the connection is waiting for, or sleeps if there is no connection. Returns whether
// the connection made progress.
static bool exchange(tenure_lock *lock, uint32_t timeout_ms) {
    if (lock->link == LINK_CONNECTING) {
        return continue_connect(lock, timeout_ms);
    }
    if (is_sending(lock)) {
        return continue_send(lock, timeout_ms);
    }
    if (lock->link == LINK_OPEN) {
        return receive_input(lock, timeout_ms);
    }
    if (timeout_ms > 0) {
        lock->options.host.receive(lock->options.host.context, lock->input, sizeof lock->input, timeout_ms);
    }
    return false;
}

// Late calls

// Returns the time that a request has. A wait that is shorter than the attempt timeout limits it.
static uint64_t request_time(const tenure_lock *lock) {
    bool has_wait = lock->claim == CLAIM_ACQUIRING && lock->wait_until > lock->acquire_start;
    return smaller(attempt_timeout(lock), has_wait ? lock->wait_until - lock->acquire_start : TENURE_NEVER);
}

// Does the I/O that has waited for this call, and notes how long the program was away. That comes before
// any poll, which would time out a reply that has arrived.
static void begin_call(tenure_lock *lock) {
    uint64_t time = now(lock);
    lock->absence = time > lock->last_return ? time - lock->last_return : 0;

    bool was_link_ready = exchange(lock, 0);
    lock->has_kept_link_waiting = was_link_ready && lock->absence * CALLS_PER_ATTEMPT > request_time(lock);
}

// From here on, the program's absence explains no failure.
static void forget_absence(tenure_lock *lock) {
    lock->absence = 0;
    lock->has_kept_link_waiting = false;
}

// It takes less flash than strncmp().
static bool starts_with(const char *text, const char *start) {
    while (*start != '\0' && *start == *text) {
        start++;
        text++;
    }
    return *start == '\0';
}

// The state machine cannot tell a slow server from a reply that nobody read, so it blames the server for
// each timeout. Its errors have no codes.
static void report_error(const tenure_lock *lock, const char *error) {
    bool is_timeout = starts_with(error, "Redis did not reply") || starts_with(error, "cannot connect") ||
                      starts_with(error, "the reply from Redis stopped");
    report(lock, is_timeout && lock->has_kept_link_waiting ? CALLED_TOO_LATE : error);
}

// The life of one acquire

static bool is_running(const tenure_lock *lock) {
    return lock->phase == PHASE_ACTIVE || lock->phase == PHASE_CLEANUP;
}

// Also fails for bytes that are all zero or the same as last time, which a working source never gives.
static bool draw_entropy(tenure_lock *lock) {
    uint8_t fresh[sizeof lock->entropy] = {0};
    if (!lock->options.host.random(lock->options.host.context, fresh, sizeof fresh)) {
        return false;
    }

    bool is_repeated = memcmp(fresh, lock->entropy, sizeof fresh) == 0;
    memcpy(lock->entropy, fresh, sizeof fresh);
    return !is_repeated;
}

// Returns the time until the next acquire may start. It is up to a quarter shorter at random, so that
// devices do not retry in step.
static uint64_t pause_left(const tenure_lock *lock) {
    uint32_t jitter = lock->retry_pause / 4 / UINT8_MAX * lock->entropy[0];
    return time_left(lock, lock->acquire_start, lock->retry_pause - jitter);
}

static void start_acquire(tenure_lock *lock) {
    uint32_t doubled = (uint32_t)smaller(2 * lock->retry_pause, LONGEST_RETRY_PAUSE_US);
    lock->retry_pause = doubled == 0 ? FIRST_RETRY_PAUSE_US : doubled;
    lock->acquire_start = now(lock);

    if (lock->phase == PHASE_ABANDONED) {
        init_machine(lock); // It has accepted these options before.
        lock->phase = PHASE_IDLE;
        lock->has_forgotten_token = true;
    }

    if (draw_entropy(lock) &&
        tenure_redis_lock_acquire(&lock->machine, now(lock), lock->entropy, lock->wait_until) == TENURE_OK) {
        lock->claim = CLAIM_ACQUIRING;
        lock->phase = PHASE_ACTIVE;
        lock->outcome = TENURE_LOCK_NOT_HELD;
    } else {
        report(lock, "the host's random source failed, or its bytes are not random");
        lock->claim = CLAIM_NONE;
        lock->outcome = TENURE_LOCK_FAILED;
    }
}

// Starts a queued acquire once the last one has been cleaned up, and its pause is over. Returns what is
// left of that pause, or TENURE_NEVER if nothing waits for it.
static uint64_t start_queued_acquire(tenure_lock *lock) {
    if (lock->claim != CLAIM_QUEUED || is_running(lock)) {
        return TENURE_NEVER;
    }

    uint64_t left = pause_left(lock);
    if (left > 0) {
        return left;
    }
    start_acquire(lock);
    return TENURE_NEVER;
}

static void start_cleanup(tenure_lock *lock) {
    if (lock->phase == PHASE_ACTIVE) {
        lock->phase = PHASE_CLEANUP;
        lock->cleanup_start = now(lock);
    }
}

static void end_cleanup(tenure_lock *lock, enum phase next) {
    drop_link(lock);
    lock->phase = (uint8_t)next;
    if (lock->claim == CLAIM_ACQUIRING) {
        lock->claim = CLAIM_NONE;
    }
}

static void note_grant(tenure_lock *lock, uint64_t token) {
    // The state machine gives this warning itself, unless it has been initialised again since its last grant.
    if (lock->has_forgotten_token && token <= lock->last_token) {
        report(lock, "the token did not rise, so the server has lost data");
    }
    lock->has_forgotten_token = false;
    lock->last_token = token;
    lock->retry_pause = 0;

    if (lock->claim == CLAIM_ACQUIRING) {
        lock->claim = CLAIM_GRANTED;
    }
}

static const char *loss_cause(uint64_t reason) {
    switch (reason) {
    case TENURE_LOSS_GONE:
        return "the server no longer has the lease";
    case TENURE_LOSS_CLOCK_WENT_BACK:
        return "the clock went back";
    default:
        return "the lease was not renewed in time";
    }
}

static void note_loss(tenure_lock *lock, uint64_t reason) {
    if (lock->outcome == TENURE_LOCK_LOST) {
        return;
    }
    lock->outcome = TENURE_LOCK_LOST;

    bool was_away = lock->absence >= microseconds(lock->options.ttl_ms / FATAL_ABSENCES_PER_TTL);
    if (reason == TENURE_LOSS_EXPIRED && was_away) {
        report(lock, "the lease was not renewed in time, because the program called too late");
    } else {
        report(lock, loss_cause(reason));
    }
}

static void note_denial(tenure_lock *lock, uint64_t reason) {
    // The state machine has reported the other failures itself.
    if (reason == TENURE_DENY_TOO_LATE) {
        report(lock, "the grant came too late to use");
    } else if (reason == TENURE_DENY_CLOCK_WENT_BACK) {
        report(lock, loss_cause(TENURE_LOSS_CLOCK_WENT_BACK));
    }

    if (lock->claim == CLAIM_ACQUIRING) {
        lock->outcome = reason == TENURE_DENY_BUSY ? TENURE_LOCK_BUSY : TENURE_LOCK_FAILED;
    }
}

// The loop

static void perform(tenure_lock *lock, uint32_t action, uint64_t value) {
    switch (action) {
    case TENURE_ACTION_CONNECT:
        lock->connection = (uint32_t)value;
        lock->link = LINK_CONNECTING;
        lock->has_kept_link_waiting = false;
        continue_connect(lock, 0);
        break;
    case TENURE_ACTION_SEND:
        lock->output_length = (uint16_t)value;
        lock->output_sent = 0;
        lock->send_start = now(lock);
        continue_send(lock, 0);
        break;
    case TENURE_ACTION_CLOSE:
        close_link(lock);
        break;
    case TENURE_ACTION_WARNING:
        report(lock, (const char *)lock->output);
        break;
    case TENURE_ACTION_ERROR:
        report_error(lock, (const char *)lock->output);
        break;
    case TENURE_ACTION_ACQUIRED:
        note_grant(lock, value);
        break;
    case TENURE_ACTION_STOPPING:
        note_loss(lock, TENURE_LOSS_EXPIRED);
        break;
    case TENURE_ACTION_LOST:
        note_loss(lock, value);
        start_cleanup(lock);
        break;
    case TENURE_ACTION_DENIED:
        note_denial(lock, value);
        start_cleanup(lock);
        break;
    case TENURE_ACTION_RELEASED:
        if (value == 0) {
            report(lock, NOT_CONFIRMED);
        }
        break;
    case TENURE_ACTION_FINISHED:
        end_cleanup(lock, PHASE_IDLE);
        break;
    default:
        break;
    }
}

// Performs the actions that are due, without blocking. Returns how long the loop may then wait.
static uint64_t perform_actions(tenure_lock *lock) {
    // A poll would overwrite the unsent output.
    while (is_running(lock) && !is_sending(lock)) {
        uint32_t action;
        uint64_t value;
        uint64_t until;
        uint64_t time = now(lock);
        if (tenure_redis_lock_poll(&lock->machine, time, lock->output, sizeof lock->output, &action, &value,
                                   &until) != TENURE_OK) {
            report(lock, "internal error, or the lock's memory was overwritten");
            close_link(lock);
            lock->mark = 0;
            return 0;
        }

        if (action == TENURE_ACTION_WAIT) {
            return until > time ? until - time : 0;
        }
        perform(lock, action, value);
    }
    return is_sending(lock) ? LONGEST_SEND_WAIT_MS * US_PER_MS : 0;
}

// If the server is down, a cleanup can take a whole TTL. Ends it after one attempt timeout, and
// otherwise returns the time until then.
static uint64_t limit_cleanup(tenure_lock *lock) {
    if (lock->phase != PHASE_CLEANUP) {
        return TENURE_NEVER;
    }

    uint64_t left = time_left(lock, lock->cleanup_start, attempt_timeout(lock));
    if (left == 0) {
        report(lock, NOT_CONFIRMED);
        end_cleanup(lock, PHASE_ABANDONED);
    }
    return left;
}

static bool is_initialised(const tenure_lock *lock) {
    return lock != NULL && lock->mark == MARK;
}

static tenure_lock_status current_status(const tenure_lock *lock) {
    if (!is_initialised(lock)) {
        return TENURE_LOCK_INVALID;
    }
    if (lock->claim == CLAIM_GRANTED) {
        return tenure_lock_should_stop(lock) ? TENURE_LOCK_LOST : TENURE_LOCK_OK;
    }
    if (lock->claim == CLAIM_QUEUED || is_running(lock)) {
        return TENURE_LOCK_PENDING;
    }
    return (tenure_lock_status)lock->outcome;
}

// Runs the lock until its status is no longer `first`, or the timeout has passed.
static tenure_lock_status run(tenure_lock *lock, tenure_lock_status first, uint32_t timeout_ms) {
    bool may_block = first == TENURE_LOCK_OK || first == TENURE_LOCK_PENDING;
    uint64_t timeout = may_block ? microseconds(timeout_ms) : 0;
    uint64_t start = now(lock);
    for (;;) {
        uint64_t wait = start_queued_acquire(lock);
        if (is_running(lock)) {
            wait = perform_actions(lock);
            wait = smaller(wait, limit_cleanup(lock));
        }
        forget_absence(lock);

        tenure_lock_status status = current_status(lock);
        uint64_t left = time_left(lock, start, timeout);
        if (status != first || left == 0) {
            lock->last_return = now(lock);
            return status;
        }
        exchange(lock, callback_timeout(smaller(wait, left)));
    }
}

// The public functions

tenure_lock_status tenure_lock_init(tenure_lock *lock, const tenure_lock_options *options) {
    if (lock == NULL) {
        return TENURE_LOCK_INVALID;
    }
    memset(lock, 0, sizeof *lock);
    if (options == NULL) {
        return TENURE_LOCK_INVALID;
    }

    lock->options = *options;
    if (options->ttl_ms == 0) {
        lock->options.ttl_ms = DEFAULT_TTL_MS;
    }

    const char *problem = apply_options(lock);
    if (problem != NULL) {
        report(lock, problem);
        return TENURE_LOCK_INVALID;
    }

    lock->outcome = TENURE_LOCK_NOT_HELD;
    lock->mark = MARK;
    return TENURE_LOCK_OK;
}

tenure_lock_status tenure_lock_acquire(tenure_lock *lock, uint32_t wait_ms, uint32_t timeout_ms) {
    if (!is_initialised(lock)) {
        return TENURE_LOCK_INVALID;
    }
    if (lock->claim == CLAIM_GRANTED) {
        return tenure_lock_service(lock, 0);
    }

    if (lock->claim == CLAIM_NONE) {
        bool has_deadline = wait_ms != 0 && wait_ms != TENURE_LOCK_FOREVER;
        uint64_t start = now(lock) + pause_left(lock);
        lock->wait_until = has_deadline ? start + microseconds(wait_ms) : microseconds(wait_ms);
        lock->claim = CLAIM_QUEUED;
    }
    return tenure_lock_service(lock, timeout_ms);
}

tenure_lock_status tenure_lock_service(tenure_lock *lock, uint32_t timeout_ms) {
    tenure_lock_status first = current_status(lock);
    if (first == TENURE_LOCK_INVALID) {
        return first;
    }

    begin_call(lock);
    return run(lock, first, timeout_ms);
}

tenure_lock_status tenure_lock_release(tenure_lock *lock, uint32_t timeout_ms) {
    if (!is_initialised(lock)) {
        return TENURE_LOCK_INVALID;
    }

    // A reply that is waiting may tell that the lease is gone, or save the connection from a timeout.
    begin_call(lock);
    if (lock->claim == CLAIM_GRANTED && tenure_lock_should_stop(lock)) {
        perform_actions(lock); // Reports the exact cause, if the state machine knows it.
        note_loss(lock, TENURE_LOSS_EXPIRED);
    } else if (lock->claim == CLAIM_QUEUED) {
        lock->outcome = TENURE_LOCK_NOT_HELD;
    }

    lock->claim = CLAIM_NONE;
    if (lock->phase == PHASE_ACTIVE) {
        tenure_redis_lock_release(&lock->machine, now(lock));
        start_cleanup(lock);
    }

    tenure_lock_status status = run(lock, current_status(lock), timeout_ms);
    if (status == TENURE_LOCK_PENDING || status == TENURE_LOCK_LOST || status == TENURE_LOCK_INVALID) {
        return status;
    }
    return TENURE_LOCK_OK;
}

bool tenure_lock_should_stop(const tenure_lock *lock) {
    if (!is_initialised(lock) || lock->claim != CLAIM_GRANTED) {
        return true;
    }
    return tenure_redis_lock_should_stop(&lock->machine, now(lock)) != 0;
}

uint64_t tenure_lock_token(const tenure_lock *lock) {
    if (!is_initialised(lock) || lock->claim != CLAIM_GRANTED) {
        return 0;
    }

    uint64_t token;
    return tenure_redis_lock_held(&lock->machine, now(lock), &token) == TENURE_OK ? token : 0;
}

/* Acquires and releases a lock on Redis when the test says so, and reports what happens. */
#include <tenure.h>

#include "board.h"

#define TEXT(literal) literal, sizeof literal - 1
#define TTL 30000000
#define HOUR 3600000000

static tenure_redis_lock lock;
static uint8_t bytes[TENURE_ACTION_BUFFER];

static tenure_result wait_for_input(uint64_t until)
{
    frame input;
    uint64_t token;
    if (!receive_frame(&input, bytes, until))
        return TENURE_OK;
    switch (input.kind) {
    case OPEN:
        return tenure_redis_lock_connected(&lock, now(), input.number);
    case DATA:
        return tenure_redis_lock_received(&lock, now(), input.number, bytes, input.length);
    case CLOSE:
        return tenure_redis_lock_closed(&lock, now(), input.number);
    case ACQUIRE: /* The board has no random number generator, so the frame has the entropy. */
        if (input.number)
            return tenure_redis_lock_acquire_named(&lock, now(), TEXT("pump"), bytes, TENURE_NEVER);
        return tenure_redis_lock_acquire(&lock, now(), bytes, TENURE_NEVER);
    default:
        report("should stop", tenure_redis_lock_should_stop(&lock, now()) || tenure_redis_lock_held(&lock, now(), &token));
        return tenure_redis_lock_release(&lock, now());
    }
}

int main(void)
{
    uint32_t action;
    uint64_t value, until;
    tenure_result error =
        tenure_redis_lock_init(&lock, TEXT("valve"), TTL, TENURE_NEVER, TEXT(""), TEXT("expired"), 0, TEXT("plant:"), 0);
    /* Every function is called, so that the stack's high-water mark covers them all. */
    if (error || (error = tenure_redis_lock_borrow_password(&lock, TEXT("secret"))) ||
        (error = tenure_redis_lock_set_drift(&lock, 2000)) ||
        (error = tenure_redis_lock_set_attempt_timeout(&lock, 6000000)) ||
        (error = tenure_redis_lock_set_poll_pause(&lock, HOUR, HOUR)) || /* Only a wake-up ends a wait. */
        (error = tenure_redis_lock_set_wake_ups(&lock, 1)))
        return error;
    report("stack of main", current_stack());
    while (!error && !(error = tenure_redis_lock_poll(&lock, now(), bytes, sizeof bytes, &action, &value, &until))) {
        switch (action) {
        case TENURE_ACTION_WAIT:
            error = wait_for_input(until);
            break;
        case TENURE_ACTION_CONNECT:
            send_frame(OPEN, value, NULL, 0);
            break;
        case TENURE_ACTION_SEND:
            send_frame(DATA, 0, bytes, value);
            break;
        case TENURE_ACTION_CLOSE:
            send_frame(CLOSE, 0, NULL, 0);
            break;
        case TENURE_ACTION_WARNING:
        case TENURE_ACTION_ERROR:
            send_frame(LOG, 0, bytes, value);
            break;
        case TENURE_ACTION_ACQUIRED:
            report("acquired", value);
            break;
        case TENURE_ACTION_STOPPING:
            report("stopping", 0);
            error = tenure_redis_lock_release(&lock, now());
            break;
        case TENURE_ACTION_LOST:
            report("lost", value);
            break;
        case TENURE_ACTION_DENIED:
            report("denied", value);
            break;
        case TENURE_ACTION_RELEASED:
            report("released", value);
            break;
        case TENURE_ACTION_FINISHED:
            report("stack", deepest_stack());
            break;
        }
    }
    return error;
}

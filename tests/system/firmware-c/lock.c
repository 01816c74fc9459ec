/* Acquires and releases a lock on Redis with the kit when the test says so, and reports what happens. */
#include "modem.h"

#define SERVICE_MS 100
#define HOUR_US 3600000000

static tenure_lock lock;

/* The options that call further functions are set, so that the stack's high-water mark covers them. */
static tenure_lock_options options = {
    .ttl_ms = 30000,
    .attempt_timeout_ms = 6000,
    .drift_ppm = 2000,
    .password = "secret",
    .prefix = "plant:",
    .wake_ups = true,
};

int main(void)
{
    report("stack of main", current_stack());
    options.host = modem_host;
    for (;;) {
        await_acquire();
        options.name = command.number ? "pump" : "valve";
        tenure_lock_status status = tenure_lock_init(&lock, &options);
        if (status != TENURE_LOCK_OK)
            return status;
        /* This private field lets the test show that a wake-up, and not a poll, ends the wait. */
        tenure_redis_lock_set_poll_pause(&lock.machine, HOUR_US, HOUR_US);

        status = tenure_lock_acquire(&lock, TENURE_LOCK_FOREVER, TENURE_LOCK_FOREVER);
        if (status == TENURE_LOCK_OK) {
            report_token("acquired", tenure_lock_token(&lock));
            while (status == TENURE_LOCK_OK && command.kind != RELEASE)
                status = tenure_lock_service(&lock, SERVICE_MS);

            report("should stop", tenure_lock_should_stop(&lock));
            status = tenure_lock_release(&lock, TENURE_LOCK_FOREVER);
            report(status == TENURE_LOCK_OK ? "released" : "lost", status);
        } else {
            report("denied", status);
        }
        report("stack", deepest_stack());
    }
}

// The kit under the contract of tenure-driver-check. Usage: driver PORT TTL_MS STEPS NAME...
#define _DEFAULT_SOURCE
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <tenure_lock_socket.h>

#define STEP_US 10000

static tenure_lock_options options;
static tenure_lock_socket redis;
static tenure_lock lock;

// Returns whether all the work was done under the lock.
static bool work(unsigned steps_in_a_row) {
    uint64_t token = tenure_lock_token(&lock);
    for (unsigned step = 1; step <= options.ttl_ms / 5 && !tenure_lock_should_stop(&lock); step++) {
        dprintf(STDOUT_FILENO, "step %s %" PRIu64 "\n", options.name, token);
        usleep(STEP_US);
        if (step % steps_in_a_row == 0) {
            tenure_lock_service(&lock, 0);
        }
    }

    bool is_lost = tenure_lock_should_stop(&lock) || tenure_lock_release(&lock, TENURE_LOCK_FOREVER) != TENURE_LOCK_OK;
    if (is_lost) {
        dprintf(STDOUT_FILENO, "stop %s %" PRIu64 "\n", options.name, token);
        tenure_lock_release(&lock, TENURE_LOCK_FOREVER);
    }
    return !is_lost;
}

int main(int argc, char **argv) {
    if (argc < 5 || tenure_lock_socket_init(&redis, "127.0.0.1", (uint16_t)atoi(argv[1]), &options.host) != TENURE_LOCK_OK) {
        fputs("usage: driver PORT TTL_MS STEPS NAME...\n", stderr);
        return EXIT_FAILURE;
    }
    options.ttl_ms = (uint32_t)atoi(argv[2]);
    options.wake_ups = true;

    for (int index = 4; index < argc; index++) {
        options.name = argv[index];
        if (tenure_lock_init(&lock, &options) != TENURE_LOCK_OK ||
            tenure_lock_acquire(&lock, TENURE_LOCK_FOREVER, TENURE_LOCK_FOREVER) != TENURE_LOCK_OK ||
            !work((unsigned)atoi(argv[3]))) {
            return EXIT_FAILURE;
        }
    }
    return EXIT_SUCCESS;
}

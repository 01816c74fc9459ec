// Works for 5 s under the lock `nightly`. Usage: hold [PORT]
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <tenure_lock_socket.h>

static tenure_lock_options options;
static tenure_lock_socket redis;
static tenure_lock lock;

int main(int argc, char **argv) {
    uint16_t port = argc > 1 ? (uint16_t)atoi(argv[1]) : 6379;
    options.name = "nightly";
    if (tenure_lock_socket_init(&redis, "127.0.0.1", port, &options.host) != TENURE_LOCK_OK ||
        tenure_lock_init(&lock, &options) != TENURE_LOCK_OK ||
        tenure_lock_acquire(&lock, TENURE_LOCK_FOREVER, TENURE_LOCK_FOREVER) != TENURE_LOCK_OK) {
        return EXIT_FAILURE;
    }

    for (int step = 0; step < 10 && !tenure_lock_should_stop(&lock); step++) {
        printf("step %d with token %" PRIu64 "\n", step, tenure_lock_token(&lock));
        fflush(stdout);
        tenure_lock_service(&lock, 500); // Renews the lease, and sleeps for 500 ms.
    }

    return tenure_lock_release(&lock, TENURE_LOCK_FOREVER) == TENURE_LOCK_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

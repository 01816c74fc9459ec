// A host with a simulated clock, which injects faults into a real connection to Redis.
#ifndef FAULTY_HOST_H
#define FAULTY_HOST_H

#include <stdio.h>
#include <stdlib.h>

#include <tenure_lock_socket.h>

#define CHECK(condition)                                                    \
    do {                                                                    \
        if (!(condition)) {                                                 \
            fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition); \
            exit(EXIT_FAILURE);                                             \
        }                                                                   \
    } while (0)

typedef enum { RANDOM_WORKS, RANDOM_FAILS, RANDOM_IS_ZERO, RANDOM_REPEATS, RANDOM_IS_SERIAL_NUMBER } random_mode;

typedef struct {
    // Faults, which a test may change at any time.
    size_t longest_transfer; // 0 means no limit.
    int failures_per_thousand;
    int stalls_per_thousand;
    bool refuses_connects;
    bool blocks_sends;
    bool hides_replies;
    random_mode random;
    uint8_t serial_number;

    // Only a callback that times out, or the test, advances this clock.
    uint64_t now_ms;

    // What the kit has done.
    int connections;
    int full_reads;
    bool last_read_was_full;
    bool has_connection;
    bool is_open;
    char last_message[TENURE_ACTION_BUFFER];
    char first_messages[8 * TENURE_ACTION_BUFFER]; // As many as fit.

    tenure_lock_socket server;
    tenure_lock_host real;
} faulty_host;

// Resets `host`, and returns its callbacks.
tenure_lock_host faulty_host_init(faulty_host *host, uint16_t port);

// Blocks until the server has sent something, without reading it.
void faulty_host_await_reply(const faulty_host *host);

#endif

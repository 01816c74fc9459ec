#define _DEFAULT_SOURCE
#include "faulty_host.h"

#include <poll.h>
#include <string.h>

// The real time that a callback gives the server before the simulated timeout passes.
#define PATIENCE_MS 20

#define REPLY_LIMIT_MS 60000
#define LONGEST_TIMEOUT_MS 1000

static bool happens(int per_thousand) {
    return rand() % 1000 < per_thousand;
}

static uint32_t real_timeout(uint32_t timeout_ms) {
    return timeout_ms < PATIENCE_MS ? timeout_ms : PATIENCE_MS;
}

static size_t shortened(const faulty_host *host, size_t length) {
    if (host->longest_transfer == 0) {
        return length;
    }
    size_t limit = 1 + (size_t)rand() % host->longest_transfer;
    return length < limit ? length : limit;
}

// Lets the whole timeout pass if a callback made no progress.
static int timed(faulty_host *host, uint32_t timeout_ms, int result) {
    CHECK(timeout_ms <= LONGEST_TIMEOUT_MS);
    if (result == 0) {
        host->now_ms += timeout_ms;
    }
    return result;
}

static int faulty_connect(void *context, uint32_t timeout_ms) {
    faulty_host *host = context;
    CHECK(!host->is_open);
    if (!host->has_connection) {
        host->has_connection = true;
        host->connections++;
    }

    if (host->refuses_connects || happens(host->failures_per_thousand)) {
        return -1;
    }
    if (happens(host->stalls_per_thousand)) {
        return timed(host, timeout_ms, 0);
    }
    int result = host->real.connect(&host->server, real_timeout(timeout_ms));
    host->is_open = result > 0;
    return timed(host, timeout_ms, result);
}

static int faulty_send(void *context, const uint8_t *bytes, size_t length, uint32_t timeout_ms) {
    faulty_host *host = context;
    CHECK(host->is_open && length > 0);
    if (happens(host->failures_per_thousand)) {
        return happens(500) ? -1 : (int)length + 1;
    }
    if (host->blocks_sends || happens(host->stalls_per_thousand)) {
        return timed(host, timeout_ms, 0);
    }

    int result = host->real.send(&host->server, bytes, shortened(host, length), real_timeout(timeout_ms));
    return timed(host, timeout_ms, result);
}

static int faulty_receive(void *context, uint8_t *buffer, size_t capacity, uint32_t timeout_ms) {
    faulty_host *host = context;
    CHECK(host->is_open == host->has_connection && capacity > 0);
    if (happens(host->failures_per_thousand)) {
        return happens(500) ? -1 : (int)capacity + 1;
    }
    bool is_silent = !host->is_open || host->hides_replies || host->blocks_sends;
    if (is_silent || happens(host->stalls_per_thousand)) {
        return timed(host, timeout_ms, 0);
    }

    int result = host->real.receive(&host->server, buffer, shortened(host, capacity), real_timeout(timeout_ms));
    host->last_read_was_full = result == (int)capacity;
    host->full_reads += host->last_read_was_full;
    return timed(host, timeout_ms, result);
}

static void faulty_close(void *context) {
    faulty_host *host = context;
    CHECK(host->has_connection);
    host->has_connection = false;
    host->is_open = false;
    host->real.close(&host->server);
}

static uint64_t simulated_now(void *context) {
    const faulty_host *host = context;
    return host->now_ms * 1000;
}

static bool faulty_random(void *context, uint8_t *bytes, size_t length) {
    faulty_host *host = context;
    if (host->random == RANDOM_IS_ZERO || host->random == RANDOM_REPEATS) {
        memset(bytes, host->random == RANDOM_IS_ZERO ? 0 : 7, length);
        return true;
    }
    if (host->random == RANDOM_IS_SERIAL_NUMBER) {
        memset(bytes, 0, length);
        bytes[0] = host->serial_number;
        return true;
    }
    return host->real.random(&host->server, bytes, length) && host->random == RANDOM_WORKS;
}

static void record_message(void *context, const char *message) {
    faulty_host *host = context;
    CHECK(strlen(message) > 0 && strlen(message) < sizeof host->last_message);
    strcpy(host->last_message, message);

    size_t used = strlen(host->first_messages);
    snprintf(host->first_messages + used, sizeof host->first_messages - used, "%s\n", message);
}

tenure_lock_host faulty_host_init(faulty_host *host, uint16_t port) {
    memset(host, 0, sizeof *host);
    CHECK(tenure_lock_socket_init(&host->server, "127.0.0.1", port, &host->real) == TENURE_LOCK_OK);
    return (tenure_lock_host){
        .context = host,
        .connect = faulty_connect,
        .send = faulty_send,
        .receive = faulty_receive,
        .close = faulty_close,
        .now_us = simulated_now,
        .random = faulty_random,
        .log = record_message,
    };
}

void faulty_host_await_reply(const faulty_host *host) {
    struct pollfd entry = {.fd = host->server.descriptor, .events = POLLIN};
    CHECK(poll(&entry, 1, REPLY_LIMIT_MS) == 1);
}

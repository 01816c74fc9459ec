// A correct driver on tenure_lease and tenure_redis_encode, in which the tests plant mistakes.
// Its locks share one connection, and it takes them all at once. Usage: PORT TTL_MS STEPS NAME...
#define _DEFAULT_SOURCE
#include <arpa/inet.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <tenure.h>

typedef struct {
    tenure_lease lease;
    const char *name;
    uint64_t token, left;
    int is_closed;
} job;

static int sock = -1, port, ttl, steps;

static uint64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

static void disconnect(void) {
    close(sock);
    sock = -1;
}

static tenure_input exchange(const char *name, tenure_request request) {
    tenure_input input = {.kind = TENURE_INPUT_FAILED, .op = request.op, .failure = {.kind = TENURE_FAILURE_UNKNOWN}};
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    uint8_t bytes[8192];
    size_t length = 0, used;
    if (sock < 0 && connect(sock = socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&server, sizeof server) != 0)
        return disconnect(), input;
    for (tenure_result result = TENURE_AGAIN; result != TENURE_OK;) {
        if (result == TENURE_AGAIN) {
            if (tenure_redis_encode(&request, name, strlen(name), bytes, sizeof bytes, &length)) exit(2);
            if (send(sock, bytes, length, MSG_NOSIGNAL) != (ssize_t)length) return disconnect(), input;
            length = 0;
        } else if (result != TENURE_INCOMPLETE) {
            return disconnect(), input;
        }
        uint64_t time = now(), wait = request.respond_by > time ? request.respond_by - time : 0;
        int timed_out = poll(&(struct pollfd){sock, POLLIN, 0}, 1, (int)(wait / 1000) + 1) <= 0;
        if (timed_out) return disconnect(), input;
        ssize_t more = recv(sock, bytes + length, sizeof bytes - length, 0);
        if (more <= 0) return disconnect(), input;
        result = tenure_redis_decode(&request, bytes, length += (size_t)more, &input, &used);
    }
    return input;
}

// Handles one output of the job's lease.
static void advance(job *it) {
    tenure_input input = {.kind = TENURE_INPUT_TICK};
    tenure_output output;
    tenure_held held;
    tenure_lease_poll(&it->lease, &output);
    if (output.kind == TENURE_OUTPUT_REQUEST) {
        input = exchange(it->name, output.request);
    } else if (output.kind == TENURE_OUTPUT_WAIT) {
        if (it->left == 0) usleep(2000);
        for (int step = 0; step < steps && it->left > 0 && tenure_lease_held(&it->lease, now(), &held) == TENURE_OK; step++) {
            dprintf(1, "step %s %" PRIu64 "\n", it->name, it->token);
            usleep(10000);
            if (--it->left == 0) input.kind = TENURE_INPUT_RELEASE;
        }
    } else if (output.event.kind == TENURE_EVENT_ACQUIRED) {
        it->token = output.event.token, it->left = (uint64_t)ttl / 5;
    } else if (output.event.kind == TENURE_EVENT_STOPPING || output.event.kind == TENURE_EVENT_LOST) {
        dprintf(1, "stop %s %" PRIu64 "\n", it->name, it->token);
        it->left = 0, input.kind = TENURE_INPUT_RELEASE;
    } else if (output.event.kind == TENURE_EVENT_CLOSED) {
        it->is_closed = 1;
    }
    tenure_lease_handle(&it->lease, now(), &input);
}

static void run(char **names, int count) {
    job jobs[count];
    tenure_config config;
    tenure_config_init(&config);
    config.term = (uint64_t)ttl * 1000;
    for (int i = 0; i < count; i++) {
        tenure_input input = {.kind = TENURE_INPUT_ACQUIRE, .until = TENURE_NEVER};
        jobs[i] = (job){.name = names[i]};
        if (getentropy(input.entropy, 16) || tenure_lease_init(&jobs[i].lease, &config, i + 1)) exit(2);
        tenure_lease_handle(&jobs[i].lease, now(), &input);
    }
    for (int i = 0, open = count; open > 0; i = (i + 1) % count) {
        if (jobs[i].is_closed) continue;
        advance(&jobs[i]);
        open -= jobs[i].is_closed;
    }
}

int main(int argc, char **argv) {
    if (argc < 5) return 2;
    port = atoi(argv[1]), ttl = atoi(argv[2]), steps = atoi(argv[3]);
    run(argv + 4, argc - 4);
}

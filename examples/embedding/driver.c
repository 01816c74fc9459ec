// A complete driver on poll(). Usage: driver PORT TTL_MS STEPS NAME...
#define _DEFAULT_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include <tenure.h>

// The clock must keep counting while the machine is suspended. On Linux, CLOCK_MONOTONIC stops.
#ifdef __APPLE__
#define LEASE_CLOCK CLOCK_MONOTONIC_RAW
#else
#define LEASE_CLOCK CLOCK_BOOTTIME
#endif

// In microseconds.
static uint64_t now(void) {
    struct timespec time;
    clock_gettime(LEASE_CLOCK, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

static int run(uint16_t port, uint64_t ttl, int steps, const char *name) {
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct pollfd sock = {.fd = -1};
    tenure_redis_lock lock;
    uint8_t entropy[16], buffer[16384];
    uint32_t action, number = 0, failed = 0;
    uint64_t value, until, token = 0, left = 0, leave_by = TENURE_NEVER;
    uint64_t timeout = (ttl < 30000 ? ttl / 6 : 5000) * 1000; // The default attempt timeout.
    if (getentropy(entropy, sizeof entropy) != 0) return perror("getentropy"), 2;
    // After the TTL and the grace period: the user, the password, the database, the prefix and an unused flag.
    tenure_result error = tenure_redis_lock_init(&lock, name, strlen(name), ttl * 1000, TENURE_NEVER, "", 0, "", 0, 0, "", 0, 0);
    if (!error) error = tenure_redis_lock_set_wake_ups(&lock, 1);
    if (!error) error = tenure_redis_lock_acquire(&lock, now(), entropy, TENURE_NEVER);
    while (!error && !(error = tenure_redis_lock_poll(&lock, now(), buffer, sizeof buffer, &action, &value, &until))) {
        // If Redis is down, the cleanup takes a TTL. Leave earlier: close the socket and discard the lock.
        if (action == TENURE_ACTION_WAIT && now() >= leave_by) action = TENURE_ACTION_FINISHED;
        if (action == TENURE_ACTION_CONNECT) {
            sock = (struct pollfd){socket(AF_INET, SOCK_STREAM, 0), POLLOUT, 0};
            fcntl(sock.fd, F_SETFL, O_NONBLOCK);
            number = (uint32_t)value;
            setsockopt(sock.fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
            if (connect(sock.fd, (struct sockaddr *)&server, sizeof server) != 0 && errno != EINPROGRESS)
                tenure_redis_lock_closed(&lock, now(), number);
        } else if (action == TENURE_ACTION_SEND) { // These few bytes fit into the socket's buffer.
            if (send(sock.fd, buffer, value, MSG_NOSIGNAL) != (ssize_t)value) tenure_redis_lock_closed(&lock, now(), number);
        } else if (action == TENURE_ACTION_CLOSE || action == TENURE_ACTION_FINISHED) {
            if (sock.fd >= 0) close(sock.fd);
            if (action == TENURE_ACTION_FINISHED) return failed || token == 0;
            sock.fd = -1;
        } else if (action == TENURE_ACTION_WARNING || action == TENURE_ACTION_ERROR) {
            fprintf(stderr, "%s\n", (char *)buffer);
        } else if (action == TENURE_ACTION_ACQUIRED) {
            token = value, left = ttl / 5;
        } else if (action == TENURE_ACTION_STOPPING || action == TENURE_ACTION_LOST) {
            dprintf(1, "stop %s %" PRIu64 "\n", name, token);
            left = 0, failed = 1;
            if (leave_by == TENURE_NEVER) leave_by = now() + timeout;
        } else if (action == TENURE_ACTION_DENIED) {
            leave_by = now() + timeout;
        } else if (action == TENURE_ACTION_WAIT && left == 0 && tenure_redis_lock_held(&lock, now(), &token) == TENURE_OK) {
            tenure_redis_lock_release(&lock, now());
            leave_by = now() + timeout;
        } else if (action == TENURE_ACTION_WAIT) {
            if (left > 0) until = 0;
            if (until > leave_by) until = leave_by;
            // The work. Each step checks the lease with a fresh reading of the clock.
            for (int step = 0; step < steps && left > 0 && !tenure_redis_lock_should_stop(&lock, now()); step++, left--) {
                dprintf(1, "step %s %" PRIu64 "\n", name, token);
                usleep(10000);
            }
            uint64_t time = now(), wait = until > time ? (until - time) / 1000 + 1 : 0;
            // Read first, and wait only if that would block: poll() cannot see the bytes in a TLS library.
            int is_open = sock.fd >= 0 && sock.events == POLLIN;
            ssize_t length = is_open ? recv(sock.fd, buffer, sizeof buffer, MSG_DONTWAIT) : 0;
            if (length > 0) tenure_redis_lock_received(&lock, now(), number, buffer, (size_t)length);
            else if (is_open && (length == 0 || errno != EAGAIN)) tenure_redis_lock_closed(&lock, now(), number);
            else if (poll(&sock, 1, wait < 1000 ? (int)wait : 1000) > 0) {
                if (sock.revents == POLLOUT) tenure_redis_lock_connected(&lock, now(), number);
                sock.events = POLLIN;
            }
        }
    }
    return fprintf(stderr, "%s\n", tenure_result_text(error)), 2;
}

int main(int argc, char **argv) {
    int code = argc < 5 ? (fputs("usage: driver PORT TTL_MS STEPS NAME...\n", stderr), 2) : 0;
    for (int name = 4; name < argc && code == 0; name++)
        code = run((uint16_t)atoi(argv[1]), strtoull(argv[2], NULL, 10), atoi(argv[3]), argv[name]);
    return code;
}

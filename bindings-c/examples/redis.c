/* The whole life of a lease on Redis, with a plain socket and no library but tenure.
 *
 *     cc redis.c $(pkg-config --cflags --libs tenure) -o redis
 *     ./redis 6379 nightly 10
 *
 * It exits with 1 if the work was cut short, and with 2 if it could not begin.
 * ../client/examples/hold.c does the same for any store, with passwords, TLS and wake-ups.
 */
#include <arpa/inet.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include <tenure.h>

/* The clock must keep counting while the machine is suspended. */
#ifdef __APPLE__
#define LEASE_CLOCK CLOCK_MONOTONIC_RAW
#else
#define LEASE_CLOCK CLOCK_BOOTTIME
#endif

static uint64_t now(void)
{
    struct timespec time;
    clock_gettime(LEASE_CLOCK, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

/* Waits until the socket, if there is one, can be read. Timers stop during a suspend, so it wakes each second. */
static int readable(int server, uint64_t until)
{
    struct pollfd wanted = {server, POLLIN, 0};
    uint64_t at = now(), wait = until > at ? (until - at) / 1000 + 1 : 0;
    return poll(&wanted, 1, wait < 1000 ? (int)wait : 1000) > 0;
}

/* Returns a socket that has connected by `until`, or -1. */
static int dial(const char *port, uint64_t until)
{
    static int told;
    struct sockaddr_in address;
    uint64_t at = now(), wait = until > at ? until - at : 1;
    struct timeval timeout = {(time_t)(wait / 1000000), (suseconds_t)(wait % 1000000)};
    int server = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(server, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    memset(&address, 0, sizeof address);
    address.sin_family = AF_INET;
    address.sin_port = htons((uint16_t)atoi(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (connect(server, (struct sockaddr *)&address, sizeof address) == 0)
        return server;
    if (!told++)
        perror("Redis");
    close(server);
    return -1;
}

/* Says why the work ended early, unless that has been said. Returns the exit code. */
static int stop(int code, const char *why)
{
    if (code == 0)
        fprintf(stderr, "stopped: %s\n", why);
    return 1;
}

int main(int argc, char **argv)
{
    const uint64_t ttl = 10000000;  /* If this process dies, another gets the lock after 10 s. */
    const uint64_t grace = 2000000; /* The time that the work needs to stop. */
    const uint64_t timeout = ttl / 6; /* The default attempt timeout. */
    tenure_redis_lock lock;
    tenure_result error;
    uint8_t entropy[16], bytes[4096];
    uint32_t action, connection = 0;
    uint64_t value, until, token, end = 0, leave_by = TENURE_NEVER;
    ssize_t length;
    int server = -1, code = 0;
    if (argc != 4 || argv[1][strspn(argv[1], "0123456789")] != 0) {
        fprintf(stderr, "usage: redis PORT LOCK SECONDS\n");
        return 2;
    }
    if (getentropy(entropy, sizeof entropy) != 0)
        return 2;
    /* The last arguments are the user, the password, the database, the key prefix and an unused flag. */
    error = tenure_redis_lock_init(&lock, argv[2], strlen(argv[2]), ttl, grace, "", 0, "", 0, 0, "", 0, 0);
    if (!error)
        error = tenure_redis_lock_acquire(&lock, now(), entropy, TENURE_NEVER);
    while (!error && !(error = tenure_redis_lock_poll(&lock, now(), bytes, sizeof bytes, &action, &value, &until))) {
        /* If Redis is down, the cleanup takes a TTL. Leave earlier: close the socket and discard the lock. */
        if ((action == TENURE_ACTION_WAIT || action == TENURE_ACTION_CONNECT) && now() >= leave_by)
            action = TENURE_ACTION_FINISHED;
        until = leave_by < until ? leave_by : until;
        switch (action) {
        case TENURE_ACTION_CONNECT:
            connection = (uint32_t)value;
            if ((server = dial(argv[1], until)) >= 0)
                tenure_redis_lock_connected(&lock, now(), connection);
            else
                tenure_redis_lock_closed(&lock, now(), connection);
            break;
        case TENURE_ACTION_SEND:
            if (send(server, bytes, value, MSG_NOSIGNAL) != (ssize_t)value)
                tenure_redis_lock_closed(&lock, now(), connection);
            break;
        case TENURE_ACTION_CLOSE:
        case TENURE_ACTION_FINISHED:
            if (server >= 0)
                close(server);
            server = -1;
            if (action == TENURE_ACTION_FINISHED)
                return code;
            break;
        case TENURE_ACTION_WARNING:
        case TENURE_ACTION_ERROR:
            if (strstr((char *)bytes, "NOAUTH"))
                fprintf(stderr, "Redis: this example cannot send a password (NOAUTH)\n");
            else if (server >= 0) /* dial() has reported a failed connect. */
                fprintf(stderr, "%s\n", (char *)bytes);
            break;
        case TENURE_ACTION_WAIT:
            if (tenure_redis_lock_held(&lock, now(), &token) == TENURE_OK) {
                if (now() >= end) {
                    tenure_redis_lock_release(&lock, now());
                    leave_by = now() + timeout;
                    break;
                }
                /* Take a step of your work here, unless tenure_redis_lock_should_stop(). Send `token` with its writes. */
                until = end < until ? end : until;
            }
            if (!readable(server, until))
                break;
            if ((length = recv(server, bytes, sizeof bytes, 0)) > 0)
                tenure_redis_lock_received(&lock, now(), connection, bytes, (size_t)length);
            else
                tenure_redis_lock_closed(&lock, now(), connection);
            break;
        case TENURE_ACTION_ACQUIRED:
            printf("acquired with token %" PRIu64 "\n", value);
            end = now() + (uint64_t)atoi(argv[3]) * 1000000;
            break;
        case TENURE_ACTION_STOPPING: /* End the work now, while the lease still protects it. */
            code = stop(code, "the lease could not be renewed, and is about to end");
            tenure_redis_lock_release(&lock, now());
            leave_by = now() + timeout;
            break;
        case TENURE_ACTION_LOST:
            leave_by = leave_by == TENURE_NEVER ? now() + timeout : leave_by;
            code = stop(code, value == TENURE_LOSS_GONE ? "the lease was lost: the store no longer has it"
                                                        : "the lease was lost: it was not renewed in time");
            break;
        case TENURE_ACTION_DENIED:
            fprintf(stderr, "not acquired: %s\n", value == TENURE_DENY_FAILED
                                                      ? "the store refused the request"
                                                      : "the grant could not be used; try again");
            code = 2;
            leave_by = now() + timeout;
            break;
        case TENURE_ACTION_RELEASED:
            if (code == 0)
                printf("released\n");
            break;
        }
        fflush(stdout);
    }
    fprintf(stderr, "%s\n", tenure_result_text(error));
    return 2;
}

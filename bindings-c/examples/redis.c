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
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <tenure.h>

static uint64_t now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

/* Sleeps until the socket has something to read or the time has come; without a socket, until then. */
static int readable(int server, uint64_t until)
{
    struct pollfd wanted = {server, POLLIN, 0};
    uint64_t at = now();
    return poll(&wanted, 1, until > at ? (int)((until - at) / 1000 + 1) : 0) > 0;
}

static int dial(const char *port)
{
    static int told;
    struct sockaddr_in address;
    int server = socket(AF_INET, SOCK_STREAM, 0);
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

/* Checks the server's settings, and exits if they are unsafe. Returns 0 if it must be repeated. */
static int check(int server, uint64_t until)
{
    static uint8_t reply[65536];
    char text[4096];
    tenure_settings settings;
    tenure_http_request query;
    uint32_t refused;
    tenure_settings_init(&settings, TENURE_STORE_REDIS, 0);
    while (tenure_settings_next(&settings, text, sizeof text, &query) == TENURE_AGAIN) {
        tenure_result result = TENURE_INCOMPLETE;
        size_t received = 0, used;
        ssize_t more = snprintf((char *)reply, sizeof reply, "%s\r\n", query.body);
        if (send(server, reply, (size_t)more, MSG_NOSIGNAL) != more)
            return 0;
        while (result == TENURE_INCOMPLETE && readable(server, until)
               && (more = recv(server, reply + received, sizeof reply - received, 0)) > 0) {
            received += (size_t)more;
            result = tenure_settings_read_redis(&settings, reply, received, &used);
        }
        if (result == TENURE_AGAIN && tenure_redis_explain(reply, received, text, sizeof text) == TENURE_OK) {
            int password = strstr(text, "NOAUTH") != NULL;
            fprintf(stderr, "Redis: %s\n", password ? "this example cannot send a password (NOAUTH)" : text);
            if (password)
                exit(2);
        }
        if (result != TENURE_OK)
            return 0;
    }
    if (tenure_settings_verdict(&settings, &refused, text, sizeof text) != TENURE_OK)
        return 0;
    fputs(text, stderr);
    if (refused)
        exit(2);
    return 1;
}

/* Asks Redis for what the machine requests. `input` becomes the answer, or why there is none. */
static void ask(int *server, const char *port, const char *lock, tenure_request request,
                tenure_input *input)
{
    uint8_t bytes[4096];
    size_t length, received, used;
    tenure_result result;
    memset(input, 0, sizeof *input);
    input->kind = TENURE_INPUT_FAILED;
    input->op = request.op;
    input->failure.kind = TENURE_FAILURE_NOT_SENT;
    if (*server < 0 && (*server = dial(port)) >= 0 && !check(*server, request.respond_by)) {
        close(*server);
        *server = -1;
    }
    if (*server < 0)
        return;
    do {
        result = tenure_redis_encode(&request, lock, strlen(lock), bytes, sizeof bytes, &length);
        if (result != TENURE_OK) {
            fprintf(stderr, "%s\n", tenure_result_text(result));
            exit(2);
        }
        input->failure.kind = TENURE_FAILURE_UNKNOWN;
        received = 0;
        result = TENURE_INCOMPLETE;
        if (send(*server, bytes, length, MSG_NOSIGNAL) != (ssize_t)length)
            break;
        while (result == TENURE_INCOMPLETE && readable(*server, request.respond_by)) {
            ssize_t more = recv(*server, bytes + received, sizeof bytes - received, 0);
            if (more <= 0)
                break;
            received += (size_t)more;
            result = tenure_redis_decode(&request, bytes, received, input, &used);
        }
    } while (result == TENURE_AGAIN);
    if (input->kind == TENURE_INPUT_FAILED && received > 0) {
        char why[256];
        tenure_redis_explain(bytes, received, why, sizeof why);
        fprintf(stderr, "Redis: %s\n", why);
    }
    if (result != TENURE_OK) {
        /* What still comes must not be taken for the answer to the next request. */
        close(*server);
        *server = -1;
    }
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
    tenure_config config;
    tenure_lease lease;
    tenure_input input;
    tenure_output output;
    tenure_held held;
    uint64_t end = 0;
    int server = -1, code = 0;
    if (argc != 4 || argv[1][strspn(argv[1], "0123456789")] != 0) {
        fprintf(stderr, "usage: redis PORT LOCK SECONDS\n");
        return 2;
    }
    tenure_config_init(&config);
    config.term = 10000000; /* If we die, another gets the lease after these 10 s. */
    config.grace = 2000000; /* The time that the work needs to stop. */
    tenure_lease_init(&lease, &config, 1);
    memset(&input, 0, sizeof input);
    input.kind = TENURE_INPUT_ACQUIRE;
    input.until = TENURE_NEVER;
    if (getrandom(input.entropy, sizeof input.entropy, 0) != sizeof input.entropy)
        return 2;
    tenure_lease_handle(&lease, now(), &input);
    for (;;) {
        tenure_lease_poll(&lease, &output);
        if (output.kind == TENURE_OUTPUT_REQUEST) {
            ask(&server, argv[1], argv[2], output.request, &input);
            tenure_lease_handle(&lease, now(), &input);
        } else if (output.kind == TENURE_OUTPUT_WAIT) {
            memset(&input, 0, sizeof input);
            input.kind = TENURE_INPUT_TICK;
            if (tenure_lease_held(&lease, now(), &held) == TENURE_OK) {
                /* Here is the place for a step of your work. Pass held.token to what it writes to. */
                if (code != 0 || now() >= end)
                    input.kind = TENURE_INPUT_RELEASE;
                else if (end < output.until)
                    output.until = end;
            }
            if (input.kind == TENURE_INPUT_TICK)
                readable(-1, output.until);
            tenure_lease_handle(&lease, now(), &input);
        } else if (output.event.kind == TENURE_EVENT_ACQUIRED) {
            printf("acquired with token %" PRIu64 "\n", output.event.token);
            end = now() + (uint64_t)atoi(argv[3]) * 1000000;
        } else if (output.event.kind == TENURE_EVENT_STOPPING) {
            /* The grace period: end the work now, while the lease still protects it. */
            code = stop(code, "the lease could not be renewed, and is about to end");
        } else if (output.event.kind == TENURE_EVENT_LOST) {
            code = stop(code, output.event.reason == TENURE_LOSS_GONE
                                  ? "the lease was lost: the store no longer has it"
                                  : "the lease was lost: it was not renewed in time");
        } else if (output.event.kind == TENURE_EVENT_DENIED) {
            fprintf(stderr, "not acquired: %s\n", output.event.reason == TENURE_DENY_FAILED
                                                      ? "the store refused the request"
                                                      : "the grant could not be used; try again");
            code = 2;
        } else if (output.event.kind == TENURE_EVENT_RELEASED && code == 0) {
            printf("released\n");
        } else if (output.event.kind == TENURE_EVENT_CLOSED) {
            if (server >= 0)
                close(server);
            return code;
        }
        fflush(stdout);
    }
}

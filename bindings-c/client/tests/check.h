// What the client's tests share.
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <tenure_client.h>

#define FOREVER TENURE_CLIENT_FOREVER
// The timeout of a wait for something that is certain to happen.
#define LONG 120000
// A string as a name or a value: two arguments.
#define BYTES(text) (text), strlen(text)
#define OPTIONS(...) (&(tenure_client_options){__VA_ARGS__})
#define SCHEDULE(...) (&(tenure_client_schedule){__VA_ARGS__})
// A name as the only member of an acquire: two arguments.
#define JOB(text) (&(tenure_client_member){.name = (text), .name_length = strlen(text)}), 1
#define COUNT(array) (sizeof(array) / sizeof *(array))

static inline void require(int holds, const char *file, int line, const char *condition)
{
    if (!holds) {
        fprintf(stderr, "%s:%d: failed: %s\n    last error: %s\n", file, line, condition,
                tenure_client_error_message());
        _exit(1);
    }
}

#define REQUIRE(condition) require(!!(condition), __FILE__, __LINE__, #condition)
#define EXPECT(status, call) require((call) == TENURE_CLIENT_##status, __FILE__, __LINE__, #status " from " #call)
#define OK(call) require((call) == TENURE_CLIENT_OK, __FILE__, __LINE__, #call)
#define SAYS(text) REQUIRE(strstr(tenure_client_error_message(), text))

static inline int64_t now_ms(void)
{
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static inline void sleep_ms(int duration)
{
    poll(NULL, 0, duration);
}

#define EVENTUALLY(condition)                                                                      \
    for (int64_t limit = now_ms() + LONG; !(condition); sleep_ms(20))                              \
    require(now_ms() < limit, __FILE__, __LINE__, "eventually " #condition)

static inline int readable(int fd, int timeout_ms)
{
    return poll(&(struct pollfd){fd, POLLIN, 0}, 1, timeout_ms) == 1;
}

static inline pthread_t start(void *(*function)(void *), void *argument)
{
    pthread_t thread;
    REQUIRE(pthread_create(&thread, NULL, function, argument) == 0);
    return thread;
}

static inline void join(pthread_t thread)
{
    REQUIRE(pthread_join(thread, NULL) == 0);
}

static inline int exit_code(pid_t child)
{
    int status;
    REQUIRE(waitpid(child, &status, 0) == child);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static inline tenure_client_lease take(tenure_client_store store, const char *name,
                                       const tenure_client_options *options)
{
    tenure_client_lease lease;
    OK(tenure_client_acquire(store, BYTES(name), options, LONG, &lease));
    return lease;
}

static inline int is_busy(tenure_client_store store, const char *name, const tenure_client_options *options)
{
    tenure_client_lease lease;
    tenure_client_status status = tenure_client_acquire(store, BYTES(name), options, 0, &lease);
    if (status != TENURE_CLIENT_BUSY) {
        OK(status);
        OK(tenure_client_release(lease));
    }
    return status == TENURE_CLIENT_BUSY;
}

static inline uint64_t token_of(tenure_client_lease lease)
{
    uint64_t token;
    OK(tenure_client_token(lease, &token));
    return token;
}

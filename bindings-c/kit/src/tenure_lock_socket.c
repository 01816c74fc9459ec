// The host's callbacks on non-blocking BSD sockets. Define TENURE_LOCK_LWIP to use lwIP's headers.

// With -std=c99, the C library would hide its POSIX functions.
#ifndef _DEFAULT_SOURCE
#define _DEFAULT_SOURCE
#endif

#include "tenure_lock_socket.h"

#include <string.h>

#ifdef TENURE_LOCK_LWIP
#include <lwip/sockets.h>
// With LWIP_PROVIDE_ERRNO, lwIP has its own errno and error numbers, which <errno.h> would hide. Otherwise
// its header includes the one that the port names, if any.
#ifndef EINPROGRESS
#include <errno.h>
#endif
#else
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#endif

#if !defined(TENURE_LOCK_LWIP) || LWIP_IPV6
#define HAS_IPV6
#endif

// The clock must count while the machine is suspended, which CLOCK_MONOTONIC does not on Linux.
#if defined(__linux__)
#define LEASE_CLOCK CLOCK_BOOTTIME
#elif defined(__APPLE__)
#define LEASE_CLOCK CLOCK_MONOTONIC_RAW
#endif

#ifdef LEASE_CLOCK
#include <stdio.h>
#include <sys/random.h>
#include <time.h>
#endif

// A write to a closed connection must not raise SIGPIPE. Systems without this flag have SO_NOSIGPIPE.
#ifdef MSG_NOSIGNAL
#define SEND_FLAGS MSG_NOSIGNAL
#else
#define SEND_FLAGS 0
#endif

// A child process must not inherit the connection.
#ifdef SOCK_CLOEXEC
#define SOCKET_TYPE (SOCK_STREAM | SOCK_CLOEXEC)
#else
#define SOCKET_TYPE SOCK_STREAM
#endif

#define NO_SOCKET (-1)

// Results of the callbacks.
enum { FAILED = -1, NOT_YET = 0, CONNECTED = 1 };

static bool is_temporary(int error) {
    return error == EAGAIN || error == EWOULDBLOCK || error == EINTR;
}

// Returns a positive number if the socket is ready or has an error, and otherwise NOT_YET or FAILED.
// With NO_SOCKET it only sleeps.
static int wait_for(int descriptor, short events, uint32_t timeout_ms) {
    struct pollfd entry = {.fd = descriptor, .events = events};
    int ready = poll(&entry, 1, (int)timeout_ms);
    if (ready < 0) {
        return is_temporary(errno) ? NOT_YET : FAILED;
    }
    return ready;
}

static bool configure(int descriptor) {
    const int enabled = 1;
#ifdef SO_NOSIGPIPE
    if (setsockopt(descriptor, SOL_SOCKET, SO_NOSIGPIPE, &enabled, sizeof enabled) != 0) {
        return false;
    }
#endif
#ifdef __APPLE__
    if (fcntl(descriptor, F_SETFD, FD_CLOEXEC) != 0) {
        return false;
    }
#endif
    return fcntl(descriptor, F_SETFL, O_NONBLOCK) == 0 &&
           setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &enabled, sizeof enabled) == 0;
}

static int connect_to_address(const tenure_lock_socket *server) {
#ifdef HAS_IPV6
    if (server->family == AF_INET6) {
        struct sockaddr_in6 ipv6 = {.sin6_family = AF_INET6, .sin6_port = htons(server->port)};
        memcpy(&ipv6.sin6_addr, server->address, sizeof ipv6.sin6_addr);
        return connect(server->descriptor, (struct sockaddr *)&ipv6, sizeof ipv6);
    }
#endif
    struct sockaddr_in ipv4 = {.sin_family = AF_INET, .sin_port = htons(server->port)};
    memcpy(&ipv4.sin_addr, server->address, sizeof ipv4.sin_addr);
    return connect(server->descriptor, (struct sockaddr *)&ipv4, sizeof ipv4);
}

static bool begin_connect(tenure_lock_socket *server) {
    server->descriptor = socket(server->family, SOCKET_TYPE, 0);
    if (server->descriptor == NO_SOCKET || !configure(server->descriptor)) {
        return false;
    }
    return connect_to_address(server) == 0 || errno == EINPROGRESS || errno == EINTR;
}

static int socket_connect(void *context, uint32_t timeout_ms) {
    tenure_lock_socket *server = context;
    if (server->descriptor == NO_SOCKET && !begin_connect(server)) {
        return FAILED;
    }

    int ready = wait_for(server->descriptor, POLLOUT, timeout_ms);
    if (ready <= 0) {
        return ready;
    }

    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(server->descriptor, SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0) {
        return FAILED;
    }
    return CONNECTED;
}

static int socket_send(void *context, const uint8_t *bytes, size_t length, uint32_t timeout_ms) {
    const tenure_lock_socket *server = context;
    int ready = wait_for(server->descriptor, POLLOUT, timeout_ms);
    if (ready <= 0) {
        return ready;
    }

    int count = (int)send(server->descriptor, bytes, length, SEND_FLAGS);
    if (count < 0) {
        return is_temporary(errno) ? NOT_YET : FAILED;
    }
    return count;
}

static int socket_receive(void *context, uint8_t *buffer, size_t capacity, uint32_t timeout_ms) {
    const tenure_lock_socket *server = context;
    int ready = wait_for(server->descriptor, POLLIN, timeout_ms);
    if (ready <= 0) {
        return ready;
    }

    int count = (int)recv(server->descriptor, buffer, capacity, 0);
    if (count < 0) {
        return is_temporary(errno) ? NOT_YET : FAILED;
    }
    return count == 0 ? FAILED : count; // 0 is the end of the stream.
}

static void socket_close(void *context) {
    tenure_lock_socket *server = context;
    if (server->descriptor != NO_SOCKET) {
        close(server->descriptor);
    }
    server->descriptor = NO_SOCKET;
}

#ifdef LEASE_CLOCK
#define US_PER_SECOND 1000000
#define NS_PER_US 1000

static uint64_t system_now(void *context) {
    (void)context;
    struct timespec time = {0};
    clock_gettime(LEASE_CLOCK, &time);
    return (uint64_t)time.tv_sec * US_PER_SECOND + (uint64_t)time.tv_nsec / NS_PER_US;
}

static bool system_random(void *context, uint8_t *bytes, size_t length) {
    (void)context;
    return getentropy(bytes, length) == 0;
}

static void system_log(void *context, const char *message) {
    (void)context;
    fprintf(stderr, "tenure: %s\n", message);
}

static void use_system_defaults(tenure_lock_host *host) {
    if (host->now_us == NULL) {
        host->now_us = system_now;
    }
    if (host->random == NULL) {
        host->random = system_random;
    }
    if (host->log == NULL) {
        host->log = system_log;
    }
}
#endif

static bool parse_address(tenure_lock_socket *server, const char *address) {
#ifdef HAS_IPV6
    server->family = strchr(address, ':') == NULL ? AF_INET : AF_INET6;
#else
    server->family = AF_INET;
#endif
    struct sockaddr_storage aligned = {0};
    bool is_valid = inet_pton(server->family, address, &aligned) == 1;
    memcpy(server->address, &aligned, sizeof server->address);
    return is_valid;
}

tenure_lock_status tenure_lock_socket_init(tenure_lock_socket *server, const char *address, uint16_t port,
                                           tenure_lock_host *host) {
    if (server == NULL || host == NULL) {
        return TENURE_LOCK_INVALID;
    }
#ifdef LEASE_CLOCK
    use_system_defaults(host);
#endif

    host->context = server;
    server->descriptor = NO_SOCKET;
    server->port = port;
    if (address == NULL || !parse_address(server, address) || port == 0) {
        if (host->log != NULL) {
            host->log(server, "the server needs a numeric address, such as 127.0.0.1, and a port other than 0");
        }
        return TENURE_LOCK_INVALID;
    }

    host->connect = socket_connect;
    host->send = socket_send;
    host->receive = socket_receive;
    host->close = socket_close;
    return TENURE_LOCK_OK;
}

// The C kit's host for BSD sockets, including those of lwIP.

#ifndef TENURE_LOCK_SOCKET_H
#define TENURE_LOCK_SOCKET_H

#include "tenure_lock.h"

#ifdef __cplusplus
extern "C" {
#endif

// A server's address, and one lock's connection to it. All fields are private.
typedef struct {
    int descriptor;
    int family;
    uint16_t port;
    uint8_t address[16];
} tenure_lock_socket;

// Sets the `context`, `connect`, `send`, `receive` and `close` of `host` to use TCP. It does no I/O.
// Each lock needs its own `server`, which must stay in place while the lock is in use. It is also the
// context of your own callbacks, so to give them data, make it the first member of your own struct.
//
// On Linux and macOS it also sets `now_us`, `random` and `log` (to standard error) where they are NULL,
// so `host` must start as zeros. On other systems, set them yourself.
//
// `address` is a numeric IPv4 or IPv6 address, because a name lookup could block without limit.
// Returns OK or INVALID.
tenure_lock_status tenure_lock_socket_init(tenure_lock_socket *server, const char *address, uint16_t port,
                                           tenure_lock_host *host);

#ifdef __cplusplus
}
#endif

#endif

#ifndef TENURE_LOCK_SOCKET_H
#define TENURE_LOCK_SOCKET_H
#include "tenure_lock.h"
#ifdef __cplusplus
#endif
typedef struct { } tenure_lock_socket;
tenure_lock_status tenure_lock_socket_init(tenure_lock_socket *server, const char *address, uint16_t port, tenure_lock_host *host);
#ifdef __cplusplus
#endif
#endif

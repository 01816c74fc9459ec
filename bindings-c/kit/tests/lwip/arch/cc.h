// The compiler's part of a port of lwIP.
#include <sys/time.h>

#define LWIP_TIMEVAL_PRIVATE 0

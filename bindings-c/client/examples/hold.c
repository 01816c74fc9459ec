// Works under a lock for some seconds. Exits with 1 if the work was cut short.
//     cc hold.c $(pkg-config --cflags --libs tenure-client) -o hold
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <tenure_client.h>

int main(int argc, char **argv)
{
    tenure_client_options options = {.ttl_ms = 10000, .grace_ms = 2000};
    tenure_client_store store;
    tenure_client_lease lease;
    uint64_t token;
    if (argc != 4)
        return fputs("usage: hold URL LOCK SECONDS\n", stderr), 2;
    if (tenure_client_connect(argv[1], &store)
        || tenure_client_acquire(store, argv[2], strlen(argv[2]), &options, TENURE_CLIENT_FOREVER, &lease)
        || tenure_client_token(lease, &token))
        return fprintf(stderr, "not acquired: %s\n", tenure_client_error_message()), 2;

    setvbuf(stdout, NULL, _IOLBF, 0);
    printf("acquired with token %" PRIu64 "\n", token);
    int stopped = 0;
    for (int step = 0; step < atoi(argv[3]) && !stopped; step++) {
        printf("writing with token %" PRIu64 "\n", token);  // Send the token with every write.
        stopped = tenure_client_wait_stopping(lease, 1000); // A sleep that ends if the work must stop.
    }
    if (stopped || tenure_client_release(lease) == TENURE_CLIENT_LEASE_LOST) {
        fprintf(stderr, "stopped: %s\n", tenure_client_error_message());
        tenure_client_begin_release(lease);
        return 1;
    }
    puts("released");
    return 0;
}

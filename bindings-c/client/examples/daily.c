// Runs a job once a day, however many machines start it.
//
//     daily URL NAME
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <tenure_client.h>

static int backup(tenure_client_lease lease)
{
    int64_t start, end;
    if (tenure_client_get_period(lease, &start, &end) != TENURE_CLIENT_OK)
        return -1;
    printf("backup for %" PRId64 " to %" PRId64 "\n", start, end);
    return 0;
}

static int run_daily(tenure_client_store store, const char *name)
{
    tenure_client_member job = {.name = name, .name_length = strlen(name)};
    tenure_client_schedule daily = {.once_per_ms = 86400000};
    tenure_client_lease lease;
    tenure_client_status status = tenure_client_acquire_scheduled(store, &job, 1, &daily, NULL, 60000, &lease);
    if (status == TENURE_CLIENT_OK && backup(lease) != 0) {
        tenure_client_release(lease);               /* records nothing, so the next start runs the job */
        return 1;
    }
    if (status == TENURE_CLIENT_OK)
        status = tenure_client_done(lease);         /* records the success, and releases */
    if (status == TENURE_CLIENT_OK || status == TENURE_CLIENT_ALREADY_DONE)
        return 0;
    fprintf(stderr, "%s\n", tenure_client_error_message());
    return status != TENURE_CLIENT_SKIPPED;         /* only a warning */
}

int main(int argc, char **argv)
{
    tenure_client_store store;
    if (argc != 3) {
        fputs("usage: daily URL NAME\n", stderr);
        return 2;
    }
    if (tenure_client_connect(argv[1], &store) != TENURE_CLIENT_OK) {
        fprintf(stderr, "%s\n", tenure_client_error_message());
        return 1;
    }
    int code = run_daily(store, argv[2]);
    tenure_client_close(store);
    return code;
}

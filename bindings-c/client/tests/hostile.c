// Calls the client as it is not meant to be called: first each mistake with the error that it must
// get, and then at random, from several threads that share their handles.
//
//     hostile FOLDER CALLS
#include <spawn.h>

#include "check.h"

#define THREADS 4

// The .NET package depends on this size.
_Static_assert(sizeof(tenure_client_options) == 144, "the options have changed size");

static const char *url;
static tenure_client_store store;

static void refuses(const tenure_client_options *options, const char *cause)
{
    tenure_client_lease lease = {1};
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, BYTES("refused"), options, 0, &lease));
    SAYS(cause);
    REQUIRE(lease.id == 0);
}

static void refuses_schedule(const tenure_client_schedule *schedule, const char *cause)
{
    tenure_client_lease lease;
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_scheduled(store, JOB("refused"), schedule, NULL, 0, &lease));
    SAYS(cause);
}

static void mistakes_are_named(void)
{
    tenure_client_member twice[] = {{.name = "a", .name_length = 1}, {.name = "a", .name_length = 1}};
    tenure_client_lease lease;
    tenure_client_store other;
    char long_name[6000];
    REQUIRE(strcmp(tenure_client_error_message(), "") == 0);
    EXPECT(INVALID_ARGUMENT, tenure_client_connect(NULL, &other));
    SAYS("`url` is NULL");
    EXPECT(INVALID_ARGUMENT, tenure_client_connect("\xff", &other));
    EXPECT(INVALID_ADDRESS, tenure_client_connect("nonsense://user:hunter2@127.0.0.1:1", &other));
    REQUIRE(!strstr(tenure_client_error_message(), "hunter2"));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, BYTES("refused"), NULL, 0, NULL));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, NULL, 1, NULL, 0, &lease));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, "", 0, NULL, 0, &lease));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, "a", SIZE_MAX, NULL, 0, &lease));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, BYTES("refused"), NULL, -2, &lease));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_all(store, NULL, 0, NULL, 0, &lease));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_all(store, twice, 1, OPTIONS(.shared = 1), 0, &lease));
    memset(long_name, 'n', sizeof long_name);
    twice[0] = twice[1] = (tenure_client_member){.name = long_name, .name_length = sizeof long_name};
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_all(store, twice, 2, NULL, 0, &lease));
    EXPECT(INVALID_ARGUMENT, tenure_client_fence_admit(store, BYTES("fence"), 0));
    refuses(OPTIONS(.ttl_ms = UINT64_MAX), "a TTL of");
    refuses(OPTIONS(.at_most_ms = 100, .grace_ms = 200), "grace");
    refuses(OPTIONS(.limit = 129), "128");
    refuses(OPTIONS(.limit = 2, .shared = 1), "not both");
    refuses(OPTIONS(.slots_only = 1), "needs a `limit`");
    refuses(OPTIONS(.require_fencing = 4), "require_fencing");
    refuses(OPTIONS(.label = "\xff"), "label");
    refuses(OPTIONS(.reserved[14] = 1), "reserved");
    refuses(OPTIONS(.drift_ppm = 1000000), "a drift bound of 1000000 ppm is too large");
    refuses(OPTIONS(.drift_ppm = 900000), "of the TTL is usable");
    refuses_schedule(NULL, "`schedule` is NULL");
    refuses_schedule(SCHEDULE(0), "exactly one");
    refuses_schedule(SCHEDULE(.once_per_ms = 1000, .at_least_ms = 1000), "exactly one");
    refuses_schedule(SCHEDULE(.once_per_ms = 1500), "whole seconds");
    refuses_schedule(SCHEDULE(.at_least_ms = 1000, .offset_ms = 1000), "needs `once_per_ms`");
    refuses_schedule(SCHEDULE(.start = 9, .end = 9), "after it starts");
    refuses_schedule(SCHEDULE(.start = 1700000000000, .end = 1800000000000), "`start` must be in Unix seconds");
    refuses_schedule(SCHEDULE(.once_per_ms = 1000, .due = -1), "`due` must be in Unix seconds");
    refuses_schedule(SCHEDULE(.once_per_ms = 1000, .reserved[6] = 1), "reserved");
    twice[0] = (tenure_client_member){.name = "a", .name_length = 1, .shared = 1};
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_scheduled(store, twice, 1, SCHEDULE(.once_per_ms = 1000), NULL, 0, &lease));
    SAYS("exclusive");
    REQUIRE(!is_busy(store, "refused", NULL));

    EXPECT(INVALID_HANDLE, tenure_client_release((tenure_client_lease){0}));
    EXPECT(INVALID_HANDLE, tenure_client_release((tenure_client_lease){store.id}));
    OK(tenure_client_connect(url, &other));
    lease = take(other, "outlives its store", NULL);
    OK(tenure_client_close(other));
    EXPECT(INVALID_HANDLE, tenure_client_close(other));
    EXPECT(INVALID_ARGUMENT, tenure_client_on_lost(lease, NULL, NULL));
    EXPECT(INVALID_ARGUMENT, tenure_client_proclaim(lease, BYTES("value")));
    EXPECT(INVALID_ARGUMENT, tenure_client_get_period(lease, &(int64_t){0}, &(int64_t){0}));
    REQUIRE(is_busy(store, "outlives its store", NULL));
    OK(tenure_client_done(lease));
    REQUIRE(strcmp(tenure_client_status_name(TENURE_CLIENT_LEASE_LOST), "lease_lost") == 0);
    REQUIRE(strcmp(tenure_client_status_name(UINT32_MAX), "unknown") == 0);
}

static int folder_contains(char *text)
{
    pid_t grep;
    REQUIRE(posix_spawnp(&grep, "grep", NULL, NULL, (char *[]){"grep", "-rqF", text, (char *)url, NULL}, environ) == 0);
    return exit_code(grep) == 0;
}

static void a_label_is_recorded(void)
{
    tenure_client_lease lease = take(store, "labelled", OPTIONS(.label = "backup-7"));
    REQUIRE(folder_contains("backup-7"));
    OK(tenure_client_release(lease));
}

static tenure_client_lease watched;
static atomic_int stage;

static void linger(void *data, tenure_client_status status, const char *message)
{
    (void)data, (void)status, (void)message;
    stage = 1;
    sleep_ms(500);
    stage = 2;
}

static void release_itself(void *data, tenure_client_status status, const char *message)
{
    (void)data, (void)message;
    REQUIRE(tenure_client_release(watched) == status);
    stage = 3;
}

static void release_and_linger(void *data, tenure_client_status status, const char *message)
{
    REQUIRE(tenure_client_release(watched) == status);
    linger(data, status, message);
}

static void release_beside_another(void *data, tenure_client_status status, const char *message)
{
    (void)data, (void)status, (void)message;
    stage++;
    EVENTUALLY(stage >= 2);
    tenure_client_release(watched);
    stage++;
}

static void *wait_until_released(void *unused)
{
    EXPECT(INVALID_HANDLE, tenure_client_wait_lost(watched, FOREVER));
    return unused;
}

static void a_release_ends_waits_and_callbacks(void)
{
    watched = take(store, "watched", NULL);
    pthread_t waiter = start(wait_until_released, NULL);
    OK(tenure_client_on_stopping(watched, linger, NULL));
    sleep_ms(100);
    OK(tenure_client_release(watched));
    join(waiter);
    sleep_ms(100);
    REQUIRE(stage == 0);

    watched = take(store, "watched", OPTIONS(.at_most_ms = 400));
    OK(tenure_client_on_lost(watched, linger, NULL));
    EVENTUALLY(stage != 0);
    EXPECT(LEASE_LOST, tenure_client_begin_release(watched));
    REQUIRE(stage == 2);

    watched = take(store, "watched", OPTIONS(.at_most_ms = 400));
    OK(tenure_client_on_lost(watched, release_itself, NULL));
    EVENTUALLY(stage == 3);
}

static void the_owner_waits_for_a_callback_that_has_released(void)
{
    tenure_client_status (*ends[])(tenure_client_lease) = {tenure_client_release, tenure_client_begin_release, tenure_client_done};
    for (size_t i = 0; i < COUNT(ends); i++) {
        stage = 0;
        watched = take(store, "watched", OPTIONS(.at_most_ms = 400));
        OK(tenure_client_on_lost(watched, release_and_linger, NULL));
        EVENTUALLY(stage != 0);
        EXPECT(INVALID_HANDLE, ends[i](watched));
        REQUIRE(stage == 2);
    }

    // Two callbacks that both release do not wait for each other.
    stage = 0;
    watched = take(store, "watched", OPTIONS(.at_most_ms = 400));
    OK(tenure_client_on_lost(watched, release_beside_another, NULL));
    OK(tenure_client_on_lost(watched, release_beside_another, NULL));
    EVENTUALLY(stage == 4);
}

enum { LEASE, CANCELLER, OBSERVER, KINDS };

// Handles that any thread may use, replace or close.
static _Atomic uint64_t pool[KINDS][4];
static atomic_long opened, closed, granted;
static _Thread_local uint64_t state;
static long calls;

// SplitMix64.
static uint64_t any(void)
{
    uint64_t mixed = state += 0x9e3779b97f4a7c15;
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
    return mixed ^ (mixed >> 31);
}

static int rarely(void)
{
    return any() % 16 == 0;
}

static uint64_t handle(int kind)
{
    return rarely() ? any() : rarely() ? 0 : pool[rarely() ? (int)(any() % KINDS) : kind][any() % 4];
}

static void *pointer(void *good)
{
    return rarely() ? NULL : rarely() ? (char *)good + 1 : good;
}

static uint64_t number(void)
{
    return !rarely() ? 0 : any() >> any() % 64;
}

static tenure_client_status close_handle(int kind, uint64_t id)
{
    tenure_client_status status = kind == CANCELLER  ? tenure_client_canceller_close((tenure_client_canceller){id})
                                  : kind == OBSERVER ? tenure_client_observer_close((tenure_client_observer){id})
                                  : any() % 2        ? tenure_client_release((tenure_client_lease){id})
                                                     : tenure_client_begin_release((tenure_client_lease){id});
    closed += status != TENURE_CLIENT_INVALID_HANDLE;
    return status;
}

static tenure_client_status keep(int kind, tenure_client_status status, const uint64_t *id)
{
    REQUIRE((status == TENURE_CLIENT_OK) == (*id != 0));
    if (status == TENURE_CLIENT_OK) {
        opened++;
        granted += kind == LEASE;
        close_handle(kind, atomic_exchange(&pool[kind][any() % 4], *id));
    }
    return status;
}

static void use_the_lease(void *id, tenure_client_status status, const char *message)
{
    REQUIRE((status == TENURE_CLIENT_STOPPING || status == TENURE_CLIENT_LEASE_LOST) && strlen(message) > 0);
    tenure_client_wait_lost((tenure_client_lease){(uintptr_t)id}, 1);
}

static tenure_client_status one_call(void)
{
    tenure_client_store from = {rarely() ? handle(LEASE) : store.id};
    tenure_client_lease lease = {handle(LEASE)}, acquired = {0};
    tenure_client_canceller canceller = {0};
    tenure_client_observer observer = {0};
    tenure_client_options options = {
        .ttl_ms = number(), .grace_ms = number(), .at_most_ms = any() % 2 ? 1 + any() % 20 : number(),
        .canceller = {any() % 4 ? 0 : handle(CANCELLER)}, .label = rarely() ? "label" : NULL,
        .shared = rarely(), .limit = rarely() ? any() % 5 : (uint32_t)number(), .slots_only = rarely(),
        .require_fairness = (uint32_t)number()};
    const char *name = rarely() ? NULL : &"abcdefgh"[any() % 7];
    tenure_client_member members[] = {{.name = name, .name_length = 1}, {.name = "b", .name_length = any() % 2}};
    size_t length = rarely() ? SIZE_MAX : any() % 3;
    int64_t timeout = rarely() ? INT64_MIN : (int64_t)(any() % 2), remaining;
    tenure_client_guarantees guarantees;
    tenure_client_holding holding;
    tenure_client_leader leader = {0};
    tenure_client_status status;
    uint64_t token;
    int fd = -1, kind = (int)(any() % KINDS);
    switch (any() % 22) {
    case 0: case 1: case 2:
        return keep(LEASE, tenure_client_acquire(from, name, length, pointer(&options), timeout, pointer(&acquired)), &acquired.id);
    case 3:
        return keep(LEASE, tenure_client_acquire_all(from, pointer(members), length, &options, timeout, pointer(&acquired)), &acquired.id);
    case 4:
        return keep(LEASE, tenure_client_campaign(from, name, length, name, 1, &options, timeout, pointer(&acquired)), &acquired.id);
    case 5: return keep(CANCELLER, tenure_client_canceller_new(pointer(&canceller)), &canceller.id);
    case 6: return keep(OBSERVER, tenure_client_observe(from, name, length, pointer(&observer)), &observer.id);
    case 7: return close_handle(kind, handle(kind));
    case 8: return tenure_client_cancel((tenure_client_canceller){handle(CANCELLER)});
    case 9: return tenure_client_token(lease, pointer(&token));
    case 10: return tenure_client_get_holding(lease, length, pointer(&holding));
    case 11: return any() % 2 ? tenure_client_held(lease, pointer(&remaining)) : tenure_client_confirm(rarely() ? NULL : &lease, any() % 2, pointer(&length));
    case 12: return (any() % 2 ? tenure_client_wait_stopping : tenure_client_wait_lost)(lease, timeout);
    case 13:
        return (any() % 2 ? tenure_client_on_stopping : tenure_client_on_lost)(lease, rarely() ? NULL : use_the_lease, (void *)(uintptr_t)lease.id);
    case 14:
        status = (any() % 2 ? tenure_client_stopping_fd : tenure_client_lost_fd)(lease, pointer(&fd));
        REQUIRE(status == TENURE_CLIENT_OK ? close(fd) == 0 : fd == -1);
        return status;
    case 15: return (any() % 2 ? tenure_client_install_fence : tenure_client_check_fence)(lease);
    case 16: return tenure_client_fence_admit(from, name, length, number());
    case 17:
        return (any() % 2 ? tenure_client_fence_install_read : tenure_client_fence_admit_read)(from, name, length, number());
    case 18: return tenure_client_proclaim(lease, name, length);
    case 19: return tenure_client_get_guarantees(from, pointer(&guarantees));
    default:
        status = any() % 2 ? tenure_client_get_leader(from, name, length, pointer(&leader))
                           : tenure_client_observer_next((tenure_client_observer){handle(OBSERVER)}, timeout, pointer(&leader));
        free(leader.value);
        return status;
    }
}

static void *call_at_random(void *seed)
{
    state = (uintptr_t)seed << 32;
    for (long call = 0; call < calls / THREADS; call++) {
        tenure_client_status status = one_call();
        REQUIRE(status != TENURE_CLIENT_PANIC && strcmp(tenure_client_status_name(status), "unknown") != 0);
        REQUIRE(status == TENURE_CLIENT_OK || strlen(tenure_client_error_message()) > 0);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    pthread_t threads[THREADS];
    REQUIRE(argc == 3);
    url = argv[1];
    calls = atol(argv[2]);
    OK(tenure_client_connect(url, &store));
    mistakes_are_named();
    a_label_is_recorded();
    a_release_ends_waits_and_callbacks();
    the_owner_waits_for_a_callback_that_has_released();
    for (uintptr_t i = 0; i < THREADS; i++)
        threads[i] = start(call_at_random, (void *)i);
    for (int i = 0; i < THREADS; i++)
        join(threads[i]);
    for (int i = 0; i < KINDS * 4; i++)
        close_handle(i / 4, pool[i / 4][i % 4]);
    printf("%ld calls; %ld leases were granted\n", calls, (long)granted);
    // Each handle was closed exactly once, however many threads tried.
    REQUIRE(opened == closed && granted > calls / 200);
    OK(tenure_client_close(store));
    return 0;
}

// The asynchronous functions.
//
//     completions URL
#include <dirent.h>

#include "check.h"

#define WAITERS 1000

static tenure_client_store store;

// Where a completion leaves its result.
typedef struct {
    atomic_int calls;
    tenure_client_result result;
    char message[500];
} slot;

static void keep(void *data, const tenure_client_result *result)
{
    slot *into = data;
    REQUIRE((result->status == TENURE_CLIENT_OK) == (result->message[0] == 0) && result->code);
    into->result = *result;
    snprintf(into->message, sizeof into->message, "%s", result->message);
    REQUIRE(atomic_fetch_add(&into->calls, 1) == 0);
}

// Waits for the completion, and makes the slot ready for the next.
static tenure_client_status await(slot *result)
{
    EVENTUALLY(result->calls == 1);
    result->calls = 0;
    return result->result.status;
}

static void a_wait_ends_with_a_grant_a_timeout_or_its_canceller(void)
{
    tenure_client_lease holder = take(store, "wait", NULL);
    uint64_t token = token_of(holder);
    tenure_client_canceller canceller;
    slot waiter = {0}, other = {0};
    char name[] = "wait";
    OK(tenure_client_acquire_async(store, JOB(name), NULL, NULL, FOREVER, keep, &waiter));
    strcpy(name, "else");

    OK(tenure_client_acquire_async(store, JOB("wait"), NULL, NULL, 5000, keep, &other));
    EXPECT(BUSY, await(&other));
    REQUIRE(other.result.lease.id == 0 && strstr(other.message, "held by another client"));

    OK(tenure_client_canceller_new(&canceller));
    OK(tenure_client_acquire_async(store, JOB("wait"), NULL, OPTIONS(.canceller = canceller), FOREVER, keep, &other));
    OK(tenure_client_canceller_close(canceller));
    EXPECT(CANCELLED, await(&other));

    REQUIRE(waiter.calls == 0);
    OK(tenure_client_release_async(holder, keep, &other));
    EXPECT(INVALID_HANDLE, tenure_client_held(holder, NULL));
    OK(await(&other));
    OK(await(&waiter));
    REQUIRE(token_of(waiter.result.lease) > token && is_busy(store, "wait", NULL));
    OK(tenure_client_release(waiter.result.lease));
}

static tenure_client_status obstacle_after(int wait_ms, slot *waiter)
{
    tenure_client_canceller canceller;
    OK(tenure_client_canceller_new(&canceller));
    OK(tenure_client_acquire_async(store, JOB("held"), NULL, OPTIONS(.canceller = canceller), FOREVER, keep, waiter));
    sleep_ms(wait_ms);
    OK(tenure_client_last_obstacle(canceller));
    OK(tenure_client_cancel(canceller));
    EXPECT(CANCELLED, await(waiter));
    tenure_client_status obstacle = tenure_client_last_obstacle(canceller);
    OK(tenure_client_canceller_close(canceller));
    EXPECT(INVALID_HANDLE, tenure_client_last_obstacle(canceller));
    return obstacle;
}

static void a_cancelled_wait_names_its_obstacle(void)
{
    tenure_client_lease holder = take(store, "held", NULL);
    slot waiter = {0};
    int wait_ms = 0;
    EVENTUALLY(obstacle_after(wait_ms += 100, &waiter) == TENURE_CLIENT_BUSY);
    REQUIRE(strstr(waiter.message, "held by another client"));
    OK(tenure_client_release(holder));
}

static void a_refused_call_has_no_completion_and_no_effect(void)
{
    tenure_client_lease lease = take(store, "refused", NULL);
    slot never = {0}, last = {0};
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_async(store, JOB("x"), NULL, NULL, 0, NULL, NULL));
    SAYS("`completion` is NULL");
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_async(store, JOB(""), NULL, NULL, 0, keep, &never));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_async(store, JOB("x"), NULL, NULL, -2, keep, &never));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_async(store, JOB("x"), SCHEDULE(0), NULL, 0, keep, &never));
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire_async(store, JOB("x"), NULL, OPTIONS(.limit = 2), 0, keep, &never));
    EXPECT(INVALID_HANDLE, tenure_client_release_async((tenure_client_lease){store.id}, keep, &never));
    EXPECT(INVALID_ARGUMENT, tenure_client_release_async(lease, NULL, NULL));
    EXPECT(INVALID_ARGUMENT, tenure_client_done_async(lease, NULL, NULL));
    OK(tenure_client_done_async(lease, keep, &last));
    OK(await(&last));
    REQUIRE(never.calls == 0 && !is_busy(store, "x", NULL));
}

static void the_warning_the_loss_and_the_release_complete_their_waits(void)
{
    tenure_client_lease lease = take(store, "ends", OPTIONS(.at_most_ms = 6000, .grace_ms = 5000, .ttl_ms = 600000));
    slot stopping = {0}, lost = {0};
    OK(tenure_client_wait_stopping_async(lease, keep, &stopping));
    OK(tenure_client_wait_lost_async(lease, keep, &lost));
    EXPECT(STOPPING, await(&stopping));
    REQUIRE(strstr(stopping.message, "at_most"));
    EXPECT(LEASE_LOST, await(&lost));
    OK(tenure_client_release_async(lease, keep, &lost));
    EXPECT(LEASE_LOST, await(&lost));

    lease = take(store, "ends", NULL);
    OK(tenure_client_wait_stopping_async(lease, keep, &stopping));
    OK(tenure_client_wait_lost_async(lease, keep, &lost));
    OK(tenure_client_release(lease));
    EXPECT(INVALID_HANDLE, await(&stopping));
    EXPECT(INVALID_HANDLE, await(&lost));
}

static void a_scheduled_job_is_recorded_only_by_done(void)
{
    tenure_client_schedule schedule = {.start = 1000, .end = 2000};
    slot job = {0};
    for (int run = 0; run < 2; run++) {
        OK(tenure_client_acquire_async(store, JOB("job"), &schedule, NULL, LONG, keep, &job));
        OK(await(&job));
        OK((run == 0 ? tenure_client_release_async : tenure_client_done_async)(job.result.lease, keep, &job));
        OK(await(&job));
    }
    OK(tenure_client_acquire_async(store, JOB("job"), &schedule, NULL, LONG, keep, &job));
    EXPECT(ALREADY_DONE, await(&job));
}

static void an_observer_sees_a_campaign(void)
{
    tenure_client_observer observer;
    tenure_client_canceller canceller;
    slot leader = {0}, change = {0};
    OK(tenure_client_observe(store, BYTES("election"), &observer));
    OK(tenure_client_canceller_new(&canceller));
    OK(tenure_client_observer_next_async(observer, canceller, keep, &change));
    OK(tenure_client_canceller_close(canceller));
    EXPECT(CANCELLED, await(&change));

    OK(tenure_client_observer_next_async(observer, (tenure_client_canceller){0}, keep, &change));
    OK(tenure_client_campaign_async(store, BYTES("election"), BYTES("node-1"), NULL, LONG, keep, &leader));
    OK(await(&leader));
    OK(await(&change));
    REQUIRE(change.result.leader.token == token_of(leader.result.lease));
    REQUIRE(strcmp(change.result.leader.value, "node-1") == 0);
    free(change.result.leader.value);

    OK(tenure_client_observer_next_async(observer, (tenure_client_canceller){0}, keep, &change));
    OK(tenure_client_observer_close(observer));
    EXPECT(CANCELLED, await(&change));
    OK(tenure_client_release(leader.result.lease));
}

static atomic_int may_return;

static void block(void *data, const tenure_client_result *result)
{
    keep(data, result);
    EVENTUALLY(may_return);
}

static void a_completion_that_blocks_stops_no_renewal(void)
{
    slot blocked = {0};
    OK(tenure_client_acquire_async(store, JOB("blocked"), NULL, OPTIONS(.ttl_ms = 15000), LONG, block, &blocked));
    OK(await(&blocked));
    OK(tenure_client_wait_lost(blocked.result.lease, 16000));
    may_return = 1;
    OK(tenure_client_release(blocked.result.lease));
}

static int threads(void)
{
    DIR *tasks = opendir("/proc/self/task");
    int count = -2;
    REQUIRE(tasks);
    while (readdir(tasks))
        count++;
    closedir(tasks);
    return count;
}

static _Atomic uint64_t granted;

static void take_a_turn(void *unused, const tenure_client_result *result)
{
    (void)unused;
    OK(result->status);
    REQUIRE(atomic_exchange(&granted, result->lease.id) == 0);
}

static void waiters_hold_no_threads(void)
{
    granted = take(store, "crowd", NULL).id;
    for (int i = 0; i < WAITERS; i++)
        OK(tenure_client_acquire_async(store, JOB("crowd"), NULL, NULL, FOREVER, take_a_turn, NULL));
    for (int turn = 0; turn <= WAITERS; turn++) {
        for (int64_t limit = now_ms() + LONG; granted == 0; sleep_ms(1))
            REQUIRE(now_ms() < limit);
        REQUIRE(threads() < 50);
        OK(tenure_client_begin_release((tenure_client_lease){atomic_exchange(&granted, 0)}));
    }
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 2);
    OK(tenure_client_init_store(argv[1]));
    OK(tenure_client_connect(argv[1], &store));
    a_wait_ends_with_a_grant_a_timeout_or_its_canceller();
    a_cancelled_wait_names_its_obstacle();
    a_refused_call_has_no_completion_and_no_effect();
    the_warning_the_loss_and_the_release_complete_their_waits();
    a_scheduled_job_is_recorded_only_by_done();
    an_observer_sees_a_campaign();
    a_completion_that_blocks_stops_no_renewal();
    waiters_hold_no_threads();
    OK(tenure_client_close(store));
    return 0;
}

// The core cases of the behaviour suite, through the client. They run at once, on one connection.
//
//     behaviour URL
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>

#include "check.h"

#define SHORT_TTL OPTIONS(.ttl_ms = 12000)
#define READER OPTIONS(.shared = 1)
#define ONE_PERMIT OPTIONS(.limit = 1, .ttl_ms = 600000)
#define DAY 86400

static char *url;
static tenure_client_store store;
static tenure_client_guarantees given;
static _Atomic int64_t last_member_freed;

// Starts this program again, in one of the roles that main() knows.
static pid_t spawn(char *role)
{
    pid_t child;
    REQUIRE(posix_spawn(&child, "/proc/self/exe", NULL, NULL, (char *[]){"behaviour", url, role, NULL}, environ) == 0);
    return child;
}

static tenure_client_holding holding(tenure_client_lease lease, size_t index)
{
    tenure_client_holding result;
    OK(tenure_client_get_holding(lease, index, &result));
    return result;
}

static void one_holds_and_the_next_has_a_higher_token(void)
{
    tenure_client_lease first = take(store, "turns", NULL), second = first;
    uint64_t token = token_of(first);
    int64_t remaining, began = now_ms();
    OK(tenure_client_held(first, &remaining));
    REQUIRE(given.tenancy == TENURE_CLIENT_TENANCY_TTL ? remaining > 0 && remaining <= 30000 : remaining == FOREVER);
    REQUIRE(is_busy(store, "turns", NULL));
    EXPECT(BUSY, tenure_client_acquire(store, BYTES("turns"), NULL, 3000, &second));
    SAYS("held by another client");
    REQUIRE(second.id == 0 && now_ms() - began >= 2000);
    OK(tenure_client_release(first));
    EXPECT(INVALID_HANDLE, tenure_client_release(first));
    second = take(store, "turns", NULL);
    REQUIRE(token_of(second) > token);
    EXPECT(INVALID_HANDLE, tenure_client_release(first));
    OK(tenure_client_begin_release(second));
    OK(tenure_client_release(take(store, "turns", NULL)));
}

static void *count(void *last_token)
{
    static atomic_int inside;
    for (int round = 0; round < 5; round++) {
        tenure_client_lease lease = take(store, "counter", NULL);
        REQUIRE(atomic_fetch_add(&inside, 1) == 0);
        REQUIRE(atomic_exchange((_Atomic uint64_t *)last_token, token_of(lease)) < token_of(lease));
        sleep_ms(5);
        inside--;
        OK(tenure_client_release(lease));
    }
    return NULL;
}

static void threads_exclude_each_other(void)
{
    _Atomic uint64_t last_token = 0;
    pthread_t threads[3];
    for (size_t i = 0; i < COUNT(threads); i++)
        threads[i] = start(count, (void *)&last_token);
    for (size_t i = 0; i < COUNT(threads); i++)
        join(threads[i]);
}

static void *wait_until_cancelled(void *options)
{
    tenure_client_lease lease;
    EXPECT(CANCELLED, tenure_client_acquire(store, BYTES("cancelled"), options, FOREVER, &lease));
    return NULL;
}

static void a_cancelled_wait_leaves_nothing_behind(void)
{
    tenure_client_options options = {0};
    OK(tenure_client_canceller_new(&options.canceller));
    tenure_client_lease holder = take(store, "cancelled", &options);
    pthread_t waiter = start(wait_until_cancelled, &options);
    sleep_ms(500);
    OK(tenure_client_cancel(options.canceller));
    join(waiter);
    OK(tenure_client_held(holder, NULL));
    OK(tenure_client_release(holder));
    wait_until_cancelled(&options);
    OK(tenure_client_canceller_close(options.canceller));
    // Less than the TTL, after which an abandoned grant would expire.
    OK(tenure_client_acquire(store, BYTES("cancelled"), NULL, 20000, &holder));
    OK(tenure_client_release(holder));
}

static void a_lease_is_kept_beyond_its_ttl(void)
{
    tenure_client_lease lease = take(store, "kept", SHORT_TTL);
    int64_t remaining;
    OK(tenure_client_held(lease, &remaining));
    OK(tenure_client_wait_stopping(lease, remaining + 1000));
    REQUIRE(is_busy(store, "kept", NULL));
    OK(tenure_client_release(lease));
}

// The client cannot break a lock, so this needs Redis and its command.
static void a_release_that_finds_the_lease_gone_reports_the_loss(void)
{
    if (strncmp(url, "redis://", 8) != 0)
        return;
    char delete[512];
    snprintf(delete, sizeof delete, "redis-cli -u '%.*s' DEL deleted >/dev/null", (int)strcspn(url, "?"), url);
    tenure_client_lease lease = take(store, "deleted", NULL);
    REQUIRE(system(delete) == 0);
    EXPECT(LEASE_LOST, tenure_client_release(lease));
    SAYS("the store no longer has it");
}

static void only_redis_refuses_the_names_of_tenures_own_keys(void)
{
    if (strncmp(url, "redis", 5) != 0 && strncmp(url, "redlock", 7) != 0) {
        OK(tenure_client_release(take(store, "__tenure:x", NULL)));
        return;
    }
    tenure_client_lease lease;
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, BYTES("__tenure:x"), NULL, LONG, &lease));
    SAYS("are reserved");
}

// The other process of the next case: it stops itself while it holds the lock.
static int hold_and_stall(void)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    tenure_client_lease lease = take(store, "stalled", SHORT_TTL);
    if (given.fences)
        OK(tenure_client_install_fence(lease));
    raise(SIGSTOP);
    EXPECT(LEASE_LOST, tenure_client_held(lease, NULL));
    EXPECT(LEASE_LOST, tenure_client_wait_stopping(lease, 0));
    if (given.fences) {
        // The connection may have timed out during the stall.
        tenure_client_status status;
        EVENTUALLY((status = tenure_client_check_fence(lease)) != TENURE_CLIENT_UNREACHABLE);
        EXPECT(STALE_TOKEN, status);
    }
    EXPECT(LEASE_LOST, tenure_client_release(lease));
    SAYS("the lease was lost");
    return 0;
}

static void a_stalled_or_dead_holder_is_replaced(void)
{
    pid_t child = spawn("stall");
    int status, expires = given.tenancy == TENURE_CLIENT_TENANCY_TTL;
    REQUIRE(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
    if (!expires) {
        REQUIRE(is_busy(store, "stalled", NULL));
        kill(child, SIGKILL);
    }
    tenure_client_lease lease = take(store, "stalled", NULL);
    if (given.fences)
        OK(tenure_client_install_fence(lease));
    kill(child, SIGCONT);
    REQUIRE(exit_code(child) == (expires ? 0 : 128 + SIGKILL));
    REQUIRE(is_busy(store, "stalled", NULL));
    OK(tenure_client_release(lease));
}

static void names_are_bytes(void)
{
    static const char names[][4] = {"a\0b", "a\0c", "\xff\r\n"};
    tenure_client_lease leases[COUNT(names)], other;
    for (size_t i = 0; i < COUNT(names); i++)
        OK(tenure_client_acquire(store, names[i], 3, NULL, 0, &leases[i]));
    for (size_t i = 0; i < COUNT(names); i++) {
        EXPECT(BUSY, tenure_client_acquire(store, names[i], 3, NULL, 0, &other));
        OK(tenure_client_release(leases[i]));
    }
}

static void record(void *seen, tenure_client_status status, const char *message)
{
    REQUIRE(strstr(message, "time limit"));
    REQUIRE(atomic_exchange((atomic_int *)seen, (int)status) == 0);
}

static void the_warning_and_the_loss_arrive_in_all_three_ways(void)
{
    tenure_client_lease lease = take(store, "limited", OPTIONS(.grace_ms = 4000, .at_most_ms = 9000));
    atomic_int warned = 0, lost = 0;
    int stopping_fd, lost_fd;
    OK(tenure_client_on_stopping(lease, record, &warned));
    OK(tenure_client_on_lost(lease, record, &lost));
    OK(tenure_client_stopping_fd(lease, &stopping_fd));
    OK(tenure_client_lost_fd(lease, &lost_fd));
    OK(tenure_client_wait_stopping(lease, 0));
    REQUIRE(!readable(stopping_fd, 100) && !warned);

    EXPECT(STOPPING, tenure_client_wait_stopping(lease, FOREVER));
    REQUIRE(readable(stopping_fd, LONG));
    EVENTUALLY(atomic_load(&warned));
    REQUIRE(warned == TENURE_CLIENT_STOPPING && !lost && !readable(lost_fd, 0));
    OK(tenure_client_held(lease, NULL));
    OK(tenure_client_wait_lost(lease, 0));

    EXPECT(LEASE_LOST, tenure_client_wait_lost(lease, FOREVER));
    REQUIRE(readable(lost_fd, LONG) && readable(stopping_fd, 0));
    EVENTUALLY(lost == TENURE_CLIENT_LEASE_LOST);
    OK(tenure_client_release(take(store, "limited", NULL)));
    EXPECT(LEASE_LOST, tenure_client_release(lease));
    close(stopping_fd);
    close(lost_fd);
}

static void a_fence_rejects_lower_tokens(void)
{
    if (!given.fences) {
        EXPECT(UNSUPPORTED, tenure_client_fence_admit(store, BYTES("resource"), 5));
        return;
    }
    OK(tenure_client_fence_admit(store, BYTES("resource"), 5));
    OK(tenure_client_fence_admit(store, BYTES("resource"), 5));
    EXPECT(STALE_TOKEN, tenure_client_fence_admit(store, BYTES("resource"), 4));
    OK(tenure_client_fence_admit(store, BYTES("other resource"), 4));
}

static void expect_leader(tenure_client_observer observer, uint64_t token, const char *value, size_t length)
{
    tenure_client_leader leader;
    OK(tenure_client_observer_next(observer, LONG, &leader));
    REQUIRE(leader.token == token && leader.value_length == length);
    REQUIRE(value ? memcmp(leader.value, value, length + 1) == 0 : leader.value == NULL);
    free(leader.value);
}

static void observers_see_the_leader_and_its_value(void)
{
    tenure_client_observer observer;
    tenure_client_lease lease, rival;
    tenure_client_leader leader;
    if (!given.elections) {
        EXPECT(UNSUPPORTED, tenure_client_campaign(store, BYTES("office"), BYTES("one"), NULL, 0, &lease));
        return;
    }
    OK(tenure_client_observe(store, BYTES("office"), &observer));
    EXPECT(UNCHANGED, tenure_client_observer_next(observer, 100, &leader));
    OK(tenure_client_campaign(store, BYTES("office"), BYTES("one"), NULL, LONG, &lease));
    EXPECT(BUSY, tenure_client_campaign(store, BYTES("office"), BYTES("rival"), NULL, 0, &rival));
    expect_leader(observer, token_of(lease), BYTES("one"));
    OK(tenure_client_proclaim(lease, "t\0o", 3));
    expect_leader(observer, token_of(lease), "t\0o", 3);
    OK(tenure_client_get_leader(store, BYTES("office"), &leader));
    REQUIRE(leader.token == token_of(lease) && leader.value_length == 3);
    free(leader.value);
    OK(tenure_client_release(lease));
    expect_leader(observer, 0, NULL, 0);
    OK(tenure_client_observer_close(observer));
}

static void readers_share_a_lock_and_are_fenced(void)
{
    tenure_client_lease first, second, writer;
    uint64_t token;
    if (!given.shared) {
        EXPECT(UNSUPPORTED, tenure_client_acquire(store, BYTES("orders"), READER, 0, &first));
        return;
    }
    first = take(store, "orders", READER);
    second = take(store, "orders", READER);
    uint64_t early = holding(first, 0).read_token, late = holding(second, 0).read_token;
    REQUIRE(0 < early && early < late && holding(first, 0).token == 0);
    EXPECT(INVALID_ARGUMENT, tenure_client_token(first, &token));
    tenure_client_status fenced = tenure_client_install_fence(second);
    REQUIRE(fenced == TENURE_CLIENT_OK || fenced == TENURE_CLIENT_UNSUPPORTED);
    if (fenced == TENURE_CLIENT_OK) {
        OK(tenure_client_fence_install_read(store, BYTES("orders"), early));
        OK(tenure_client_fence_admit_read(store, BYTES("orders"), early));
        OK(tenure_client_check_fence(first));
        EXPECT(STALE_TOKEN, tenure_client_fence_admit(store, BYTES("orders"), early));
    }
    OK(tenure_client_release(first));
    REQUIRE(is_busy(store, "orders", NULL));
    OK(tenure_client_release(second));
    writer = take(store, "orders", NULL);
    REQUIRE(token_of(writer) > late && is_busy(store, "orders", READER));
    if (fenced == TENURE_CLIENT_OK) {
        OK(tenure_client_install_fence(writer));
        EXPECT(STALE_TOKEN, tenure_client_fence_admit_read(store, BYTES("orders"), late));
    }
    OK(tenure_client_release(writer));
}

static void *write_once(void *name)
{
    OK(tenure_client_release(take(store, name, NULL)));
    return NULL;
}

static void *write_both(void *name)
{
    tenure_client_member members[] = {{.name = "also", .name_length = 4}, {.name = name, .name_length = strlen(name)}};
    tenure_client_lease lease;
    OK(tenure_client_acquire_all(store, members, 2, NULL, LONG, &lease));
    OK(tenure_client_release(lease));
    return NULL;
}

static void no_turnstile_without_readers(void)
{
    tenure_client_lease holder = take(store, "waited", NULL);
    pthread_t waiter = start(write_once, "waited");
    sleep_ms(1000);
    REQUIRE(!is_busy(store, "waited~turnstile", NULL));
    OK(tenure_client_release(holder));
    join(waiter);
}

static void readers_do_not_starve_a_writer(void)
{
    void *(*writers[])(void *) = {write_once, write_both};
    char *names[] = {"read", "read too"};
    for (size_t i = 0; given.shared && i < COUNT(writers); i++) {
        tenure_client_lease reader = take(store, names[i], READER);
        pthread_t writer = start(writers[i], names[i]);
        EVENTUALLY(is_busy(store, names[i], READER));
        OK(tenure_client_release(reader));
        join(writer);
    }
}

// The other process of the next two cases.
static int wait_and_release(const char *name, const tenure_client_options *options)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    OK(tenure_client_release(take(store, name, options)));
    return 0;
}

static void pause_process(pid_t child)
{
    int status;
    REQUIRE(kill(child, SIGSTOP) == 0 && waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
}

static void a_paused_writer_is_not_starved(void)
{
    if (!given.shared || given.tenancy != TENURE_CLIENT_TENANCY_TTL)
        return;
    tenure_client_lease reader = take(store, "paused", READER);
    pid_t writer = spawn("write");
    EVENTUALLY(is_busy(store, "paused", READER));
    pause_process(writer);
    EVENTUALLY(!is_busy(store, "paused", READER));
    kill(writer, SIGCONT);
    EVENTUALLY(is_busy(store, "paused", READER));
    OK(tenure_client_release(reader));
    REQUIRE(exit_code(writer) == 0);
}

// Where waiters poll, a release does not wake them, so only the semaphore's queue protects them.
static void a_newcomer_does_not_overtake_waiters(void)
{
    if (url[0] != '/')
        return;
    tenure_client_lease holder = take(store, "full", ONE_PERMIT), newcomer;
    pid_t waiter = spawn("permit");
    EVENTUALLY(is_busy(store, "full~queue~1", NULL));
    pause_process(waiter);
    OK(tenure_client_release(holder));
    EXPECT(BUSY, tenure_client_acquire(store, BYTES("full"), ONE_PERMIT, 3000, &newcomer));
    kill(waiter, SIGCONT);
    REQUIRE(exit_code(waiter) == 0);
}

static void *free_the_last_member(void *holder)
{
    EVENTUALLY(is_busy(store, "early", NULL));
    sleep_ms(3000);
    last_member_freed = now_ms();
    OK(tenure_client_release(*(tenure_client_lease *)holder));
    return NULL;
}

static void at_most_starts_at_the_last_grant(void)
{
    tenure_client_member members[] = {{.name = "early", .name_length = 5}, {.name = "late", .name_length = 4}};
    tenure_client_lease both, holder = take(store, "late", NULL);
    pthread_t releaser = start(free_the_last_member, &holder);
    OK(tenure_client_acquire_all(store, members, 2, OPTIONS(.at_most_ms = 8000, .grace_ms = 500), LONG, &both));
    join(releaser);
    EXPECT(LEASE_LOST, tenure_client_wait_lost(both, LONG));
    REQUIRE(now_ms() - last_member_freed >= 8000 - 1);
    EXPECT(LEASE_LOST, tenure_client_release(both));
}

// A slow machine can only make the time from before the acquire to the warning longer.
static void expect_warning_after(int64_t delay_ms, const char *name, const tenure_client_options *options)
{
    int64_t began = now_ms();
    tenure_client_lease lease = take(store, name, options);
    int64_t due = now_ms() + delay_ms;
    REQUIRE(tenure_client_wait_stopping(lease, delay_ms - 500) == TENURE_CLIENT_OK || now_ms() >= began + delay_ms - 1);
    while (now_ms() < due + 200)
        sleep_ms(10);
    REQUIRE(tenure_client_wait_stopping(lease, 0) != TENURE_CLIENT_OK);
    SAYS("time limit");
    tenure_client_release(lease);
}

static void at_most_warns_one_grace_before(void)
{
    expect_warning_after(7000, "default grace", OPTIONS(.at_most_ms = 10000));
}

static void at_most_within_the_grace(void)
{
    tenure_client_lease lease;
    EXPECT(INVALID_ARGUMENT, tenure_client_acquire(store, BYTES("short"), OPTIONS(.at_most_ms = 2000, .grace_ms = 2000), 0, &lease));
    SAYS("grace");
    expect_warning_after(1500, "short", OPTIONS(.at_most_ms = 3000));
}

// Runs a job if it is due, and returns the status of its acquire.
static tenure_client_status run_job(const char *name, const tenure_client_schedule *schedule,
                                    tenure_client_status (*end)(tenure_client_lease))
{
    tenure_client_lease lease;
    tenure_client_status status = tenure_client_acquire_scheduled(store, JOB(name), schedule, NULL, LONG, &lease);
    if (status == TENURE_CLIENT_OK)
        OK(end(lease));
    return status;
}

static void a_job_runs_until_it_has_succeeded_in_its_period(void)
{
    tenure_client_schedule daily = {.once_per_ms = DAY * 1000, .offset_ms = 60000, .due = 10 * DAY + 90};
    tenure_client_lease lease;
    int64_t start, end;
    if (!given.fences) {
        EXPECT(UNSUPPORTED, run_job("daily", &daily, tenure_client_done));
        return;
    }
    OK(run_job("daily", &daily, tenure_client_release));
    OK(tenure_client_acquire_scheduled(store, JOB("daily"), &daily, NULL, LONG, &lease));
    OK(tenure_client_get_period(lease, &start, &end));
    REQUIRE(start == 10 * DAY + 60 && end == 11 * DAY + 60 && is_busy(store, "daily", NULL));
    OK(tenure_client_done(lease));
    EXPECT(INVALID_HANDLE, tenure_client_release(lease));
    EXPECT(ALREADY_DONE, run_job("daily", &daily, tenure_client_done));
    EXPECT(ALREADY_DONE, run_job("daily", SCHEDULE(.start = start, .end = end), tenure_client_done));
    OK(run_job("daily", SCHEDULE(.start = end, .end = 40 * DAY), tenure_client_done));
    EXPECT(SKIPPED, run_job("daily", &daily, tenure_client_done));
    SAYS("may not have run");
    REQUIRE(!strstr(tenure_client_error_message(), "already") && !is_busy(store, "daily", NULL));
}

static void a_period_on_several_locks_is_recorded_for_the_first(void)
{
    if (!given.fences)
        return;
    tenure_client_member members[] = {{.name = "report", .name_length = 6}, {.name = "data", .name_length = 4}};
    tenure_client_schedule daily = {.once_per_ms = DAY * 1000, .due = 10 * DAY};
    tenure_client_lease both;
    OK(tenure_client_acquire_scheduled(store, members, 2, &daily, NULL, LONG, &both));
    REQUIRE(is_busy(store, "data", NULL));
    OK(tenure_client_done(both));
    EXPECT(ALREADY_DONE, run_job("report", &daily, tenure_client_done));
    OK(run_job("data", &daily, tenure_client_done));
}

static void a_failed_run_can_count(void)
{
    if (!given.fences)
        return;
    OK(run_job("one attempt", SCHEDULE(.start = DAY, .end = 2 * DAY, .no_retry = 1), tenure_client_release));
    EXPECT(ALREADY_DONE, run_job("one attempt", SCHEDULE(.start = DAY, .end = 2 * DAY), tenure_client_release));
    OK(run_job("interval", SCHEDULE(.at_least_ms = 3600000), tenure_client_release));
    EXPECT(ALREADY_DONE, run_job("interval", SCHEDULE(.at_least_ms = 3600000), tenure_client_release));
}

static void a_job_that_was_told_to_stop_is_not_recorded(void)
{
    /* Azure grants a TTL of at most 60 s, and the grace period must fit into it. */
    tenure_client_options options = {.ttl_ms = 60000, .grace_ms = 25000, .at_most_ms = 26000};
    tenure_client_schedule schedule = {.start = DAY, .end = 2 * DAY};
    tenure_client_lease lease;
    if (!given.fences)
        return;
    OK(tenure_client_acquire_scheduled(store, JOB("stopped"), &schedule, &options, LONG, &lease));
    EXPECT(STOPPING, tenure_client_wait_stopping(lease, LONG));
    OK(tenure_client_end_job(lease));
    EXPECT(STOPPING, tenure_client_done(lease));
    SAYS("not recorded");
    OK(run_job("stopped", &schedule, tenure_client_done));

    schedule.no_retry = 1;
    OK(tenure_client_acquire_scheduled(store, JOB("counted"), &schedule, &options, LONG, &lease));
    EXPECT(STOPPING, tenure_client_wait_stopping(lease, LONG));
    OK(tenure_client_done(lease));
}

static int postgres_has_activity(const char *condition)
{
    char query[512];
    snprintf(query, sizeof query, "psql '%s' -XAtc \"SELECT 1 FROM pg_stat_activity WHERE %s\" | grep -q 1", url, condition);
    return system(query) == 0;
}

static void *cancel_the_check(void *canceller)
{
    EVENTUALLY(postgres_has_activity("pg_blocking_pids(pid) && ARRAY(SELECT pid FROM pg_stat_activity WHERE application_name = 'psql')"));
    OK(tenure_client_cancel(*(tenure_client_canceller *)canceller));
    return NULL;
}

// On PostgreSQL, a row lock can delay the record alone.
static void the_canceller_and_the_timeout_cover_the_check(void)
{
    if (strncmp(url, "postgres://", 11) != 0)
        return;
    // Without them, the check would be retried for longer than the test may take.
    tenure_client_options options = {.ttl_ms = 3600000};
    tenure_client_schedule schedule = {.start = DAY, .end = 2 * DAY};
    tenure_client_store own; // The blocked requests must not occupy the other cases' connections.
    tenure_client_lease lease;
    char psql[512];
    snprintf(psql, sizeof psql, "psql '%s' -Xq >/dev/null", url);
    FILE *blocker = popen(psql, "we");
    REQUIRE(blocker && fputs("BEGIN; SELECT tenure_admit('blocked~done', 1);\n", blocker) >= 0 && fflush(blocker) == 0);
    EVENTUALLY(postgres_has_activity("state = 'idle in transaction' AND query LIKE '%blocked~done%'"));
    OK(tenure_client_connect(url, &own));

    OK(tenure_client_canceller_new(&options.canceller));
    pthread_t canceller = start(cancel_the_check, &options.canceller);
    EXPECT(CANCELLED, tenure_client_acquire_scheduled(own, JOB("blocked"), &schedule, &options, FOREVER, &lease));
    join(canceller);
    OK(tenure_client_canceller_close(options.canceller));
    OK(tenure_client_release(take(store, "blocked", NULL)));

    options.canceller.id = 0;
    EXPECT(UNREACHABLE, tenure_client_acquire_scheduled(own, JOB("blocked"), &schedule, &options, 5000, &lease));
    SAYS("period");
    REQUIRE(pclose(blocker) == 0);
    OK(run_job("blocked", &schedule, tenure_client_done));
    OK(tenure_client_close(own));
}

static void a_semaphore_admits_its_limit(void)
{
    tenure_client_options options = {.limit = 2};
    tenure_client_lease first, second;
    if (!given.shared) {
        EXPECT(UNSUPPORTED, tenure_client_acquire(store, BYTES("exports"), &options, 0, &first));
        SAYS("slots_only");
        options.slots_only = 1;
    }
    first = take(store, "exports", &options);
    second = take(store, "exports", &options);
    int64_t slot = holding(first, 0).slot;
    REQUIRE((slot == 0 || slot == 1) && holding(second, 0).slot == 1 - slot);
    REQUIRE((holding(first, 0).read_token != 0) == (int)given.shared);
    REQUIRE(is_busy(store, "exports", &options));
    REQUIRE(is_busy(store, "exports", NULL) == (int)given.shared);
    uint64_t token = token_of(first);
    OK(tenure_client_release(first));
    first = take(store, "exports", &options);
    REQUIRE(holding(first, 0).slot == slot && token_of(first) > token);
    OK(tenure_client_release(first));
    OK(tenure_client_release(second));
}

static void *transfer(void *members)
{
    tenure_client_lease lease;
    for (int round = 0; round < 3; round++) {
        OK(tenure_client_acquire_all(store, members, 2, NULL, LONG, &lease));
        OK(tenure_client_release(lease));
    }
    return NULL;
}

static void a_multi_lock_takes_all_or_nothing_in_any_order(void)
{
    tenure_client_member to = {.name = "to", .name_length = 2}, from = {.name = "from", .name_length = 4};
    tenure_client_member forward[] = {from, to}, backward[] = {to, from};
    tenure_client_lease both, one = take(store, "to", NULL);
    uint64_t token = token_of(one);
    EXPECT(BUSY, tenure_client_acquire_all(store, forward, 2, NULL, 0, &both));
    OK(tenure_client_release(take(store, "from", NULL)));
    OK(tenure_client_release(one));
    pthread_t opposite = start(transfer, backward);
    transfer(forward);
    join(opposite);

    backward[1].shared = given.shared;
    OK(tenure_client_acquire_all(store, backward, 2, NULL, LONG, &both));
    REQUIRE(holding(both, 0).token > token && holding(both, 0).slot == -1);
    REQUIRE((holding(both, 1).token == 0) == (int)given.shared);
    REQUIRE(is_busy(store, "from", NULL) && is_busy(store, "to", NULL));
    EXPECT(INVALID_ARGUMENT, tenure_client_token(both, &token));
    OK(tenure_client_release(both));
}

static void a_required_guarantee_is_enforced(void)
{
    tenure_client_options options = {.require_fencing = given.fencing, .require_tenancy = given.tenancy,
                                     .require_failover = given.failover, .require_fairness = given.fairness};
    tenure_client_lease lease;
    REQUIRE(!is_busy(store, "required", &options));
    options.require_failover = TENURE_CLIENT_FAILOVER_KEEPS;
    if (given.failover != options.require_failover)
        EXPECT(UNSUPPORTED, tenure_client_acquire(store, BYTES("required"), &options, 0, &lease));
}

static void a_ticket_extends_and_releases_only_its_own_grant(void)
{
    tenure_client_lease lease = take(store, "ticket", OPTIONS(.at_most_ms = 600000));
    char *ticket;
    EXPECT(UNSUPPORTED, tenure_client_detach(lease, &ticket));
    SAYS("at_most");
    REQUIRE(ticket == NULL);
    OK(tenure_client_release(lease));

    lease = take(store, "ticket", OPTIONS(.ttl_ms = 600000));
    uint64_t token = token_of(lease), carried;
    if (strncmp(url, "redis:", 6) != 0 && strncmp(url, "postgres:", 9) != 0 && strncmp(url, "mysql:", 6) != 0) {
        EXPECT(UNSUPPORTED, tenure_client_detach(lease, &ticket));
        SAYS("does not support tickets");
        OK(tenure_client_release(lease));
        return;
    }
    OK(tenure_client_detach(lease, &ticket));
    EXPECT(INVALID_HANDLE, tenure_client_release(lease));
    OK(tenure_client_ticket_token(ticket, &carried));
    REQUIRE(carried == token && is_busy(store, "ticket", NULL));
    int64_t remaining;
    OK(tenure_client_extend_ticket(store, ticket, 3600000, &remaining));
    REQUIRE(remaining > 600000 && remaining < 3600000);
    OK(tenure_client_extend_ticket(store, ticket, 0, NULL));
    OK(tenure_client_release_ticket(store, ticket));

    lease = take(store, "ticket", NULL);
    EXPECT(LEASE_LOST, tenure_client_extend_ticket(store, ticket, 0, &remaining));
    EXPECT(LEASE_LOST, tenure_client_release_ticket(store, ticket));
    OK(tenure_client_release(lease));
    ticket[40] = 0;
    EXPECT(INVALID_ARGUMENT, tenure_client_release_ticket(store, ticket));
    SAYS("truncated");
    EXPECT(INVALID_ARGUMENT, tenure_client_release_ticket(store, NULL));
    free(ticket);
}

static void (*cases[])(void) = {
    one_holds_and_the_next_has_a_higher_token,
    threads_exclude_each_other,
    a_cancelled_wait_leaves_nothing_behind,
    a_lease_is_kept_beyond_its_ttl,
    a_stalled_or_dead_holder_is_replaced,
    a_release_that_finds_the_lease_gone_reports_the_loss,
    names_are_bytes,
    the_warning_and_the_loss_arrive_in_all_three_ways,
    a_fence_rejects_lower_tokens,
    observers_see_the_leader_and_its_value,
    readers_share_a_lock_and_are_fenced,
    no_turnstile_without_readers,
    readers_do_not_starve_a_writer,
    a_paused_writer_is_not_starved,
    a_newcomer_does_not_overtake_waiters,
    at_most_starts_at_the_last_grant,
    at_most_warns_one_grace_before,
    at_most_within_the_grace,
    a_job_runs_until_it_has_succeeded_in_its_period,
    a_period_on_several_locks_is_recorded_for_the_first,
    a_failed_run_can_count,
    a_job_that_was_told_to_stop_is_not_recorded,
    the_canceller_and_the_timeout_cover_the_check,
    a_semaphore_admits_its_limit,
    a_multi_lock_takes_all_or_nothing_in_any_order,
    a_required_guarantee_is_enforced,
    only_redis_refuses_the_names_of_tenures_own_keys,
    a_ticket_extends_and_releases_only_its_own_grant,
};

static void *run(void *index)
{
    cases[(uintptr_t)index]();
    return NULL;
}

int main(int argc, char **argv)
{
    pthread_t threads[COUNT(cases)];
    REQUIRE(argc >= 2);
    url = argv[1];
    if (argc == 2)
        OK(tenure_client_init_store(url));
    OK(tenure_client_connect(url, &store));
    OK(tenure_client_get_guarantees(store, &given));
    if (argc > 2 && strcmp(argv[2], "write") == 0)
        return wait_and_release("paused", SHORT_TTL);
    if (argc > 2 && strcmp(argv[2], "permit") == 0)
        return wait_and_release("full", ONE_PERMIT);
    if (argc > 2)
        return hold_and_stall();
    for (uintptr_t i = 0; i < COUNT(cases); i++)
        threads[i] = start(run, (void *)i);
    for (size_t i = 0; i < COUNT(cases); i++)
        join(threads[i]);
    printf("%zu cases passed; shared %u, fences %u, elections %u\n", COUNT(cases), given.shared, given.fences,
           given.elections);
    OK(tenure_client_close(store));
    return 0;
}

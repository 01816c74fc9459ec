// Tests the kit on a Redis server, with a simulated clock. Usage: behaviour PORT
#include <string.h>

#include "faulty_host.h"

#define MINUTE 60000u
#define TTL (60 * MINUTE)
#define GRACE (5 * MINUTE)
#define ATTEMPT (5 * MINUTE)
#define FOREVER TENURE_LOCK_FOREVER

// By then the first renewal is due, and its timeout ends before the grace period.
#define RENEWAL_IS_DUE (31 * MINUTE)

typedef struct {
    faulty_host host;
    tenure_lock_options options;
    tenure_lock lock;
} client;

static uint16_t port;
static client first;
static client second;

static void prepare(client *it, const char *name) {
    it->options = (tenure_lock_options){
        .host = faulty_host_init(&it->host, port),
        .name = name,
        .ttl_ms = TTL,
        .grace_ms = GRACE,
        .attempt_timeout_ms = ATTEMPT,
    };
}

static tenure_lock *start(client *it, const char *name) {
    prepare(it, name);
    CHECK(tenure_lock_init(&it->lock, &it->options) == TENURE_LOCK_OK);
    return &it->lock;
}

static tenure_lock *hold(client *it, const char *name) {
    CHECK(tenure_lock_acquire(start(it, name), 0, FOREVER) == TENURE_LOCK_OK);
    return &it->lock;
}

static bool has_logged(const client *it, const char *text) {
    return strstr(it->host.last_message, text) != NULL;
}

static bool has_ever_logged(const client *it, const char *text) {
    return strstr(it->host.first_messages, text) != NULL;
}

// Runs an inline command, which ends with CRLF.
static void administer(const char *command) {
    faulty_host admin;
    tenure_lock_host host = faulty_host_init(&admin, port);
    while (host.connect(&admin, 1000) == 0) {
    }
    CHECK(host.send(&admin, (const uint8_t *)command, strlen(command), 1000) == (int)strlen(command));
    faulty_host_await_reply(&admin);
    host.close(&admin);
}

static void delete_all_leases(void) {
    administer("FLUSHALL\r\n");
}

// Checks that the options of `first` are refused with `text`, and restores them.
static void is_refused(const char *text) {
    CHECK(tenure_lock_init(&first.lock, &first.options) == TENURE_LOCK_INVALID);
    CHECK(has_logged(&first, text));
    CHECK(tenure_lock_acquire(&first.lock, 0, 0) == TENURE_LOCK_INVALID);
    CHECK(tenure_lock_service(&first.lock, 0) == TENURE_LOCK_INVALID);
    CHECK(tenure_lock_release(&first.lock, 0) == TENURE_LOCK_INVALID);
    CHECK(tenure_lock_should_stop(&first.lock) && tenure_lock_token(&first.lock) == 0);
    prepare(&first, "options");
}

static void bad_options_are_named(void) {
    prepare(&first, NULL);
    is_refused("name");
    first.options.host.now_us = NULL;
    is_refused("now_us");
    first.options.host.close = NULL;
    is_refused("close");
    first.options.grace_ms = TTL;
    is_refused("grace_ms");
    first.options.ttl_ms = FOREVER;
    is_refused("ttl_ms");
    first.options.drift_ppm = 1000000;
    is_refused("drift_ppm");

    CHECK(tenure_lock_init(NULL, &first.options) == TENURE_LOCK_INVALID);
    CHECK(tenure_lock_init(&first.lock, NULL) == TENURE_LOCK_INVALID);
    CHECK(tenure_lock_should_stop(NULL));
}

static void the_socket_needs_a_numeric_address(void) {
    tenure_lock_socket server;
    tenure_lock_host host = {0};
    CHECK(tenure_lock_socket_init(&server, "localhost", port, &host) == TENURE_LOCK_INVALID);
    CHECK(tenure_lock_socket_init(&server, "127.0.0.1", 0, &host) == TENURE_LOCK_INVALID);
    CHECK(tenure_lock_socket_init(&server, "::1", port, &host) == TENURE_LOCK_OK);
}

static void two_clients_take_turns(void) {
    tenure_lock *holder = hold(&first, "turns");
    tenure_lock *waiter = start(&second, "turns");
    uint64_t token = tenure_lock_token(holder);
    CHECK(token != 0 && !tenure_lock_should_stop(holder));
    CHECK(tenure_lock_service(waiter, FOREVER) == TENURE_LOCK_NOT_HELD);

    CHECK(tenure_lock_acquire(waiter, 0, FOREVER) == TENURE_LOCK_BUSY);
    CHECK(!second.host.has_connection);
    CHECK(tenure_lock_acquire(waiter, FOREVER, 2000) == TENURE_LOCK_PENDING);
    CHECK(tenure_lock_release(waiter, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_acquire(waiter, FOREVER, 2000) == TENURE_LOCK_PENDING);
    CHECK(tenure_lock_should_stop(waiter) && tenure_lock_token(waiter) == 0);

    CHECK(tenure_lock_release(holder, FOREVER) == TENURE_LOCK_OK);
    CHECK(!first.host.has_connection && tenure_lock_token(holder) == 0);
    CHECK(tenure_lock_service(waiter, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_acquire(waiter, FOREVER, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_token(waiter) > token);
    CHECK(tenure_lock_release(waiter, FOREVER) == TENURE_LOCK_OK);
}

static void tokens_count_only_with_the_option(void) {
    // The clock has passed 10^15 microseconds in 2001.
    CHECK(tenure_lock_token(hold(&first, "clock")) > UINT64_C(1000000000000000));
    CHECK(tenure_lock_release(&first.lock, FOREVER) == TENURE_LOCK_OK);

    first.options.prefix = "counting:";
    first.options.counter_tokens = true;
    CHECK(tenure_lock_init(&first.lock, &first.options) == TENURE_LOCK_OK);
    CHECK(tenure_lock_acquire(&first.lock, 0, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_token(&first.lock) == 1);
    CHECK(tenure_lock_release(&first.lock, FOREVER) == TENURE_LOCK_OK);
}

static void a_server_that_evicts_locks_needs_the_option(void) {
    administer("CONFIG SET maxmemory 1gb\r\n");
    administer("CONFIG SET maxmemory-policy volatile-lru\r\n");
    CHECK(tenure_lock_acquire(start(&first, "evicted"), FOREVER, FOREVER) == TENURE_LOCK_FAILED);
    CHECK(has_ever_logged(&first, "allow_eviction"));

    first.options.allow_eviction = true;
    CHECK(tenure_lock_init(&first.lock, &first.options) == TENURE_LOCK_OK);
    CHECK(tenure_lock_acquire(&first.lock, 0, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_release(&first.lock, FOREVER) == TENURE_LOCK_OK);
    administer("CONFIG SET maxmemory-policy noeviction\r\n");
}

static void a_superloop_never_waits(void) {
    tenure_lock *lock = start(&first, "superloop");
    uint64_t token = 0;
    for (int round = 0; round < 3; round++) {
        // From the second round on, the release is still pending.
        while (tenure_lock_acquire(lock, 0, 0) == TENURE_LOCK_PENDING) {
        }
        CHECK(tenure_lock_token(lock) > token);
        token = tenure_lock_token(lock);

        first.host.hides_replies = true;
        CHECK(tenure_lock_release(lock, 0) == TENURE_LOCK_PENDING);
        first.host.hides_replies = false;
    }

    CHECK(first.host.now_ms == 0);
    CHECK(tenure_lock_service(lock, FOREVER) == TENURE_LOCK_NOT_HELD);
}

static void each_call_reads_all_that_has_arrived(void) {
    prepare(&first, "handshake");
    first.options.wake_ups = true;
    CHECK(tenure_lock_init(&first.lock, &first.options) == TENURE_LOCK_OK);
    while (tenure_lock_acquire(&first.lock, 0, 0) == TENURE_LOCK_PENDING) {
        CHECK(!first.host.last_read_was_full);
        if (first.host.is_open) {
            faulty_host_await_reply(&first.host);
        }
    }
    CHECK(first.host.full_reads > 0);
    CHECK(tenure_lock_release(&first.lock, FOREVER) == TENURE_LOCK_OK);
}

static void the_checks_read_the_clock(void) {
    tenure_lock *lock = hold(&first, "clock");
    first.host.now_ms += TTL - GRACE;
    CHECK(tenure_lock_should_stop(lock) && tenure_lock_token(lock) != 0);
    first.host.now_ms += GRACE;
    CHECK(tenure_lock_token(lock) == 0);

    CHECK(tenure_lock_acquire(lock, FOREVER, FOREVER) == TENURE_LOCK_LOST);
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_LOST);
    CHECK(has_logged(&first, "not renewed") && has_logged(&first, "called too late"));
}

static void a_late_and_split_reply_renews(void) {
    tenure_lock *lock = hold(&first, "late");
    first.host.now_ms += RENEWAL_IS_DUE;
    CHECK(tenure_lock_service(lock, 0) == TENURE_LOCK_OK);
    faulty_host_await_reply(&first.host);

    first.host.longest_transfer = 1;
    first.host.now_ms += 2 * ATTEMPT;
    CHECK(tenure_lock_service(lock, 0) == TENURE_LOCK_OK);
    first.host.now_ms += TTL - RENEWAL_IS_DUE;
    CHECK(!tenure_lock_should_stop(lock) && first.host.connections == 1);
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);
}

// `fault` is one of the faults of `first`.
static void outage_stops_the_work_on_time(const char *name, bool *fault) {
    tenure_lock *lock = hold(&first, name);
    *fault = true;
    first.host.refuses_connects = true;
    uint64_t start = first.host.now_ms;
    CHECK(tenure_lock_service(lock, 1234) == TENURE_LOCK_OK);
    CHECK(first.host.now_ms == start + 1234);

    CHECK(tenure_lock_service(lock, FOREVER) == TENURE_LOCK_LOST);
    CHECK(first.host.now_ms <= start + TTL - GRACE && tenure_lock_token(lock) != 0);
    CHECK(has_logged(&first, "not renewed") && !has_logged(&first, "called too late"));
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_LOST);
    CHECK(!first.host.has_connection);
}

static void a_blocked_send_does_not_delay_the_stop(void) {
    tenure_lock *lock = hold(&first, "blocked at the end");
    first.host.blocks_sends = true;
    first.host.now_ms += TTL - GRACE - MINUTE;
    CHECK(tenure_lock_service(lock, FOREVER) == TENURE_LOCK_LOST);

    uint64_t stopped = first.host.now_ms;
    first.host.now_ms -= 20;
    CHECK(!tenure_lock_should_stop(lock));
    first.host.now_ms = stopped;
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_LOST);
}

static void a_release_gives_up_after_one_attempt(void) {
    tenure_lock *lock = hold(&first, "unanswered");
    first.host.blocks_sends = true;
    uint64_t start = first.host.now_ms;
    CHECK(tenure_lock_release(lock, 77) == TENURE_LOCK_PENDING);
    CHECK(first.host.now_ms == start + 77);
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);
    CHECK(first.host.now_ms <= start + ATTEMPT && !first.host.has_connection);
    CHECK(has_logged(&first, "did not confirm"));

    // The server never got the release.
    first.host.blocks_sends = false;
    CHECK(tenure_lock_acquire(lock, 0, FOREVER) == TENURE_LOCK_BUSY);
}

static void lost_data_is_noticed_after_a_release_that_gave_up(void) {
    // Only counted tokens go back, and only under a prefix that has had no others.
    prepare(&first, "restarted");
    first.options.prefix = "lost:";
    first.options.counter_tokens = true;
    tenure_lock *lock = &first.lock;
    CHECK(tenure_lock_init(lock, &first.options) == TENURE_LOCK_OK);
    CHECK(tenure_lock_acquire(lock, 0, FOREVER) == TENURE_LOCK_OK);
    first.host.blocks_sends = true;
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);

    first.host.blocks_sends = false;
    delete_all_leases();
    CHECK(tenure_lock_acquire(lock, 0, FOREVER) == TENURE_LOCK_OK);
    CHECK(has_logged(&first, "lost data"));
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);
}

static void a_release_reveals_a_loss(void) {
    tenure_lock *lock = hold(&first, "deleted");
    delete_all_leases();
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_LOST);
    CHECK(has_logged(&first, "no longer has"));

    CHECK(tenure_lock_acquire(lock, 0, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);
}

static void bad_random_bytes_are_refused(void) {
    tenure_lock *lock = start(&first, "random");
    first.host.random = RANDOM_FAILS;
    CHECK(tenure_lock_acquire(lock, FOREVER, FOREVER) == TENURE_LOCK_FAILED);
    first.host.random = RANDOM_IS_ZERO;
    CHECK(tenure_lock_acquire(lock, FOREVER, FOREVER) == TENURE_LOCK_FAILED);
    CHECK(has_logged(&first, "random") && first.host.connections == 0);

    first.host.random = RANDOM_REPEATS;
    CHECK(tenure_lock_acquire(lock, FOREVER, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_acquire(lock, FOREVER, FOREVER) == TENURE_LOCK_FAILED);
}

static void a_refused_login_is_logged_without_the_password(void) {
    prepare(&first, "login");
    first.options.user = "nobody";
    first.options.password = "opensesame";
    CHECK(tenure_lock_init(&first.lock, &first.options) == TENURE_LOCK_OK);
    CHECK(tenure_lock_acquire(&first.lock, 0, FOREVER) == TENURE_LOCK_FAILED);
    CHECK(has_logged(&first, "WRONGPASS") && !has_logged(&first, "opensesame"));
}

static void devices_with_bad_entropy_exclude_each_other(const char *name, random_mode random) {
    static client devices[8];
    for (uint8_t index = 0; index < 8; index++) {
        tenure_lock *lock = start(&devices[index], name);
        devices[index].host.random = random;
        devices[index].host.serial_number = (uint8_t)(index + 1);
        CHECK(tenure_lock_acquire(lock, 0, FOREVER) == (index == 0 ? TENURE_LOCK_OK : TENURE_LOCK_BUSY));
    }

    // The holder renews and releases on a new connection, which has another client ID.
    client *holder = &devices[0];
    holder->host.failures_per_thousand = 1000;
    CHECK(tenure_lock_service(&holder->lock, 0) == TENURE_LOCK_OK);
    holder->host.failures_per_thousand = 0;
    holder->host.now_ms += RENEWAL_IS_DUE;
    while (holder->host.connections < 2 || !holder->host.is_open) {
        CHECK(tenure_lock_service(&holder->lock, 1) == TENURE_LOCK_OK);
    }
    CHECK(tenure_lock_release(&holder->lock, FOREVER) == TENURE_LOCK_OK);
    CHECK(tenure_lock_release(hold(&first, name), FOREVER) == TENURE_LOCK_OK);
}

static void a_restarted_device_does_not_get_its_old_grant(void) {
    for (int boot = 0; boot < 2; boot++) {
        tenure_lock *lock = start(&first, "power cut");
        first.host.random = RANDOM_REPEATS;
        CHECK(tenure_lock_acquire(lock, 0, FOREVER) == (boot == 0 ? TENURE_LOCK_OK : TENURE_LOCK_BUSY));
        first.host.real.close(&first.host.server);
    }
}

// Repeats an acquire of `first` for ten seconds. Each must end with `expected`.
static void retries_are_paced(uint32_t wait_ms, tenure_lock_status expected) {
    uint64_t start = first.host.now_ms;
    int calls = 0;
    while (first.host.now_ms < start + 10000) {
        CHECK(tenure_lock_acquire(&first.lock, wait_ms, FOREVER) == expected);
        calls++;
        CHECK(calls <= 18);
    }
    CHECK(first.host.connections <= 18);
}

static void each_kind_of_retry_is_paced(void) {
    tenure_lock *holder = hold(&second, "paced");
    start(&first, "paced");
    retries_are_paced(0, TENURE_LOCK_BUSY);
    CHECK(tenure_lock_release(holder, FOREVER) == TENURE_LOCK_OK);

    prepare(&first, "paced");
    first.options.user = "nobody";
    first.options.password = "wrong";
    CHECK(tenure_lock_init(&first.lock, &first.options) == TENURE_LOCK_OK);
    retries_are_paced(FOREVER, TENURE_LOCK_FAILED);

    start(&first, "paced");
    first.host.refuses_connects = true;
    retries_are_paced(1, TENURE_LOCK_FAILED);

    start(&first, "paced");
    first.host.random = RANDOM_FAILS;
    retries_are_paced(0, TENURE_LOCK_FAILED);
}

static void the_pause_blocks_no_call_and_ends_with_a_grant(void) {
    tenure_lock *lock = start(&first, "pause");
    first.host.random = RANDOM_FAILS;
    for (int failures = 0; failures < 10; failures++) {
        CHECK(tenure_lock_acquire(lock, 0, FOREVER) == TENURE_LOCK_FAILED);
    }
    first.host.random = RANDOM_WORKS;

    uint64_t start = first.host.now_ms;
    CHECK(tenure_lock_acquire(lock, 0, 0) == TENURE_LOCK_PENDING);
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);
    CHECK(first.host.now_ms == start);
    CHECK(tenure_lock_acquire(lock, 0, 700) == TENURE_LOCK_PENDING);
    CHECK(first.host.now_ms == start + 700 && first.host.connections == 0);

    // From here on the clock stands still, so a pause would never end.
    first.host.now_ms = start + 1000;
    for (int round = 1; round <= 2; round++) {
        tenure_lock_status status = tenure_lock_acquire(lock, 0, 0);
        CHECK(first.host.connections == round);
        while (status == TENURE_LOCK_PENDING) {
            status = tenure_lock_service(lock, 0);
        }
        CHECK(status == TENURE_LOCK_OK);
        while (tenure_lock_release(lock, 0) == TENURE_LOCK_PENDING) {
        }
    }
}

static void a_wait_begins_after_the_pause(void) {
    tenure_lock *lock = start(&first, "wait after a pause");
    first.host.random = RANDOM_FAILS;
    CHECK(tenure_lock_acquire(lock, 0, FOREVER) == TENURE_LOCK_FAILED);

    // The first pause takes 94 to 125 ms, and a silent server then takes the whole wait.
    first.host.random = RANDOM_WORKS;
    first.host.hides_replies = true;
    CHECK(tenure_lock_acquire(lock, 400, FOREVER) == TENURE_LOCK_FAILED);
    CHECK(first.host.now_ms >= 94 + 400 * 7 / 8 && first.host.now_ms <= 125 + 400);
}

// Tries once with `first`, and lets `period_ms` pass between the calls. A reply always arrives before the
// next call. Returns the result.
static tenure_lock_status try_with_calls_every(uint32_t period_ms) {
    tenure_lock_status status = tenure_lock_acquire(&first.lock, 0, 0);
    while (status == TENURE_LOCK_PENDING) {
        if (first.host.is_open) {
            faulty_host_await_reply(&first.host);
        }
        first.host.now_ms += period_ms;
        status = tenure_lock_service(&first.lock, 0);
    }
    return status;
}

static void rare_calls_are_blamed_on_the_program(void) {
    const uint32_t periods[] = {ATTEMPT / 2, ATTEMPT, 10 * ATTEMPT};
    for (size_t index = 0; index < sizeof periods / sizeof *periods; index++) {
        start(&first, "rare calls");
        CHECK(try_with_calls_every(periods[index]) == TENURE_LOCK_FAILED);
        CHECK(has_ever_logged(&first, "called too late") && !has_ever_logged(&first, "Redis"));
    }

    // A short wait leaves a request less time than the attempt timeout.
    tenure_lock *lock = start(&first, "rare calls");
    CHECK(tenure_lock_acquire(lock, ATTEMPT / 10, 0) == TENURE_LOCK_PENDING);
    while (!first.host.is_open) {
        CHECK(tenure_lock_service(lock, 0) == TENURE_LOCK_PENDING);
    }
    faulty_host_await_reply(&first.host);
    first.host.now_ms += ATTEMPT / 10;
    CHECK(tenure_lock_service(lock, FOREVER) == TENURE_LOCK_FAILED);
    CHECK(has_ever_logged(&first, "called too late") && !has_ever_logged(&first, "Redis"));

    // The connect finishes while the program is away.
    lock = start(&first, "rare calls");
    first.host.stalls_per_thousand = 1000;
    CHECK(tenure_lock_acquire(lock, FOREVER, 0) == TENURE_LOCK_PENDING);
    first.host.stalls_per_thousand = 0;
    while (first.host.real.connect(&first.host.server, 1000) == 0) {
    }
    first.host.now_ms += ATTEMPT;
    CHECK(tenure_lock_service(lock, 0) == TENURE_LOCK_PENDING);
    CHECK(has_ever_logged(&first, "called too late") && !has_ever_logged(&first, "Redis"));
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);

    // So does the reply to a release.
    lock = hold(&first, "rare calls");
    CHECK(tenure_lock_release(lock, 0) == TENURE_LOCK_PENDING);
    faulty_host_await_reply(&first.host);
    first.host.now_ms += ATTEMPT;
    CHECK(tenure_lock_release(lock, FOREVER) == TENURE_LOCK_OK);
    CHECK(has_ever_logged(&first, "called too late") && !has_ever_logged(&first, "Redis"));
}

// `fault` is one of the faults of `first`, and `message` what it must cause.
static void an_outage_is_blamed_on_the_server(bool *fault, const char *message) {
    const uint32_t periods[] = {ATTEMPT / 10, 2 * ATTEMPT};
    for (size_t index = 0; index < sizeof periods / sizeof *periods; index++) {
        start(&first, "outage");
        *fault = true;
        CHECK(try_with_calls_every(periods[index]) == TENURE_LOCK_FAILED);
        CHECK(has_ever_logged(&first, message) && !has_ever_logged(&first, "called too late"));
    }
}

// Makes one random call. Returns whether the client may then work.
static bool make_random_call(client *it) {
    uint32_t timeout = (uint32_t)(rand() % 3) * 150;
    uint64_t start = it->host.now_ms;
    int choice = rand() % 10;
    if (choice == 0) {
        CHECK(tenure_lock_release(&it->lock, timeout) != TENURE_LOCK_INVALID);
    } else if (choice < 5) {
        CHECK(tenure_lock_acquire(&it->lock, rand() % 2 ? 0 : FOREVER, timeout) != TENURE_LOCK_INVALID);
    } else {
        bool may_work = tenure_lock_service(&it->lock, timeout) == TENURE_LOCK_OK;
        CHECK(may_work != tenure_lock_should_stop(&it->lock));
    }
    CHECK(it->host.now_ms - start <= timeout);
    return !tenure_lock_should_stop(&it->lock);
}

// Returns how many calls ended with the lock held.
static int compete_under_faults(unsigned seed) {
    char name[32];
    snprintf(name, sizeof name, "faults %u", seed);
    srand(seed);
    client *clients[] = {&first, &second};
    for (int index = 0; index < 2; index++) {
        client *it = clients[index];
        prepare(it, name);
        it->options.wake_ups = index == 1;
        CHECK(tenure_lock_init(&it->lock, &it->options) == TENURE_LOCK_OK);
        it->host.longest_transfer = 1 + seed * 5;
        it->host.failures_per_thousand = 3;
        it->host.stalls_per_thousand = 50;
    }

    int held = 0;
    uint64_t highest = 0;
    for (int call = 0; call < 100; call++) {
        int index = rand() % 2;
        if (make_random_call(clients[index])) {
            CHECK(tenure_lock_token(&clients[1 - index]->lock) == 0);
            CHECK(tenure_lock_token(&clients[index]->lock) >= highest);
            highest = tenure_lock_token(&clients[index]->lock);
            held++;
        }
    }

    for (int index = 0; index < 2; index++) {
        CHECK(tenure_lock_release(&clients[index]->lock, FOREVER) != TENURE_LOCK_PENDING);
        CHECK(!clients[index]->host.has_connection);
    }
    return held;
}

int main(int argc, char **argv) {
    CHECK(argc == 2);
    port = (uint16_t)atoi(argv[1]);

    bad_options_are_named();
    the_socket_needs_a_numeric_address();
    two_clients_take_turns();
    tokens_count_only_with_the_option();
    a_server_that_evicts_locks_needs_the_option();
    a_superloop_never_waits();
    each_call_reads_all_that_has_arrived();
    the_checks_read_the_clock();
    a_late_and_split_reply_renews();
    outage_stops_the_work_on_time("blocked", &first.host.blocks_sends);
    outage_stops_the_work_on_time("silent", &first.host.hides_replies);
    a_blocked_send_does_not_delay_the_stop();
    a_release_gives_up_after_one_attempt();
    lost_data_is_noticed_after_a_release_that_gave_up();
    a_release_reveals_a_loss();
    bad_random_bytes_are_refused();
    a_refused_login_is_logged_without_the_password();
    devices_with_bad_entropy_exclude_each_other("constant", RANDOM_REPEATS);
    devices_with_bad_entropy_exclude_each_other("serial numbers", RANDOM_IS_SERIAL_NUMBER);
    a_restarted_device_does_not_get_its_old_grant();
    each_kind_of_retry_is_paced();
    the_pause_blocks_no_call_and_ends_with_a_grant();
    a_wait_begins_after_the_pause();
    rare_calls_are_blamed_on_the_program();
    an_outage_is_blamed_on_the_server(&first.host.hides_replies, "did not reply");
    an_outage_is_blamed_on_the_server(&first.host.refuses_connects, "cannot connect");

    int held = 0;
    for (unsigned seed = 0; seed < 20; seed++) {
        held += compete_under_faults(seed);
    }
    CHECK(held > 0);
    printf("passed; under random faults, %d calls ended with the lock held\n", held);
    return EXIT_SUCCESS;
}

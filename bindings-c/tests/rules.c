// The period check, the time limit and the retry of refusals, on a virtual clock and without a store.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure.h>

#define REQUIRE(condition)                                                                          \
    do {                                                                                            \
        if (!(condition)) {                                                                         \
            fprintf(stderr, "%s:%d: failed: %s\n", __FILE__, __LINE__, #condition);                 \
            exit(1);                                                                                \
        }                                                                                           \
    } while (0)
#define OK(call) REQUIRE((call) == TENURE_OK)
#define SECOND UINT64_C(1000000)
#define EVERY(seconds, ...) (&(tenure_schedule){.kind = TENURE_SCHEDULE_EVERY, .length = (seconds) * SECOND, __VA_ARGS__})
#define BETWEEN(from, to) (&(tenure_schedule){.kind = TENURE_SCHEDULE_BETWEEN, .start = (from), .end = (to)})

static tenure_period period;
static tenure_period_step step;
static uint64_t record;

// Answers each request as the record's fence would, and returns the decision.
static uint32_t decide(uint64_t unix_now)
{
    for (int requests = 0; requests < 4; requests++) {
        OK(tenure_period_poll(&period, &step));
        if (step.kind != TENURE_PERIOD_RAISE)
            break;
        OK(tenure_period_handle(&period, unix_now, step.record < record ? record : 0));
        record = step.record < record ? record : step.record;
    }
    return step.kind;
}

static uint32_t check(const tenure_schedule *schedule, uint64_t unix_now)
{
    OK(tenure_period_init(&period, schedule, unix_now));
    return decide(unix_now);
}

static void a_period_runs_until_it_has_succeeded(void)
{
    record = 0;
    REQUIRE(check(EVERY(3600, .offset = 60 * SECOND), 9000) == TENURE_PERIOD_RUN);
    REQUIRE(step.start == 7260 && step.end == 10860 && record == 1);
    REQUIRE(check(EVERY(3600, .offset = 60 * SECOND), 9100) == TENURE_PERIOD_RUN);
    OK(tenure_period_succeeded(&period));
    REQUIRE(decide(9200) == TENURE_PERIOD_RECORDED && record == 10860);
    REQUIRE(check(EVERY(3600, .offset = 60 * SECOND), 9300) == TENURE_PERIOD_DONE && step.record == 10860);
    REQUIRE(check(EVERY(3600, .offset = 60 * SECOND, .due = 9300), 11000) == TENURE_PERIOD_DONE);
    REQUIRE(check(EVERY(3600, .offset = 0), 9300) == TENURE_PERIOD_OTHER_RECORD && step.record == 10860);
    REQUIRE(check(EVERY(60, .offset = 0), 9300) == TENURE_PERIOD_RECORD_AHEAD && step.record == 10860);
    REQUIRE(check(BETWEEN(10860, 20000), 10858) == TENURE_PERIOD_RUN);
    REQUIRE(step.start == 10860 && step.end == 20000 && record == 10860);
}

static void no_retry_and_at_least_record_before_the_run(void)
{
    tenure_schedule interval = {.kind = TENURE_SCHEDULE_AT_LEAST, .length = 600 * SECOND};
    record = 0;
    REQUIRE(check(EVERY(3600, .no_retry = 1), 9000) == TENURE_PERIOD_RUN && record == 10800);
    REQUIRE(check(&interval, 11000) == TENURE_PERIOD_RUN && record == 11601);
    // The first run may have begun at 11000.9.
    REQUIRE(check(&interval, 11600) == TENURE_PERIOD_DONE);
}

static uint64_t pause_after(uint32_t failure, uint64_t elapsed, uint64_t term)
{
    uint64_t pause;
    OK(tenure_period_retry(&period, failure, elapsed * SECOND, term * SECOND, &pause));
    return pause;
}

static void the_record_is_retried_for_30_s_or_one_ttl(void)
{
    OK(tenure_period_init(&period, EVERY(3600, .offset = 0), 9000));
    REQUIRE(pause_after(TENURE_RECORD_DENIED, 0, 5) == TENURE_NEVER);
    OK(tenure_period_succeeded(&period));
    REQUIRE(pause_after(TENURE_RECORD_DENIED, 0, 5) < SECOND);
    REQUIRE(pause_after(TENURE_RECORD_TEMPORARY, 29, 5) < SECOND);
    REQUIRE(pause_after(TENURE_RECORD_TEMPORARY, 30, 5) == TENURE_NEVER);
    REQUIRE(pause_after(TENURE_RECORD_TEMPORARY, 59, 60) < SECOND);
    REQUIRE(pause_after(TENURE_RECORD_PERMANENT, 0, 60) == TENURE_NEVER);
}

static void the_record_has_the_name_that_other_clients_use(void)
{
    char name[12], key[64];
    size_t length;
    REQUIRE(tenure_period_record_name("nightly", 7, name, 11, &length) == TENURE_ERROR_BUFFER_TOO_SMALL);
    REQUIRE(length == 12);
    OK(tenure_period_record_name("nightly", 7, name, sizeof name, &length));
    REQUIRE(length == 12 && memcmp(name, "nightly~done", 12) == 0);
    OK(tenure_redis_fence_key("orders", 6, key, sizeof key, &length));
    REQUIRE(length == 30 && memcmp(key, "__tenure:1:fence:{a`ng}:orders", 30) == 0);
}

static void mistakes_are_refused(void)
{
    tenure_period unused = {0};
    tenure_time_limit limit = {0};
    tenure_config config;
    uint64_t pause;
    REQUIRE(tenure_period_poll(&unused, &step) == TENURE_ERROR_NOT_INITIALISED);
    REQUIRE(tenure_period_init(&period, NULL, 0) == TENURE_ERROR_NULL);
    REQUIRE(tenure_period_init(&period, &(tenure_schedule){0}, 0) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_period_init(&period, EVERY(0, .offset = 0), 0) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_period_init(&period, EVERY(60, .offset = 1), 0) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_period_init(&period, EVERY(60, .end = 5), 0) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_period_init(&period, BETWEEN(9, 9), 0) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_period_init(&period, EVERY(60, .offset = 0), 1700000000 * SECOND) == TENURE_ERROR_NO_SUCH_VALUE);
    OK(tenure_period_init(&period, BETWEEN(9, 10), 0));
    REQUIRE(tenure_period_handle(&period, 9, UINT64_MAX) == TENURE_ERROR_TOKEN);
    REQUIRE(tenure_period_retry(&period, 0, 0, 0, &pause) == TENURE_ERROR_NO_SUCH_VALUE);

    REQUIRE(tenure_time_limit_cancel(&limit) == TENURE_ERROR_NOT_INITIALISED);
    OK(tenure_config_init(&config));
    OK(tenure_time_limit_init(&limit, &config, SECOND));
    REQUIRE(tenure_time_limit_filter(&limit, 0, NULL) == TENURE_ERROR_NULL);
    REQUIRE(tenure_time_limit_filter(&limit, 0, &(tenure_event){0}) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_time_limit_held(&limit, 0, &(tenure_held){0}) == TENURE_ERROR_NO_SUCH_VALUE);
}

static tenure_lease lease;

// Returns the lease's next output of this kind.
static tenure_output next(uint32_t kind)
{
    tenure_output output;
    do {
        OK(tenure_lease_poll(&lease, &output));
        REQUIRE(output.kind == kind || output.kind != TENURE_OUTPUT_WAIT);
    } while (output.kind != kind);
    return output;
}

// Acquires the lease at the instant 0, and returns the event.
static tenure_event acquire(const tenure_config *config)
{
    tenure_input input = {.kind = TENURE_INPUT_ACQUIRE, .entropy = {7}};
    OK(tenure_lease_init(&lease, config, 1));
    OK(tenure_lease_handle(&lease, 0, &input));
    tenure_request request = next(TENURE_OUTPUT_REQUEST).request;
    input = (tenure_input){.kind = TENURE_INPUT_REPLY, .op = request.op};
    input.reply = (tenure_reply){.kind = TENURE_REPLY_GRANTED, .promise = TENURE_PROMISE_TERM, .token = 5,
                                 .term = request.term, .as_of = TENURE_NEVER};
    memcpy(input.reply.nonce, request.nonce, sizeof request.nonce);
    OK(tenure_lease_handle(&lease, 0, &input));
    return next(TENURE_OUTPUT_EVENT).event;
}

static tenure_time_limit limited(uint64_t at_most)
{
    tenure_time_limit limit;
    tenure_config config;
    OK(tenure_config_init(&config));
    OK(tenure_time_limit_init(&limit, &config, at_most));
    tenure_event event = acquire(&config);
    OK(tenure_time_limit_filter(&limit, 0, &event));
    REQUIRE(event.kind == TENURE_EVENT_ACQUIRED && event.generation == 1 && event.token == 5 && event.until == at_most);
    return limit;
}

static tenure_output poll_at(tenure_time_limit *limit, uint64_t now)
{
    tenure_output output;
    OK(tenure_time_limit_poll(limit, now, &output));
    return output;
}

static void at_most_warns_one_grace_before(void)
{
    tenure_time_limit limit = limited(10 * SECOND);
    tenure_held held;
    REQUIRE(poll_at(&limit, 7 * SECOND - 1).until == 7 * SECOND);
    tenure_event event = poll_at(&limit, 7 * SECOND).event;
    REQUIRE(event.kind == TENURE_EVENT_STOPPING && event.until == 10 * SECOND && event.generation == 1);
    event = (tenure_event){.kind = TENURE_EVENT_AT_RISK};
    OK(tenure_time_limit_filter(&limit, 8 * SECOND, &event));
    REQUIRE(event.kind == 0);

    OK(tenure_lease_held(&lease, 10 * SECOND, &held));
    OK(tenure_time_limit_held(&limit, 10 * SECOND - 1, &held));
    REQUIRE(held.until == 10 * SECOND && held.token == 5);
    REQUIRE(tenure_time_limit_held(&limit, 10 * SECOND, &held) == TENURE_NOT_HELD);
    event = poll_at(&limit, 10 * SECOND).event;
    REQUIRE(event.kind == TENURE_EVENT_LOST && event.reason == TENURE_LOSS_TIME_LIMIT);
    REQUIRE(poll_at(&limit, 11 * SECOND).until == TENURE_NEVER);
}

static void at_most_starts_at_the_last_grant(void)
{
    tenure_time_limit limit = limited(10 * SECOND);
    OK(tenure_time_limit_pause(&limit, SECOND));
    REQUIRE(poll_at(&limit, 20 * SECOND).until == TENURE_NEVER);
    OK(tenure_time_limit_start(&limit, 20 * SECOND));
    REQUIRE(poll_at(&limit, 20 * SECOND).until == 27 * SECOND);
}

static void at_most_within_the_grace(void)
{
    tenure_time_limit limit = limited(2 * SECOND);
    tenure_config config;
    REQUIRE(poll_at(&limit, 0).until == SECOND);
    OK(tenure_config_init(&config));
    config.grace = 2 * SECOND;
    REQUIRE(tenure_time_limit_init(&limit, &config, 2 * SECOND) == TENURE_ERROR_NO_SUCH_VALUE);
}

static void a_lease_that_has_ended_reaches_no_limit(void)
{
    tenure_time_limit released = limited(10 * SECOND), lost = released;
    tenure_event event = {.kind = TENURE_EVENT_LOST, .reason = TENURE_LOSS_GONE};
    OK(tenure_time_limit_cancel(&released));
    OK(tenure_time_limit_filter(&lost, SECOND, &event));
    REQUIRE(event.kind == TENURE_EVENT_LOST && event.reason == TENURE_LOSS_GONE);
    REQUIRE(poll_at(&released, 10 * SECOND).until == TENURE_NEVER && poll_at(&lost, 10 * SECOND).until == TENURE_NEVER);
}

// Refuses each renewal permanently, and returns how many the lease sends in its first 25 s.
static int refused_renewals(uint32_t assurance)
{
    tenure_config config;
    tenure_output output;
    int renewals = 0;
    OK(tenure_config_init(&config));
    config.assurance = assurance;
    acquire(&config);
    for (uint64_t now = 0; now < 25 * SECOND; now += SECOND) {
        OK(tenure_lease_handle(&lease, now, &(tenure_input){.kind = TENURE_INPUT_TICK}));
        while (tenure_lease_poll(&lease, &output) == TENURE_OK && output.kind != TENURE_OUTPUT_WAIT) {
            if (output.request.kind != TENURE_REQUEST_RENEW)
                continue;
            tenure_failure refusal = {.kind = TENURE_FAILURE_REFUSED, .permanent = 1, .retry_after = TENURE_NEVER};
            OK(tenure_lease_handle(&lease, now, &(tenure_input){.kind = TENURE_INPUT_FAILED, .op = output.request.op, .failure = refusal}));
            renewals++;
        }
    }
    return renewals;
}

static void a_refused_renewal_is_retried_on_request(void)
{
    REQUIRE(refused_renewals(TENURE_ASSURANCE_TERM) == 1);
    REQUIRE(refused_renewals(TENURE_ASSURANCE_TERM | TENURE_RETRY_REFUSALS) > 1);
}

static void forgotten_entropy_is_refused(void)
{
    static tenure_quorum quorum;
    static tenure_election election;
    tenure_config config;
    tenure_output output;
    tenure_input input = {.kind = TENURE_INPUT_ACQUIRE};
    OK(tenure_config_init(&config));
    OK(tenure_lease_init(&lease, &config, 1));
    OK(tenure_quorum_init(&quorum, &config, 2, 3));
    OK(tenure_election_init(&election, &config, 3));
    REQUIRE(tenure_lease_handle(&lease, 0, &input) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_quorum_handle(&quorum, 0, &input) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(tenure_election_handle(&election, 0, &input) == TENURE_ERROR_NO_SUCH_VALUE);
    REQUIRE(strstr(tenure_result_text(TENURE_ERROR_NO_SUCH_VALUE), "entropy"));
    OK(tenure_lease_poll(&lease, &output));
    REQUIRE(output.kind == TENURE_OUTPUT_WAIT);
    input.entropy[15] = 1;
    OK(tenure_lease_handle(&lease, 0, &input));
}

static void a_due_in_minutes_is_distant(void)
{
    uint32_t distant;
    for (uint64_t unit = 1; unit <= 60; unit *= 60) {
        OK(tenure_period_init(&period, EVERY(60, .due = 1800000000 / unit), 1800000000));
        OK(tenure_period_is_distant(&period, 1800000000, &distant));
        REQUIRE(distant == (unit == 60));
    }
}

int main(void)
{
    a_due_in_minutes_is_distant();
    forgotten_entropy_is_refused();
    a_period_runs_until_it_has_succeeded();
    no_retry_and_at_least_record_before_the_run();
    the_record_is_retried_for_30_s_or_one_ttl();
    the_record_has_the_name_that_other_clients_use();
    mistakes_are_refused();
    at_most_warns_one_grace_before();
    at_most_starts_at_the_last_grant();
    at_most_within_the_grace();
    a_lease_that_has_ended_reaches_no_limit();
    a_refused_renewal_is_retried_on_request();
    return 0;
}

/* The core cases of Tenure's behaviour suite, through C, on a real store that one of stores/ speaks to.
 *
 *     behaviour ADDRESS...    with -DNODES=3, a quorum of so many servers; with -DELECTION, candidates
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "behaviour.h"

#ifdef NODES
typedef tenure_quorum machine;
#define CALL(verb) tenure_quorum_##verb
#elif defined ELECTION
typedef tenure_election machine;
#define CALL(verb) tenure_election_##verb
#else
typedef tenure_lease machine;
#define CALL(verb) tenure_lease_##verb
#endif

#define REQUIRE(condition)                                                                          \
    do {                                                                                            \
        if (!(condition)) {                                                                         \
            fprintf(stderr, "%s: not %s\n", __func__, #condition);                                  \
            exit(1);                                                                                \
        }                                                                                           \
    } while (0)

#define SECOND 1000000ull
/* Short, and long enough for each store. */
#define TERM (12 * SECOND)

struct client {
    machine machine;
    const char *lock;
    size_t lock_length;
    /* The store answers the next request, and nobody hears it. */
    int deaf;
    /* The lock is freed just before its release arrives. */
    int broken;
    /* What was told last. */
    tenure_event event;
    /* Why it was denied, if it was. */
    uint32_t denied;
};

uint64_t now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    return (uint64_t)time.tv_sec * SECOND + (uint64_t)time.tv_nsec / 1000;
}

static void open_client(struct client *client, const char *lock, size_t length, uint64_t term)
{
    static uint32_t instances;
    tenure_config config;
    tenure_config_init(&config);
    config.term = term;
    config.waiting = STORE_WAITING;
    config.quantum = STORE_QUANTUM;
    memset(client, 0, sizeof *client);
    client->lock = lock;
    client->lock_length = length;
#ifdef NODES
    REQUIRE(tenure_quorum_init(&client->machine, &config, ++instances, NODES) == TENURE_OK);
#else
    REQUIRE(CALL(init)(&client->machine, &config, ++instances) == TENURE_OK);
#endif
}

/* Hands the input over, does what the machine asks for, and tells until when it has nothing to do. */
static uint64_t handle(struct client *client, const tenure_input *input)
{
    tenure_output output;
    tenure_input answer;
    REQUIRE(CALL(handle)(&client->machine, now(), input) == TENURE_OK);
    for (;;) {
        REQUIRE(CALL(poll)(&client->machine, &output) == TENURE_OK);
        if (output.kind == TENURE_OUTPUT_WAIT)
            return output.until;
        if (output.kind == TENURE_OUTPUT_EVENT) {
            client->event = output.event;
            if (output.event.kind == TENURE_EVENT_DENIED)
                client->denied = output.event.reason;
            continue;
        }
        memset(&answer, 0, sizeof answer);
        answer.kind = TENURE_INPUT_FAILED;
        answer.op = output.request.op;
        answer.failure.kind = TENURE_FAILURE_NOT_SENT;
        if (client->broken) {
            tenure_input ignored = answer;
            store_ask(output.request, client->lock, client->lock_length, &ignored);
        }
        store_ask(output.request, client->lock, client->lock_length, &answer);
        if (client->deaf) {
            client->deaf = 0;
            answer.kind = TENURE_INPUT_FAILED;
            answer.failure.kind = TENURE_FAILURE_UNKNOWN;
        }
        REQUIRE(CALL(handle)(&client->machine, now(), &answer) == TENURE_OK);
    }
}

/* Lets time pass until the client is told this, or the instant has come. */
static void live(struct client *client, uint32_t event, uint64_t end)
{
    tenure_input tick;
    memset(&tick, 0, sizeof tick);
    tick.kind = TENURE_INPUT_TICK;
    while (client->event.kind != event && now() < end) {
        uint64_t until = handle(client, &tick), at = now();
        until = until < end ? until : end;
        if (client->event.kind != event && until > at)
            poll(NULL, 0, (int)((until - at) / 1000 + 1));
    }
}

static void acquire(struct client *client, uint64_t until)
{
    tenure_input input;
    memset(&input, 0, sizeof input);
    input.kind = TENURE_INPUT_ACQUIRE;
    input.until = until;
    REQUIRE(getrandom(input.entropy, sizeof input.entropy, 0) == sizeof input.entropy);
    handle(client, &input);
}

/* Waits for the lease, and gives back its token. */
static uint64_t take(struct client *client)
{
    tenure_held held;
    acquire(client, TENURE_NEVER);
    live(client, TENURE_EVENT_ACQUIRED, now() + 60 * SECOND);
    REQUIRE(client->event.kind == TENURE_EVENT_ACQUIRED);
    REQUIRE(CALL(held)(&client->machine, now(), &held) == TENURE_OK);
    return held.token;
}

static void give_back(struct client *client)
{
    tenure_input input;
    memset(&input, 0, sizeof input);
    input.kind = TENURE_INPUT_RELEASE;
    handle(client, &input);
    live(client, TENURE_EVENT_CLOSED, now() + 60 * SECOND);
    REQUIRE(client->event.kind == TENURE_EVENT_CLOSED);
}

/* Whether somebody else has it. */
static int busy(const char *lock, size_t length)
{
    struct client other;
    open_client(&other, lock, length, 30 * SECOND);
    acquire(&other, 0);
    while (other.event.kind != TENURE_EVENT_ACQUIRED && other.event.kind != TENURE_EVENT_CLOSED)
        live(&other, TENURE_EVENT_CLOSED, now() + SECOND / 100);
    if (other.event.kind == TENURE_EVENT_ACQUIRED) {
        give_back(&other);
        return 0;
    }
    REQUIRE(other.denied == TENURE_DENY_BUSY);
    return 1;
}

static void one_holds_and_the_next_has_a_higher_token(void)
{
    struct client one, next;
    uint64_t token;
    open_client(&one, "turns", 5, 30 * SECOND);
    open_client(&next, "turns", 5, 30 * SECOND);
    token = take(&one);
    REQUIRE(busy("turns", 5));
    give_back(&one);
    REQUIRE(take(&next) > token);
    give_back(&next);
    REQUIRE(!busy("turns", 5));
}

static void a_lease_is_kept_beyond_its_term(void)
{
    struct client holder;
    tenure_held held;
    uint64_t token;
    open_client(&holder, "kept", 4, TERM);
    token = take(&holder);
    live(&holder, TENURE_EVENT_LOST, now() + TERM + SECOND);
    REQUIRE(CALL(held)(&holder.machine, now(), &held) == TENURE_OK && held.token == token);
    REQUIRE(busy("kept", 4));
    give_back(&holder);
}

static void a_holder_that_stands_still_is_followed_and_refused(void)
{
    struct client older, newer;
    tenure_held held;
    uint64_t old, new;
    open_client(&older, "still", 5, TERM);
    open_client(&newer, "still", 5, 30 * SECOND);
    old = take(&older);
    REQUIRE(store_install(old) && store_write(old));
    new = take(&newer);
    REQUIRE(new > old);
    REQUIRE(CALL(held)(&older.machine, now(), &held) == TENURE_NOT_HELD);
    REQUIRE(store_install(new) && !store_write(old) && !store_install(old) && store_write(new));
    give_back(&newer);
}

static int found_gone(const struct client *client)
{
    uint32_t gone;
    REQUIRE(CALL(release_found_gone)(&client->machine, &gone) == TENURE_OK);
    return (int)gone;
}

static void a_release_reveals_a_loss(void)
{
    struct client client;
    int broken;
    for (broken = 0; broken < 2; broken++) {
        open_client(&client, "broken", 6, 60 * SECOND);
        take(&client);
        client.broken = broken;
        give_back(&client);
        REQUIRE(found_gone(&client) == broken);
    }
}

static void a_lost_answer_leaves_nothing_behind(void)
{
    struct client client;
    open_client(&client, "deaf", 4, 30 * SECOND);
    client.deaf = 1;
    take(&client);
    REQUIRE(busy("deaf", 4));
    client.deaf = 1;
    give_back(&client);
    REQUIRE(!found_gone(&client) && !busy("deaf", 4));
}

static void names_are_bytes(void)
{
    static const char names[3][4] = {"a\0b", "a\0c", "\xff\r\n"};
    struct client clients[3];
    tenure_held held;
    int i;
    for (i = 0; i < 3; i++) {
        open_client(&clients[i], names[i], 3, 30 * SECOND);
        take(&clients[i]);
    }
    for (i = 0; i < 3; i++) {
        /* None has waited for another's end. */
        REQUIRE(CALL(held)(&clients[i].machine, now(), &held) == TENURE_OK);
        REQUIRE(busy(names[i], 3));
        give_back(&clients[i]);
    }
}

#ifdef ELECTION
static void whoever_observes_sees_the_leader_and_its_value(void)
{
    struct client leader, observer;
    tenure_input observe;
    uint64_t token, seen;
    memset(&observe, 0, sizeof observe);
    observe.kind = TENURE_INPUT_OBSERVE;
    open_client(&leader, "office", 6, 30 * SECOND);
    open_client(&observer, "office", 6, 30 * SECOND);
    token = take(&leader);
    handle(&observer, &observe);
    live(&observer, TENURE_EVENT_LEADER_CHANGED, now() + 60 * SECOND);
    REQUIRE(observer.event.token == token);
    REQUIRE(tenure_election_leader(&observer.machine, now(), &seen) == TENURE_OK && seen == token);
    REQUIRE(strcmp(store_seen, STORE_VALUE) == 0);

    give_back(&leader);
    observer.event.kind = 0;
    live(&observer, TENURE_EVENT_LEADER_CHANGED, now() + 60 * SECOND);
    REQUIRE(observer.event.token == 0);
    REQUIRE(tenure_election_leader(&observer.machine, now(), &seen) == TENURE_NOT_HELD);
}
#endif

int main(int argc, char **argv)
{
    store_open(argc - 1, argv + 1);
    one_holds_and_the_next_has_a_higher_token();
    a_lost_answer_leaves_nothing_behind();
    a_release_reveals_a_loss();
    names_are_bytes();
    a_lease_is_kept_beyond_its_term();
    a_holder_that_stands_still_is_followed_and_refused();
#ifdef ELECTION
    whoever_observes_sees_the_leader_and_its_value();
#endif
    store_close();
    return 0;
}

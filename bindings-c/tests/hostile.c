/* Calls the library at random, as it is meant to be called and as it is not: with pointers that are NULL,
 * misaligned, of uninitialised memory or of another object, and with fields that make no sense. Built with
 * the library under ASAN, which sees whatever is read or written outside of what was given.
 *
 *     hostile SEQUENCES [FIRST]    each sequence is a function of its number
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <tenure.h>

#define REQUIRE(condition)                                                                          \
    do {                                                                                            \
        if (!(condition)) {                                                                         \
            fprintf(stderr, "sequence %" PRIu64 ": not %s\n", sequence, #condition);               \
            abort();                                                                                \
        }                                                                                           \
    } while (0)

static uint64_t sequence, state, times_held;

/* SplitMix64. */
static uint64_t any(void)
{
    uint64_t mixed = state += 0x9e3779b97f4a7c15;
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
    return mixed ^ (mixed >> 31);
}

static uint64_t below(uint64_t limit)
{
    return any() % limit;
}

/* Mostly of the size of what is usual, sometimes absurd. */
static uint64_t number(void)
{
    switch (below(8)) {
    case 0: return 0;
    case 1: return TENURE_NEVER;
    case 2: return any();
    case 3: return below(20);
    default: return below(30000000);
    }
}

static void scribble(void *memory, size_t size)
{
    unsigned char *bytes = (unsigned char *)memory;
    uint64_t word;
    for (; size >= sizeof word; size -= sizeof word, bytes += sizeof word) {
        word = any();
        memcpy(bytes, &word, sizeof word);
    }
    memset(bytes, (int)any(), size);
}

/* An object of its own size on the heap, so that ASAN guards its ends. */
static void *object(size_t size)
{
    void *memory = malloc(size);
    if (memory == NULL)
        abort();
    memset(memory, (int)any(), size);
    return memory;
}

/* The pointer itself, or one that is to be refused; then `refused` says how. */
static void *pointer(void *good, tenure_result *refused)
{
    switch (below(64)) {
    case 0: *refused = TENURE_ERROR_NULL; return NULL;
    case 1: *refused = TENURE_ERROR_MISALIGNED; return (char *)good + 1;
    default: return good;
    }
}

static tenure_result judge(tenure_result result, tenure_result refused)
{
    REQUIRE(result != TENURE_ERROR_PANIC);
    REQUIRE(refused == TENURE_OK || (result >= TENURE_ERROR_NULL && result <= TENURE_ERROR_TOKEN) ||
            result >= TENURE_ERROR_TERM);
    return result;
}

/* Whether a pointer that was given out leads to this. */
static int is_within(const void *pointer, const void *memory, size_t size)
{
    return (uintptr_t)pointer - (uintptr_t)memory < size;
}

typedef tenure_result init(void *machine, const tenure_config *config, uint32_t instance);
typedef tenure_result handle(void *machine, uint64_t now, const tenure_input *input);
typedef tenure_result poll(void *machine, tenure_output *output);
typedef tenure_result held(const void *machine, uint64_t now, tenure_held *held);

static tenure_result lease_init(void *machine, const tenure_config *config, uint32_t instance)
{
    return tenure_lease_init((tenure_lease *)machine, config, instance);
}
static tenure_result lease_handle(void *machine, uint64_t now, const tenure_input *input)
{
    return tenure_lease_handle((tenure_lease *)machine, now, input);
}
static tenure_result lease_poll(void *machine, tenure_output *output)
{
    return tenure_lease_poll((tenure_lease *)machine, output);
}
static tenure_result lease_held(const void *machine, uint64_t now, tenure_held *held)
{
    return tenure_lease_held((const tenure_lease *)machine, now, held);
}
static tenure_result quorum_init(void *machine, const tenure_config *config, uint32_t instance)
{
    return tenure_quorum_init((tenure_quorum *)machine, config, instance, 3 + 2 * (uint32_t)below(5));
}
static tenure_result quorum_handle(void *machine, uint64_t now, const tenure_input *input)
{
    return tenure_quorum_handle((tenure_quorum *)machine, now, input);
}
static tenure_result quorum_poll(void *machine, tenure_output *output)
{
    return tenure_quorum_poll((tenure_quorum *)machine, output);
}
static tenure_result quorum_held(const void *machine, uint64_t now, tenure_held *held)
{
    return tenure_quorum_held((const tenure_quorum *)machine, now, held);
}
static tenure_result election_init(void *machine, const tenure_config *config, uint32_t instance)
{
    return tenure_election_init((tenure_election *)machine, config, instance);
}
static tenure_result election_handle(void *machine, uint64_t now, const tenure_input *input)
{
    return tenure_election_handle((tenure_election *)machine, now, input);
}
static tenure_result election_poll(void *machine, tenure_output *output)
{
    return tenure_election_poll((tenure_election *)machine, output);
}
static tenure_result election_held(const void *machine, uint64_t now, tenure_held *held)
{
    return tenure_election_held((const tenure_election *)machine, now, held);
}

static const struct kind {
    size_t size;
    init *init;
    handle *handle;
    poll *poll;
    held *held;
} LEASE = {sizeof(tenure_lease), lease_init, lease_handle, lease_poll, lease_held},
  QUORUM = {sizeof(tenure_quorum), quorum_init, quorum_handle, quorum_poll, quorum_held},
  ELECTION = {sizeof(tenure_election), election_init, election_handle, election_poll, election_held};

/* What Redis, or something that passes for it, might say. */
static size_t say(char *said, size_t capacity, const tenure_request *request)
{
    static const char *const WORDS[] = {
        "granted 7", "busy 1500 6", "renewed", "gone", "released", "locked -", "accepted 9", "raised",
        "granted 9223372036854775807", "granted 0", "-NOSCRIPT No script", "-READONLY", "-NOAUTH x", "",
        "shown", "nobody", "leads 900 34 07070707070707070707070707070707 2 10.0.0.7",
    };
    const char *word = WORDS[below(sizeof WORDS / sizeof *WORDS)];
    size_t length;
    if (request->kind == TENURE_REQUEST_ACQUIRE && below(2))
        word = WORDS[0];
    if (request->kind == TENURE_REQUEST_RENEW && below(2))
        word = WORDS[2];
    length = (size_t)(word[0] == '-' ? snprintf(said, capacity, "%s\r\n", word)
                                     : snprintf(said, capacity, "$%zu\r\n%s\r\n", strlen(word), word));
    if (below(8) == 0)
        said[below(length)] = (char)any();
    return below(8) ? length : below(length + 1);
}

/* Whether only an election asks this. */
static int is_about_a_leader(const tenure_request *request)
{
    return request->kind == TENURE_REQUEST_PROCLAIM || request->kind == TENURE_REQUEST_LOOK;
}

static tenure_result decode(tenure_request *request, const uint8_t *received, size_t length, tenure_input *input,
                            size_t *used)
{
    const uint8_t *value;
    size_t value_length;
    tenure_result result;
    if (is_about_a_leader(request) == (below(16) == 0))
        return tenure_redis_decode(request, received, length, input, used);
    result = tenure_redis_decode_leader(request, received, length, input, &value, &value_length, used);
    REQUIRE(result != TENURE_OK || (value == NULL) == (value_length == 0));
    REQUIRE(result != TENURE_OK || value_length == 0
            || (value >= received && value + value_length <= received + length));
    return result;
}

/* The answer to a request by way of the dialect of Redis, in buffers of exactly the size that is told. */
static tenure_result by_redis(tenure_request *request, tenure_input *input)
{
    char said[80], text[80], *lock = (char *)object(16), *received;
    size_t length = below(2) ? 2048 : below(200), lock_length = below(17), used = 0, told = 0;
    uint8_t *buffer = (uint8_t *)object(length);
    tenure_result result =
        judge(is_about_a_leader(request) ? tenure_redis_encode_leader(request, lock, lock_length, (uint8_t *)lock,
                                                                      below(lock_length + 1), buffer, length, &told)
              : below(2) ? tenure_redis_encode(request, lock, lock_length, buffer, length, &told)
              : below(2) ? tenure_redis_encode_with_counter_tokens(request, lock, lock_length, buffer, length, &told)
                       : tenure_redis_encode_for_node(request, request->nonce, lock, lock_length, buffer, length, &told),
              TENURE_OK);
    REQUIRE(result != TENURE_OK || told <= length);
    REQUIRE(result != TENURE_ERROR_BUFFER_TOO_SMALL || told > length);
    free(buffer);
    free(lock);

    length = say(said, sizeof said, request);
    received = (char *)object(length);
    memcpy(received, said, length);
    result = judge(decode(request, (uint8_t *)received, length, input, &used), TENURE_OK);
    REQUIRE(result > TENURE_AGAIN || used <= length);
    judge(tenure_redis_explain((uint8_t *)received, length, text, below(sizeof text)), TENURE_OK);
    free(received);
    return result;
}

static tenure_result by_sql(tenure_request *request, tenure_input *input)
{
    static const char *const TEXTS[] = {"0", "1", "34", "-1", "9223372036854775808", "\xff", "1500000"};
    static const char LOCK[] = "nightly";
    size_t count = below(6), length = below(sizeof LOCK), i, at;
    int mysql = below(2) != 0;
    volatile char read;
    tenure_value *cells = (tenure_value *)object(count * sizeof *cells);
    tenure_answer answer;
    tenure_statement *statement = (tenure_statement *)object(sizeof *statement);
    tenure_result result;
    result = mysql ? tenure_mysql_encode(request, LOCK, length, statement)
                   : tenure_postgres_encode(request, LOCK, length, number(), statement);
    if (judge(result, TENURE_OK) == TENURE_OK)
        for (i = 0; i < statement->count; i++) {
            const tenure_value *value = &statement->values[i];
            REQUIRE(value->kind == TENURE_VALUE_INTEGER || is_within(value->bytes, LOCK, length)
                    || is_within(value->bytes, statement, sizeof *statement));
            for (at = 0; at < value->length; at++)
                read = value->bytes[at];
        }
    for (i = 0; i < count; i++) {
        cells[i].kind = (uint32_t)below(6);
        cells[i].bytes = TEXTS[below(sizeof TEXTS / sizeof *TEXTS)];
        cells[i].length = strlen(cells[i].bytes);
    }
    scribble(&answer, sizeof answer);
    answer.kind = (uint32_t)below(5);
    answer.cells = cells;
    answer.count = count;
    result = judge(mysql ? tenure_mysql_decode(request, &answer, input)
                         : tenure_postgres_decode(request, &answer, input), TENURE_OK);
    (void)read;
    free(statement);
    free(cells);
    return result;
}

static tenure_result by_http(tenure_request *request, tenure_input *input)
{
    static const char *const BODIES[] = {
        "", "{", "{\"ID\":\"7\",\"TTL\":\"30\"}", "{\"error\":\"etcdserver: no leader\",\"code\":14}",
        "{\"header\":{\"revision\":\"8\"},\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[{"
        "\"key\":\"bmlnaHRseS83\",\"value\":\"dGVudXJl\",\"create_revision\":\"8\",\"lease\":\"7\"}]}}]}",
    };
    static const char HEADERS[] = "HTTP/1.1 200\r\nETag: \"8\"\r\nx-ms-meta-tenure1: 00:7\r\n"
                                  "x-ms-error-code: BlobNotFound\n:\n";
    static const uint32_t STATUSES[] = {200, 201, 404, 409, 412, 503, 70000};
    size_t capacity = below(4) ? 4096 : below(600), count = below(5), i;
    char *buffer = (char *)object(capacity), *bodies[4];
    tenure_http_answer *answers = (tenure_http_answer *)object(count * sizeof *answers);
    tenure_http_request next;
    tenure_result result;
    for (i = 0; i < count; i++) {
        const char *body = BODIES[below(sizeof BODIES / sizeof *BODIES)];
        answers[i].status = STATUSES[below(sizeof STATUSES / sizeof *STATUSES)];
        answers[i].headers = HEADERS;
        answers[i].headers_length = below(sizeof HEADERS);
        answers[i].body_length = below(8) ? strlen(body) : below(strlen(body) + 1);
        answers[i].body = bodies[i] = (char *)object(answers[i].body_length);
        memcpy(bodies[i], body, answers[i].body_length);
        if (answers[i].body_length > 0 && below(8) == 0)
            bodies[i][below(answers[i].body_length)] = (char)any();
    }
    result = judge(below(2) ? tenure_etcd_next(request, "nightly", 7, answers, count, buffer, capacity, &next, input)
                            : tenure_azure_blob_next(request, answers, count, buffer, capacity, &next, input),
                   TENURE_OK);
    REQUIRE(result != TENURE_ERROR_BUFFER_TOO_SMALL || next.length > capacity);
    if (result == TENURE_ERROR_BUFFER_TOO_SMALL) {
        const char *const texts[] = {next.method, next.path, next.headers, next.body};
        for (i = 0; i < 4; i++)
            REQUIRE(texts[i] == NULL || is_within(texts[i], buffer, capacity));
    }
    REQUIRE(result != TENURE_AGAIN || strlen(next.method) + strlen(next.path) + strlen(next.headers)
                                          + strlen(next.body) + 4 == next.length);
    for (i = 0; i < count; i++)
        free(bodies[i]);
    free(answers);
    free(buffer);
    return result;
}

/* An answer of the right form, with anything in it. */
static tenure_result by_hand(tenure_request *request, tenure_input *input)
{
    input->kind = below(8) ? TENURE_INPUT_REPLY : TENURE_INPUT_FAILED;
    input->op = request->op;
    memcpy(input->reply.nonce, request->nonce, sizeof request->nonce);
    input->reply.kind = (uint32_t)below(15);
    if (request->kind == TENURE_REQUEST_LOCK && below(4))
        input->reply.kind = TENURE_REPLY_LOCKED;
    if (request->kind == TENURE_REQUEST_LOOK && below(4))
        input->reply.kind = TENURE_REPLY_SEEN;
    input->reply.promise = (uint32_t)below(5);
    input->reply.token = below(20);
    input->reply.term = below(4) ? request->term : number();
    input->reply.retry_after = number();
    input->reply.as_of = below(4) ? TENURE_NEVER : number();
    input->reply.accepted = (uint32_t)below(2);
    input->reply.edition = (uint32_t)below(3);
    input->failure.kind = (uint32_t)below(5);
    return TENURE_OK;
}

static void fence(void)
{
    tenure_fence *fence = (tenure_fence *)object(sizeof *fence);
    uint64_t highest = 0, offered, seen = 0;
    int i;
    REQUIRE(tenure_fence_admit(fence, 1) == TENURE_ERROR_NOT_INITIALISED);
    REQUIRE(tenure_fence_init(fence, 0) == TENURE_OK);
    for (i = 0; i < 8; i++) {
        tenure_result result;
        offered = below(4) ? below(10) : any();
        result = judge(below(2) ? tenure_fence_admit(fence, offered)
                                : tenure_fence_admit_in_order(fence, offered, below(4)), TENURE_OK);
        REQUIRE((result == TENURE_ERROR_TOKEN) == (offered == 0 || offered > INT64_MAX));
        REQUIRE((result == TENURE_STALE) == (offered != 0 && offered < highest));
        if (result == TENURE_OK)
            highest = offered;
        REQUIRE(tenure_fence_highest(fence, &seen) == TENURE_OK && seen == highest);
    }
    free(fence);
}

/* Compares the fence with its rule: a writer needs the highest token of all, and a reader the highest
 * of the writers. The fence is saved and restored at random. */
static void shared_fence(void)
{
    tenure_shared_fence *fence = (tenure_shared_fence *)object(sizeof *fence);
    tenure_shared_fence_state stored = {0, 0, 0};
    uint64_t highest = 0, written = 0;
    int i;
    REQUIRE(tenure_shared_fence_admit_read(fence, 1) == TENURE_ERROR_NOT_INITIALISED);
    REQUIRE(tenure_shared_fence_init(fence, NULL) == TENURE_ERROR_NULL);
    REQUIRE(tenure_shared_fence_init(fence, &stored) == TENURE_OK);
    for (i = 0; i < 12; i++) {
        uint64_t offered = below(8) ? below(4) + (uint64_t)i : number(), call = below(4);
        uint64_t least = call < 2 ? highest : written;
        tenure_result result = call == 0   ? tenure_shared_fence_install(fence, offered)
                               : call == 1 ? tenure_shared_fence_admit(fence, offered)
                               : call == 2 ? tenure_shared_fence_install_read(fence, offered)
                                           : tenure_shared_fence_admit_read(fence, offered);
        if (offered == 0 || offered > INT64_MAX)
            REQUIRE(result == TENURE_ERROR_TOKEN);
        else
            REQUIRE(result == (offered < least ? TENURE_STALE : TENURE_OK));
        if (result == TENURE_OK && call < 3 && offered > highest) {
            highest = offered;
            written = call < 2 ? offered : written;
        }
        REQUIRE(tenure_shared_fence_save(fence, &stored) == TENURE_OK && stored.highest == highest);
        if (below(2))
            REQUIRE(tenure_shared_fence_init(fence, &stored) == TENURE_OK);
    }
    free(fence);
}

/* More resources than there is room for. */
static void fence_map(void)
{
    tenure_fence_map *fences = (tenure_fence_map *)object(sizeof *fences);
    char name[24];
    uint64_t highest = 0;
    int i;
    REQUIRE(tenure_fence_map_admit(fences, "7", 1, 5) == TENURE_ERROR_NOT_INITIALISED);
    REQUIRE(tenure_fence_map_init(fences) == TENURE_OK);
    for (i = 0; i < TENURE_FENCES + 9; i++) {
        size_t length = (size_t)snprintf(name, sizeof name, "%d", i);
        tenure_result result = tenure_fence_map_admit(fences, name, length, 5);
        REQUIRE(result == (i < TENURE_FENCES ? TENURE_OK : TENURE_FULL));
    }
    REQUIRE(tenure_fence_map_install(fences, "7", 1, 6) == TENURE_OK);
    REQUIRE(tenure_fence_map_admit(fences, "7", 1, 5) == TENURE_STALE);
    REQUIRE(tenure_fence_map_highest(fences, "7", 1, &highest) == TENURE_OK && highest == 6);
    REQUIRE(tenure_fence_map_remove(fences, "7", 1) == TENURE_OK);
    REQUIRE(tenure_fence_map_admit(fences, name, strlen(name), 5) == TENURE_OK);
    REQUIRE(tenure_fence_map_admit(fences, NULL, 1, 5) == TENURE_ERROR_NULL);
    free(fences);
}

static void machine(const struct kind *kind)
{
    static tenure_result (*const answers[])(tenure_request *, tenure_input *) = {by_redis, by_sql, by_http, by_hand};
    void *machine = object(kind->size);
    tenure_config config;
    tenure_input input;
    tenure_output output;
    tenure_request request;
    tenure_held is;
    uint64_t now = below(2) ? 0 : any() >> 2;
    tenure_result result;
    int i, polls;

    REQUIRE(kind->poll(machine, &output) == TENURE_ERROR_NOT_INITIALISED);
    tenure_config_init(&config);
    if (below(4) == 0) {
        config.term = number();
        config.grace = number();
        config.quantum = number();
        config.waiting = (uint32_t)below(6);
        config.assurance = (uint32_t)below(4);
    }
    if (judge(kind->init(machine, &config, 1), TENURE_OK) != TENURE_OK) {
        free(machine);
        return;
    }
    /* One is never taken for the other. */
    REQUIRE((kind == &LEASE ? QUORUM : LEASE).held(machine, now, &is) == TENURE_ERROR_NOT_INITIALISED);

    memset(&request, 0, sizeof request);
    memset(&input, 0, sizeof input);
    input.kind = TENURE_INPUT_ACQUIRE;
    input.until = number();
    scribble(input.entropy, sizeof input.entropy);
    for (i = 0; i < 12; i++) {
        tenure_result refused = TENURE_OK;
        void *to = pointer(machine, &refused);
        const tenure_input *given = (tenure_input *)pointer(&input, &refused);
        result = judge(kind->handle(to, now, given), refused);
        for (polls = 0, output.kind = 0; output.kind != TENURE_OUTPUT_WAIT; polls++) {
            REQUIRE(polls < 100);
            REQUIRE(kind->poll(machine, &output) == TENURE_OK);
            if (output.kind == TENURE_OUTPUT_REQUEST)
                request = output.request;
        }
        REQUIRE(result != TENURE_OK || output.until > now || now == TENURE_NEVER);
        if (kind->held(machine, now, &is) == TENURE_OK) {
            REQUIRE(is.token != 0 && (is.basis == TENURE_BASIS_SESSION || is.until > now));
            times_held++;
        }

        memset(&input, 0, sizeof input);
        input.kind = TENURE_INPUT_TICK;
        if (below(16) == 0)
            scribble(&input, sizeof input);
        else if (below(4) != 0 && answers[kind == &QUORUM ? 3 * below(2) : below(4)](&request, &input) != TENURE_OK)
            input.kind = (uint32_t)below(11);
        now = below(4) ? now + below(5000000) : output.until != TENURE_NEVER ? output.until : now;
        if (below(64) == 0)
            now = number();
    }
    free(machine);
}

/* Each text is freed as soon as the header allows, and the lock moves between the calls. */
static void redis_lock(void)
{
    tenure_redis_lock *lock = (tenure_redis_lock *)object(sizeof *lock), *moved;
    uint8_t entropy[16], *buffer = (uint8_t *)object(TENURE_ACTION_BUFFER);
    char *password = NULL;
    uint32_t action, connection = 0;
    uint64_t now = 0, value, until;
    int is_initialised = 0;
    scribble(entropy, sizeof entropy);
    for (int i = 0; i < 16; i++, now += below(3000000)) {
        tenure_result result, refused = TENURE_OK;
        tenure_redis_lock *to = (tenure_redis_lock *)pointer(lock, &refused);
        size_t length = 1 + below(below(4) ? 300 : 3000);
        char *text = below(16) ? (char *)object(length) : NULL;
        uint64_t call = i == 1 ? 0 : below(11);
        if (call > 0 && !is_initialised)
            refused = TENURE_ERROR_NOT_INITIALISED;
        if (call < 4 && text == NULL)
            refused = TENURE_ERROR_NULL;
        switch (call) {
        case 0:
            result = tenure_redis_lock_init(to, text, below(length), number(), TENURE_NEVER, text, below(length), text,
                                            length, 0, "p:", below(3), 0);
            REQUIRE(result != TENURE_OK || length <= 256);
            break;
        case 1: result = tenure_redis_lock_borrow_password(to, text, length); break;
        case 2: result = tenure_redis_lock_acquire_named(to, now, text, length, below(16) ? entropy : NULL, number()); break;
        case 3: result = tenure_redis_lock_received(to, now, connection, (uint8_t *)text, length); break;
        case 4: result = tenure_redis_lock_set_attempt_timeout(to, number()); break;
        case 5: result = tenure_redis_lock_set_poll_pause(to, number(), number()); break;
        case 6: result = tenure_redis_lock_set_wake_ups(to, (uint32_t)below(3)); break;
        case 7: result = tenure_redis_lock_acquire(to, now, entropy, number()); break;
        case 8: result = tenure_redis_lock_set_counter_tokens(to, (uint32_t)below(3)); break;
        case 9: result = tenure_redis_lock_set_allow_eviction(to, (uint32_t)below(3)); break;
        default: result = tenure_redis_lock_release(to, now);
        }
        REQUIRE(result != TENURE_ERROR_PANIC && (refused == TENURE_OK || result >= TENURE_ERROR_NULL));
        if (result == TENURE_OK && call <= 1) {
            is_initialised = 1;
            free(password);
            password = call == 1 ? text : NULL;
        }
        if (text != password)
            free(text);
        moved = (tenure_redis_lock *)memcpy(object(sizeof *lock), lock, sizeof *lock);
        free(lock);
        lock = moved;
        for (int polls = 0; is_initialised && (polls == 0 || action != TENURE_ACTION_WAIT); polls++) {
            REQUIRE(polls < 100);
            REQUIRE(tenure_redis_lock_poll(lock, now, buffer, TENURE_ACTION_BUFFER, &action, &value, &until) == TENURE_OK);
            if (action == TENURE_ACTION_CONNECT)
                REQUIRE(tenure_redis_lock_connected(lock, now, connection = (uint32_t)value) == TENURE_OK);
        }
    }
    free(password);
    free(buffer);
    free(lock);
}

int main(int argc, char **argv)
{
    uint64_t sequences = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t first = argc > 2 ? strtoull(argv[2], NULL, 10) : 0;
    fence_map();
    for (sequence = first; sequence < first + sequences; sequence++) {
        state = sequence << 20;
        if (below(8) == 0)
            fence();
        else if (below(16) == 0)
            shared_fence();
        else if (below(16) == 0)
            redis_lock();
        else
            machine(below(2) ? &LEASE : below(2) ? &QUORUM : &ELECTION);
    }
    printf("%" PRIu64 " sequences; a lease was held %" PRIu64 " times\n", sequences, times_held);
    return sequences > 1000 && times_held < sequences / 10;
}

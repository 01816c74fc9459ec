/* Counts up in a table of PostgreSQL, under a lease and behind its fence, for some seconds.
 *
 *     cc postgres.c $(pkg-config --cflags --libs tenure libpq) -o postgres
 *     ./postgres "host=127.0.0.1 user=postgres" nightly 10
 *
 * It exits with 1 if the work was cut short, and with 2 if it could not begin.
 * ../client/examples/hold.c holds a lock on any store, without this loop.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include <libpq-fe.h>
#include <tenure.h>

#define COLUMNS 16

/* The clock must keep counting while the machine is suspended. */
#ifdef __APPLE__
#define LEASE_CLOCK CLOCK_MONOTONIC_RAW
#else
#define LEASE_CLOCK CLOCK_BOOTTIME
#endif

static uint64_t now(void)
{
    struct timespec time;
    clock_gettime(LEASE_CLOCK, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

/* Whether the connection has passed the check, and has no statement in flight. */
static int usable;

/* Whether the last statement's commit stopped waiting for the synchronous standby. */
static int unreplicated;

static void on_notice(void *unused, const PGresult *notice)
{
    const char *routine = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
    (void)unused;
    if (routine != NULL && tenure_postgres_is_unreplicated(routine, strlen(routine)))
        unreplicated = 1;
    fputs(PQresultErrorMessage(notice), stderr);
}

static int ready(int socket, short event, uint64_t until)
{
    struct pollfd wanted = {socket, event, 0};
    uint64_t at = now();
    return poll(&wanted, 1, until > at ? (int)((until - at) / 1000 + 1) : 0) > 0;
}

/* Returns the last result of what was sent, or NULL if it does not come in time. PQexec() has no
 * timeout, and would wait past the lease's deadline for a server that hangs. */
static PGresult *result_by(PGconn *server, uint64_t until)
{
    PGresult *last = NULL, *next;
    for (;;) {
        while (PQisBusy(server)) {
            if (!ready(PQsocket(server), POLLIN, until) || !PQconsumeInput(server)) {
                usable = 0; /* What still comes must not be taken for the next answer. */
                PQclear(last);
                return NULL;
            }
        }
        if ((next = PQgetResult(server)) == NULL)
            return last;
        PQclear(last);
        last = next;
    }
}

/* Like PQreset(), with a timeout. Returns whether it has connected. */
static int reconnect(PGconn *server, uint64_t until)
{
    PostgresPollingStatusType state = PQresetStart(server) ? PGRES_POLLING_WRITING : PGRES_POLLING_FAILED;
    while ((state == PGRES_POLLING_READING || state == PGRES_POLLING_WRITING)
           && ready(PQsocket(server), state == PGRES_POLLING_READING ? POLLIN : POLLOUT, until))
        state = PQresetPoll(server);
    return state == PGRES_POLLING_OK;
}

/* Sends a statement of tenure. Its numbers go as text, its bytes as they are. */
static int send_statement(PGconn *server, const tenure_statement *statement)
{
    const char *values[TENURE_VALUES];
    char numbers[TENURE_VALUES][24];
    int lengths[TENURE_VALUES], formats[TENURE_VALUES];
    size_t i;
    for (i = 0; i < statement->count; i++) {
        const tenure_value *value = &statement->values[i];
        formats[i] = value->kind != TENURE_VALUE_INTEGER;
        lengths[i] = (int)value->length;
        values[i] = value->bytes;
        if (value->kind == TENURE_VALUE_INTEGER) {
            snprintf(numbers[i], sizeof numbers[i], "%" PRId64, value->integer);
            values[i] = numbers[i];
        }
    }
    return PQsendQueryParams(server, statement->text, (int)statement->count, NULL, values, lengths,
                             formats, 0);
}

/* What PostgreSQL said, as tenure reads it. */
static void read_answer(const PGresult *result, tenure_answer *answer, tenure_value *cells)
{
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    int i;
    memset(answer, 0, sizeof *answer);
    answer->kind = TENURE_ANSWER_NO_ROW;
    if (PQresultStatus(result) != PGRES_TUPLES_OK) {
        answer->kind = TENURE_ANSWER_ERROR;
        if (state != NULL && strlen(state) == sizeof answer->state)
            memcpy(answer->state, state, sizeof answer->state);
    } else if (PQntuples(result) > 0) {
        answer->kind = TENURE_ANSWER_ROW;
        answer->cells = cells;
        answer->count = (size_t)PQnfields(result);
        for (i = 0; i < PQnfields(result) && i < COLUMNS; i++) {
            cells[i].kind = PQgetisnull(result, 0, i) ? TENURE_VALUE_NULL : TENURE_VALUE_TEXT;
            cells[i].bytes = PQgetvalue(result, 0, i);
            cells[i].length = (size_t)PQgetlength(result, 0, i);
        }
    }
}

/* Checks the server's settings. Exits if they are unsafe, and returns 0 if the check must be repeated. */
static int check(PGconn *server, uint64_t until)
{
    char text[4096];
    tenure_settings settings;
    tenure_http_request query;
    tenure_answer answer;
    tenure_value cells[COLUMNS];
    tenure_result result = TENURE_OK;
    uint32_t refused = 1;
    tenure_settings_init(&settings, TENURE_STORE_POSTGRES, (uint32_t)PQbackendPID(server));
    while (result == TENURE_OK && tenure_settings_next(&settings, text, sizeof text, &query) == TENURE_AGAIN) {
        PGresult *said = PQsendQuery(server, query.body) ? result_by(server, until) : NULL;
        if (said == NULL)
            return 0;
        read_answer(said, &answer, cells);
        if (answer.kind == TENURE_ANSWER_ROW) { /* Each query has one row. */
            tenure_settings_read_sql(&settings, &answer);
            answer.kind = TENURE_ANSWER_NO_ROW;
        }
        result = tenure_settings_read_sql(&settings, &answer);
        PQclear(said);
    }
    tenure_settings_sees_notices(&settings);
    if (tenure_settings_verdict(&settings, &refused, text, sizeof text) != TENURE_OK)
        return 0;
    fputs(text, stderr);
    if (refused)
        exit(2);
    return 1;
}

/* Asks PostgreSQL for what the machine requests. `input` becomes the answer, or why there is none. */
static void ask(PGconn *server, const char *lock, const tenure_request *request, tenure_input *input)
{
    tenure_statement statement;
    tenure_answer answer;
    tenure_value cells[COLUMNS];
    tenure_result result;
    PGresult *said;

    memset(input, 0, sizeof *input);
    input->kind = TENURE_INPUT_FAILED;
    input->op = request->op;
    input->failure.kind = TENURE_FAILURE_NOT_SENT;
    if (!usable || PQstatus(server) != CONNECTION_OK)
        usable = reconnect(server, request->respond_by) && check(server, request->respond_by);
    result = tenure_postgres_encode(request, lock, strlen(lock), 500000, &statement);
    if (result != TENURE_OK) {
        fprintf(stderr, "%s\n", tenure_result_text(result));
        exit(2);
    }
    unreplicated = 0;
    if (!usable || !send_statement(server, &statement))
        return;
    input->failure.kind = TENURE_FAILURE_UNKNOWN;
    if ((said = result_by(server, request->respond_by)) == NULL)
        return;
    fputs(PQresultErrorMessage(said), stderr);
    read_answer(said, &answer, cells);
    if (!unreplicated) /* Otherwise a failover may undo it, so the outcome stays unknown. */
        tenure_postgres_decode(request, &answer, input);
    PQclear(said);
}

/* One step of the work. The fence and the write are in one transaction, so that an older holder's write is
 * refused, however late it comes. Returns NULL, or why it failed. */
static const char *count_up(PGconn *server, uint64_t token, uint64_t until)
{
    static char text[512];
    PGresult *result;
    int done;
    snprintf(text, sizeof text,
             "SELECT tenure_admit('counter', %" PRIu64 "); UPDATE counter SET value = value + 1", token);
    result = PQsendQuery(server, text) ? result_by(server, until) : NULL;
    done = PQresultStatus(result) == PGRES_COMMAND_OK;
    snprintf(text, sizeof text, "the write failed: %s",
             result == NULL ? "PostgreSQL did not answer" : PQresultErrorMessage(result));
    PQclear(result);
    return done ? NULL : text;
}

/* Says why the work ended early, unless that has been said. Returns the exit code. */
static int stop(int code, const char *why)
{
    if (code == 0)
        fprintf(stderr, "stopped: %s\n", why);
    return 1;
}

int main(int argc, char **argv)
{
    tenure_config config;
    tenure_lease lease;
    tenure_input input;
    tenure_output output;
    tenure_held held;
    uint64_t end = 0;
    int code = 0;
    PGconn *server;

    if (argc != 4) {
        fprintf(stderr, "usage: postgres CONNECTION LOCK SECONDS\n");
        return 2;
    }
    server = PQconnectdb(argv[1]);
    if (PQstatus(server) != CONNECTION_OK) {
        /* libpq quotes the parts of a connection string that it cannot parse or resolve. */
        int secret = strchr(argv[1], '@') != NULL || strstr(argv[1], "pass") != NULL;
        fputs(secret ? "cannot connect; the reason is hidden because it may contain the password\n"
                     : PQerrorMessage(server), stderr);
        PQfinish(server);
        return 2;
    }
    PQsetNoticeReceiver(server, on_notice, NULL);
    PQclear(PQexec(server, "SET client_min_messages = warning"));
    PQclear(PQexec(server, tenure_postgres_schema()));
    PQclear(PQexec(server, "CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS value"));
    usable = check(server, now() + 10000000);

    tenure_config_init(&config);
    config.term = 10000000;
    config.grace = 2000000; /* The time that the work needs to stop. */
    config.assurance |= TENURE_RETRY_REFUSALS;
    tenure_lease_init(&lease, &config, 1);
    memset(&input, 0, sizeof input);
    input.kind = TENURE_INPUT_ACQUIRE;
    input.until = TENURE_NEVER;
    if (getentropy(input.entropy, sizeof input.entropy) != 0)
        return 2;
    tenure_lease_handle(&lease, now(), &input);

    for (;;) {
        tenure_lease_poll(&lease, &output);
        if (output.kind == TENURE_OUTPUT_REQUEST) {
            ask(server, argv[2], &output.request, &input);
            tenure_lease_handle(&lease, now(), &input);
        } else if (output.kind == TENURE_OUTPUT_WAIT) {
            memset(&input, 0, sizeof input);
            input.kind = TENURE_INPUT_TICK;
            if (tenure_lease_held(&lease, now(), &held) == TENURE_OK) {
                const char *failure;
                /* A step must end before the grace period does. */
                if (code == 0 && now() < end && usable
                    && (failure = count_up(server, held.token, held.until - config.grace)) != NULL)
                    code = stop(code, failure);
                if (code != 0 || now() >= end)
                    input.kind = TENURE_INPUT_RELEASE;
                if (output.until > now() + 500000)
                    output.until = now() + 500000;
            }
            if (input.kind == TENURE_INPUT_TICK)
                ready(-1, 0, output.until);
            tenure_lease_handle(&lease, now(), &input);
        } else if (output.event.kind == TENURE_EVENT_ACQUIRED) {
            printf("acquired with token %" PRIu64 "\n", output.event.token);
            end = now() + (uint64_t)atoi(argv[3]) * 1000000;
        } else if (output.event.kind == TENURE_EVENT_STOPPING) {
            /* The grace period: end the work now, while the lease still protects it. */
            code = stop(code, "the lease could not be renewed, and is about to end");
        } else if (output.event.kind == TENURE_EVENT_LOST) {
            code = stop(code, output.event.reason == TENURE_LOSS_GONE
                                  ? "the lease was lost: the store no longer has it"
                                  : "the lease was lost: it was not renewed in time");
        } else if (output.event.kind == TENURE_EVENT_DENIED) {
            fprintf(stderr, "not acquired: %s\n", output.event.reason == TENURE_DENY_FAILED
                                                      ? "the store refused the request"
                                                      : "the grant could not be used; try again");
            code = 2;
        } else if (output.event.kind == TENURE_EVENT_RELEASED && code == 0) {
            uint32_t gone = 0;
            tenure_lease_release_found_gone(&lease, &gone);
            if (gone)
                code = stop(code, "the lease was lost: the store no longer has it");
            else
                printf("released\n");
        } else if (output.event.kind == TENURE_EVENT_CLOSED) {
            PQfinish(server);
            return code;
        }
        fflush(stdout);
    }
}

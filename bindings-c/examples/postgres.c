/* Counts up in a table of PostgreSQL, under a lease and behind its fence, for some seconds.
 *
 *     cc postgres.c $(pkg-config --cflags --libs tenure libpq) -o postgres
 *     ./postgres "host=127.0.0.1 user=postgres" nightly 10
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include <libpq-fe.h>
#include <tenure.h>

#define COLUMNS 16

static uint64_t now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

static int readable(int socket, uint64_t until)
{
    struct pollfd wanted = {socket, POLLIN, 0};
    uint64_t at = now();
    return poll(&wanted, 1, until > at ? (int)((until - at) / 1000 + 1) : 0) > 0;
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
    if (PQstatus(server) != CONNECTION_OK)
        PQreset(server);
    result = tenure_postgres_encode(request, lock, strlen(lock), 500000, &statement);
    if (result != TENURE_OK) {
        fprintf(stderr, "%s\n", tenure_result_text(result));
        exit(2);
    }
    if (PQstatus(server) != CONNECTION_OK || !send_statement(server, &statement))
        return;
    input->failure.kind = TENURE_FAILURE_UNKNOWN;
    while (PQisBusy(server)) {
        if (!readable(PQsocket(server), request->respond_by) || !PQconsumeInput(server)) {
            PQreset(server); /* What still comes must not be taken for the next answer. */
            return;
        }
    }
    while ((said = PQgetResult(server)) != NULL) {
        read_answer(said, &answer, cells);
        tenure_postgres_decode(request, &answer, input);
        PQclear(said);
    }
}

/* Checks the server's settings. Returns whether it may be used. */
static int check(PGconn *server)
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
        PGresult *said = PQexec(server, query.body);
        read_answer(said, &answer, cells);
        if (answer.kind == TENURE_ANSWER_ROW) { /* Each query has one row. */
            tenure_settings_read_sql(&settings, &answer);
            answer.kind = TENURE_ANSWER_NO_ROW;
        }
        result = tenure_settings_read_sql(&settings, &answer);
        PQclear(said);
    }
    result = tenure_settings_verdict(&settings, &refused, text, sizeof text);
    fputs(result == TENURE_OK ? text : "the server's settings could not be checked\n", stderr);
    return !refused;
}

/* One step of the work. The fence and the write are in one transaction, so that an older holder's write is
 * refused, however late it comes. */
static int count_up(PGconn *server, uint64_t token)
{
    char step[200];
    PGresult *result;
    int done;
    snprintf(step, sizeof step,
             "BEGIN; SELECT tenure_admit('counter', %" PRIu64 ");"
             "UPDATE counter SET value = value + 1; COMMIT", token);
    result = PQexec(server, step);
    done = PQresultStatus(result) == PGRES_COMMAND_OK;
    if (!done)
        printf("refused: %s", PQresultErrorMessage(result));
    PQclear(result);
    if (!done)
        PQclear(PQexec(server, "ROLLBACK"));
    return done;
}

int main(int argc, char **argv)
{
    tenure_config config;
    tenure_lease lease;
    tenure_input input;
    tenure_output output;
    tenure_held held;
    uint64_t end = 0;
    int lost = 0;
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
    PQclear(PQexec(server, "SET client_min_messages = warning"));
    PQclear(PQexec(server, tenure_postgres_schema()));
    PQclear(PQexec(server, "CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS value"));
    if (!check(server)) {
        PQfinish(server);
        return 2;
    }

    tenure_config_init(&config);
    config.term = 10000000;
    tenure_lease_init(&lease, &config, 1);
    memset(&input, 0, sizeof input);
    input.kind = TENURE_INPUT_ACQUIRE;
    input.until = TENURE_NEVER;
    if (getrandom(input.entropy, sizeof input.entropy, 0) != sizeof input.entropy)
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
                if (now() >= end || !count_up(server, held.token))
                    input.kind = TENURE_INPUT_RELEASE;
                if (output.until > now() + 500000)
                    output.until = now() + 500000;
            }
            if (input.kind == TENURE_INPUT_TICK)
                readable(-1, output.until);
            tenure_lease_handle(&lease, now(), &input);
        } else if (output.event.kind == TENURE_EVENT_ACQUIRED) {
            printf("acquired with token %" PRIu64 "\n", output.event.token);
            end = now() + (uint64_t)atoi(argv[3]) * 1000000;
        } else if (output.event.kind == TENURE_EVENT_STOPPING) {
            end = 0;
        } else if (output.event.kind == TENURE_EVENT_LOST || output.event.kind == TENURE_EVENT_DENIED) {
            printf("lost\n");
            lost = 1;
        } else if (output.event.kind == TENURE_EVENT_RELEASED) {
            printf("released\n");
        } else if (output.event.kind == TENURE_EVENT_CLOSED) {
            PQfinish(server);
            return lost;
        }
        fflush(stdout);
    }
}

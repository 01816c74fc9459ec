// Makes deposits in fenced transactions on libpq. Exits with 1 unless all have committed.
//     cc fenced.c $(pkg-config --cflags --libs tenure-client libpq) -o fenced
// The database needs Tenure's tables, and a row with the id 7 in accounts (id, balance).
#include <libpq-fe.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <tenure_client.h>

enum { MAX_CELLS = 8 };

static const char LOCK[] = "account:7";

// A connection, and the result to which the last answer points.
typedef struct {
    PGconn *connection;
    PGresult *result;
    const char *cells[MAX_CELLS];
} Database;

static tenure_client_fenced_answer answer_of(uint32_t kind)
{
    return (tenure_client_fenced_answer){.kind = kind};
}

// Sends a statement, and answers with its first row or its SQLSTATE.
static tenure_client_fenced_answer send_statement(Database *db, const char *text, int count, const char *const *values)
{
    PQclear(db->result);
    db->result = PQexecParams(db->connection, text, count, NULL, values, NULL, NULL, 0);
    tenure_client_fenced_answer answer = {.cells = db->cells};

    ExecStatusType status = PQresultStatus(db->result);
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) {
        answer.kind = TENURE_CLIENT_FENCED_FAILED;
        db->cells[0] = PQresultErrorField(db->result, PG_DIAG_SQLSTATE);
        answer.cell_count = db->cells[0] ? 1 : 0;
    } else if (PQntuples(db->result) > 0) {
        for (int column = 0; column < PQnfields(db->result) && column < MAX_CELLS; column++)
            db->cells[answer.cell_count++] = PQgetvalue(db->result, 0, column);
    }
    return answer;
}

// The block. Only the fence keeps another holder from writing between its two statements.
static tenure_client_fenced_answer deposit(Database *db)
{
    tenure_client_fenced_answer read = send_statement(db, "SELECT balance FROM accounts WHERE id = 7", 0, NULL);
    if (read.kind != TENURE_CLIENT_FENCED_DONE || read.cell_count == 0)
        return answer_of(TENURE_CLIENT_FENCED_FAILED);

    char balance[32];
    snprintf(balance, sizeof balance, "%lld", atoll(read.cells[0]) + 10);
    const char *values[] = {balance};
    return send_statement(db, "UPDATE accounts SET balance = $1 WHERE id = 7", 1, values);
}

static tenure_client_fenced_answer carry_out(Database *db, tenure_client_fenced call, tenure_client_fenced_action action)
{
    switch (action.kind) {
    case TENURE_CLIENT_FENCED_WAIT: {
        bool is_first = tenure_client_fenced_wait(call, action.duration_ms) == TENURE_CLIENT_OK;
        return answer_of(is_first ? TENURE_CLIENT_FENCED_DONE : TENURE_CLIENT_FENCED_FAILED);
    }
    case TENURE_CLIENT_FENCED_PAUSE: // It follows only a BEGIN that found the database busy, as in SQLite.
        return answer_of(TENURE_CLIENT_FENCED_DONE);
    case TENURE_CLIENT_FENCED_BEGIN: {
        PGTransactionStatusType status = PQtransactionStatus(db->connection);
        if (status == PQTRANS_INTRANS || status == PQTRANS_INERROR)
            return answer_of(TENURE_CLIENT_FENCED_ALREADY_OPEN);
        return send_statement(db, "BEGIN", 0, NULL);
    }
    case TENURE_CLIENT_FENCED_QUERY:
    case TENURE_CLIENT_FENCED_EXECUTE:
        return send_statement(db, action.text, (int)action.value_count, action.values);
    case TENURE_CLIENT_FENCED_RUN_BLOCK:
        return deposit(db);
    case TENURE_CLIENT_FENCED_COMMIT:
        return send_statement(db, "COMMIT", 0, NULL);
    case TENURE_CLIENT_FENCED_ROLL_BACK:
        fputs(PQerrorMessage(db->connection), stderr);
        return send_statement(db, "ROLLBACK", 0, NULL);
    default:
        return answer_of(TENURE_CLIENT_FENCED_FAILED);
    }
}

// Runs one fenced transaction under the lease, prints its outcome, and returns whether it has committed.
static bool run_fenced(Database *db, tenure_client_lease lease)
{
    tenure_client_fenced_request request = {
        .form = TENURE_CLIENT_FENCED_ON_LEASE,
        .server = TENURE_CLIENT_FENCED_POSTGRES,
        .placeholders = TENURE_CLIENT_FENCED_DOLLARS,
        .lease = lease,
    };
    tenure_client_fenced call;
    tenure_client_fenced_answer answer = {0};
    tenure_client_fenced_action action = {0};

    tenure_client_status status = tenure_client_fenced_new(&request, &call);
    while (status == TENURE_CLIENT_OK) {
        status = tenure_client_fenced_step(call, &answer, &action);
        if (status != TENURE_CLIENT_OK || action.kind >= TENURE_CLIENT_FENCED_COMMITTED)
            break;
        answer = carry_out(db, call, action);
    }

    bool has_committed = status == TENURE_CLIENT_OK && action.kind == TENURE_CLIENT_FENCED_COMMITTED;
    if (has_committed)
        puts("committed");
    else if (status != TENURE_CLIENT_OK)
        printf("not committed: %s\n", tenure_client_error_message());
    else if (action.kind == TENURE_CLIENT_FENCED_COMMIT_UNKNOWN)
        printf("unknown: %s\n", action.text);
    else
        printf("not committed: %s\n", action.kind == TENURE_CLIENT_FENCED_OWN_ERROR ? "the deposit failed" : action.text);

    tenure_client_fenced_free(call);
    return has_committed;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fputs("usage: fenced LOCK_STORE_URL DATABASE_URL COUNT\n", stderr);
        return 2;
    }

    tenure_client_store store;
    if (tenure_client_connect(argv[1], &store)) {
        fprintf(stderr, "%s\n", tenure_client_error_message());
        return 2;
    }

    Database db = {.connection = PQconnectdb(argv[2])};
    bool have_all_committed = true;
    for (int left = atoi(argv[3]); left > 0; left--) {
        tenure_client_lease lease;
        if (tenure_client_acquire(store, LOCK, strlen(LOCK), NULL, TENURE_CLIENT_FOREVER, &lease)) {
            fprintf(stderr, "not acquired: %s\n", tenure_client_error_message());
            have_all_committed = false;
            break;
        }
        if (!run_fenced(&db, lease))
            have_all_committed = false;

        // Nothing else ran under the lease, so a loss does not change the outcome.
        tenure_client_release(lease);
    }

    PQclear(db.result);
    PQfinish(db.connection);
    tenure_client_close(store);
    return have_all_committed ? 0 : 1;
}

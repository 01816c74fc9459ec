// The C client's stepper, which leads Tenure's own packages through a fenced transaction.
// `cargo test -p tenure-c-client` generates this file from bindings-c/client/src/stepper.

#ifndef TENURE_STEPPER_H
#define TENURE_STEPPER_H

#include <tenure_client.h>

// The call acquires `members`, and nothing else runs under its lease.
#define TENURE_CLIENT_FENCED_ON_LOCK 1

// The call runs under `lease`.
#define TENURE_CLIENT_FENCED_ON_LEASE 2

// The call has received `token` for the lock that its one member names.
#define TENURE_CLIENT_FENCED_ON_TOKEN 3

// The data is in PostgreSQL.
#define TENURE_CLIENT_FENCED_POSTGRES 1

// The data is in MySQL or MariaDB.
#define TENURE_CLIENT_FENCED_MYSQL 2

// The data is in SQLite.
#define TENURE_CLIENT_FENCED_SQLITE 3

// Placeholders are `$1`, `$2` and so on.
#define TENURE_CLIENT_FENCED_DOLLARS 1

// Each placeholder is `?`.
#define TENURE_CLIENT_FENCED_QUESTION_MARKS 2

// Placeholders are `@p1`, `@p2` and so on.
#define TENURE_CLIENT_FENCED_NAMES 3

// An isolation level. 0 is the client's default.
#define TENURE_CLIENT_FENCED_READ_UNCOMMITTED 1

// An isolation level.
#define TENURE_CLIENT_FENCED_READ_COMMITTED 2

// An isolation level.
#define TENURE_CLIENT_FENCED_REPEATABLE_READ 3

// An isolation level.
#define TENURE_CLIENT_FENCED_SERIALIZABLE 4

// Acquire the lock, and answer DONE with its `lease`. Release it after the call is freed, and only
// log a loss or a failure of that release.
#define TENURE_CLIENT_FENCED_ACQUIRE 1

// Join the FIFO queue that has the number `queue`, unless the call is in it already, and wait at most
// `duration_ms` to be the first. Answer DONE if it is, and otherwise FAILED. Leave the queue after
// the call is freed.
#define TENURE_CLIENT_FENCED_WAIT 2

// Sleep for `duration_ms`.
#define TENURE_CLIENT_FENCED_PAUSE 3

// Take a connection, and begin a transaction at the level `isolation`. After a failure, give the
// connection back.
#define TENURE_CLIENT_FENCED_BEGIN 4

// Send `text` with `values`, read the whole result, and answer with its first row, if it has one.
#define TENURE_CLIENT_FENCED_QUERY 5

// Send `text` with `values`, and ignore any rows.
#define TENURE_CLIENT_FENCED_EXECUTE 6

// Run the application's block, and cancel it after `duration_ms` unless that is
// TENURE_CLIENT_FOREVER. Answer FAILED for any error of the block, also a cancellation.
#define TENURE_CLIENT_FENCED_RUN_BLOCK 7

// Commit. After a success, give the connection back, and answer DONE even if that fails.
#define TENURE_CLIENT_FENCED_COMMIT 8

// Roll back, if the transaction is still open, and give the connection back. It also follows a
// failed commit. Its answer is ignored.
#define TENURE_CLIENT_FENCED_ROLL_BACK 9

// An outcome, as are all higher numbers: the transaction has committed.
#define TENURE_CLIENT_FENCED_COMMITTED 32

// The acquire or the block has failed. Report that error.
#define TENURE_CLIENT_FENCED_OWN_ERROR 33

// Nothing was committed, because of the client's first error since the last BEGIN. Each outcome from
// this one on has a message in `text`.
#define TENURE_CLIENT_FENCED_DATABASE_ERROR 34

// Another transaction kept the fence locked, so the block did not run.
#define TENURE_CLIENT_FENCED_TIMEOUT 35

// The call cannot be fenced, so the block did not run.
#define TENURE_CLIENT_FENCED_REFUSED 36

// The block returned, but its transaction had failed or ended.
#define TENURE_CLIENT_FENCED_NOT_COMMITTED 37

// The commit failed with the client's error, and may have taken effect.
#define TENURE_CLIENT_FENCED_COMMIT_UNKNOWN 38

// The action has succeeded. This is also the answer with which a call starts.
#define TENURE_CLIENT_FENCED_DONE 0

// The action has failed. For a database's error, the one cell is PostgreSQL's SQLSTATE, MySQL's
// error number or SQLite's message. There is no cell if the server sent none of these.
#define TENURE_CLIENT_FENCED_FAILED 1

// A cancellable action was interrupted or left out, because the caller has cancelled the call or the
// lease is lost.
#define TENURE_CLIENT_FENCED_CANCELLED 2

// The client did not send the statement or the commit, because the block has ended the transaction.
#define TENURE_CLIENT_FENCED_ENDED 3

// For BEGIN: the application has a transaction open on the connection, or around the call.
#define TENURE_CLIENT_FENCED_ALREADY_OPEN 4

// One fenced call. Use it from one thread at a time.
typedef struct {
    // Opaque; 0 is no call.
    uint64_t id;
} tenure_client_fenced;

// The arguments of a call. Start from all zeros.
typedef struct {
    // ON_LOCK, ON_LEASE or ON_TOKEN.
    uint32_t form;
    // POSTGRES, MYSQL or SQLITE.
    uint32_t server;
    // DOLLARS, QUESTION_MARKS or NAMES.
    uint32_t placeholders;
    // The isolation level of the block's transaction.
    uint32_t isolation;
    // Not 0 if the lock of ON_LOCK has a schedule, which is refused.
    uint32_t has_schedule;
    // If 0, `timeout_ms` is ignored, and the timeout is two TTLs, or 60 s for ON_TOKEN.
    uint32_t has_timeout;
    // How long the call waits behind one other transaction, or TENURE_CLIENT_FOREVER.
    int64_t timeout_ms;
    // If not 0, PostgreSQL ends the session if the transaction sends nothing for this long.
    uint64_t idle_timeout_ms;
    // A number that two calls share only if they use the same database, or 0 if the host has none.
    uint64_t database;
    // For ON_LEASE.
    tenure_client_lease lease;
    // For ON_TOKEN.
    uint64_t token;
    // For ON_LOCK and ON_TOKEN.
    const tenure_client_member *members;
    // The number of `members`.
    size_t member_count;
    // The calls whose blocks have led to this one, from the outermost to the innermost. Those that
    // have ended are ignored.
    const tenure_client_fenced *enclosing;
    // The number of `enclosing`.
    size_t enclosing_count;
    // For later options. Must be zero.
    uint64_t reserved[4];
} tenure_client_fenced_request;

// The result of an action.
typedef struct {
    // DONE, FAILED, CANCELLED, ENDED or ALREADY_OPEN.
    uint32_t kind;
    // The number of `cells`.
    uint32_t cell_count;
    // A row, or an error's code, as NUL-terminated texts. SQL's NULL is "".
    const char *const *cells;
    // For ACQUIRE.
    tenure_client_lease lease;
} tenure_client_fenced_answer;

// What the host must do next. Its pointers are valid until the next step, or until the call is freed.
typedef struct {
    // One of the actions or outcomes.
    uint32_t kind;
    // If 0, the action must be carried out and awaited, even if the caller has cancelled the call.
    uint32_t is_cancellable;
    // For BEGIN. It is 0 unless the server needs the level before the transaction.
    uint32_t isolation;
    // The number of `values`.
    uint32_t value_count;
    // For WAIT, PAUSE and RUN_BLOCK.
    int64_t duration_ms;
    // For WAIT.
    uint64_t queue;
    // A statement, or an outcome's message. It is never NULL.
    const char *text;
    // The values of the statement's placeholders, in order, or NULL. Send them as text.
    const char *const *values;
} tenure_client_fenced_action;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// Checks the arguments of a fenced call, and creates it.
tenure_client_status tenure_client_fenced_new(const tenure_client_fenced_request *request,
                                              tenure_client_fenced *fenced);

// Takes the answer to the last action, and writes the next one.
//
// Any status but TENURE_CLIENT_OK is an outcome too, at which nothing was committed and no transaction
// is open: TENURE_CLIENT_STALE_TOKEN, TENURE_CLIENT_NOT_INITIALISED, TENURE_CLIENT_PERMISSION,
// TENURE_CLIENT_CANCELLED, TENURE_CLIENT_LEASE_LOST (before the block, or at its time limit), or
// TENURE_CLIENT_INVALID_HANDLE for a lease that was released.
tenure_client_status tenure_client_fenced_step(tenure_client_fenced fenced,
                                               const tenure_client_fenced_answer *answer,
                                               tenure_client_fenced_action *action);

// Frees a call. If it has no outcome yet, the host must roll its transaction back first.
tenure_client_status tenure_client_fenced_free(tenure_client_fenced fenced);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* TENURE_STEPPER_H */

// The client as a guest in a process: signals, fork, exit, and the library without I/O beside it.
//
//     process REDIS_URL URL_WITH_A_WRONG_PASSWORD
#include <arpa/inet.h>
#include <signal.h>
#include <sys/socket.h>

#include <tenure.h>

#include "check.h"

static const char *url;
static tenure_client_store store;

static void an_error_has_a_kind_a_code_and_no_secret(const char *wrong_url)
{
    EXPECT(AUTHENTICATION, tenure_client_connect(wrong_url, &store));
    SAYS("authentication failed");
    REQUIRE(strcmp(tenure_client_error_code(), "WRONGPASS") == 0 && !strstr(tenure_client_error_message(), "hunter2"));
}

static void both_libraries_work_in_one_program(void)
{
    tenure_client_lease lease = take(store, "both", NULL);
    tenure_fence fence;
    REQUIRE(tenure_abi_version() == TENURE_ABI_VERSION && tenure_client_abi_version() == TENURE_CLIENT_ABI_VERSION);
    REQUIRE(tenure_client_version() == tenure_version());
    REQUIRE(tenure_fence_init(&fence, token_of(lease) + 1) == TENURE_OK);
    REQUIRE(tenure_fence_admit(&fence, token_of(lease)) == TENURE_STALE);
    OK(tenure_client_release(lease));
}

static void write_to_a_closed_pipe(void *done, tenure_client_status status, const char *message)
{
    int ends[2];
    (void)status, (void)message;
    REQUIRE(pipe(ends) == 0 && close(ends[0]) == 0 && write(ends[1], "x", 1) == -1 && close(ends[1]) == 0);
    *(atomic_int *)done = 1;
}

static void note_the_end(void *done, const tenure_client_result *result)
{
    write_to_a_closed_pipe(done, result->status, result->message);
}

static void ignore(void *data, const tenure_client_log_record *record)
{
    (void)data, (void)record;
}

// Starts the threads of the completions and the logger, and checks that the former works.
static void use_the_other_threads(void)
{
    atomic_int done = 0;
    OK(tenure_client_set_logger(ignore, NULL, TENURE_CLIENT_LOG_DEBUG));
    OK(tenure_client_release_async(take(store, "threads", NULL), note_the_end, &done));
    EVENTUALLY(done);
}

static void signals_stay_with_the_host(void)
{
    tenure_client_lease lease = take(store, "signals", OPTIONS(.at_most_ms = 1000));
    atomic_int done = 0;
    struct sigaction action;
    sigset_t set;
    int fd, received;
    use_the_other_threads();
    OK(tenure_client_stopping_fd(lease, &fd));
    close(fd);
    OK(tenure_client_on_lost(lease, write_to_a_closed_pipe, &done));
    EVENTUALLY(done);
    EXPECT(LEASE_LOST, tenure_client_release(lease));
    REQUIRE(sigaction(SIGPIPE, NULL, &action) == 0 && action.sa_handler == SIG_DFL);
    REQUIRE(pthread_sigmask(SIG_BLOCK, NULL, &set) == 0 && !sigismember(&set, SIGTERM));

    // Blocked only now, so that the library's threads have not inherited it. If one of them took the
    // signal, the process would end.
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    REQUIRE(pthread_sigmask(SIG_BLOCK, &set, NULL) == 0 && kill(getpid(), SIGTERM) == 0);
    sleep_ms(200);
    REQUIRE(sigwait(&set, &received) == 0 && received == SIGTERM);
    REQUIRE(pthread_sigmask(SIG_UNBLOCK, &set, NULL) == 0);
}

static tenure_client_lease inherited;
static atomic_int forks_done;

static void *keep_the_handles_locked(void *unused)
{
    while (!forks_done)
        OK(tenure_client_held(inherited, NULL));
    return unused;
}

static void a_child_gets_errors_and_connects_again(void)
{
    int fd;
    inherited = take(store, "parent", NULL);
    OK(tenure_client_stopping_fd(inherited, &fd));
    pthread_t busy = start(keep_the_handles_locked, NULL);
    for (int round = 0; round < 20; round++) {
        pid_t child = fork();
        if (child == 0) {
            tenure_client_lease own;
            EXPECT(FORKED, tenure_client_held(inherited, NULL));
            EXPECT(FORKED, tenure_client_release(inherited));
            EXPECT(FORKED, tenure_client_acquire(store, BYTES("child"), NULL, 0, &own));
            SAYS("connect again");
            OK(tenure_client_connect(url, &store));
            REQUIRE(is_busy(store, "parent", NULL) && !is_busy(store, "child", NULL));
            use_the_other_threads();
            exit(0);
        }
        REQUIRE(exit_code(child) == 0);
    }
    forks_done = 1;
    join(busy);
    REQUIRE(is_busy(store, "parent", NULL) && !readable(fd, 0));
    OK(tenure_client_release(inherited));
    REQUIRE(readable(fd, LONG));
    close(fd);
}

static tenure_client_lease exiting;

static void release_at_exit(void)
{
    OK(tenure_client_release(exiting));
}

static void a_release_is_completed_at_exit(void)
{
    for (int way = 0; way < 3; way++) {
        pid_t child = fork();
        if (child == 0) {
            OK(tenure_client_connect(url, &store));
            exiting = take(store, "exit", NULL);
            // This thread now has a last error, which exit() destroys before the handlers run.
            REQUIRE(is_busy(store, "exit", NULL));
            if (way == 0)
                atexit(release_at_exit);
            else
                OK(tenure_client_begin_release(exiting));
            if (way < 2)
                exit(0);
            OK(tenure_client_finish_releases());
            _exit(0);
        }
        REQUIRE(exit_code(child) == 0 && !is_busy(store, "exit", NULL));
    }
}

// Sends a command that must succeed to the test's server, whose password is "secret".
static void tell_the_server(const char *command)
{
    char commands[128];
    snprintf(commands, sizeof commands, "AUTH secret\r\n%s\r\n", command);
    struct sockaddr_in address = {.sin_family = AF_INET};
    char replies[sizeof "+OK\r\n+OK\r\n"] = "";
    int server = socket(AF_INET, SOCK_STREAM, 0);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons((uint16_t)atoi(strrchr(url, ':') + 1));
    REQUIRE(connect(server, (struct sockaddr *)&address, sizeof address) == 0);
    REQUIRE(write(server, BYTES(commands)) == (ssize_t)strlen(commands));
    REQUIRE(recv(server, replies, sizeof replies - 1, MSG_WAITALL) > 0 && strcmp(replies, "+OK\r\n+OK\r\n") == 0);
    REQUIRE(close(server) == 0);
}

static void *finish(void *lease)
{
    OK(tenure_client_done(*(tenure_client_lease *)lease));
    return NULL;
}

static void a_refused_record_is_retried_with_the_lock_held(void)
{
    tenure_client_schedule schedule = {.start = 1000, .end = 2000};
    tenure_client_lease lease, other;
    OK(tenure_client_acquire_scheduled(store, JOB("job"), &schedule, OPTIONS(.ttl_ms = LONG), LONG, &lease));
    tell_the_server("ACL SETUSER default resetkeys ~*[^e]"); // Only the record's key ends in "e".
    pthread_t recorder = start(finish, &lease);
    EXPECT(BUSY, tenure_client_acquire(store, BYTES("job"), NULL, 2000, &other));
    tell_the_server("ACL SETUSER default allkeys");
    join(recorder);
    EXPECT(ALREADY_DONE, tenure_client_acquire_scheduled(store, JOB("job"), &schedule, NULL, LONG, &lease));
}

static void a_release_does_not_wait_for_the_ttl(void)
{
    tenure_client_lease lease = take(store, "paused", OPTIONS(.ttl_ms = 3600000));
    tell_the_server("CLIENT PAUSE 3600000 WRITE");
    alarm(LONG / 1000);
    EXPECT(UNCONFIRMED, tenure_client_release(lease));
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 3);
    url = argv[1];
    signal(SIGPIPE, SIG_DFL);
    an_error_has_a_kind_a_code_and_no_secret(argv[2]);
    OK(tenure_client_connect(url, &store));
    both_libraries_work_in_one_program();
    signals_stay_with_the_host();
    a_child_gets_errors_and_connects_again();
    a_release_is_completed_at_exit();
    a_refused_record_is_retried_with_the_lock_held();
    a_release_does_not_wait_for_the_ttl(); // Last, because the server stays paused.
    return 0;
}

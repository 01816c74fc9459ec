// Every part of the C++ header, on a store with a TTL.
//
//     wrapper URL
#include <atomic>
#include <iostream>
#include <thread>

#include <unistd.h>

#include "../examples/cpp/tenure.hpp"

using namespace std::chrono_literals;
using tenure::Lease, tenure::Store;

static void require(bool holds, int line)
{
    if (!holds) {
        std::cerr << __FILE__ << ':' << line << ": failed; last error: " << tenure_client_error_message() << '\n';
        std::_Exit(1);
    }
}

static tenure_client_status kind_of(const std::function<void()> &call)
{
    try {
        call();
        return TENURE_CLIENT_OK;
    } catch (const tenure::Error &error) {
        return error.kind;
    }
}

#define REQUIRE(condition) require(static_cast<bool>(condition), __LINE__)
#define THROWS(kind, ...) REQUIRE(kind_of([&] { __VA_ARGS__; }) == TENURE_CLIENT_##kind)

static void waits_end_with_their_timeout_or_stop_token(const Store &store)
{
    Lease holder(store, "wait");
    REQUIRE(holder.remaining() > 0ms);
    THROWS(BUSY, Lease(store, "wait", {}, -1ms));
    std::jthread waiter([&](std::stop_token stop) {
        tenure::Canceller canceller(stop);
        tenure_client_options options{};
        options.canceller = canceller.handle();
        THROWS(CANCELLED, Lease(store, "wait", options));
    });
}

static void members_have_their_own_modes_and_fences(const Store &store)
{
    auto lease = Lease::all(store, {{.name = "write"}, {.name = "read", .shared = true}, {.name = "pool", .limit = 1}});
    uint64_t token = lease.holding().token, read_token = lease.holding(1).read_token;
    REQUIRE(token > 0 && read_token > 0 && lease.holding(1).token == 0 && lease.holding(2).slot == 0);
    REQUIRE(store.status("read")->shared && store.status(tenure::slot_name("pool", 0))->holder_count == 1);
    lease.install_fence();
    lease.check_fence();
    store.fence_install_read("read", read_token);
    store.fence_admit_read("read", read_token);
    store.fence_admit("read", read_token + 1);
    THROWS(STALE_TOKEN, store.fence_admit_read("read", read_token));
    THROWS(STALE_TOKEN, store.fence_install_read("read", read_token));
    THROWS(STALE_TOKEN, lease.check_fence());
    THROWS(STALE_TOKEN, lease.install_fence());
}

static void a_job_is_recorded_only_by_done(const Store &store)
{
    tenure_client_schedule schedule{};
    schedule.start = 1000;
    schedule.end = 2000;
    REQUIRE(Lease::scheduled(store, {{"job"}}, schedule).period().second.time_since_epoch() == 2000s);
    Lease::scheduled(store, {{"job"}}, schedule).done();
    THROWS(ALREADY_DONE, Lease::scheduled(store, {{"job"}}, schedule));
}

static void an_observer_follows_the_leader(const Store &store)
{
    tenure::Observer observer(store, "election");
    REQUIRE(!store.leader("election"));
    THROWS(UNCHANGED, observer.next(10ms));
    auto lease = Lease::campaign(store, "election", "first");
    REQUIRE(observer.next(120s)->value == "first");
    lease.proclaim(std::string_view("a\0b", 3));
    REQUIRE(observer.next(120s)->value.size() == 3 && store.leader("election")->token == lease.token());
    lease.release();
    REQUIRE(!observer.next(120s));
}

static void a_ticket_outlives_its_lease(const Store &store)
{
    std::string ticket = Lease(store, "ticket").detach();
    REQUIRE(store.status("ticket")->holders->token == tenure::ticket_token(ticket));
    REQUIRE(store.extend(ticket, 1h) > 30min);
    store.release(ticket);
    THROWS(LEASE_LOST, store.release(ticket));
}

static void a_listed_lock_can_be_broken(const Store &store)
{
    Lease lease(store, "listed/a"), other(store, "unlisted");
    tenure::LockStatus lock = store.list("listed/").at(0);
    REQUIRE(std::string_view(lock->name) == "listed/a" && store.list().size() == 2);
    REQUIRE(store.break_lock(lock->name, lock->holders->token) && !store.break_lock(lock->name, lock->holders->token));
    THROWS(LEASE_LOST, lease.release());
}

static void a_loss_stops_both_tokens_and_is_logged(const Store &store)
{
    std::atomic_int warnings = 0;
    {
        tenure::Logger logger([&](const tenure_client_log_record &) { warnings++; }, TENURE_CLIENT_LOG_WARNING);
        tenure_client_options options{};
        options.at_most_ms = 300;
        Lease lease(store, "lost", options);
        while (!lease.lost_token().stop_requested() || !lease.stop_token().stop_requested())
            std::this_thread::sleep_for(20ms);
        THROWS(LEASE_LOST, lease.check());
        THROWS(LEASE_LOST, lease.remaining());
    }
    REQUIRE(warnings > 0);
}

// Returns what the call has written to stderr.
static std::string stderr_of(const std::function<void()> &call)
{
    std::FILE *file = std::tmpfile();
    int original = dup(STDERR_FILENO);
    REQUIRE(file && original >= 0 && dup2(fileno(file), STDERR_FILENO) >= 0);
    call();
    dup2(original, STDERR_FILENO);
    close(original);

    std::string text(1024, '\0');
    std::rewind(file);
    text.resize(std::fread(text.data(), 1, text.size(), file));
    std::fclose(file);
    return text;
}

static void the_destructor_reports_a_loss_that_no_call_has_thrown(const Store &store)
{
    auto leave_broken = [&] {
        Lease lease(store, "left");
        store.break_lock("left", lease.token());
    };
    REQUIRE(stderr_of(leave_broken).find("the store no longer has it") != std::string::npos);
    REQUIRE(stderr_of([&] { Lease lease(store, "left"); }).empty());

    std::atomic_int errors = 0;
    {
        tenure::Logger logger([&](const tenure_client_log_record &) { errors++; }, TENURE_CLIENT_LOG_ERROR);
        REQUIRE(stderr_of(leave_broken).empty());
    }
    REQUIRE(errors == 1);

    tenure_client_options limited{};
    limited.at_most_ms = 300;
    for (bool checks : {false, true}) {
        std::string text = stderr_of([&] {
            Lease lease(store, "left", limited);
            tenure_client_wait_lost(lease.handle(), TENURE_CLIENT_FOREVER);
            if (checks)
                kind_of([&] { lease.check(); });
        });
        REQUIRE(text.empty() == checks);
    }
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 2 && tenure::schema("postgres").find("tenure_admit") != std::string::npos);
    tenure::init_store(argv[1]);
    Store store(argv[1]);
    REQUIRE(store.guarantees().tenancy == TENURE_CLIENT_TENANCY_TTL);
    waits_end_with_their_timeout_or_stop_token(store);
    members_have_their_own_modes_and_fences(store);
    a_job_is_recorded_only_by_done(store);
    an_observer_follows_the_leader(store);
    a_ticket_outlives_its_lease(store);
    a_listed_lock_can_be_broken(store);
    a_loss_stops_both_tokens_and_is_logged(store);
    the_destructor_reports_a_loss_that_no_call_has_thrown(store);
}

// RAII wrappers for the Tenure client, in C++20. Copy this file into your project. tenure_client.h
// documents the functions of the same names.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <tenure_client.h>

namespace tenure {

// The last error of this thread.
struct Error : std::runtime_error {
    explicit Error(tenure_client_status kind)
        : runtime_error(tenure_client_error_message()), kind(kind), code(tenure_client_error_code())
    {
    }
    tenure_client_status kind;
    // The server's own code, or "".
    std::string code;
};

inline void require(tenure_client_status status)
{
    if (status != TENURE_CLIENT_OK)
        throw Error(status);
}

// The limit of a wait. Without a value there is none.
using Timeout = std::optional<std::chrono::milliseconds>;

// An election's leader.
struct Leader {
    uint64_t token;
    std::string value;
};

namespace detail {

inline std::atomic_bool has_logger = false;

inline int64_t limit(Timeout timeout)
{
    return !timeout ? TENURE_CLIENT_FOREVER : timeout->count() < 0 ? 0 : timeout->count();
}

struct Free {
    void operator()(char *text) const { std::free(text); }
};
using Allocated = std::unique_ptr<char, Free>;

inline std::optional<Leader> take(tenure_client_leader leader)
{
    Allocated value(leader.value);
    if (!value)
        return std::nullopt;
    return Leader{leader.token, {value.get(), leader.value_length}};
}

} // namespace detail

// Creates the tables or the container that a store needs.
inline void init_store(const std::string &url) { require(tenure_client_init_store(url.c_str())); }

// Returns the SQL that init_store() runs.
inline std::string schema(const std::string &url)
{
    char *sql = nullptr;
    require(tenure_client_schema(url.c_str(), &sql));
    return detail::Allocated(sql).get();
}

// Returns the name of a semaphore's slot, and of its fence.
inline std::string slot_name(std::string_view name, uint32_t slot)
{
    char *text = nullptr;
    size_t length = 0;
    require(tenure_client_slot_name(name.data(), name.size(), slot, &text, &length));
    return {detail::Allocated(text).get(), length};
}

// Returns the fencing token of a detached lease.
inline uint64_t ticket_token(const std::string &ticket)
{
    uint64_t token = 0;
    require(tenure_client_ticket_token(ticket.c_str(), &token));
    return token;
}

// Is the process's logger until it is destroyed, so create one at a time. `write` must not throw.
class Logger {
public:
    using Write = std::function<void(const tenure_client_log_record &)>;

    explicit Logger(Write write, tenure_client_log_level level = TENURE_CLIENT_LOG_INFO) : write_(std::move(write))
    {
        auto call = [](void *write, const tenure_client_log_record *record) noexcept {
            (*static_cast<Write *>(write))(*record);
        };
        require(tenure_client_set_logger(call, &write_, level));
        detail::has_logger = true;
    }
    Logger(const Logger &) = delete;
    Logger &operator=(const Logger &) = delete;
    ~Logger()
    {
        detail::has_logger = false;
        tenure_client_set_logger(nullptr, nullptr, 0);
    }

private:
    Write write_;
};

// Cancels the waits that have its handle() in their options, when `stop` is stopped.
class Canceller {
public:
    explicit Canceller(std::stop_token stop)
    {
        require(tenure_client_canceller_new(&handle_));
        callback_.emplace(std::move(stop), Cancel{handle_});
    }
    ~Canceller() { tenure_client_canceller_close(handle_); }

    tenure_client_canceller handle() const { return handle_; }

private:
    struct Cancel {
        void operator()() const { tenure_client_cancel(canceller); }
        tenure_client_canceller canceller;
    };
    tenure_client_canceller handle_{};
    std::optional<std::stop_callback<Cancel>> callback_;
};

// The status of a lock. Its pointers are valid for as long as any copy of it exists.
using LockStatus = std::shared_ptr<const tenure_client_lock_status>;

// A connection to a store, which all threads can share.
class Store {
public:
    explicit Store(const std::string &url) { require(tenure_client_connect(url.c_str(), &handle_)); }
    Store(Store &&other) noexcept : handle_(std::exchange(other.handle_, {})) {}
    ~Store()
    {
        if (handle_.id != 0)
            tenure_client_close(handle_);
    }

    tenure_client_guarantees guarantees() const
    {
        tenure_client_guarantees guarantees{};
        require(tenure_client_get_guarantees(handle_, &guarantees));
        return guarantees;
    }

    // Makes a detached lease last for at least `ttl`, and returns how long it can be relied on.
    std::chrono::milliseconds extend(const std::string &ticket, std::chrono::milliseconds ttl = {}) const
    {
        int64_t remaining = 0;
        require(tenure_client_extend_ticket(handle_, ticket.c_str(), static_cast<uint64_t>(ttl.count()), &remaining));
        return std::chrono::milliseconds(remaining);
    }

    // Releases a detached lease, or throws an Error of the kind TENURE_CLIENT_LEASE_LOST if it had ended.
    void release(const std::string &ticket) const { require(tenure_client_release_ticket(handle_, ticket.c_str())); }

    // For a service that receives tokens. These three throw TENURE_CLIENT_STALE_TOKEN for an old one.
    // A check and a later write are not atomic: a later holder can still get in between them.
    void fence_admit(std::string_view resource, uint64_t token) const
    {
        require(tenure_client_fence_admit(handle_, resource.data(), resource.size(), token));
    }

    void fence_install_read(std::string_view resource, uint64_t read_token) const
    {
        require(tenure_client_fence_install_read(handle_, resource.data(), resource.size(), read_token));
    }

    void fence_admit_read(std::string_view resource, uint64_t read_token) const
    {
        require(tenure_client_fence_admit_read(handle_, resource.data(), resource.size(), read_token));
    }

    // Reads the leader of an election once.
    std::optional<Leader> leader(std::string_view name) const
    {
        tenure_client_leader leader{};
        require(tenure_client_get_leader(handle_, name.data(), name.size(), &leader));
        return detail::take(leader);
    }

    // Reads the holders of a lock, for monitoring.
    LockStatus status(std::string_view name) const
    {
        auto report = new_report();
        require(tenure_client_get_status(handle_, name.data(), name.size(), report.get()));
        return {report, report->locks};
    }

    // Returns the held locks whose names start with `prefix`. A lock can appear twice.
    std::vector<LockStatus> list(std::string_view prefix = {}) const
    {
        std::vector<LockStatus> locks;
        auto page = new_report();
        do {
            auto last = std::exchange(page, new_report());
            require(tenure_client_list(handle_, prefix.data(), prefix.size(), last->cursor, last->cursor_length, page.get()));
            for (size_t i = 0; i < page->count; i++)
                locks.emplace_back(page, &page->locks[i]);
        } while (page->cursor);
        return locks;
    }

    // Frees the grant with this token, and returns whether there was one. Its holder may still be working.
    bool break_lock(std::string_view name, uint64_t token) const
    {
        uint32_t freed = 0;
        require(tenure_client_break_lock(handle_, name.data(), name.size(), token, &freed));
        return freed != 0;
    }

    tenure_client_store handle() const { return handle_; }

private:
    static std::shared_ptr<tenure_client_report> new_report()
    {
        auto close = [](tenure_client_report *report) {
            if (report->id != 0)
                tenure_client_report_close(*report);
            delete report;
        };
        return {new tenure_client_report{}, close};
    }

    tenure_client_store handle_{};
};

// One lock of a multi-lock. The other fields are those of tenure_client_options.
struct Member {
    std::string_view name;
    // Not a bool, or {{"a", "b"}} would compile as one read lock.
    uint32_t shared = 0;
    uint32_t limit = 0;
    uint32_t slots_only = 0;
};

// Holds a lock until it is destroyed. After `timeout`, an acquire throws an Error of the kind
// TENURE_CLIENT_BUSY.
class Lease {
public:
    // Waits for the lock, or with `shared` or `limit` in the options, for a read lock or a permit.
    Lease(const Store &store, std::string_view name, const tenure_client_options &options = {}, Timeout timeout = {})
    {
        require(tenure_client_acquire(store.handle(), name.data(), name.size(), &options, detail::limit(timeout), &handle_));
        watch();
    }

    // Waits for all of the locks.
    static Lease all(const Store &store, const std::vector<Member> &members, const tenure_client_options &options = {},
                     Timeout timeout = {})
    {
        auto locks = convert(members);
        return Lease([&](tenure_client_lease *lease) {
            return tenure_client_acquire_all(store.handle(), locks.data(), locks.size(), &options, detail::limit(timeout), lease);
        });
    }

    // Waits for the locks of a scheduled job. Call done() after a successful run. If the job is not due,
    // this throws TENURE_CLIENT_ALREADY_DONE or TENURE_CLIENT_SKIPPED.
    static Lease scheduled(const Store &store, const std::vector<Member> &members, const tenure_client_schedule &schedule,
                           const tenure_client_options &options = {}, Timeout timeout = {})
    {
        auto locks = convert(members);
        return Lease([&](tenure_client_lease *lease) {
            return tenure_client_acquire_scheduled(store.handle(), locks.data(), locks.size(), &schedule, &options,
                                                   detail::limit(timeout), lease);
        });
    }

    // Waits to be the leader of an election, and publishes `value`.
    static Lease campaign(const Store &store, std::string_view name, std::string_view value,
                          const tenure_client_options &options = {}, Timeout timeout = {})
    {
        return Lease([&](tenure_client_lease *lease) {
            return tenure_client_campaign(store.handle(), name.data(), name.size(), value.data(), value.size(), &options,
                                          detail::limit(timeout), lease);
        });
    }

    Lease(const Lease &) = delete;
    Lease &operator=(const Lease &) = delete;

    // A destructor cannot throw. So a loss that no call has thrown goes to the Logger, or else to stderr.
    ~Lease()
    {
        // Also after a release, because this waits for a stop callback that has released the lease.
        bool is_lost = tenure_client_release(handle_) == TENURE_CLIENT_LEASE_LOST;
        if (is_lost && !has_thrown_loss_ && !detail::has_logger)
            std::fprintf(stderr, "tenure: the work may have overlapped with another holder's: %s\n", tenure_client_error_message());
    }

    // The fencing token. Send it with every write.
    uint64_t token() const
    {
        uint64_t token = 0;
        require(tenure_client_token(handle_, &token));
        return token;
    }

    // The tokens and the slot of a read lock, a permit or a multi-lock's member.
    tenure_client_holding holding(size_t index = 0) const
    {
        tenure_client_holding holding{};
        require(tenure_client_get_holding(handle_, index, &holding));
        return holding;
    }

    // The start and the end of a scheduled job's period.
    std::pair<std::chrono::sys_seconds, std::chrono::sys_seconds> period() const
    {
        using std::chrono::seconds, std::chrono::sys_seconds;
        int64_t start = 0, end = 0;
        require(tenure_client_get_period(handle_, &start, &end));
        return {sys_seconds(seconds(start)), sys_seconds(seconds(end))};
    }

    // Is stopped when the grace period begins or the lease is lost.
    std::stop_token stop_token() const { return stop_.get_token(); }

    // Is stopped when the lease is lost.
    std::stop_token lost_token() const { return lost_.get_token(); }

    // Throws an Error that says why, if the work must stop.
    void check() const { require_held(tenure_client_wait_stopping(handle_, 0)); }

    // Returns the time until the deadline, which a session lock does not have. Throws after a loss.
    std::optional<std::chrono::milliseconds> remaining() const
    {
        int64_t remaining = 0;
        require_held(tenure_client_held(handle_, &remaining));
        return remaining < 0 ? std::nullopt : std::optional(std::chrono::milliseconds(remaining));
    }

    // These two throw TENURE_CLIENT_STALE_TOKEN if the lock's fence has seen a later holder.
    void install_fence() const { require(tenure_client_install_fence(handle_)); }
    void check_fence() const { require(tenure_client_check_fence(handle_)); }

    // Publishes a leader's new value.
    void proclaim(std::string_view value) const { require(tenure_client_proclaim(handle_, value.data(), value.size())); }

    // Releases the lease. Unlike the destructor, this throws if it was lost or the store did not confirm.
    void release() { require(tenure_client_release(handle_)); }

    // Records that a scheduled job has succeeded, and releases the lease.
    void done() { require(tenure_client_done(handle_)); }

    // Leaves the lease in the store for another process, and returns its ticket, which is a secret.
    std::string detach()
    {
        char *ticket = nullptr;
        require(tenure_client_detach(handle_, &ticket));
        return detail::Allocated(ticket).get();
    }

    tenure_client_lease handle() const { return handle_; }

private:
    explicit Lease(const std::function<tenure_client_status(tenure_client_lease *)> &acquire)
    {
        require(acquire(&handle_));
        watch();
    }

    static std::vector<tenure_client_member> convert(const std::vector<Member> &members)
    {
        std::vector<tenure_client_member> converted;
        for (const Member &member : members)
            converted.push_back({member.name.data(), member.name.size(), member.shared, member.limit, member.slots_only});
        return converted;
    }

    void require_held(tenure_client_status status) const
    {
        if (status == TENURE_CLIENT_LEASE_LOST)
            has_thrown_loss_ = true;
        require(status);
    }

    void watch()
    {
        auto stop = [](void *source, tenure_client_status, const char *) {
            static_cast<std::stop_source *>(source)->request_stop();
        };
        tenure_client_on_stopping(handle_, stop, &stop_);
        tenure_client_on_lost(handle_, stop, &lost_);
    }

    tenure_client_lease handle_{};
    std::stop_source stop_, lost_;
    mutable std::atomic_bool has_thrown_loss_ = false;
};

// Follows the leader of an election, without campaigning.
class Observer {
public:
    Observer(const Store &store, std::string_view name)
    {
        require(tenure_client_observe(store.handle(), name.data(), name.size(), &handle_));
    }
    Observer(Observer &&other) noexcept : handle_(std::exchange(other.handle_, {})) {}
    ~Observer()
    {
        if (handle_.id != 0)
            tenure_client_observer_close(handle_);
    }

    // Waits for a change, and returns the leader if there is one. Throws TENURE_CLIENT_UNCHANGED after `timeout`.
    std::optional<Leader> next(Timeout timeout = {}) const
    {
        tenure_client_leader leader{};
        require(tenure_client_observer_next(handle_, detail::limit(timeout), &leader));
        return detail::take(leader);
    }

    tenure_client_observer handle() const { return handle_; }

private:
    tenure_client_observer handle_{};
};

} // namespace tenure

// RAII wrappers for the Tenure client, in C++20. Copy this file into your project.
#pragma once

#include <chrono>
#include <cstdlib>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include <tenure_client.h>

namespace tenure {

// The last error of this thread.
struct Error : std::runtime_error {
    explicit Error(tenure_client_status kind) : runtime_error(tenure_client_error_message()), kind(kind) {}
    tenure_client_status kind;
};

inline void require(tenure_client_status status)
{
    if (status != TENURE_CLIENT_OK)
        throw Error(status);
}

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

    // Makes a detached lease last for at least `ttl`, and returns how long it can be relied on.
    std::chrono::milliseconds extend(const std::string &ticket, std::chrono::milliseconds ttl = {}) const
    {
        int64_t remaining = 0;
        require(tenure_client_extend_ticket(handle_, ticket.c_str(), static_cast<uint64_t>(ttl.count()), &remaining));
        return std::chrono::milliseconds(remaining);
    }

    // Releases a detached lease, or throws an Error of the kind TENURE_CLIENT_LEASE_LOST if it had ended.
    void release(const std::string &ticket) const { require(tenure_client_release_ticket(handle_, ticket.c_str())); }

    tenure_client_store handle() const { return handle_; }

private:
    tenure_client_store handle_{};
};

// Holds a lock until it is destroyed.
class Lease {
public:
    // Waits for the lock. After `timeout`, throws an Error of the kind TENURE_CLIENT_BUSY.
    Lease(const Store &store, std::string_view name, const tenure_client_options &options = {},
          std::optional<std::chrono::milliseconds> timeout = {})
    {
        int64_t limit = !timeout ? TENURE_CLIENT_FOREVER : timeout->count() < 0 ? 0 : timeout->count();
        require(tenure_client_acquire(store.handle(), name.data(), name.size(), &options, limit, &handle_));
        auto stop = [](void *source, tenure_client_status, const char *) {
            static_cast<std::stop_source *>(source)->request_stop();
        };
        tenure_client_on_stopping(handle_, stop, &stop_);
    }
    Lease(const Lease &) = delete;
    Lease &operator=(const Lease &) = delete;
    ~Lease()
    {
        if (handle_.id != 0)
            tenure_client_release(handle_);
    }

    // The fencing token. Send it with every write.
    uint64_t token() const
    {
        uint64_t token = 0;
        require(tenure_client_token(handle_, &token));
        return token;
    }

    // Is stopped when the grace period begins or the lease is lost.
    std::stop_token stop_token() const { return stop_.get_token(); }

    // Throws an Error that says why, if the work must stop.
    void check() const { require(tenure_client_wait_stopping(handle_, 0)); }

    // Leaves the lease in the store for another process, and returns its ticket, which is a secret.
    std::string detach()
    {
        char *ticket = nullptr;
        require(tenure_client_detach(handle_, &ticket));
        handle_ = {};
        return std::unique_ptr<char, void (*)(void *)>(ticket, std::free).get();
    }

    tenure_client_lease handle() const { return handle_; }

private:
    tenure_client_lease handle_{};
    std::stop_source stop_;
};

} // namespace tenure

// Works under a lock for some seconds. Exits with 1 if the work was cut short.
//     c++ -std=c++20 hold.cpp $(pkg-config --cflags --libs tenure-client) -o hold
#include <condition_variable>
#include <cstdlib>
#include <iostream>
#include <mutex>

#include "tenure.hpp"

using namespace std::chrono_literals;

static void work(const tenure::Lease &lease, int seconds)
{
    std::mutex mutex;
    std::unique_lock lock(mutex);
    for (int step = 0; step < seconds && !lease.stop_token().stop_requested(); step++) {
        std::cout << "writing with token " << lease.token() << std::endl;
        std::condition_variable_any().wait_for(lock, lease.stop_token(), 1s, [] { return false; });
    }
    lease.check();
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        std::cerr << "usage: hold URL LOCK SECONDS\n";
        return 2;
    }
    tenure_client_options options{};
    options.ttl_ms = 10'000;
    options.grace_ms = 2'000;
    try {
        tenure::Store store(argv[1]);
        tenure::Lease lease(store, argv[2], options);
        std::cout << "acquired with token " << lease.token() << std::endl;
        try {
            work(lease, std::atoi(argv[3]));
            lease.release(); // Unlike the destructor, this reports a loss that only the store knew of.
        } catch (const tenure::Error &error) {
            if (error.kind != TENURE_CLIENT_UNCONFIRMED) {
                std::cerr << "stopped: " << error.what() << '\n';
                return 1;
            }
        }
    } catch (const tenure::Error &error) {
        std::cerr << "not acquired: " << error.what() << '\n';
        return 2;
    }
    std::cout << "released\n";
}

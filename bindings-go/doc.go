// Package tenure provides distributed locks and leader election with fencing tokens, on a folder,
// Redis, PostgreSQL, etcd and other stores.
//
// Connect once, and run work under a lock with [Store.With]:
//
//	err := store.With(ctx, "nightly", func(ctx context.Context, lease *tenure.Lease) error {
//		return work(ctx, lease.Token())
//	}, tenure.TTL(30*time.Second))
//
// The lease is renewed in the background. If that fails, the work's context is cancelled before
// another client can get the lock, and [context.Cause] says why. A process can be paused between a
// check and a write, so write to a database with [Store.Fenced]. Send the token to any other resource,
// and let that reject stale ones.
//
// All types are safe for concurrent use, and goroutines that wait for a lock hold no threads. Names
// and values can contain any bytes. Durations are rounded down to milliseconds.
//
// # Linking
//
// The package uses cgo, and finds the Tenure C client with pkg-config. By default, the program loads
// the shared library. On macOS, which is untested, set CGO_LDFLAGS=-Wl,-rpath,PREFIX/lib in place of
// LD_LIBRARY_PATH.
//
// In the README's static build, the linker warns about getaddrinfo and similar functions, but glibc
// 2.34 and later resolve host names through /etc/hosts and DNS without loading a library. The program
// still needs /dev/random and /dev/urandom, which container runtimes provide, and CA certificates for
// TLS. A client with SQL Server also needs -lssl -lcrypto.
//
// # Testing with synctest
//
// In a bubble of testing/synctest (Go 1.25 or later), sleeps are skipped while a lock is held or
// awaited. Use a lease only in the bubble that acquired it.
//
//   - Context deadlines and [Timeout] use the bubble's clock, which stands still during a request.
//   - [TTL], [Grace], [AtMost], renewals and periods use real time. A sleep expires no lease, so wait
//     for a loss with <-ctx.Done() and no deadline.
//   - A release wakes its waiters at once, in no order, and [Store.Close] ends pending waits.
//   - A deadlock is not detected while a lease is held.
package tenure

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
// check and a write, so send the token with every write and let the resource reject stale ones.
//
// All types are safe for concurrent use, and goroutines that wait for a lock hold no threads. Names
// and values can contain any bytes. Durations are rounded down to milliseconds.
//
// The package uses cgo, and finds the Tenure C client with pkg-config.
package tenure

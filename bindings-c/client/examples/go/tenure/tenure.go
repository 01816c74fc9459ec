// Package tenure wraps the Tenure client. Copy this file into your project.
package tenure

// #cgo pkg-config: tenure-client
// #include <stdlib.h>
// #include <tenure_client.h>
import "C"

import (
	"context"
	"fmt"
	"runtime"
	"time"
	"unsafe"
)

// Error has a Kind, such as "busy", "authentication", "stopping" or "lease_lost".
type Error struct{ Kind, Message string }

func (e *Error) Error() string { return e.Message }

// call stays on one thread, because the client keeps the last error of each thread.
func call(function func() C.tenure_client_status) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	status := function()
	if status == C.TENURE_CLIENT_OK {
		return nil
	}
	kind := C.GoString(C.tenure_client_status_name(C.uint32_t(status)))
	return &Error{kind, C.GoString(C.tenure_client_error_message())}
}

// Store is a connection, which all goroutines can share.
type Store struct{ handle C.tenure_client_store }

// Connect opens the store at url.
func Connect(url string) (*Store, error) {
	text, store := C.CString(url), &Store{}
	defer C.free(unsafe.Pointer(text))
	if err := call(func() C.tenure_client_status { return C.tenure_client_connect(text, &store.handle) }); err != nil {
		return nil, err
	}
	return store, nil
}

// Close also completes any release in the background, which a Go program's exit would not do.
func (s *Store) Close() {
	C.tenure_client_finish_releases()
	C.tenure_client_close(s.handle)
}

// Lease is an acquired lock.
type Lease struct {
	Token  uint64 // The fencing token. Send it with every write.
	ctx    context.Context
	cause  error
	handle C.tenure_client_lease
}

// Acquire waits for the lock until ctx ends, which has no effect on a lease that was returned.
// A ttl or grace of 0 selects the default.
func (s *Store) Acquire(ctx context.Context, name string, ttl, grace time.Duration) (*Lease, error) {
	options := C.tenure_client_options{ttl_ms: C.uint64_t(ttl.Milliseconds()), grace_ms: C.uint64_t(grace.Milliseconds())}
	C.tenure_client_canceller_new(&options.canceller)
	waiting, done := context.WithCancel(ctx)
	defer done()
	go func() {
		<-waiting.Done()
		C.tenure_client_canceller_close(options.canceller)
	}()
	text, lease := C.CString(name), &Lease{}
	defer C.free(unsafe.Pointer(text))
	var handle C.tenure_client_lease
	if err := call(func() C.tenure_client_status {
		return C.tenure_client_acquire(s.handle, text, C.size_t(len(name)), &options, C.TENURE_CLIENT_FOREVER, &handle)
	}); err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %v", ctx.Err(), err)
	} else if err != nil {
		return nil, err
	}
	var token C.uint64_t
	C.tenure_client_token(handle, &token)
	held, stop := context.WithCancel(context.Background())
	lease.Token, lease.ctx, lease.handle = uint64(token), held, handle
	go func() {
		defer stop()
		lease.cause = call(func() C.tenure_client_status { return C.tenure_client_wait_stopping(handle, C.TENURE_CLIENT_FOREVER) })
	}()
	return lease, nil
}

// Context is cancelled when the grace period begins, or when the lease is lost or released.
func (l *Lease) Context() context.Context { return l.ctx }

// Err says why Context was cancelled, or returns nil if it was not.
func (l *Lease) Err() error {
	if l.ctx.Err() == nil {
		return nil
	}
	return l.cause
}

// Release frees the lock. It returns an error if the lease was lost before this call.
func (l *Lease) Release() error {
	err := call(func() C.tenure_client_status { return C.tenure_client_release(l.handle) })
	if failure, ok := err.(*Error); ok && failure.Kind == "unconfirmed" {
		return nil // The work was protected, and the lock expires by itself.
	}
	return err
}

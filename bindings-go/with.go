//go:build cgo

package tenure

import (
	"context"
	"errors"
	"fmt"
)

// With waits for the lock name, calls work, and releases the lock when work ends, even by a panic or
// [runtime.Goexit]. Goroutines that work starts must end before it returns.
//
// The work's context is cancelled when ctx is, and when the lease is about to end or is lost;
// [context.Cause] then matches [ErrStopping] or [ErrLeaseLost]. A cancelled ctx does not free the
// lock while work is running.
//
// With returns the error of the acquire or of work. If the lease told the work to stop, or was lost,
// the error matches ErrStopping or ErrLeaseLost, even if work returned nil. It then does not match
// [context.Canceled] unless ctx has ended too, so that a loss is not mistaken for a shutdown. A
// release that the store does not confirm is only logged. Apart from context.Canceled, the work's
// own error is kept for [errors.Is].
//
// Locks are not re-entrant. If ctx comes from a holder of the same lock, With logs a warning and waits.
//
// A job with a period is recorded if work returns nil and its context was not cancelled. If work
// calls [Lease.Release] itself, nothing is recorded.
func (s *Store) With(ctx context.Context, name string, work func(context.Context, *Lease) error, options ...Option) error {
	return with(ctx, work, func() (*Lease, error) { return s.Acquire(ctx, name, options...) })
}

// WithAll is like [Store.With] for the locks of [Store.AcquireAll].
func (s *Store) WithAll(ctx context.Context, members []Member, work func(context.Context, *Lease) error, options ...Option) error {
	return with(ctx, work, func() (*Lease, error) { return s.AcquireAll(ctx, members, options...) })
}

// Lead is like [Store.With] for the leadership of [Store.Campaign]. It leads once: call it in a loop
// to campaign again.
func (s *Store) Lead(ctx context.Context, name, value string, work func(context.Context, *Lease) error, options ...Option) error {
	return with(ctx, work, func() (*Lease, error) { return s.Campaign(ctx, name, value, options...) })
}

func with(ctx context.Context, work func(context.Context, *Lease) error, acquire func() (*Lease, error)) error {
	if work == nil {
		return invalid("the work function is nil")
	}
	lease, err := acquire()
	if err != nil {
		return err
	}
	defer lease.Release() // For a panic or Goexit.

	failure := work(lease.bind(ctx), lease)

	stop := lease.Check()
	if stop == errReleased {
		// The work ended the lease itself, perhaps after it was told to stop.
		if stop = lease.stop(nil); stop == errReleased {
			stop = nil
		}
	}
	if failure == nil {
		_ = lease.recordAndFree() // The library decides whether a job with a period counts.
	} else {
		_ = lease.free()
	}
	// The reason to stop says more than a refusal to record the job, but less than a loss.
	if err := lease.logUnconfirmed(lease.outcome()); stop == nil || errors.Is(err, ErrLeaseLost) {
		stop = err
	}
	return combine(ctx, stop, failure)
}

// combine merges what happened to the lease with the error of the work.
func combine(ctx context.Context, stop, failure error) error {
	var details *Error
	switch {
	case stop == nil:
		return failure
	case failure == nil || failure == stop:
		return stop
	case errors.Is(failure, context.Canceled) && ctx.Err() == nil:
		if failure == context.Canceled {
			return stop
		}
		return fmt.Errorf("%w; the work failed: %v", stop, failure)
	case errors.As(stop, &details) && errors.Is(failure, details.kind):
		return failure // It reports the same already.
	}
	return fmt.Errorf("%w; the work failed: %w", stop, failure)
}

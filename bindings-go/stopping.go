package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"time"
)

// Context returns a context that is cancelled when the work must stop. [context.Cause] then matches
// [ErrStopping] in the grace period, [ErrLeaseLost] after a loss without one, or [ErrClosed] after a
// release.
//
// It has the values of the context that acquired the lease. In [Store.With], it is the work's context.
// It is cancelled even if a logger blocks or thousands of goroutines are busy.
func (l *Lease) Context() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ctx
}

// bind replaces the context with a child of parent, and returns it. The old one must have no user.
func (l *Lease) bind(parent context.Context) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caller = parent
	l.ctx, l.cancel = context.WithCancelCause(l.enclose(parent))
	if l.stopped != nil {
		l.cancel(l.stopped)
	}
	return l.ctx
}

// cancellation returns an error if the caller of With has told a job with a period to stop.
func (l *Lease) cancellation() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, _, scheduled := l.Period(); !scheduled || l.caller == nil || l.caller.Err() == nil {
		return nil
	}
	return contextError(l.caller, "the job was told to stop, and does not count as a success")
}

// stop cancels the context with the first cause that it is given, and returns that one. It ignores nil.
func (l *Lease) stop(cause error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped == nil && cause != nil {
		l.stopped = cause
		l.cancel(cause)
	}
	return l.stopped
}

// Check returns nil if the work can go on, and otherwise [ErrStopping], [ErrLeaseLost] or
// [ErrClosed]. It reads the clock and sends no request, so after a pause of the process it knows of
// the loss before the context does.
//
// It checks only the lease, which stays valid when the context given to [Store.With] is cancelled. The
// work's context has every reason to stop.
func (l *Lease) Check() error {
	err := l.call(func(*arena) status { return C.tenure_client_wait_stopping(l.handle, 0) })
	if first := l.stop(err); err == nil {
		return first
	}
	return err
}

// Remaining returns the time until the lease's deadline, even in the grace period, or [Forever] for
// a session lock. It fails with [ErrLeaseLost] after a loss. It sends no request.
func (l *Lease) Remaining() (time.Duration, error) {
	var remaining C.int64_t
	if err := l.call(func(*arena) status { return C.tenure_client_held(l.handle, &remaining) }); err != nil {
		return 0, err
	}
	return duration(remaining), nil
}

// WaitLost waits through the grace period, for work that must be aborted if it has not stopped by
// then. It returns [ErrLeaseLost] after a loss, [ErrClosed] after a release, or the error of ctx.
//
// Do not pass the work's context, which ends when the grace period begins.
func (l *Lease) WaitLost(ctx context.Context) error {
	if inBubble() {
		return l.waitLostInBubble(ctx)
	}
	l.watchLoss.Do(func() {
		lost := start(func(_ *arena, done completion) status {
			return C.tenure_client_wait_lost_async(l.handle, done.callback, done.data)
		})
		go func() {
			l.lossErr = l.explain((<-lost).err)
			l.stop(l.lossErr)
			close(l.lost)
		}()
	})
	select {
	case <-l.lost:
		return l.lossErr
	case <-ctx.Done():
		return cancelledError(ctx, "the wait", nil)
	}
}

// duration returns Forever for no limit, and for more than a Duration can hold.
func duration(ms C.int64_t) time.Duration {
	if ms == C.TENURE_CLIENT_FOREVER || int64(ms) > Forever.Milliseconds() {
		return Forever
	}
	return time.Duration(ms) * time.Millisecond
}

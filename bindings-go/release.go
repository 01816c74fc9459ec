package tenure

// #include <tenure_client.h>
import "C"

import "errors"

// Release cancels the lease's context and frees the lock. Call it even after a loss. It takes no
// context, so that it also works during a shutdown, and it first waits for any request of
// [Lease.InstallFence] or [Lease.CheckFence] that is in flight.
//
// It returns [ErrLeaseLost] if the lease was lost before, even if only the store knew that: the work
// may then have overlapped with another holder's. If the store does not answer within 5 s, or the
// [AttemptTimeout] if that is longer, it returns [ErrUnconfirmed] and goes on in the background.
// Later calls return [ErrClosed] and do nothing, so it is safe to defer one. A deferred call drops its
// result, so a loss is also logged before it returns.
func (l *Lease) Release() error { return l.logLoss(l.free()) }

// Done records that the job has succeeded in its period, and then releases the lease. For a lease
// without a period it is [Lease.Release].
//
// A job that was told to stop is only released, with [ErrStopping] or [ErrLeaseLost]. A record that
// fails is retried for the longer of 30 s and one TTL; after that Done returns the store's error, and
// the job may run again. With [ErrUnconfirmed], the run is recorded.
//
// In [Store.With], a job whose context was cancelled is only released too, with that context's error.
func (l *Lease) Done() error { return l.logLoss(l.recordAndFree()) }

func (l *Lease) free() error {
	if l.cancellation() != nil {
		l.stopJob()
	}
	return l.finish(l.release, nil)
}

func (l *Lease) recordAndFree() error {
	if cancelled := l.cancellation(); cancelled != nil {
		l.stopJob()
		return l.finish(l.release, cancelled)
	}
	// The lease may be lost while finish waits for a fence's request. It reports an invalid handle.
	_ = l.call(func(*arena) status { return C.tenure_client_end_job(l.handle) })
	return l.finish(func(_ *arena, done completion) status {
		return C.tenure_client_done_async(l.handle, done.callback, done.data)
	}, nil)
}

// stopJob makes the job's attempt count as stopped. If the lease has ended, finish reports that.
func (l *Lease) stopJob() {
	_ = l.call(func(*arena) status { return C.tenure_client_stop_job(l.handle) })
}

func (l *Lease) release(_ *arena, done completion) status {
	return C.tenure_client_release_async(l.handle, done.callback, done.data)
}

// finish ends the lease once. Unless cancelled is nil, it replaces a result that would imply a record.
func (l *Lease) finish(release func(*arena, completion) status, cancelled error) error {
	l.stop(errReleased)
	l.requests.Lock()
	first := !l.ending
	l.ending = true
	l.requests.Unlock()
	if !first {
		<-l.ended
		return errReleased
	}
	l.endErr = l.explain((<-start(release)).err)
	if cancelled != nil && l.logUnconfirmed(l.endErr) == nil {
		l.endErr = cancelled
	}
	close(l.ended)
	wakeBubble(lockFreed)
	if l.leads {
		wakeBubble(leaderChanged)
	}
	return l.endErr
}

// logLoss logs a loss, and returns err. The library's own record of it arrives on another thread,
// which the end of the program does not wait for.
func (l *Lease) logLoss(err error) error {
	if errors.Is(err, ErrLeaseLost) {
		logger().Warn("the work may have overlapped with another holder's", "lock", l.holdings[0].Name, "error", err)
	}
	return err
}

// logUnconfirmed logs a release that the store did not confirm, and returns any other error.
func (l *Lease) logUnconfirmed(err error) error {
	if !errors.Is(err, ErrUnconfirmed) {
		return err
	}
	logger().Warn("a lock may stay taken until its TTL has passed", "lock", l.holdings[0].Name, "error", err)
	return nil
}

// outcome returns the result of the call that ended the lease.
func (l *Lease) outcome() error {
	<-l.ended
	return l.endErr
}

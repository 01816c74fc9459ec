package tenure

// #include <tenure_client.h>
import "C"

// Release cancels the lease's context and frees the lock. Call it even after a loss. It takes no
// context, so that it also works during a shutdown, and it first waits for any request of
// [Lease.InstallFence] or [Lease.CheckFence] that is in flight.
//
// It returns [ErrLeaseLost] if the lease was lost before, even if only the store knew that: the work
// may then have overlapped with another holder's. If the store does not answer within 5 s, or the
// [AttemptTimeout] if that is longer, it returns [ErrUnconfirmed] and goes on in the background.
// Later calls return [ErrClosed] and do nothing, so it is safe to defer one.
func (l *Lease) Release() error {
	return l.finish(func(_ *arena, done completion) status {
		return C.tenure_client_release_async(l.handle, done.callback, done.data)
	})
}

// Done records that the job has succeeded in its period, and then releases the lease. For a lease
// without a period it is [Lease.Release].
//
// A job that was told to stop is only released, with [ErrStopping] or [ErrLeaseLost]. A record that
// fails is retried for the longer of 30 s and one TTL; after that Done returns the store's error, and
// the job may run again. With [ErrUnconfirmed], the run is recorded.
func (l *Lease) Done() error {
	return l.finish(func(_ *arena, done completion) status {
		return C.tenure_client_done_async(l.handle, done.callback, done.data)
	})
}

func (l *Lease) finish(release func(*arena, completion) status) error {
	l.stop(errReleased)
	l.requests.Lock()
	first := !l.ending
	l.ending = true
	l.requests.Unlock()
	if !first {
		<-l.ended
		return errReleased
	}
	l.endErr = (<-start(release)).err
	close(l.ended)
	return l.endErr
}

// outcome returns the result of the call that ended the lease.
func (l *Lease) outcome() error {
	<-l.ended
	return l.endErr
}

package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"errors"
	"time"
)

// These are the forms of the long waits for a bubble of testing/synctest. See bubble.go.

const (
	// Each poll for an event takes some real time, or the bubble's clock would soon overflow.
	pollMilliseconds = 1
	// An observer reads the store about once in a real second.
	observerMilliseconds = 2000
)

// grantInBubble is awaitGrant as a series of single tries.
func grantInBubble(ctx context.Context, settings *settings, f cancellable) (last result) {
	limited := ctx
	if settings.timeout != C.TENURE_CLIENT_FOREVER {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, duration(settings.timeout))
		defer cancel()
	}
	settings.timeout = 0
	ended := pollInBubble(limited, lockFreed, func(bool) bool {
		last = await(context.Background(), f)
		return !errors.Is(last.err, ErrBusy) && !errors.Is(last.err, ErrUnreachable) && !errors.Is(last.err, ErrOverloaded)
	})
	if !ended && ctx.Err() != nil {
		last.err = cancelledError(ctx, "the wait for the lock", last.err)
	}
	return last
}

// watchInBubble uses no goroutine, which would fail a test that ends with the lease still held.
func (l *Lease) watchInBubble(began time.Time) {
	time.AfterFunc(bubblePause(began), func() {
		err := l.call(func(*arena) status { return C.tenure_client_wait_stopping(l.handle, pollMilliseconds) })
		if l.stop(err) == nil {
			l.watchInBubble(began)
		}
	})
}

func (l *Lease) waitLostInBubble(ctx context.Context) (err error) {
	ended := pollInBubble(ctx, lockFreed, func(bool) bool {
		err = l.call(func(*arena) status { return C.tenure_client_wait_lost(l.handle, pollMilliseconds) })
		return err != nil
	})
	if !ended {
		return cancelledError(ctx, "the wait", nil)
	}
	l.stop(err)
	return err
}

func (o *Observer) nextInBubble(ctx context.Context) (next result) {
	ended := pollInBubble(ctx, leaderChanged, func(changed bool) bool {
		timeout := C.int64_t(pollMilliseconds)
		if changed {
			timeout = observerMilliseconds
		}
		var leader C.tenure_client_leader
		var outcome status
		next.err = invoke(func(*arena) status {
			outcome = C.tenure_client_observer_next(o.handle, timeout, &leader)
			return outcome
		})
		next.leader = takeLeader(leader)
		return outcome != C.TENURE_CLIENT_UNCHANGED
	})
	if !ended {
		next.err = cancelledError(ctx, "the wait", nil)
	}
	return next
}

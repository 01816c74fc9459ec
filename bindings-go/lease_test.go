package tenure_test

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

func TestOneHoldsAndTheNextHasAHigherToken(t *testing.T) {
	onBoth(t, func(f *fixture) {
		first := f.take("turns", tenure.TTL(10*time.Minute))
		remaining, err := first.Remaining()
		f.ok(err)
		if f.redis == nil {
			f.require(remaining == tenure.Forever, "remaining: %v", remaining)
		} else {
			f.require(remaining > 5*time.Minute && remaining <= 10*time.Minute, "remaining: %v", remaining)
		}
		want := tenure.Holding{Name: "turns", Fence: "turns", Token: first.Token(), Slot: -1}
		_, _, scheduled := first.Period()
		f.require(first.Holdings()[0] == want && !scheduled, "holdings: %v", first.Holdings())

		began := time.Now()
		f.is(errorOf(f.store.Acquire(f.ctx, "turns", tenure.Timeout(3*time.Second))), tenure.ErrBusy, "held by another client")
		f.require(time.Since(began) >= 2*time.Second, "waited for %v", time.Since(began))
		f.ok(first.Release())
		f.require(f.take("turns").Token() > first.Token(), "the token did not increase")
	})
}

func TestGoroutinesExcludeEachOther(t *testing.T) {
	onBoth(t, func(f *fixture) {
		var inside, lastToken atomic.Uint64
		var results []<-chan error
		for i := 0; i < 12; i++ {
			results = append(results, spawn(func() error {
				return f.store.With(f.ctx, "counter", func(_ context.Context, lease *tenure.Lease) error {
					defer inside.Store(0)
					if inside.Add(1) != 1 || lastToken.Swap(lease.Token()) >= lease.Token() {
						return errors.New("two holders, or a lower token")
					}
					time.Sleep(5 * time.Millisecond)
					return nil
				})
			}))
		}
		for _, result := range results {
			f.ok(receive(f, result))
		}
	})
}

func TestAWaitEndsWithItsContext(t *testing.T) {
	onBoth(t, func(f *fixture) {
		reason := errors.New("reason")
		ctx, cancel := context.WithCancelCause(f.ctx)
		defer cancel(nil)
		holder, err := f.store.Acquire(ctx, "lock")
		f.ok(err)
		waiter := spawn(func() error { return errorOf(f.store.Acquire(ctx, "lock", longTTL)) })

		brief, cancelBrief := context.WithTimeout(f.ctx, 500*time.Millisecond)
		defer cancelBrief()
		f.is(errorOf(f.store.Acquire(brief, "lock", longTTL)), context.DeadlineExceeded)
		f.is(holder.WaitLost(brief), context.DeadlineExceeded)

		cancel(reason)
		err = receive(f, waiter)
		f.is(err, context.Canceled)
		f.is(err, reason)
		f.is(errorOf(f.store.Acquire(ctx, "free")), context.Canceled)
		f.ok(holder.Context().Err())
		f.ok(holder.Release())
		f.take("lock")
	})
}

func TestACancellationThatRacesWithTheGrantLeavesNothingBehind(t *testing.T) {
	onBoth(t, func(f *fixture) {
		for i := 0; i < 200; i++ {
			ctx, cancel := context.WithTimeout(f.ctx, time.Duration(i)*10*time.Microsecond)
			if err := f.store.With(ctx, "raced", succeed, longTTL); err != nil {
				f.is(err, context.DeadlineExceeded)
			}
			cancel()
		}
		f.take("raced")
	})
}

func TestALeaseIsKeptBeyondItsTTL(t *testing.T) {
	f := onRedis(t)
	lease := f.take("kept", tenure.TTL(12*time.Second))
	runtime.GC()
	time.Sleep(13 * time.Second)
	f.ok(lease.Check())
	f.require(f.busy("kept"), "the lease has expired")
	f.ok(lease.Release())
}

func TestTheWarningComesBeforeTheLoss(t *testing.T) {
	onBoth(t, func(f *fixture) {
		lease := f.take("warned", tenure.Grace(5*time.Minute), tenure.AtMost(5*time.Minute+time.Second))
		lost := spawn(func() error { return lease.WaitLost(f.ctx) })
		f.is(f.cause(lease.Context()), tenure.ErrStopping, "time limit")
		f.is(lease.Check(), tenure.ErrStopping)
		f.ok(errorOf(lease.Remaining()))
		f.require(f.busy("warned"), "free in the grace period")
		f.ok(lease.Release())
		f.is(receive(f, lost), tenure.ErrClosed)

		lease = f.take("lost", tenure.AtMost(time.Second))
		f.is(lease.WaitLost(f.ctx), tenure.ErrLeaseLost)
		f.is(lease.Check(), tenure.ErrLeaseLost)
		f.is(errorOf(lease.Remaining()), tenure.ErrLeaseLost)
		f.is(lease.Release(), tenure.ErrLeaseLost)
	})
}

func TestExactlyOneOfSeveralReleasesCounts(t *testing.T) {
	onBoth(t, func(f *fixture) {
		lease := f.take("lock")
		fence := spawn(func() error { return lease.InstallFence(f.ctx) })
		succeeded := 0
		for _, result := range []<-chan error{spawn(lease.Release), spawn(lease.Done), spawn(lease.Release)} {
			if err := receive(f, result); err == nil {
				succeeded++
			} else {
				f.is(err, tenure.ErrClosed)
			}
		}
		f.require(succeeded == 1 && !f.busy("lock"), "%d releases succeeded", succeeded)
		if err := receive(f, fence); err != nil {
			f.is(err, tenure.ErrClosed)
		}
	})
}

func TestNamesAreBytes(t *testing.T) {
	onBoth(t, func(f *fixture) {
		names := []string{"a\x00b", "a\x00c", "\xff\r\n"}
		for _, name := range names {
			f.take(name, tenure.NoWait())
		}
		for _, name := range names {
			f.require(f.busy(name), "%q is free", name)
		}
	})
}

package tenure_test

// The cases that every entry point of Tenure must pass.

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"tenure"
)

func TestReadersDoNotStarveAWriter(t *testing.T) {
	onBoth(t, func(f *fixture) {
		for _, names := range [][]string{{"read"}, {"read too", "also"}} {
			names := names
			reader := f.take(names[0], tenure.Shared())
			writer := spawn(func() error { return f.store.WithAll(f.ctx, members(names...), succeed) })
			f.eventually("new readers wait", func() bool { return f.busy(names[0], tenure.Shared()) })
			f.ok(reader.Release())
			f.ok(receive(f, writer))
		}
	})
}

// A folder's locks have no TTL, so there a paused writer keeps its place.
func TestAPausedWriterIsNotStarved(t *testing.T) {
	f := onRedis(t)
	readersWait := func() bool { return f.busy("paused", tenure.Shared()) }
	reader := f.take("paused", tenure.Shared())
	writer := f.startRole("writer")
	f.eventually("new readers wait", readersWait)
	writer.pause(f)
	f.eventually("the writer's place expires", func() bool { return !readersWait() })
	writer.signal(syscall.SIGCONT)
	f.eventually("new readers wait again", readersWait)
	f.ok(reader.Release())
	writer.wait(f, 0)
}

func TestNoTurnstileWithoutReaders(t *testing.T) {
	onBoth(t, func(f *fixture) {
		holder := f.take("waited")
		waiter := spawn(func() error { return f.store.With(f.ctx, "waited", succeed) })
		for i := 0; i < 10; i++ {
			time.Sleep(200 * time.Millisecond)
			f.require(!f.busy("waited~turnstile"), "the waiter took the turnstile")
		}
		f.ok(holder.Release())
		f.ok(receive(f, waiter))
	})
}

// On a folder a release does not wake waiters, so only the semaphore's queue protects them.
func TestANewcomerDoesNotOvertakeWaiters(t *testing.T) {
	f := onFolder(t)
	holder := f.take("full", tenure.Permit(1))
	waiter := f.startRole("permit")
	f.eventually("the waiter is queued", func() bool { return f.busy("full~queue~1") })
	waiter.pause(f)
	f.ok(holder.Release())
	f.is(f.store.With(f.ctx, "full", succeed, tenure.Permit(1), longTTL, tenure.Timeout(3*time.Second)), tenure.ErrBusy)
	waiter.signal(syscall.SIGCONT)
	waiter.wait(f, 0)
}

func TestAtMostStartsAtTheLastGrant(t *testing.T) {
	onBoth(t, func(f *fixture) {
		const limit = 8 * time.Second
		holder := f.take("late")
		both := spawn(func() error {
			return f.store.WithAll(f.ctx, members("early", "late"), func(_ context.Context, lease *tenure.Lease) error {
				return lease.WaitLost(f.ctx)
			}, tenure.AtMost(limit), tenure.Grace(500*time.Millisecond))
		})
		f.eventually("the first member is held", func() bool { return f.busy("early") })
		time.Sleep(3 * time.Second)
		freed := time.Now()
		f.ok(holder.Release())
		f.is(receive(f, both), tenure.ErrLeaseLost, "time limit")
		f.require(time.Since(freed) >= limit-time.Millisecond, "lost after %v", time.Since(freed))
	})
}

// A slow machine can only delay the warning, and Check reads the clock, so both bounds are exact.
func expectWarningAfter(f *fixture, delay time.Duration, options ...tenure.Option) {
	began := time.Now()
	lease := f.take("limited", append(options, tenure.TTL(30*time.Second))...)
	select {
	case <-lease.Context().Done():
		f.require(time.Since(began) >= delay-time.Millisecond, "warned after %v", time.Since(began))
	case <-time.After(delay + 200*time.Millisecond):
		f.require(lease.Check() != nil, "no warning after %v", time.Since(began))
	}
	cause := f.cause(lease.Context())
	f.require(strings.Contains(cause.Error(), "time limit"), "cause: %v", cause)
}

func TestAtMostWarnsOneGraceBefore(t *testing.T) {
	onBoth(t, func(f *fixture) { expectWarningAfter(f, 7*time.Second, tenure.AtMost(10*time.Second)) })
}

func TestAtMostWithinTheGrace(t *testing.T) {
	onBoth(t, func(f *fixture) {
		err := f.store.With(f.ctx, "limited", succeed, tenure.AtMost(2*time.Second), tenure.Grace(2*time.Second))
		f.is(err, tenure.ErrInvalidArgument, "grace")
		expectWarningAfter(f, 1500*time.Millisecond, tenure.AtMost(3*time.Second))
	})
}

func TestAJobRunsUntilItHasSucceededInItsPeriod(t *testing.T) {
	onBoth(t, func(f *fixture) {
		daily := []tenure.Option{tenure.OncePer(day), tenure.Offset(time.Minute), tenure.Due(epochDay(10).Add(90 * time.Second))}
		failure := errors.New("the job failed")
		f.is(f.store.With(f.ctx, "daily", func(context.Context, *tenure.Lease) error { return failure }, daily...), failure)
		f.ok(f.take("daily", daily...).Release())

		lease := f.take("daily", daily...)
		start, end, ok := lease.Period()
		f.require(ok && start.Equal(epochDay(10).Add(time.Minute)) && end.Sub(start) == day, "period: %v to %v", start, end)
		f.require(f.busy("daily"), "the job's lock is free")
		f.ok(lease.Done())
		f.is(lease.Release(), tenure.ErrClosed)
		f.is(f.store.With(f.ctx, "daily", succeed, daily...), tenure.ErrAlreadyDone)
		f.is(f.store.With(f.ctx, "daily", succeed, tenure.Period(start, end)), tenure.ErrAlreadyDone)

		f.ok(f.store.With(f.ctx, "daily", succeed, tenure.Period(end, epochDay(40))))
		skipped := f.store.With(f.ctx, "daily", succeed, daily...)
		f.is(skipped, tenure.ErrSkipped, "may not have run")
		f.require(!errors.Is(skipped, tenure.ErrAlreadyDone) && !f.busy("daily"), "after %v", skipped)
	})
}

// A proxy delays the requests for the job's record alone.
func TestTheCancellerAndTheTimeoutCoverTheCheck(t *testing.T) {
	f := onRedis(t)
	period := tenure.Period(epochDay(1), epochDay(2))
	// With this TTL, the check would be retried for longer than the test may take.
	acquire := func(ctx context.Context, name string, options ...tenure.Option) (*proxy, <-chan error) {
		proxy := startProxy(t, f.redis, "~done")
		store := connect(t, proxy.url).store
		return proxy, spawn(func() error { return store.With(ctx, name, succeed, append(options, period, longTTL)...) })
	}
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	proxy, cancelled := acquire(ctx, "cancelled")
	_, timedOut := acquire(f.ctx, "timed out", tenure.Timeout(10*time.Second))

	f.eventually("the check has begun", func() bool { return proxy.stalled.Load() > 0 })
	f.require(f.busy("cancelled"), "the check runs without the lock")
	cancel()
	f.is(receive(f, cancelled), context.Canceled)
	f.is(receive(f, timedOut), tenure.ErrUnreachable, "period")
	for _, name := range []string{"cancelled", "timed out"} {
		f.ok(f.store.With(f.ctx, name, succeed, period, tenure.Timeout(long)))
	}
}

func TestAJobThatWasToldToStopIsNotRecorded(t *testing.T) {
	onBoth(t, func(f *fixture) {
		period := tenure.Period(epochDay(1), epochDay(2))
		soon := []tenure.Option{period, longTTL, tenure.Grace(5 * time.Minute), tenure.AtMost(5*time.Minute + time.Second)}

		lease := f.take("stopped", soon...)
		f.is(f.cause(lease.Context()), tenure.ErrStopping)
		f.is(lease.Done(), tenure.ErrStopping, "not recorded")

		f.is(f.store.With(f.ctx, "stopped", func(ctx context.Context, _ *tenure.Lease) error {
			f.cause(ctx)
			return nil
		}, soon...), tenure.ErrStopping)

		ctx, cancel := context.WithCancel(f.ctx)
		defer cancel()
		f.is(f.store.With(ctx, "stopped", func(context.Context, *tenure.Lease) error {
			cancel()
			return nil
		}, period), context.Canceled)

		f.ok(f.store.With(f.ctx, "stopped", succeed, period))

		lease = f.take("counted", append(soon, tenure.NoRetry())...)
		f.is(f.cause(lease.Context()), tenure.ErrStopping)
		f.ok(lease.Done())
	})
}

func TestAPeriodOnSeveralLocksIsRecordedForTheFirst(t *testing.T) {
	onBoth(t, func(f *fixture) {
		daily := []tenure.Option{tenure.OncePer(day), tenure.Due(epochDay(10))}
		f.ok(f.store.WithAll(f.ctx, members("report", "data"), func(context.Context, *tenure.Lease) error {
			f.require(f.busy("data"), "the second member is free")
			return nil
		}, daily...))
		f.is(f.store.With(f.ctx, "report", succeed, daily...), tenure.ErrAlreadyDone)
		f.ok(f.store.With(f.ctx, "data", succeed, daily...))
	})
}

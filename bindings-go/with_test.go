package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"tenure"
)

func TestWithHoldsTheLockUntilTheWorkEnds(t *testing.T) {
	onBoth(t, func(f *fixture) {
		type key struct{}
		var workContext context.Context
		ctx := context.WithValue(f.ctx, key{}, "value")
		f.ok(f.store.With(ctx, "nightly", func(ctx context.Context, lease *tenure.Lease) error {
			workContext = ctx
			f.require(ctx == lease.Context() && ctx.Value(key{}) == "value" && ctx.Err() == nil, "context: %v", ctx)
			f.require(lease.Token() > 0 && f.busy("nightly"), "not held")
			return nil
		}, tenure.TTL(30*time.Second)))
		f.is(context.Cause(workContext), tenure.ErrClosed)
		f.require(!f.busy("nightly"), "still held")
	})
}

func TestWithReleasesAndRecordsNothingAfterAFailure(t *testing.T) {
	onBoth(t, func(f *fixture) {
		period, failure := tenure.Period(epochDay(1), epochDay(2)), errors.New("failure")
		for name, test := range map[string]struct {
			work                func() error
			returned, recovered any
		}{
			"error":  {work: func() error { return failure }, returned: failure},
			"panic":  {work: func() error { panic(failure) }, recovered: failure},
			"Goexit": {work: func() error { runtime.Goexit(); return nil }},
		} {
			name, test := name, test
			var returned any
			var workContext context.Context
			recovered := make(chan any)
			go func() {
				defer func() { recovered <- recover() }()
				returned = f.store.With(f.ctx, name, func(ctx context.Context, _ *tenure.Lease) error {
					workContext = ctx
					return test.work()
				}, period, longTTL)
			}()
			f.require(receive(f, recovered) == test.recovered && returned == test.returned, "%s: returned %v", name, returned)
			f.require(workContext.Err() != nil, "%s: the context is not cancelled", name)
			f.ok(f.store.With(f.ctx, name, succeed, period, tenure.NoWait()))
		}
	})
}

func TestACancelledContextStopsTheWorkButKeepsTheLock(t *testing.T) {
	onBoth(t, func(f *fixture) {
		shutdown := errors.New("shutdown")
		ctx, cancel := context.WithCancelCause(f.ctx)
		defer cancel(nil)
		err := f.store.With(ctx, "lock", func(ctx context.Context, lease *tenure.Lease) error {
			cancel(shutdown)
			f.is(f.cause(ctx), shutdown)
			time.Sleep(300 * time.Millisecond)
			f.require(f.busy("lock"), "freed while the work was running")
			f.ok(lease.Check())
			return ctx.Err()
		}, longTTL)
		f.require(err == context.Canceled && !f.busy("lock"), "after %v", err)
	})
}

func TestALossNeverLooksLikeSuccessOrAShutdown(t *testing.T) {
	onBoth(t, func(f *fixture) {
		own := errors.New("the work's own error")
		for _, failure := range []error{nil, context.Canceled, fmt.Errorf("query: %w", context.Canceled), own} {
			err := f.store.With(f.ctx, "lock", func(_ context.Context, lease *tenure.Lease) error {
				f.is(lease.WaitLost(f.ctx), tenure.ErrLeaseLost)
				return failure
			}, tenure.AtMost(time.Second))
			f.is(err, tenure.ErrLeaseLost, "time limit")
			f.require(!errors.Is(err, context.Canceled) && errors.Is(err, own) == (failure == own), "%v gave %v", failure, err)
		}
	})
}

func TestWithReportsALossThatOnlyTheReleaseFinds(t *testing.T) {
	f := onRedis(t)
	for _, releasesItself := range []bool{false, true} {
		f.is(f.store.With(f.ctx, "lock", func(ctx context.Context, lease *tenure.Lease) error {
			f.ok(errorOf(f.store.Break(ctx, "lock", lease.Token())))
			if releasesItself {
				_ = lease.Release()
			}
			return nil
		}, longTTL), tenure.ErrLeaseLost, "the store no longer has it")
	}
}

func TestTheWorkCanEndItsOwnLease(t *testing.T) {
	onBoth(t, func(f *fixture) {
		period := tenure.Period(epochDay(1), epochDay(2))
		f.ok(f.store.With(f.ctx, "job", func(_ context.Context, lease *tenure.Lease) error { return lease.Release() }, period))
		f.ok(f.store.With(f.ctx, "job", func(_ context.Context, lease *tenure.Lease) error { return lease.Done() }, period))
		f.is(f.store.With(f.ctx, "job", succeed, period), tenure.ErrAlreadyDone)
	})
}

func TestAFailedRunCanCount(t *testing.T) {
	onBoth(t, func(f *fixture) {
		period := tenure.Period(epochDay(1), epochDay(2))
		f.ok(f.take("one attempt", period, tenure.NoRetry()).Release())
		f.is(f.store.With(f.ctx, "one attempt", succeed, period), tenure.ErrAlreadyDone)
		f.ok(f.take("interval", tenure.AtLeast(time.Hour)).Release())
		f.is(f.store.With(f.ctx, "interval", succeed, tenure.AtLeast(time.Hour)), tenure.ErrAlreadyDone)
	})
}

func TestWorkThatReleasesAfterAStopDoesNotHideIt(t *testing.T) {
	onBoth(t, func(f *fixture) {
		err := f.store.With(f.ctx, "lock", func(ctx context.Context, lease *tenure.Lease) error {
			defer lease.Release()
			<-ctx.Done()
			return nil
		}, longTTL, tenure.AtMost(61*time.Second), tenure.Grace(time.Minute))
		if !errors.Is(err, tenure.ErrStopping) {
			f.Fatalf("got %v", err)
		}
	})
}

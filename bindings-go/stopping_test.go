package tenure_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"tenure"
)

// This fills the scheduler of the process, so it runs alone.
func TestBusyGoroutinesDoNotDelayTheStop(t *testing.T) {
	f := connect(t, t.TempDir())
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var ctx context.Context
	var workers sync.WaitGroup
	begin := make(chan struct{})
	// With time slices of at least 10 ms, one round of them takes longer than the grace period.
	for i := 0; i < 4000; i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for <-begin; ; {
				select {
				case <-ctx.Done():
					return
				default:
				}
			}
		}()
	}
	lease := f.take("busy", tenure.Grace(30*time.Second), tenure.AtMost(31*time.Second))
	ctx, cancel := context.WithCancel(lease.Context())
	defer cancel()
	close(begin)
	workers.Wait()
	f.ok(errorOf(lease.Remaining()))
	f.is(context.Cause(ctx), tenure.ErrStopping)
}

func TestACancelledJobCannotRecordItself(t *testing.T) {
	f := onFolder(t)
	period := tenure.Period(epochDay(1), epochDay(2))
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	f.is(f.store.With(ctx, "job", func(_ context.Context, lease *tenure.Lease) error {
		cancel()
		return lease.Done()
	}, period), context.Canceled, "told to stop")
	f.ok(f.store.With(f.ctx, "job", succeed, period))
}

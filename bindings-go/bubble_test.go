//go:build go1.25

// synctest needs the timers of Go 1.23, and go.mod names an older version.
//go:debug asynctimerchan=0

package tenure_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tenure"
)

func inBubble(t *testing.T, test func(*fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := connect(t, newMemoryURL())
		f.ctx = t.Context()
		test(f)
	})
}

func TestBubbleHoldersSleepInTurn(t *testing.T) {
	inBubble(t, func(f *fixture) {
		for mode, want := range map[tenure.Mode]time.Duration{{}: 4 * day, tenure.Permit(2): 2 * day, tenure.Shared(): day} {
			began := time.Now()
			f.ok(inParallel(4, func(int) error {
				return f.store.With(f.ctx, "lock", func(context.Context, *tenure.Lease) error {
					time.Sleep(day)
					return nil
				}, mode, longTTL)
			}))
			f.require(time.Since(began) == want, "took %v, want %v", time.Since(began), want)
		}
	})
}

func TestBubbleWaitsEndOnItsClock(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.take("lock")
		began := time.Now()
		ctx, cancel := context.WithTimeout(f.ctx, day)
		defer cancel()
		f.is(f.waitForLock(tenure.Timeout(time.Hour))(ctx), tenure.ErrBusy)
		f.require(time.Since(began) == time.Hour, "took %v", time.Since(began))
		f.is(f.waitForLock()(ctx), context.DeadlineExceeded)
		f.everyWaitMeets(tenure.ErrBusy, "held by another client")
	})
}

func TestBubbleWorkIsToldOfALoss(t *testing.T) {
	inBubble(t, func(f *fixture) {
		lease := f.take("lock", tenure.AtMost(2*time.Second))
		<-lease.Context().Done()
		f.is(lease.WaitLost(f.ctx), tenure.ErrLeaseLost)
	})
}

func TestBubbleObserversSeeChanges(t *testing.T) {
	inBubble(t, func(f *fixture) {
		observer, err := f.store.Observe("office")
		f.ok(err)
		var leader *tenure.Leader
		next := func() (err error) {
			leader, err = observer.Next(f.ctx)
			return err
		}
		waiting := spawn(next)
		time.Sleep(time.Hour)
		lease, err := f.store.Campaign(f.ctx, "office", "here", longTTL)
		f.ok(err)
		defer lease.Release()
		f.ok(<-waiting)
		f.require(leader.Value == "here", "the leader is %v", leader)
		waiting = spawn(next)
		f.ok(observer.Close())
		f.is(<-waiting, tenure.ErrClosed)
	})
}

func TestBubbleStoresAndLocksOutliveIt(t *testing.T) {
	f := connect(t, newMemoryURL())
	f.take("outside")
	synctest.Test(t, func(t *testing.T) {
		_, err := f.store.Acquire(t.Context(), "left", longTTL)
		if err == nil {
			f.store, err = tenure.Connect(t.Context(), f.url)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	f.require(f.held("left"), "the lock is free")
	f.ok(f.store.Close())
}

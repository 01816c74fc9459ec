package tenure_test

import (
	"context"
	"reflect"
	"testing"
	"time"

	"tenure"
)

func TestObserversSeeTheLeaderAndItsValue(t *testing.T) {
	onBoth(t, func(f *fixture) {
		observer, err := f.store.Observe("office")
		f.ok(err)
		expect := func(want *tenure.Leader) {
			f.Helper()
			observed, err := observer.Next(f.ctx)
			f.ok(err)
			read, err := f.store.Leader(f.ctx, "office")
			f.ok(err)
			f.require(reflect.DeepEqual(observed, want) && reflect.DeepEqual(read, want), "got %v and %v, want %v", observed, read, want)
		}
		brief, cancel := context.WithTimeout(f.ctx, 200*time.Millisecond)
		defer cancel()
		f.is(errorOf(observer.Next(brief)), context.DeadlineExceeded)

		f.ok(f.store.Lead(f.ctx, "office", "one", func(_ context.Context, lease *tenure.Lease) error {
			f.is(errorOf(f.store.Campaign(f.ctx, "office", "rival", tenure.NoWait())), tenure.ErrBusy)
			expect(&tenure.Leader{Token: lease.Token(), Value: "one"})
			for _, value := range []string{"t\x00o", ""} {
				f.ok(lease.Proclaim(value))
				expect(&tenure.Leader{Token: lease.Token(), Value: value})
			}
			return nil
		}, longTTL))
		expect(nil)

		waiting := spawn(func() error { return errorOf(observer.Next(f.ctx)) })
		time.Sleep(200 * time.Millisecond)
		f.ok(observer.Close())
		f.is(receive(f, waiting), tenure.ErrClosed, "observer")
		f.is(errorOf(observer.Next(f.ctx)), tenure.ErrClosed, "observer")
		f.is(observer.Close(), tenure.ErrClosed, "observer")
	})
}

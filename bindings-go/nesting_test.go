package tenure_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"tenure"
)

// The logger belongs to the process, so these tests run alone.
func countNestingWarnings(t *testing.T) func() int {
	var log logBuffer
	tenure.SetLogger(slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(func() { tenure.SetLogger(nil) })

	return func() int {
		log.mu.Lock()
		defer log.mu.Unlock()
		return strings.Count(log.text.String(), `level=WARN msg="nested lock`)
	}
}

func TestANestedLockWarnsOnceAndStillWaits(t *testing.T) {
	warnings := countNestingWarnings(t)
	f := connect(t, newMemoryURL())

	var started <-chan error
	f.ok(f.store.With(f.ctx, "lock", func(ctx context.Context, lease *tenure.Lease) error {
		f.require(tenure.LeaseFromContext(ctx) == lease, "the context lacks its lease")
		inside := context.WithoutCancel(ctx)
		started = spawn(func() error { return f.store.With(inside, "lock", succeed) })
		f.eventually("the warning is logged", func() bool { return warnings() > 0 })

		f.is(f.store.With(ctx, "lock", succeed, tenure.NoWait()), tenure.ErrBusy)
		return nil
	}, longTTL))

	f.ok(receive(f, started))
	f.require(warnings() == 1, "%d warnings", warnings())
}

func TestOnlyALockThatItsOwnHolderExcludesIsNested(t *testing.T) {
	warnings := countNestingWarnings(t)
	f := connect(t, newMemoryURL())
	exclusive := tenure.Mode{}

	for i, test := range []struct {
		outer, inner tenure.Mode
		store        *tenure.Store
		name         string
		want         int
	}{
		{exclusive, exclusive, connect(t, f.url).store, "lock", 1},
		{exclusive, tenure.Shared(), f.store, "lock", 1},
		{tenure.Shared(), exclusive, f.store, "lock", 1},
		{tenure.Permit(1), tenure.Permit(1), f.store, "lock", 1},
		{tenure.Permit(2), tenure.Permit(2), f.store, "lock", 0},
		{tenure.Shared(), tenure.Shared(), f.store, "lock", 0},
		{exclusive, tenure.SlotsOnly(2), f.store, "lock", 0},
		{exclusive, exclusive, f.store, "other", 0},
		{exclusive, exclusive, connect(t, newMemoryURL()).store, "lock", 0},
	} {
		before := warnings()
		outer := f.take("lock", test.outer)
		err := test.store.With(outer.Context(), test.name, succeed, test.inner, tenure.NoWait())
		f.require((err != nil) == (test.want == 1), "case %d got %v", i, err)
		f.require(warnings()-before == test.want, "case %d logged %d warnings", i, warnings()-before)
		f.ok(outer.Release())
	}

	before := warnings()
	ended := f.take("lock")
	f.ok(ended.Release())
	f.ok(f.store.With(context.WithoutCancel(ended.Context()), "lock", succeed))
	f.require(warnings() == before, "a lease that has ended is taken for a holder")
}

func TestTheOptionsOfATransactionNeedOne(t *testing.T) {
	f := connect(t, newMemoryURL())
	f.is(f.store.With(f.ctx, "lock", succeed, tenure.FenceTimeout(long)), tenure.ErrInvalidArgument, "pass it to Fenced")
	f.is(f.store.Fenced(f.ctx, "lock", tenure.Postgres(nil, nil)), tenure.ErrInvalidArgument, "is nil")
}

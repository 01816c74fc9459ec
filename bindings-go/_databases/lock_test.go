package databases

import (
	"context"
	"errors"
	"testing"
	"time"

	"tenure"
)

// noticesSoon makes a lease learn within seconds that its lock was broken.
var noticesSoon = tenure.TTL(12 * time.Second)

func TestTheLockIsHeldInTheBlockAndReleasedAfterEveryEnding(t *testing.T) {
	each(t, func(f *fixture) {
		isHeld := do(func() { f.require(!f.isFree(), "the lock is free in the block") })
		f.ok(f.store.Fenced(f.ctx, f.name, f.deposit(isHeld), longTTL))
		f.require(f.isFree(), "held after a commit")

		f.is(f.store.Fenced(f.ctx, f.name, f.deposit(fail), longTTL), errBlock)
		f.require(f.isFree(), "held after an error")

		func() {
			defer func() { _ = recover() }()
			_ = f.store.Fenced(f.ctx, f.name, f.deposit(do(func() { panic(errBlock) })), longTTL)
		}()
		f.require(f.isFree(), "held after a panic")

		f.ok(tenure.Fenced(f.ctx, f.name, 99, f.deposit()))
		f.is(f.store.Fenced(f.ctx, f.name, f.forbidden(), longTTL), tenure.ErrStaleToken)
		f.require(f.isFree(), "held after a rejection")
		f.hasTotal(2)
	})
}

func TestRefusalsComeBeforeTheAcquire(t *testing.T) {
	each(t, func(f *fixture) {
		holder, err := f.store.Acquire(f.ctx, f.name, longTTL)
		f.ok(err)
		defer holder.Release()
		try := func(options ...tenure.Option) error {
			return f.store.Fenced(f.ctx, f.name, f.forbidden(), append(options, tenure.NoWait())...)
		}

		f.is(try(), tenure.ErrBusy)
		f.is(try(tenure.Shared()), tenure.ErrFenceRefused, "a reader")
		f.is(try(tenure.OncePer(time.Hour)), tenure.ErrFenceRefused, "a period")
		f.is(try(tenure.FenceTimeout(-time.Millisecond)), tenure.ErrInvalidArgument)
	})
}

func TestEachKindOfLockChoosesItsFences(t *testing.T) {
	each(t, func(f *fixture) {
		// Each lock gets the token 1, so only a fence with a higher one rejects it.
		f.ok(tenure.Fenced(f.ctx, "taken", 9, f.deposit()))
		both := []tenure.Member{{Name: "taken"}, {Name: "a"}}
		f.is(f.store.FencedAll(f.ctx, both, f.forbidden(), longTTL), tenure.ErrStaleToken, `"taken"`)
		f.ok(f.store.FencedAll(f.ctx, []tenure.Member{{Name: "c"}, {Name: "b"}}, f.deposit(), longTTL))

		f.ok(f.store.Fenced(f.ctx, "taken", f.deposit(), tenure.Permit(1), longTTL))
		slot, err := tenure.SlotName("taken", 0)
		f.ok(err)
		f.ok(tenure.Fenced(f.ctx, slot, 9, f.deposit()))
		f.is(f.store.Fenced(f.ctx, "taken", f.forbidden(), tenure.Permit(1), longTTL), tenure.ErrStaleToken, slot)

		lead := func(ctx context.Context, lease *tenure.Lease) error { return lease.Fenced(ctx, f.forbidden()) }
		f.is(f.store.Lead(f.ctx, "taken", "here", lead, longTTL), tenure.ErrStaleToken)
		f.is(f.store.With(f.ctx, "a", lead, tenure.Shared(), longTTL), tenure.ErrFenceRefused, "a reader")
		f.hasTotal(4)
	})
}

func TestANameIsData(t *testing.T) {
	each(t, func(f *fixture) {
		name := "'; -- $1 ?1 @p1 \x00\xff\n"
		f.ok(tenure.Fenced(f.ctx, name, 1<<63-1, f.deposit()))
		f.is(f.store.Fenced(f.ctx, name, f.forbidden()), tenure.ErrStaleToken, "9223372036854775807")
	})
}

func TestALossInsideTheBlockOnlySignalsAndIsLogged(t *testing.T) {
	each(t, func(f *fixture) {
		f.ok(f.store.Fenced(f.ctx, f.name, f.deposit(f.lose, increment), noticesSoon))
		f.hasTotal(2)
		f.require(f.hasLogged("committed, but its lease was lost"), "the loss was not logged")
	})
}

func TestALossBeforeTheBlockIsAnErrorAndEndsTheWaitForAConnection(t *testing.T) {
	each(t, func(f *fixture) {
		single := f.connect(f.address, 1)
		f.ok(tenure.Fenced(f.ctx, "other", 1, single.transaction(func(context.Context, session) error {
			waiting := spawn(func() error { return f.store.Fenced(f.ctx, f.name, f.forbiddenIn(single), noticesSoon) })
			f.eventually("the lock is held", func() bool { return !f.isFree() })
			_, err := f.store.Break(f.ctx, f.name, 1)
			f.is(<-waiting, tenure.ErrLeaseLost)
			return err
		})))
	})
}

func TestAtMostCancelsTheBlockAndNothingCommits(t *testing.T) {
	each(t, func(f *fixture) {
		endings := map[string]func(context.Context) error{
			"obeys":   context.Context.Err,
			"ignores": func(context.Context) error { return nil },
		}
		for how, ending := range endings {
			var cause error
			// On a slow machine, a short limit passes before the block.
			for limit := time.Second; cause == nil; limit *= 2 {
				err := f.store.Fenced(f.ctx, f.name, f.db.transaction(func(ctx context.Context, tx session) error {
					f.ok(increment(f.ctx, tx))
					<-ctx.Done()
					cause = context.Cause(ctx)
					return ending(ctx)
				}), tenure.AtMost(limit), tenure.Grace(100*time.Millisecond))

				f.is(err, tenure.ErrLeaseLost, "time limit")
				f.require(!errors.Is(err, context.Canceled), "a block that %s looks cancelled by its caller", how)
			}
			f.is(cause, tenure.ErrLeaseLost, "time limit")
		}
		f.hasTotal(0)
	})
}

func TestTheCallersCancellationReachesTheBlockAndRollsBack(t *testing.T) {
	each(t, func(f *fixture) {
		ctx, cancel := context.WithCancel(f.ctx)
		defer cancel()
		f.is(f.store.Fenced(ctx, f.name, f.deposit(do(cancel), increment), longTTL), context.Canceled)
		f.is(f.store.Fenced(ctx, f.name, f.forbidden(), longTTL), context.Canceled)
		f.is(tenure.Fenced(ctx, f.name, 5, f.forbidden()), context.Canceled)

		f.ok(f.store.Fenced(f.ctx, f.name, f.deposit(), tenure.NoWait()))
		f.hasTotal(1)
	})
}

func TestABlockThatReturnsNilCommitsAlthoughItsContextHasEnded(t *testing.T) {
	each(t, func(f *fixture) {
		ctx, cancel := context.WithCancel(f.ctx)
		defer cancel()
		f.ok(f.store.Fenced(ctx, f.name, f.db.transaction(func(_ context.Context, tx session) error {
			cancel()
			return increment(f.ctx, tx)
		}), longTTL))
		f.hasTotal(1)
	})
}

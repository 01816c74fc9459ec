package databases

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"tenure"
)

func TestAContextThatEndsDuringASlowCommitDoesNotCancelIt(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		forms := []func(context.Context, tenure.Transaction) error{
			func(ctx context.Context, work tenure.Transaction) error {
				return f.store.Fenced(ctx, f.name, work, longTTL)
			},
			func(ctx context.Context, work tenure.Transaction) error {
				return f.store.With(ctx, f.name, func(ctx context.Context, lease *tenure.Lease) error {
					return lease.Fenced(ctx, work)
				}, longTTL)
			},
			func(ctx context.Context, work tenure.Transaction) error { return tenure.Fenced(ctx, f.name, 9, work) },
		}

		for _, form := range forms {
			ctx, cancel := context.WithCancel(f.ctx)
			f.ok(form(ctx, depositIn(relay.db, relay.at("commit", func(_ net.Conn, forward func()) {
				cancel()
				time.Sleep(short) // For a driver to act on the cancellation.
				forward()
			}))))
			f.require(ctx.Err() != nil, "the relay saw no commit")
			cancel()
		}
		f.hasTotal(3)
	}, postgres, mysql)
}

func TestTheLockIsHeldUntilTheCommitHasEnded(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		wasFree := make(chan bool, 1)
		f.ok(f.store.Fenced(f.ctx, f.name, depositIn(relay.db, relay.at("commit", func(_ net.Conn, forward func()) {
			wasFree <- f.isFree()
			forward()
		})), longTTL))
		f.require(!<-wasFree, "the lock was free before the commit")
	}, postgres, mysql)
}

func TestAtMostNeverInterruptsACommit(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		outlast := func(ctx context.Context, tx session) error {
			lease := tenure.LeaseFromContext(ctx)
			return relay.at("commit", func(_ net.Conn, forward func()) {
				_ = lease.WaitLost(f.ctx)
				time.Sleep(short)
				forward()
			})(ctx, tx)
		}

		// On a slow machine, a short limit passes before the commit.
		err := tenure.ErrLeaseLost
		for limit := time.Second; errors.Is(err, tenure.ErrLeaseLost); limit *= 2 {
			relay.trap.Store(nil)
			err = f.store.Fenced(f.ctx, f.name, depositIn(relay.db, outlast), tenure.AtMost(limit), tenure.Grace(short))
		}
		f.ok(err)
		f.hasTotal(1)
		f.require(f.hasLogged("committed, but its lease was lost"), "the loss was not logged")
	}, postgres, mysql)
}

func TestASilentServerDoesNotHoldUpAFailedCall(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		silence, end := context.WithCancel(f.ctx)
		defer end()
		hold := relay.at("rollback", func(_ net.Conn, forward func()) {
			<-silence.Done()
			forward()
		})

		f.is(f.store.Fenced(f.ctx, f.name, depositIn(relay.db, hold, fail), longTTL), errBlock)
		f.require(silence.Err() == nil, "the call waited for the server")
		f.require(f.isFree(), "the lock is still held")

		end()
		f.ok(f.store.Fenced(f.ctx, f.name, f.deposit(), longTTL))
		f.hasTotal(1)
	}, postgres, mysql)
}

func TestACutBeforeTheCommitIsAnOrdinaryError(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		// Any request has the empty text, and the next one is the last check.
		f.isCertain(f.store.Fenced(f.ctx, f.name, depositIn(relay.db, relay.at("", cutBefore)), longTTL))
		f.ok(f.store.Fenced(f.ctx, f.name, depositIn(relay.db), longTTL))
		f.hasTotal(1)
	}, postgres, mysql)
}

func TestACutDuringTheCommitIsUnknown(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		for _, cut := range []fault{cutBefore, cutAfter} {
			err := f.store.Fenced(f.ctx, f.name, depositIn(relay.db, relay.at("commit", cut)), longTTL)
			f.is(err, tenure.ErrCommitUnknown, f.name, "read the data")
			f.require(f.isFree(), "the lock is still held")
		}

		// This waits for the transaction whose reply was lost.
		f.ok(f.store.Fenced(f.ctx, f.name, depositIn(relay.db), longTTL))
		f.hasTotal(2)
	}, postgres, mysql)
}

func TestASessionThatIsEndedInItsCommitIsUnknown(t *testing.T) {
	each(t, func(f *fixture) {
		f.execute(`CREATE FUNCTION end_session() RETURNS trigger LANGUAGE plpgsql
			AS $$ BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); RETURN NULL; END $$`)
		f.execute(`CREATE CONSTRAINT TRIGGER end_session AFTER UPDATE ON counters INITIALLY DEFERRED
			FOR EACH ROW EXECUTE FUNCTION end_session()`)
		f.is(f.store.Fenced(f.ctx, f.name, f.deposit(), longTTL), tenure.ErrCommitUnknown)
	}, postgres)
}

func TestARefusedCommitIsCertainAndEndsItsTransaction(t *testing.T) {
	each(t, func(f *fixture) {
		f.execute("CREATE TABLE children (parent integer REFERENCES counters (id) DEFERRABLE INITIALLY DEFERRED)")
		single := f.connect(f.address, 1)

		err := f.store.Fenced(f.ctx, f.name, depositIn(single, statement("INSERT INTO children VALUES (9)")), longTTL)
		f.isCertain(err)
		var details interface{ SQLState() string }
		f.require(f.server == sqlite || errors.As(err, &details) && details.SQLState() == "23503", "got %v", err)

		f.ok(f.store.Fenced(f.ctx, f.name, depositIn(single), longTTL))
		f.hasTotal(1)
	}, postgres, sqlite)
}

func TestTheErrorOfALostLeaseCountsOnlyWhatHasCommitted(t *testing.T) {
	each(t, func(f *fixture) {
		err := f.store.With(f.ctx, f.name, func(ctx context.Context, lease *tenure.Lease) error {
			f.ok(lease.Fenced(ctx, f.deposit()))
			f.is(lease.Fenced(ctx, f.deposit(fail)), errBlock)
			f.ok(lease.Fenced(ctx, f.deposit(f.lose)))
			f.is(lease.Fenced(ctx, f.forbidden()), tenure.ErrLeaseLost, "2 fenced transactions committed")
			return context.Cause(ctx)
		}, noticesSoon)

		f.is(err, tenure.ErrLeaseLost, "2 fenced transactions committed")
		f.reports(err, 2, false)
		f.hasTotal(2)
	})
}

func TestACommitWithoutAReplyStaysUnknownInTheErrorOfTheLease(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		err := f.store.With(f.ctx, f.name, func(ctx context.Context, lease *tenure.Lease) error {
			f.ok(lease.Fenced(ctx, depositIn(relay.db)))
			f.is(lease.Fenced(ctx, depositIn(relay.db, relay.at("commit", cutAfter))), tenure.ErrCommitUnknown)
			_, err := f.store.Break(ctx, f.name, lease.Token())
			return err
		}, longTTL)

		f.is(err, tenure.ErrLeaseLost, "1 fenced transaction committed, and the outcome of another is unknown")
		f.reports(err, 1, true)
	}, postgres, mysql)
}

func TestABlockThatIsOpenElsewhereIsUnknownUntilItEnds(t *testing.T) {
	each(t, func(f *fixture) {
		lease, err := f.store.Acquire(f.ctx, f.name, longTTL)
		f.ok(err)
		resume := f.pause(lease)
		_, err = f.store.Break(f.ctx, f.name, lease.Token())
		f.ok(err)

		lost := lease.Release()
		f.reports(lost, 0, true)
		f.ok(resume())
		f.reports(lost, 1, false)
		f.is(lease.Fenced(f.ctx, f.forbidden()), tenure.ErrClosed)
	})
}

func (f *fixture) reports(err error, committed int, isUnknown bool) {
	f.Helper()
	var details *tenure.Error
	f.require(errors.As(err, &details), "got %v", err)
	f.require(details.Committed() == committed && details.CommitUnknown() == isUnknown, "wrong figures in %v", err)
}

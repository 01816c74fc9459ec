package databases

import (
	"context"
	"database/sql"
	"errors"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v4"

	"tenure"
)

const updates = 20

func TestATransactionsLockKeepsEveryUpdate(t *testing.T) {
	each(t, func(f *fixture) { f.keepsEveryUpdate(f.address) }, postgres)
}

func TestATransactionsLockKeepsEveryUpdateThroughPgBouncer(t *testing.T) {
	each(t, func(f *fixture) {
		address := f.addressIn("TENURE_TEST_PGBOUNCER_URL")
		address.Path = f.address.Path
		// Before its version 1.21, PgBouncer cannot keep pgx's prepared statements.
		if !strings.HasSuffix(f.Name(), "/pq") {
			address.RawQuery = "statement_cache_mode=describe"
		}
		f.keepsEveryUpdate(address)
	}, postgres)
}

func TestATransactionIsUsableAfterItsLockWasBusy(t *testing.T) {
	each(t, func(f *fixture) {
		holder := f.beginWithLock()
		tx := f.begin()
		f.ok(tx.execute(f.ctx, "SET LOCAL lock_timeout = '1ms'"))

		f.is(lockIn(f.ctx, tx, f.name, tenure.NoWait()), tenure.ErrBusy, f.name)
		for _, ctx := range []context.Context{f.ctx, context.Background()} {
			began := time.Now()
			f.is(lockIn(ctx, tx, f.name, tenure.Timeout(short)), tenure.ErrBusy)
			f.require(time.Since(began) >= short, "it did not wait for its timeout")
		}
		f.hasEnded("busy")

		setting, err := tx.value(f.ctx, "SHOW lock_timeout")
		f.ok(err)
		f.require(setting == "1ms", "lock_timeout is %s", setting)
		f.ok(holder.rollBack())
		f.ok(lockIn(f.ctx, tx, f.name, tenure.NoWait()))
		f.hasEnded("granted")
	}, postgres)
}

func TestATransactionIsUsableAfterItsWaitWasCancelled(t *testing.T) {
	each(t, func(f *fixture) {
		f.beginWithLock()
		tx := f.begin()
		ctx, cancel := context.WithCancel(f.ctx)
		defer cancel()

		result := spawn(func() error { return lockIn(ctx, tx, f.name) })
		f.awaitWaiter()
		cancel()
		err := <-result
		f.is(err, context.Canceled)
		f.is(tenure.LastObstacle(err), tenure.ErrBusy)
		f.hasEnded("cancelled")

		// A context that has ended takes no lock, even a free one.
		f.is(lockIn(ctx, tx, 7), context.Canceled)
		f.ok(lockIn(f.ctx, f.begin(), 7, tenure.NoWait()))

		f.ok(increment(f.ctx, tx))
		f.ok(tx.commit())
		f.hasTotal(1)
	}, postgres)
}

func TestACancelledWaitGivesUpOnASilentServer(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	err := tenure.LockPgxTransaction(ctx, silentTransaction{onQuery: cancel}, 7)
	if !errors.Is(err, context.Canceled) || !errors.Is(tenure.LastObstacle(err), errInterrupted) {
		t.Fatalf("got %v, after %v", err, tenure.LastObstacle(err))
	}
}

func TestSharedHoldersOfATransactionsLockOverlapAndExcludeWriters(t *testing.T) {
	each(t, func(f *fixture) {
		first := f.beginWithLock(tenure.Shared())
		second := f.beginWithLock(tenure.Shared(), tenure.NoWait())
		writer := f.begin()
		f.is(lockIn(f.ctx, writer, f.name, tenure.NoWait()), tenure.ErrBusy)
		f.is(f.store.Fenced(f.ctx, f.name, f.forbidden(), longTTL, tenure.FenceTimeout(short)), tenure.ErrFenceTimeout)

		f.ok(first.commit())
		f.ok(second.commit())
		f.ok(lockIn(f.ctx, writer, f.name, tenure.NoWait()))

		// A reader that has waited is still only a reader.
		reader := f.begin()
		result := spawn(func() error { return lockIn(f.ctx, reader, f.name, tenure.Shared()) })
		f.awaitWaiter()
		f.ok(writer.commit())
		f.ok(<-result)
		f.beginWithLock(tenure.Shared(), tenure.NoWait())
	}, postgres)
}

func TestNumbersAndPairsArePostgresOwnKeys(t *testing.T) {
	each(t, func(f *fixture) {
		const large int64 = -1 << 63
		holder := f.begin()
		for _, key := range []string{"7", strconv.FormatInt(large, 10), "1, -2"} {
			f.ok(holder.execute(f.ctx, "SELECT pg_advisory_xact_lock("+key+")"))
		}

		tx := f.begin()
		f.is(lockIn(f.ctx, tx, 7, tenure.NoWait()), tenure.ErrBusy)
		f.is(lockIn(f.ctx, tx, large, tenure.NoWait()), tenure.ErrBusy)
		f.is(lockIn(f.ctx, tx, [2]int32{1, -2}, tenure.Timeout(short)), tenure.ErrBusy)
		f.ok(lockIn(f.ctx, tx, "7", tenure.NoWait()))
		f.ok(lockIn(f.ctx, tx, [2]int32{-2, 1}, tenure.NoWait()))
	}, postgres)
}

func TestADeadlockOfTransactionsIsTheDriversError(t *testing.T) {
	each(t, func(f *fixture) {
		both := []openTransaction{f.begin(), f.begin()}
		for key, tx := range both {
			f.ok(lockIn(f.ctx, tx, key))
		}

		cross := func(index int) error {
			defer both[index].rollBack()
			return lockIn(context.Background(), both[index], 1-index, tenure.Timeout(long))
		}
		other := spawn(func() error { return cross(0) })
		err := errors.Join(cross(1), <-other)

		var server interface{ SQLState() string }
		f.require(errors.As(err, &server) && server.SQLState() == "40P01", "got %v", err)
	}, postgres)
}

func TestATransactionsLockRefusesATransactionThatHasEnded(t *testing.T) {
	each(t, func(f *fixture) {
		committed := f.begin()
		f.ok(committed.commit())
		f.is(lockIn(f.ctx, committed, f.name), tenure.ErrInvalidArgument, "no transaction is open")

		// The driver's object does not know of this commit.
		unaware := f.begin()
		f.ok(unaware.execute(f.ctx, "COMMIT"))
		f.is(lockIn(f.ctx, unaware, f.name), tenure.ErrInvalidArgument, "no transaction is open")
		f.hasEnded("failed")

		f.is(tenure.LockTransaction(f.ctx, (*sql.Tx)(nil), f.name), tenure.ErrInvalidArgument, "nil")
	}, postgres)
}

func TestATransactionsLockRefusesAnOldSnapshot(t *testing.T) {
	each(t, func(f *fixture) {
		for _, level := range []string{"REPEATABLE READ", "SERIALIZABLE"} {
			tx := f.begin()
			f.ok(tx.execute(f.ctx, "SET TRANSACTION ISOLATION LEVEL "+level))
			f.is(lockIn(f.ctx, tx, f.name, tenure.NoWait()), tenure.ErrInvalidArgument, level)
		}
	}, postgres)
}

func TestATransactionsLockRefusesAStandby(t *testing.T) {
	each(t, func(f *fixture) {
		tx := f.beginIn(f.connect(f.addressIn("TENURE_TEST_STANDBY_URL"), 1), sql.TxOptions{ReadOnly: true})
		f.is(lockIn(f.ctx, tx, f.name), tenure.ErrUnsafeSettings, "standby")
	}, postgres)
}

func TestATransactionsLockRefusesAnotherDatabase(t *testing.T) {
	each(t, func(f *fixture) {
		// SQLite needs no server, so it is tested with every driver.
		if f.server == postgres {
			f = (&fixture{T: f.T, driver: drivers["sqlite"], ctx: f.ctx}).withAnotherDatabase()
		}
		f.is(lockIn(f.ctx, f.begin(), f.name), tenure.ErrUnsupported, "needs PostgreSQL")
	})
}

func TestATransactionsLockRefusesInvalidArguments(t *testing.T) {
	each(t, func(f *fixture) {
		tx := f.begin()
		for _, name := range []string{"", strings.Repeat("n", 1<<16)} {
			f.is(lockIn(f.ctx, tx, name), tenure.ErrInvalidArgument, "a lock's name")
		}
		for _, option := range []tenure.Option{longTTL, tenure.Permit(2), tenure.Label("x"), tenure.OncePer(time.Hour)} {
			f.is(lockIn(f.ctx, tx, f.name, option), tenure.ErrInvalidArgument, "only the options")
		}
	}, postgres)
}

func TestALongWaitForATransactionsLockNamesTheBackendOfItsHolder(t *testing.T) {
	each(t, func(f *fixture) {
		holder := f.beginWithLock()
		backend, err := holder.value(f.ctx, "SELECT pg_backend_pid()")
		f.ok(err)

		tx := f.begin()
		result := spawn(func() error { return lockIn(context.Background(), tx, f.name) })
		f.eventually("the warning names the backend", func() bool {
			return logged.has(`level=WARN .*still waiting.* lock=` + f.name + ` .*\b` + backend + `\b`)
		})
		f.ok(holder.commit())
		f.ok(<-result)
	}, postgres)
}

var errInterrupted = errors.New("the statement was interrupted")

// A silentTransaction answers no query.
type silentTransaction struct {
	pgx.Tx
	onQuery func()
}

func (silentTransaction) Conn() *pgx.Conn { return nil }

func (tx silentTransaction) Query(ctx context.Context, _ string, _ ...any) (pgx.Rows, error) {
	tx.onQuery()
	select {
	case <-ctx.Done():
		return nil, errInterrupted
	case <-time.After(long):
		return nil, errors.New("the statement was never interrupted")
	}
}

// keepsEveryUpdate makes the updates wait behind a holder, so that they all contend.
func (f *fixture) keepsEveryUpdate(address *url.URL) {
	db := f.connect(address, 2*poolSize)
	holder := f.beginWithLock()
	wait := inParallel(updates, func() error {
		tx, err := db.begin(f.ctx, sql.TxOptions{})
		if err != nil {
			return err
		}
		defer tx.rollBack()

		if err := lockIn(f.ctx, tx, f.name); err != nil {
			return err
		}
		if err := increment(f.ctx, tx); err != nil {
			return err
		}
		return tx.commit()
	})

	f.awaitWaiter()
	f.ok(holder.commit())
	f.ok(wait())
	f.hasTotal(updates)
}

func (f *fixture) begin() openTransaction { return f.beginIn(f.db, sql.TxOptions{}) }

func (f *fixture) beginIn(db pool, options sql.TxOptions) openTransaction {
	f.Helper()
	tx, err := db.begin(f.ctx, options)
	f.ok(err)
	f.Cleanup(func() { _ = tx.rollBack() })
	return tx
}

func (f *fixture) beginWithLock(options ...tenure.Option) openTransaction {
	f.Helper()
	tx := f.begin()
	f.ok(lockIn(f.ctx, tx, f.name, options...))
	return tx
}

func (f *fixture) addressIn(variable string) *url.URL {
	address, err := url.Parse(os.Getenv(variable))
	f.require(err == nil && address.Host != "", "%s names no server", variable)
	return address
}

// awaitWaiter returns once a session waits for an advisory lock in the fixture's database.
func (f *fixture) awaitWaiter() {
	const waiters = `SELECT count(*) FROM pg_locks JOIN pg_database ON pg_database.oid = database
		WHERE locktype = 'advisory' AND NOT granted AND datname = current_database()`
	f.eventually("a session waits", func() bool {
		count, err := strconv.Atoi(f.value(waiters))
		return err == nil && count > 0
	})
}

// hasEnded waits for the event of a request for the fixture's lock that has this outcome.
func (f *fixture) hasEnded(outcome string) {
	f.Helper()
	f.eventually("a request has ended as "+outcome, func() bool {
		return logged.has(`level=DEBUG msg="request ended" lock=` + f.name + ` outcome=` + outcome + ` waited_ms=\d+`)
	})
}

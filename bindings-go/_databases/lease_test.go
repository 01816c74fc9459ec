package databases

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v4"
	"github.com/lib/pq"

	"tenure"
)

func TestAHolderThatIsPausedBeforeOrBetweenTransactionsIsRejected(t *testing.T) {
	each(t, func(f *fixture) {
		first, second, third := f.holder(1), f.holder(2), f.holder(3)
		f.ok(second.Fenced(f.ctx, f.deposit()))
		f.is(first.Fenced(f.ctx, f.forbidden()), tenure.ErrStaleToken, f.name)

		f.ok(third.Fenced(f.ctx, f.deposit()))
		f.is(second.Fenced(f.ctx, f.forbidden()), tenure.ErrStaleToken)
		f.ok(third.Fenced(f.ctx, f.deposit()))
		f.hasTotal(3)
	})
}

func TestASuccessorWaitsForAHolderThatIsPausedInside(t *testing.T) {
	each(t, func(f *fixture) {
		resume := f.pause(f.holder(1))
		successor := f.holder(2)

		blocker := map[server]string{postgres: "backend", mysql: "INNODB_TRX", sqlite: "on the file"}[f.server]
		f.is(successor.Fenced(f.ctx, f.forbidden(), tenure.FenceTimeout(short)), tenure.ErrFenceTimeout, blocker)

		waiting := spawn(func() error { return successor.Fenced(f.ctx, f.deposit()) })
		time.Sleep(1500 * time.Millisecond) // Longer than the wait of one statement.
		f.ok(resume())
		f.ok(<-waiting)
		f.hasTotal(2)
	})
}

func TestAWaitEndsAfterTwoTTLs(t *testing.T) {
	each(t, func(f *fixture) {
		defer f.pause(f.holder(1))()
		// A session lock has a TTL too, but cannot expire.
		store, err := tenure.Connect(f.ctx, f.TempDir())
		f.ok(err)
		defer store.Close()

		began := time.Now()
		f.is(store.Fenced(f.ctx, f.name, f.forbidden(), tenure.TTL(time.Second)), tenure.ErrFenceTimeout)
		f.require(time.Since(began) >= 2*time.Second, "it ended after %v", time.Since(began))
	})
}

func TestAWaitForTheLockedTableEnds(t *testing.T) {
	each(t, func(f *fixture) {
		migration := f.connect(f.address, 1)
		if f.server == postgres {
			conn, err := pgx.Connect(f.ctx, postgresSource(f.address))
			f.ok(err)
			defer conn.Close(f.ctx)
			_, err = conn.Exec(f.ctx, "BEGIN; LOCK TABLE tenure_v1_fence")
			f.ok(err)
		} else {
			f.ok(migration.execute(f.ctx, "LOCK TABLES tenure_v1_fence WRITE"))
		}

		err := f.holder(1).Fenced(f.ctx, f.forbidden(), tenure.FenceTimeout(short))
		f.is(err, tenure.ErrFenceTimeout, "a lock on the table tenure_v1_fence")
	}, postgres, mysql)
}

func TestItAndATransactionsLockExcludeEachOther(t *testing.T) {
	const try = "SELECT pg_try_advisory_xact_lock(('x' || left(encode(sha256($1), 'hex'), 16))::bit(64)::bigint)"

	each(t, func(f *fixture) {
		other, err := pgx.Connect(f.ctx, postgresSource(f.address))
		f.ok(err)
		defer other.Close(f.ctx)
		execute := func(text string) {
			_, err := other.Exec(f.ctx, text)
			f.ok(err)
		}
		tryToLock := func() (isHeld bool) {
			f.ok(other.QueryRow(f.ctx, try, []byte(f.name)).Scan(&isHeld))
			return isHeld
		}
		hasWaiter := func() bool {
			return f.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'advisory' AND datname = current_database()") != "0"
		}

		execute("BEGIN")
		lease := f.holder(1)
		resume := f.pause(lease)
		f.require(!tryToLock(), "a transaction got the lock during the block")
		f.ok(resume())

		f.require(tryToLock(), "the lock has outlasted the block")
		err = lease.Fenced(f.ctx, f.forbidden(), tenure.FenceTimeout(short))
		f.is(err, tenure.ErrFenceTimeout, "advisory lock", fmt.Sprintf("backend %d ", other.PgConn().PID()))

		// A call with a received token gives way to a newer one that is behind it.
		late := spawn(func() error { return tenure.Fenced(f.ctx, f.name, 1, f.forbidden()) })
		f.eventually("the late call waits", hasWaiter)
		current := spawn(func() error { return tenure.Fenced(f.ctx, f.name, 2, f.deposit()) })
		f.is(<-late, tenure.ErrStaleToken)

		f.eventually("the current call waits", hasWaiter)
		execute("UPDATE counters SET total = 10; COMMIT")
		f.ok(<-current)
		f.hasTotal(11)
	}, postgres)
}

func TestNoUpdateIsLostAtAnyIsolationLevel(t *testing.T) {
	each(t, func(f *fixture) {
		var committed atomic.Int32
		var token atomic.Uint64
		for _, level := range []sql.IsolationLevel{sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable} {
			f.ok(inParallel(4, func() error {
				lease := f.holder(token.Add(1))
				for i := 0; i < 5; i++ {
					err := lease.Fenced(f.ctx, f.deposit(), tenure.Isolation(level))
					if err == nil {
						committed.Add(1)
					} else if !errors.Is(err, tenure.ErrStaleToken) {
						return err
					}
				}
				return nil
			})())
		}
		f.require(committed.Load() >= 15, "the last holders committed only %d times", committed.Load())
		f.hasTotal(int(committed.Load()))
	}, postgres, mysql)
}

func TestTheBlockHasTheChosenIsolationLevel(t *testing.T) {
	each(t, func(f *fixture) {
		f.execute("CREATE TABLE events (id integer)")
		seesAnotherCommit := func(level sql.IsolationLevel) (sees bool) {
			f.ok(f.store.Fenced(f.ctx, f.name, f.db.transaction(func(ctx context.Context, tx session) error {
				before, _ := tx.value(ctx, "SELECT count(*) FROM events")
				f.execute("INSERT INTO events VALUES (1)")
				after, err := tx.value(ctx, "SELECT count(*) FROM events")
				sees = before != after
				return err
			}), tenure.Isolation(level)))
			return sees
		}
		f.require(seesAnotherCommit(sql.LevelReadCommitted), "READ COMMITTED has a snapshot")
		f.require(!seesAnotherCommit(sql.LevelRepeatableRead), "REPEATABLE READ has no snapshot")
	}, postgres, mysql)
}

func TestAnErrorOrAPanicRollsBackAndTheTokenStaysInstalled(t *testing.T) {
	each(t, func(f *fixture) {
		lease := f.holder(2)
		err := lease.Fenced(f.ctx, f.deposit(fail))
		f.require(err == errBlock, "got %v", err)
		f.is(f.holder(1).Fenced(f.ctx, f.forbidden()), tenure.ErrStaleToken)

		func() {
			defer func() { f.require(recover() == errBlock, "the panic was lost") }()
			_ = lease.Fenced(f.ctx, f.deposit(do(func() { panic(errBlock) })))
		}()
		f.ok(lease.Fenced(f.ctx, f.deposit()))
		f.hasTotal(1)
	})
}

func swallowAnError(ctx context.Context, tx session) error {
	if tx.execute(ctx, "INSERT INTO counters VALUES (1, 0)") == nil {
		return errors.New("the duplicate key was accepted")
	}
	return nil
}

func TestASwallowedErrorIsNoSuccess(t *testing.T) {
	each(t, func(f *fixture) {
		f.is(f.holder(1).Fenced(f.ctx, f.deposit(swallowAnError)), tenure.ErrNotCommitted, "a statement in it failed")
		f.hasTotal(0)
	}, postgres)
}

func TestAnErrorInASavepointDoesNoHarm(t *testing.T) {
	each(t, func(f *fixture) {
		steps := f.deposit(statement("SAVEPOINT own"), swallowAnError, statement("ROLLBACK TO SAVEPOINT own"))
		f.ok(f.holder(1).Fenced(f.ctx, steps))
		f.hasTotal(1)
	})
}

func TestABlockThatEndsItsTransactionIsNoSuccess(t *testing.T) {
	each(t, func(f *fixture) {
		lease := f.holder(1)
		f.is(lease.Fenced(f.ctx, f.deposit(statement("ROLLBACK"))), tenure.ErrNotCommitted, "ended before its block")
		f.hasTotal(0)
		f.is(lease.Fenced(f.ctx, f.deposit(commitItself)), tenure.ErrNotCommitted, "ended before its block")
		f.ok(lease.Fenced(f.ctx, f.deposit()))
		f.hasTotal(2)
	})
}

func TestRowsThatAreLeftOpenAreNoSuccess(t *testing.T) {
	each(t, func(f *fixture) {
		lease := f.holder(1)
		f.isCertain(lease.Fenced(f.ctx, f.deposit(leaveRowsOpen)))
		f.ok(lease.Fenced(f.ctx, f.deposit()))
		f.hasTotal(1)
	}, postgres)
}

func TestTwentyCallsLeaveTheRestOfThePoolFree(t *testing.T) {
	each(t, func(f *fixture) {
		lease := f.holder(1)
		forms := []func(tenure.Transaction) error{
			func(work tenure.Transaction) error { return lease.Fenced(f.ctx, work) },
			func(work tenure.Transaction) error { return tenure.Fenced(f.ctx, f.name, 1, work) },
			func(work tenure.Transaction) error { return f.store.Fenced(f.ctx, f.name, work, longTTL) },
		}

		for _, form := range forms {
			f.ok(inParallel(20, func() error {
				return form(f.deposit(func(context.Context, session) error {
					time.Sleep(10 * time.Millisecond) // For the others to arrive.
					if taken := f.db.inUse(); taken > 2 {
						return fmt.Errorf("%d connections are taken", taken)
					}
					_, err := f.db.value(f.ctx, "SELECT 1")
					return err
				}))
			})())
		}
		f.hasTotal(60)
	})
}

func TestACallTimesOutBehindAnEarlierOneOfItsLease(t *testing.T) {
	each(t, func(f *fixture) {
		lease := f.holder(1)
		resume := f.pause(lease)
		err := lease.Fenced(f.ctx, f.forbidden(), tenure.FenceTimeout(short))
		f.is(err, tenure.ErrFenceTimeout, "an earlier fenced transaction of this lease")

		f.ok(resume())
		f.ok(lease.Fenced(f.ctx, f.deposit(), tenure.FenceTimeout(0)))
		f.hasTotal(2)
	})
}

func TestANestedCallIsRefusedAtOnce(t *testing.T) {
	each(t, func(f *fixture) {
		var inside context.Context
		f.ok(f.store.Fenced(f.ctx, f.name, f.deposit(func(ctx context.Context, _ session) error {
			lease := tenure.LeaseFromContext(ctx)
			f.is(lease.Fenced(ctx, f.forbidden()), tenure.ErrFenceRefused, "cannot be nested")
			f.is(tenure.Fenced(ctx, f.name, lease.Token(), f.forbidden()), tenure.ErrFenceRefused, "cannot be nested")
			f.is(f.store.Fenced(ctx, f.name, f.forbidden()), tenure.ErrFenceRefused, "cannot be nested")
			inside = ctx
			return nil
		}), longTTL))

		// A goroutine that outlasts the block is no longer inside it.
		f.ok(f.store.Fenced(inside, f.name, f.deposit(), longTTL))
		f.hasTotal(2)
	})
}

func TestANestedCallThroughAnotherPoolIsRefusedToo(t *testing.T) {
	each(t, func(f *fixture) {
		lease := f.holder(1)
		other := f.connect(f.address, 1)
		f.ok(lease.Fenced(f.ctx, f.deposit(func(ctx context.Context, _ session) error {
			f.is(lease.Fenced(ctx, f.forbiddenIn(other)), tenure.ErrFenceRefused, "cannot be nested")
			return nil
		})))
	}, postgres)
}

func TestANestedCallOnAnotherDatabaseCommits(t *testing.T) {
	each(t, func(f *fixture) {
		other := f.withAnotherDatabase()
		lease := f.holder(1)
		f.ok(lease.Fenced(f.ctx, f.deposit(func(ctx context.Context, _ session) error {
			return lease.Fenced(ctx, other.deposit())
		})))
		f.hasTotal(1)
		other.hasTotal(1)
	})
}

func TestACancelledWaitLeavesNothingBehind(t *testing.T) {
	each(t, func(f *fixture) {
		first, successor := f.holder(1), f.holder(2)
		resume := f.pause(first)

		// One waits in the process, and the other in the database.
		for _, lease := range []*tenure.Lease{first, successor} {
			ctx, cancel := context.WithTimeout(f.ctx, short)
			f.is(lease.Fenced(ctx, f.forbidden()), context.DeadlineExceeded, "did not commit")
			cancel()
		}

		f.ok(resume())
		f.ok(successor.Fenced(f.ctx, f.deposit()))
		f.hasTotal(2)
	})
}

func TestTheBlockAndThePoolKeepTheTimeoutOfTheSession(t *testing.T) {
	each(t, func(f *fixture) {
		read := map[server]string{
			postgres: "SHOW lock_timeout",
			mysql:    "SELECT concat(@@innodb_lock_wait_timeout, ' ', @@lock_wait_timeout)",
			sqlite:   "PRAGMA busy_timeout",
		}[f.server]
		single := f.connect(f.address, 1)
		own, err := single.value(f.ctx, read)
		f.ok(err)
		isKept := func(ctx context.Context, db session) error {
			got, err := db.value(ctx, read)
			f.require(got == own, "the timeout is %q, want %q", got, own)
			return err
		}

		f.ok(f.holder(2).Fenced(f.ctx, single.transaction(isKept)))
		f.is(f.holder(1).Fenced(f.ctx, f.forbiddenIn(single)), tenure.ErrStaleToken)
		f.ok(isKept(f.ctx, single))

		defer f.pause(f.holder(3))()
		ctx, cancel := context.WithTimeout(f.ctx, short)
		defer cancel()
		f.is(f.holder(4).Fenced(ctx, f.forbiddenIn(single)), context.DeadlineExceeded)
		f.ok(isKept(f.ctx, single))
	})
}

func TestMySQLGetsNoUserVariable(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		f.ok(relay.at("@tenure", cutBefore)(f.ctx, nil))
		f.ok(f.holder(1).Fenced(f.ctx, depositIn(relay.db)))
	}, mysql)
}

func TestMySQLsTimeoutsAreRestoredWithoutAPreparedStatement(t *testing.T) {
	each(t, func(f *fixture) {
		relay := f.startRelay()
		f.ok(relay.at("lock_wait_timeout = 77", func(_ net.Conn, forward func()) { forward() })(f.ctx, nil))
		f.ok(f.holder(1).Fenced(f.ctx, depositIn(relay.db)))
		f.require(relay.trap.Load() == nil, "no statement had the timeout in its text")
	}, mysql)
}

func TestAnIdleTimeoutLetsTheSuccessorIn(t *testing.T) {
	each(t, func(f *fixture) {
		resume := f.pause(f.holder(1), tenure.IdleTimeout(5*time.Second))
		f.ok(f.holder(2).Fenced(f.ctx, f.deposit()))
		f.isCertain(resume())
		f.hasTotal(1)
	}, postgres)
}

func TestAnIdleTimeoutNeedsPostgres(t *testing.T) {
	each(t, func(f *fixture) {
		f.is(f.store.Fenced(f.ctx, f.name, f.forbidden(), tenure.IdleTimeout(time.Second)), tenure.ErrUnsupported)
	}, mysql, sqlite)
}

func TestADatabaseWithoutTheTableSaysSo(t *testing.T) {
	each(t, func(f *fixture) {
		if f.server == sqlite {
			f.execute("DROP TABLE tenure_records")
		} else {
			f.execute("DROP TABLE tenure_v1_fence")
		}
		f.is(f.holder(1).Fenced(f.ctx, f.forbidden()), tenure.ErrNotInitialised, "tenure store init")
	})
}

func TestAnOpenTransactionOfPgxIsRefusedAndKept(t *testing.T) {
	each(t, func(f *fixture) {
		conn, err := pgx.Connect(f.ctx, postgresSource(f.address))
		f.ok(err)
		defer conn.Close(f.ctx)
		lease := f.holder(1)
		add := func(ctx context.Context, tx pgx.Tx) error { return increment(ctx, pgxSession{tx}) }
		f.ok(lease.Fenced(f.ctx, tenure.Pgx(conn, add)))

		own, err := conn.Begin(f.ctx)
		f.ok(err)
		f.ok(add(f.ctx, own))
		f.is(lease.Fenced(f.ctx, tenure.Pgx(conn, add)), tenure.ErrFenceRefused, "already open")
		f.is(lease.Fenced(f.ctx, tenure.Pgx(own, add)), tenure.ErrFenceRefused, "already open")
		f.hasTotal(1)
		f.ok(own.Commit(f.ctx))
		f.hasTotal(2)
	}, postgres)
}

// A breakable opens connections of lib/pq. The first one is found broken when a transaction begins.
type breakable struct {
	*pq.Connector
	opened atomic.Int32
}

type broken struct{ sqldriver.Conn }

func (broken) Begin() (sqldriver.Tx, error) { return nil, sqldriver.ErrBadConn }

func (b *breakable) Connect(ctx context.Context) (sqldriver.Conn, error) {
	conn, err := b.Connector.Connect(ctx)
	if err == nil && b.opened.Add(1) == 1 {
		return broken{conn}, nil
	}
	return conn, err
}

func TestAConnectionThatBrokeWhileIdleIsReplaced(t *testing.T) {
	each(t, func(f *fixture) {
		connector, err := pq.NewConnector(postgresSource(f.address))
		f.ok(err)
		db := sql.OpenDB(&breakable{Connector: connector})
		defer db.Close()
		f.ok(db.PingContext(f.ctx))

		f.ok(f.holder(1).Fenced(f.ctx, depositIn(sqlPool{db: db, kind: tenure.Postgres})))
		f.hasTotal(1)
	}, postgres)
}

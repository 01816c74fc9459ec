//go:build cgo

package tenure

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
	"strings"
)

// A TransactionKey is what [LockTransaction] locks: a name, a number or a pair of numbers.
//
// A name is the same lock as on postgres+advisory://, and excludes its fenced transactions in that
// database. Numbers are PostgreSQL's own keys, so they exclude other code that passes them to
// pg_advisory_lock and its variants. 7 and "7" are different locks.
type TransactionKey interface {
	~string | ~int | ~int32 | ~int64 | ~[2]int32
}

// LockTransaction waits for an advisory lock of PostgreSQL, which tx then holds until it commits or rolls
// back. Read the data after this call. It needs no store and no tables, and works through PgBouncer. A
// rollback to an earlier savepoint releases the lock.
//
// The options are [Timeout], [NoWait] and [Shared]. The transaction's lock_timeout and statement_timeout
// do not limit the wait. No other goroutine may use tx during the call.
//
// A context that can end makes the call wait in slices, and takes effect after the current one: within
// the server's deadlock_timeout and 3 s. The transaction then stays usable, unless it was begun with that
// context, or the server has not answered after 5 s. Other waiters can overtake such a call, so give it a
// timeout or a deadline.
//
// The errors are:
//
//   - [ErrBusy] if the lock stayed held. The transaction is still usable.
//   - [ErrInvalidArgument] for an invalid key or option, for a transaction that has ended, and at
//     REPEATABLE READ or SERIALIZABLE, where the snapshot is older than the lock.
//   - [ErrUnsafeSettings] on a standby and on YugabyteDB, and [ErrUnsupported] on MySQL and SQLite.
//   - The driver's own error, such as that of a deadlock. Roll the transaction back.
func LockTransaction[Key TransactionKey](ctx context.Context, tx *sql.Tx, key Key, options ...Option) error {
	if tx == nil {
		return errNilTransaction
	}
	return lockTransaction(ctx, joined{query: (&sqlClient{tx: tx}).query}, key, options)
}

// LockPgxTransaction is [LockTransaction] for a pgx.Tx. Go infers the type arguments, so this module does
// not depend on pgx.
func LockPgxTransaction[Rows pgxRows, Tx pgxTx[Rows], Key TransactionKey](
	ctx context.Context, tx Tx, key Key, options ...Option,
) error {
	if isNil(tx) {
		return errNilTransaction
	}
	client := &pgxClient[Rows, Tx]{tx: tx}
	return lockTransaction(ctx, joined{query: client.query, session: pgxSessionOf(tx)}, key, options)
}

var errNilTransaction = invalid("the transaction is nil: begin one first")

// joined is the application's open transaction.
type joined struct {
	query func(ctx context.Context, text string, values []any) ([]string, error)
	// session is nil if the driver does not tell whether a transaction is open.
	session pgxSession
}

func lockTransaction(ctx context.Context, tx joined, key any, options []Option) error {
	settings, err := newLockSettings(options)
	if err != nil {
		return err
	}

	steps, err := newLockStepper(reflect.ValueOf(key), settings, ctx.Done() != nil, tx.session != nil)
	if err != nil {
		return err
	}
	defer steps.free()

	sending, stop := withCancelGrace(ctx)
	defer stop()

	var last lockAnswer
	for {
		last.isCancelled = ctx.Err() != nil
		statement, err := steps.step(last)
		if errors.Is(err, errCancelled) {
			return cancelledError(ctx, "the wait for the transaction's lock", last.obstacle())
		}
		if err != nil || statement == "" {
			return err
		}
		last = tx.send(sending, statement)
	}
}

// newLockSettings refuses the options of a lease, which would be ignored.
func newLockSettings(options []Option) (*settings, error) {
	given, err := newSettings(options)
	if err != nil {
		return nil, err
	}
	if *given != (settings{timeout: given.timeout, mode: Mode{shared: given.mode.shared}}) {
		return nil, invalid("a transaction's lock takes only the options Timeout, NoWait and Shared")
	}
	return given, nil
}

func (tx joined) send(ctx context.Context, statement string) lockAnswer {
	row, err := tx.query(ctx, statement, nil)
	if err != nil {
		return lockAnswer{wasSent: true, err: err, otherDatabase: otherDatabaseOf(err)}
	}

	answer := lockAnswer{wasSent: true, isInTransaction: tx.session != nil && isInTransaction(tx.session)}
	if len(row) > 0 {
		answer.cell = row[0]
	}
	return answer
}

// otherDatabaseOf names the database whose driver err comes from, unless that may be PostgreSQL. A
// *sql.Tx does not tell its driver.
func otherDatabaseOf(err error) string {
	for ; err != nil; err = errors.Unwrap(err) {
		kind := reflect.TypeOf(err)
		if kind.Kind() == reflect.Pointer {
			kind = kind.Elem()
		}
		for _, name := range []string{"MySQL", "SQLite"} {
			if strings.Contains(kind.PkgPath(), strings.ToLower(name)) {
				return name
			}
		}
	}
	return ""
}

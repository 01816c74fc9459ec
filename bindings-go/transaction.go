package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"database/sql"
	"errors"
	"time"
)

// A Transaction is a database and a block of work that writes to it, for [Store.Fenced],
// [Lease.Fenced] or [Fenced]. Create one with [Postgres], [MySQL], [SQLite] or [Pgx]. It can serve any
// number of calls.
//
// The block must read its data again, use only the transaction that it receives, and close its rows.
// It neither commits nor rolls back: if it returns nil, the call commits.
type Transaction struct {
	server, placeholders C.uint32_t
	database             any
	// newClient is nil if the database or the block is.
	newClient func() client
}

// A TransactionOption changes a fenced transaction. [Store.Fenced] takes these among the options of
// its lock.
type TransactionOption interface {
	Option
	applyToRequest(*fencedRequest) error
}

// Isolation sets the isolation level of the block's transaction. The default is the driver's. SQLite
// is always serializable.
func Isolation(level sql.IsolationLevel) TransactionOption {
	return transactionOption{"Isolation", func(request *fencedRequest) error {
		for number, known := range isolationLevels {
			if known == level {
				request.isolation = number
				return nil
			}
		}
		return invalid("a fenced transaction cannot have the isolation level %v", level)
	}}
}

// FenceTimeout sets how long the call waits behind one other transaction, before it fails with
// [ErrFenceTimeout]. The default is two TTLs, or 60 s for a received token. It limits neither the
// block nor the wait for a connection.
func FenceTimeout(d time.Duration) TransactionOption {
	return transactionOption{"FenceTimeout", func(request *fencedRequest) error {
		if d < 0 {
			return invalid("FenceTimeout must not be negative, but is %v", d)
		}
		request.has_timeout = 1
		request.timeout_ms = C.int64_t(d.Milliseconds())
		return nil
	}}
}

// IdleTimeout makes PostgreSQL end the session if the transaction sends nothing for this long, so that
// a paused holder does not block its successor. That also ends a healthy block that waits for
// something else, so it is off by default.
func IdleTimeout(d time.Duration) TransactionOption {
	return transactionOption{"IdleTimeout", func(request *fencedRequest) (err error) {
		request.idle_timeout_ms, err = milliseconds("IdleTimeout", d)
		return err
	}}
}

func onPostgres(database any, newClient func() client) Transaction {
	return Transaction{C.TENURE_CLIENT_FENCED_POSTGRES, C.TENURE_CLIENT_FENCED_DOLLARS, database, newClient}
}

var isolationLevels = map[C.uint32_t]sql.IsolationLevel{
	0:                                       sql.LevelDefault,
	C.TENURE_CLIENT_FENCED_READ_UNCOMMITTED: sql.LevelReadUncommitted,
	C.TENURE_CLIENT_FENCED_READ_COMMITTED:   sql.LevelReadCommitted,
	C.TENURE_CLIENT_FENCED_REPEATABLE_READ:  sql.LevelRepeatableRead,
	C.TENURE_CLIENT_FENCED_SERIALIZABLE:     sql.LevelSerializable,
}

type transactionOption struct {
	name string
	set  func(*fencedRequest) error
}

func (o transactionOption) apply(*settings) error {
	return invalid("%s is an option of a fenced transaction: pass it to Fenced", o.name)
}

func (o transactionOption) applyToRequest(request *fencedRequest) error { return o.set(request) }

// A client carries out the stepper's actions for one call. It has at most one transaction at a time.
type client interface {
	begin(context.Context, sql.IsolationLevel) error
	// query returns the first row, or nil.
	query(ctx context.Context, text string, values []any) ([]string, error)
	execute(ctx context.Context, text string, values []any) error
	runBlock(context.Context) error
	commit(context.Context) error
	// rollBack does nothing if no transaction has begun, or it has been committed or rolled back.
	// It gives the connection up when the context ends.
	rollBack(context.Context)
	// code returns what the stepper needs of the server's error, or "" for any other error.
	code(error) string
}

// The errors with which a client reports the state of its connection.
var (
	errTransactionEnded = errors.New("the transaction has ended")
	errAlreadyOpen      = errors.New("a transaction is already open")
)

// sqlState returns the code of PostgreSQL's error. pgx and lib/pq both have this method.
func sqlState(err error) string {
	var server interface{ SQLState() string }
	if errors.As(err, &server) {
		return server.SQLState()
	}
	return ""
}

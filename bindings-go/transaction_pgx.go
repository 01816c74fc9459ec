//go:build cgo

package tenure

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
)

// Pgx returns the [Transaction] that runs block on a *pgxpool.Pool, or on a connection of pgx that
// nothing else uses meanwhile. The block receives a pgx.Tx. Go infers the type arguments, so this
// module does not depend on pgx.
func Pgx[Rows pgxRows, Tx pgxTx[Rows]](
	db interface {
		Begin(context.Context) (Tx, error)
	},
	block func(context.Context, Tx) error,
) Transaction {
	if isNil(db) || block == nil {
		return Transaction{}
	}
	return onPostgres(db, func() client { return &pgxClient[Rows, Tx]{db: db, block: block} })
}

// pgxRows is what is needed of pgx.Rows.
type pgxRows interface {
	Next() bool
	Values() ([]any, error)
	Err() error
	Close()
}

// pgxTx is what is needed of pgx.Tx.
type pgxTx[Rows any] interface {
	Query(context.Context, string, ...any) (Rows, error)
	Commit(context.Context) error
	Rollback(context.Context) error
}

type pgxClient[Rows pgxRows, Tx pgxTx[Rows]] struct {
	db interface {
		Begin(context.Context) (Tx, error)
	}
	block func(context.Context, Tx) error

	tx     Tx
	isOpen bool
}

// begin needs no level, because on PostgreSQL the stepper sets that with a statement.
func (c *pgxClient[Rows, Tx]) begin(ctx context.Context, _ sql.IsolationLevel) (err error) {
	if isInPgxTransaction(c.db) {
		return errAlreadyOpen
	}
	c.tx, err = c.db.Begin(ctx)
	c.isOpen = err == nil
	return err
}

func (c *pgxClient[Rows, Tx]) query(ctx context.Context, text string, values []any) ([]string, error) {
	rows, err := c.tx.Query(ctx, text, values...)
	if err != nil {
		return nil, markPgxEnded(err)
	}

	var row []any
	if rows.Next() {
		row, err = rows.Values()
	}
	rows.Close()
	if err != nil {
		return nil, err
	}

	cells := make([]string, len(row))
	for i, cell := range row {
		cells[i] = fmt.Sprint(cell)
	}
	return cells, markPgxEnded(rows.Err())
}

// execute avoids Exec, whose result has a type that differs between the versions of pgx.
func (c *pgxClient[Rows, Tx]) execute(ctx context.Context, text string, values []any) error {
	_, err := c.query(ctx, text, values)
	return err
}

func (c *pgxClient[Rows, Tx]) runBlock(ctx context.Context) error { return c.block(ctx, c.tx) }

func (c *pgxClient[Rows, Tx]) commit(ctx context.Context) error {
	c.isOpen = false
	return markPgxEnded(c.tx.Commit(ctx))
}

func (c *pgxClient[Rows, Tx]) rollBack(ctx context.Context) {
	if c.isOpen {
		c.isOpen = false
		_ = c.tx.Rollback(ctx)
	}
}

func (c *pgxClient[Rows, Tx]) code(err error) string { return sqlState(err) }

// markPgxEnded recognises pgx.ErrTxClosed, which only its text identifies without an import.
func markPgxEnded(err error) error {
	if err != nil && err.Error() == "tx is closed" {
		return errTransactionEnded
	}
	return err
}

// isInPgxTransaction returns whether db is a transaction, or a connection that is in one. Begin would
// then succeed, and the call would end the application's transaction.
func isInPgxTransaction(db any) bool {
	if _, isTransaction := db.(interface{ Commit(context.Context) error }); isTransaction {
		return true
	}

	session := pgxSessionOf(db)
	return session != nil && isInTransaction(session)
}

// pgxSession is what is needed of a pgconn.PgConn.
type pgxSession interface {
	IsClosed() bool
	TxStatus() byte
}

// pgxSessionOf returns the session of a connection or a transaction. It is nil for a pool, and for a
// wrapper that has no connection.
func pgxSessionOf(db any) pgxSession {
	// A transaction or a pool's connection leads to a pgx.Conn, and that to a pgconn.PgConn.
	value := reflect.ValueOf(db)
	for _, getter := range []string{"Conn", "PgConn"} {
		value = resultOr(value.MethodByName(getter), value)
		if isNil(value.Interface()) {
			return nil
		}
	}

	session, _ := value.Interface().(pgxSession)
	return session
}

func isInTransaction(session pgxSession) bool {
	const idle = 'I'
	return !session.IsClosed() && session.TxStatus() != idle
}

// resultOr calls getter if it exists, and otherwise returns fallback.
func resultOr(getter, fallback reflect.Value) reflect.Value {
	if !getter.IsValid() || getter.Type().NumIn() != 0 || getter.Type().NumOut() != 1 {
		return fallback
	}
	return getter.Call(nil)[0]
}

func isNil(db any) bool {
	value := reflect.ValueOf(db)
	return !value.IsValid() || (value.Kind() == reflect.Pointer && value.IsNil())
}

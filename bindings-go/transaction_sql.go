package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"reflect"
	"strconv"
)

// Postgres returns the [Transaction] that runs block on a PostgreSQL database. It is tested with lib/pq,
// of which it needs 1.10.7 or later, and with pgx's driver for database/sql.
func Postgres(db *sql.DB, block func(context.Context, *sql.Tx) error) Transaction {
	return onSQL(C.TENURE_CLIENT_FENCED_POSTGRES, C.TENURE_CLIENT_FENCED_DOLLARS, db, block)
}

// MySQL returns the [Transaction] that runs block on a MySQL or MariaDB database. It is tested with
// go-sql-driver/mysql. The block must send no DDL, because that commits.
func MySQL(db *sql.DB, block func(context.Context, *sql.Tx) error) Transaction {
	return onSQL(C.TENURE_CLIENT_FENCED_MYSQL, C.TENURE_CLIENT_FENCED_QUESTION_MARKS, db, block)
}

// SQLite returns the [Transaction] that runs block on a database of SQLite 3.35 or later. It is tested
// with mattn/go-sqlite3. The block keeps the whole file locked, so keep the locks in another one.
//
// The call needs no _txlock=immediate, because its first statement writes. With that option the driver
// waits for its whole busy timeout, before a context or [FenceTimeout] can end the call.
func SQLite(db *sql.DB, block func(context.Context, *sql.Tx) error) Transaction {
	return onSQL(C.TENURE_CLIENT_FENCED_SQLITE, C.TENURE_CLIENT_FENCED_QUESTION_MARKS, db, block)
}

func onSQL(server, placeholders C.uint32_t, db *sql.DB, block func(context.Context, *sql.Tx) error) Transaction {
	if db == nil || block == nil {
		return Transaction{}
	}
	return Transaction{server, placeholders, db, func() client {
		return &sqlClient{server: server, db: db, block: block}
	}}
}

type sqlClient struct {
	server C.uint32_t
	db     *sql.DB
	block  func(context.Context, *sql.Tx) error

	// These are set from the begin until the connection is given back.
	conn   *sql.Conn
	tx     *sql.Tx
	cancel context.CancelFunc
}

// begin passes over the pool's connections that broke while they were idle, as [sql.DB.BeginTx] does.
func (c *sqlClient) begin(ctx context.Context, level sql.IsolationLevel) error {
	for retries := c.db.Stats().OpenConnections; ; retries-- {
		err := c.beginOnce(ctx, level)
		if retries == 0 || !errors.Is(err, driver.ErrBadConn) {
			return err
		}
	}
}

func (c *sqlClient) beginOnce(ctx context.Context, level sql.IsolationLevel) error {
	conn, err := c.db.Conn(ctx)
	if err != nil {
		return err
	}

	// The context of BeginTx also governs the commit, so it follows ctx only during the begin.
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, cancel)
	tx, err := conn.BeginTx(own, &sql.TxOptions{Isolation: level})
	if !detach() && err == nil {
		_ = tx.Rollback()
		err = ctx.Err()
	}
	if err != nil {
		cancel()
		_ = conn.Close()
		return err
	}

	c.conn = conn
	c.tx = tx
	c.cancel = cancel
	return nil
}

func (c *sqlClient) query(ctx context.Context, text string, values []any) ([]string, error) {
	rows, err := c.tx.QueryContext(ctx, text, values...)
	if err != nil {
		return nil, markEnded(err)
	}
	defer rows.Close()

	var first []string
	if rows.Next() {
		if first, err = scanTexts(rows); err != nil {
			return nil, err
		}
	}
	// An error can follow the row.
	for rows.Next() {
	}
	return first, rows.Err()
}

func scanTexts(rows *sql.Rows) ([]string, error) {
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}

	cells := make([]string, len(columns))
	targets := make([]any, len(columns))
	for i := range cells {
		targets[i] = &cells[i]
	}
	return cells, rows.Scan(targets...)
}

func (c *sqlClient) execute(ctx context.Context, text string, values []any) error {
	_, err := c.tx.ExecContext(ctx, text, values...)
	return markEnded(err)
}

func (c *sqlClient) runBlock(ctx context.Context) error { return c.block(ctx, c.tx) }

func (c *sqlClient) commit(context.Context) error {
	if err := c.tx.Commit(); err != nil {
		return markEnded(err)
	}
	c.giveBack()
	return nil
}

func (c *sqlClient) rollBack(ctx context.Context) {
	if c.tx == nil {
		return
	}

	// Rollback takes no context, so a copy of the client carries on alone if the server is silent.
	ending := *c
	c.tx = nil
	hasEnded := make(chan struct{})
	go func() {
		defer close(hasEnded)
		ending.awaitRollback()
	}()

	select {
	case <-hasEnded:
	case <-ctx.Done():
		ending.cancel()
	}
}

func (c *sqlClient) awaitRollback() {
	// SQLite keeps a transaction open whose commit it has refused, but database/sql takes it for ended.
	if errors.Is(c.tx.Rollback(), sql.ErrTxDone) && c.server == C.TENURE_CLIENT_FENCED_SQLITE {
		_, _ = c.conn.ExecContext(context.Background(), "ROLLBACK")
	}
	c.giveBack()
}

func (c *sqlClient) giveBack() {
	_ = c.conn.Close()
	c.cancel()
	c.tx = nil
}

func (c *sqlClient) code(err error) string {
	switch c.server {
	case C.TENURE_CLIENT_FENCED_POSTGRES:
		return sqlState(err)
	case C.TENURE_CLIENT_FENCED_MYSQL:
		return mysqlNumber(err)
	default:
		return err.Error()
	}
}

// mysqlNumber reads the field Number, for which the driver's error has no method.
func mysqlNumber(err error) string {
	for ; err != nil; err = errors.Unwrap(err) {
		details := reflect.Indirect(reflect.ValueOf(err))
		if details.Kind() != reflect.Struct {
			continue
		}
		if number := details.FieldByName("Number"); number.IsValid() && number.CanUint() {
			return strconv.FormatUint(number.Uint(), 10)
		}
	}
	return ""
}

func markEnded(err error) error {
	if errors.Is(err, sql.ErrTxDone) {
		return errTransactionEnded
	}
	return err
}

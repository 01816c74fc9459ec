// Package databases tests fenced transactions and a transaction's lock on real databases, with Debian's drivers.
//
// The folder's name hides it from the module, which has no dependencies. `cargo xtask test go` builds it
// in GOPATH mode, and starts the server that TENURE_STORE names. With PostgreSQL, it also starts those of
// TENURE_TEST_PGBOUNCER_URL and TENURE_TEST_STANDBY_URL.
package databases

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v4"
	"github.com/jackc/pgx/v4/pgxpool"
	_ "github.com/jackc/pgx/v4/stdlib"
	_ "github.com/lib/pq"
	_ "github.com/mattn/go-sqlite3"

	"tenure"
)

type server string

const (
	postgres server = "postgres"
	mysql    server = "mysql"
	sqlite   server = "sqlite"
)

// A driver opens a pool of at most size connections, to the database at one of Tenure's URLs.
type driver struct {
	server server
	open   func(address *url.URL, size int) (pool, error)
}

var drivers = map[string]driver{
	"pq":               {postgres, openSQL("postgres", postgresSource, tenure.Postgres)},
	"pgx":              {postgres, openSQL("pgx", postgresSource, tenure.Postgres)},
	"pgxpool":          {postgres, openPgx},
	"mysql":            {mysql, openSQL("mysql", mysqlSource, tenure.MySQL)},
	"sqlite":           {sqlite, openSQL("sqlite3", sqliteSource("_journal_mode=WAL"), tenure.SQLite)},
	"sqlite-immediate": {sqlite, openSQL("sqlite3", sqliteSource("_txlock=immediate"), tenure.SQLite)},
}

type block func(context.Context, session) error

// A session is a transaction, or a pool whose statements commit one by one.
type session interface {
	execute(ctx context.Context, text string) error
	// value returns the first cell, as text.
	value(ctx context.Context, text string) (string, error)
}

type pool interface {
	session
	transaction(block) tenure.Transaction
	begin(context.Context, sql.TxOptions) (openTransaction, error)
	inUse() int
	close()
}

// An openTransaction has the driver's own transaction as the client of its session.
type openTransaction struct {
	session
	commit, rollBack func() error
}

func postgresSource(address *url.URL) string {
	source := *address
	options := source.Query()
	options.Set("sslmode", "disable")
	source.RawQuery = options.Encode()
	return source.String()
}

func mysqlSource(address *url.URL) string {
	return fmt.Sprintf("%s@tcp(%s)%s?innodb_lock_wait_timeout=77", address.User, address.Host, address.Path)
}

func sqliteSource(option string) func(*url.URL) string {
	return func(address *url.URL) string {
		return "file:" + address.Path + "?_busy_timeout=777&_foreign_keys=1&" + option
	}
}

type sqlKind func(*sql.DB, func(context.Context, *sql.Tx) error) tenure.Transaction

func openSQL(name string, source func(*url.URL) string, kind sqlKind) func(*url.URL, int) (pool, error) {
	return func(address *url.URL, size int) (pool, error) {
		db, err := sql.Open(name, source(address))
		if err != nil {
			return nil, err
		}
		db.SetMaxOpenConns(size)
		db.SetMaxIdleConns(size)
		return sqlPool{sqlSession{db}, db, kind}, nil
	}
}

type sqlSession struct {
	client interface {
		ExecContext(context.Context, string, ...any) (sql.Result, error)
		QueryRowContext(context.Context, string, ...any) *sql.Row
	}
}

func (s sqlSession) execute(ctx context.Context, text string) error {
	_, err := s.client.ExecContext(ctx, text)
	return err
}

func (s sqlSession) value(ctx context.Context, text string) (cell string, err error) {
	err = s.client.QueryRowContext(ctx, text).Scan(&cell)
	return cell, err
}

type sqlPool struct {
	sqlSession
	db   *sql.DB
	kind sqlKind
}

func (p sqlPool) transaction(work block) tenure.Transaction {
	return p.kind(p.db, func(ctx context.Context, tx *sql.Tx) error { return work(ctx, sqlSession{tx}) })
}

func (p sqlPool) begin(ctx context.Context, options sql.TxOptions) (openTransaction, error) {
	tx, err := p.db.BeginTx(ctx, &options)
	if err != nil {
		return openTransaction{}, err
	}
	return openTransaction{sqlSession{tx}, tx.Commit, tx.Rollback}, nil
}

func (p sqlPool) inUse() int { return p.db.Stats().InUse }
func (p sqlPool) close()     { _ = p.db.Close() }

func openPgx(address *url.URL, size int) (pool, error) {
	db, err := pgxpool.Connect(context.Background(), fmt.Sprint(postgresSource(address), "&pool_max_conns=", size))
	return pgxPool{pgxSession{db}, db}, err
}

type pgxSession struct {
	client interface {
		Query(context.Context, string, ...any) (pgx.Rows, error)
		QueryRow(context.Context, string, ...any) pgx.Row
	}
}

func (s pgxSession) execute(ctx context.Context, text string) error {
	rows, err := s.client.Query(ctx, text)
	if err != nil {
		return err
	}
	rows.Close()
	return rows.Err()
}

func (s pgxSession) value(ctx context.Context, text string) (string, error) {
	var cell any
	err := s.client.QueryRow(ctx, text).Scan(&cell)
	return fmt.Sprint(cell), err
}

type pgxPool struct {
	pgxSession
	db *pgxpool.Pool
}

func (p pgxPool) transaction(work block) tenure.Transaction {
	return tenure.Pgx(p.db, func(ctx context.Context, tx pgx.Tx) error { return work(ctx, pgxSession{tx}) })
}

// begin ignores the options: unlike lib/pq, pgx begins a transaction on a standby without ReadOnly.
func (p pgxPool) begin(ctx context.Context, _ sql.TxOptions) (openTransaction, error) {
	tx, err := p.db.Begin(ctx)
	commit := func() error { return tx.Commit(ctx) }
	rollBack := func() error { return tx.Rollback(ctx) }
	return openTransaction{pgxSession{tx}, commit, rollBack}, err
}

func (p pgxPool) inUse() int { return int(p.db.Stat().AcquiredConns()) }
func (p pgxPool) close()     { p.db.Close() }

// commitItself ends a block's transaction through the driver, which a block must not do.
func commitItself(ctx context.Context, tx session) error {
	if own, isPgx := tx.(pgxSession); isPgx {
		return own.client.(pgx.Tx).Commit(ctx)
	}
	return tx.(sqlSession).client.(*sql.Tx).Commit()
}

// lockIn takes a transaction's lock with the function for the driver.
func lockIn[Key tenure.TransactionKey](ctx context.Context, tx openTransaction, key Key, options ...tenure.Option) error {
	if own, isPgx := tx.session.(pgxSession); isPgx {
		return tenure.LockPgxTransaction(ctx, own.client.(pgx.Tx), key, options...)
	}
	return tenure.LockTransaction(ctx, tx.session.(sqlSession).client.(*sql.Tx), key, options...)
}

// leaveRowsOpen reads only the first of many rows.
func leaveRowsOpen(ctx context.Context, tx session) error {
	const many = "SELECT generate_series(1, 100000)"
	if own, isPgx := tx.(pgxSession); isPgx {
		rows, err := own.client.Query(ctx, many)
		rows.Next()
		return err
	}
	rows, err := tx.(sqlSession).client.(*sql.Tx).QueryContext(ctx, many)
	if err == nil {
		rows.Next()
	}
	return err
}

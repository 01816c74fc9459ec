package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"testing"

	"tenure"
)

// A recorder is a driver that notes each statement, and fails them all with its error.
type recorder struct {
	driver.Conn
	statements []string
	err        error
}

func (r *recorder) Connect(context.Context) (driver.Conn, error) { return r, nil }
func (r *recorder) Driver() driver.Driver                        { return nil }
func (r *recorder) Close() error                                 { return nil }
func (r *recorder) Begin() (driver.Tx, error)                    { return r, r.note("BEGIN") }
func (r *recorder) Commit() error                                { return r.note("COMMIT") }
func (r *recorder) Rollback() error                              { return r.note("ROLLBACK") }

func (r *recorder) ExecContext(_ context.Context, query string, arguments []driver.NamedValue) (driver.Result, error) {
	for _, argument := range arguments {
		query += fmt.Sprint(" ", argument.Value)
	}
	return driver.ResultNoRows, errors.Join(r.note(query), r.err)
}

func (r *recorder) note(statement string) error {
	r.statements = append(r.statements, statement)
	return nil
}

type stale struct{}

func (stale) Error() string    { return "stale token" }
func (stale) SQLState() string { return "TN001" }

func TestPayWritesOnlyAfterTheFenceHasAdmittedIt(t *testing.T) {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for _, test := range []struct {
		server, want error
		statements   []string
	}{
		{nil, nil, []string{"BEGIN", "SELECT tenure_admit($1, $2) order:7 1", "UPDATE orders SET paid = due WHERE id = $1 7", "COMMIT"}},
		{stale{}, tenure.ErrStaleToken, []string{"BEGIN", "SELECT tenure_admit($1, $2) order:7 2", "ROLLBACK"}},
	} {
		server := &recorder{err: test.server}
		db := sql.OpenDB(server)
		err := Pay(ctx, store, db, 7)
		db.Close()
		if !errors.Is(err, test.want) || !slices.Equal(server.statements, test.statements) {
			t.Errorf("got %v after %q", err, server.statements)
		}
	}
}

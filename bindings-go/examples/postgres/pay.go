// Package postgres shows a PostgreSQL write that is fenced in its own transaction. It works with any
// driver for database/sql, and the lock can be in any store.
//
// Run [tenure.InitStore] once on the database that has the data, to create tenure_admit.
package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"tenure"
)

// Pay marks an order as paid. It fails with [tenure.ErrStaleToken], and writes nothing, if a later
// holder of the order's lock has reached the database first.
func Pay(ctx context.Context, store *tenure.Store, db *sql.DB, order int64) error {
	name := fmt.Sprintf("order:%d", order)
	return store.With(ctx, name, func(ctx context.Context, lease *tenure.Lease) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()

		// This locks the fence's row until the commit, so no later holder can get in between.
		if _, err := tx.ExecContext(ctx, "SELECT tenure_admit($1, $2)", name, int64(lease.Token())); err != nil {
			return markStale(err)
		}
		if _, err := tx.ExecContext(ctx, "UPDATE orders SET paid = due WHERE id = $1", order); err != nil {
			return err
		}
		return tx.Commit()
	})
}

// markStale recognises the SQLSTATE of a stale token, if the driver's errors have an SQLState method.
func markStale(err error) error {
	var server interface{ SQLState() string }
	if errors.As(err, &server) && server.SQLState() == "TN001" {
		return fmt.Errorf("%w: %w", tenure.ErrStaleToken, err)
	}
	return err
}

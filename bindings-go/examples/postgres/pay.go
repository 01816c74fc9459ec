// Package postgres shows fenced transactions in PostgreSQL: under a lock, and in a service that
// receives tokens. The lock can be in any store. [Deposit] shows a transaction's lock, which needs none.
//
// Run [tenure.InitStore] once on the database that has the data, to create the table of fences.
package postgres

import (
	"context"
	"database/sql"
	"fmt"

	"tenure"
)

// Pay marks an order as paid. It returns nil only if that has committed, and it can be repeated after
// any error but [tenure.ErrCommitUnknown].
func Pay(ctx context.Context, store *tenure.Store, db *sql.DB, order int64) error {
	return store.Fenced(ctx, fmt.Sprintf("order:%d", order), tenure.Postgres(db, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE orders SET paid = due WHERE id = $1", order)
		return err
	}))
}

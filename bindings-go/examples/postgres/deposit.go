package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"tenure"
)

// Deposit adds to a balance under a lock that ends with the transaction.
func Deposit(ctx context.Context, db *sql.DB, account, amount int64) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	if err := tenure.LockTransaction(ctx, tx, fmt.Sprintf("account:%d", account), tenure.Timeout(time.Minute)); err != nil {
		return err
	}

	var balance int64
	if err := tx.QueryRowContext(ctx, "SELECT balance FROM accounts WHERE id = $1", account).Scan(&balance); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "UPDATE accounts SET balance = $1 WHERE id = $2", balance+amount, account); err != nil {
		return err
	}
	return tx.Commit()
}

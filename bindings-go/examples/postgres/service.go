package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"

	"tenure"
)

// Charge adds to what an order owes, on behalf of a caller that holds the order's lock.
func Charge(ctx context.Context, db *sql.DB, order, amount int64, token uint64) error {
	return tenure.Fenced(ctx, fmt.Sprintf("order:%d", order), token, tenure.Postgres(db, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE orders SET due = due + $1 WHERE id = $2", amount, order)
		return err
	}))
}

// Charges serves [Charge] for a form with the fields order, amount and token. Let only trusted callers
// reach it, because a huge token would lock every holder out.
func Charges(db *sql.DB) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		order, badOrder := strconv.ParseInt(request.PostFormValue("order"), 10, 64)
		amount, badAmount := strconv.ParseInt(request.PostFormValue("amount"), 10, 64)
		token, badToken := strconv.ParseUint(request.PostFormValue("token"), 10, 64)
		if errors.Join(badOrder, badAmount, badToken) != nil {
			http.Error(response, "order, amount and token must be numbers", http.StatusBadRequest)
			return
		}

		err := Charge(request.Context(), db, order, amount, token)
		switch {
		case err == nil:
			response.WriteHeader(http.StatusNoContent)
		case errors.Is(err, tenure.ErrInvalidArgument):
			http.Error(response, err.Error(), http.StatusBadRequest)
		case errors.Is(err, tenure.ErrStaleToken):
			http.Error(response, "the lock has a later holder: stop", http.StatusConflict)
		case errors.Is(err, tenure.ErrCommitUnknown), errors.Is(err, tenure.ErrNotCommitted):
			slog.Error("a charge may have been made", "order", order, "error", err)
			http.Error(response, "the outcome is unknown: read the order before you retry", http.StatusInternalServerError)
		default:
			slog.Error("a charge failed", "order", order, "error", err)
			http.Error(response, "nothing was charged: retry", http.StatusServiceUnavailable)
		}
	}
}

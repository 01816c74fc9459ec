package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"errors"
)

// Fenced acquires the lock name, runs the transaction's block, commits, and releases the lock. The
// transaction commits only if no later holder of the lock has written. The lock can be in any store;
// the database that has the data needs the tables of [InitStore].
//
//	err := store.Fenced(ctx, "order:7", tenure.Postgres(db, func(ctx context.Context, tx *sql.Tx) error {
//		_, err := tx.ExecContext(ctx, "UPDATE orders SET paid = due WHERE id = 7")
//		return err
//	}))
//
// It returns nil if and only if it knows that the transaction has committed, and runs the block at
// most once. So the call can be repeated after any error but [ErrCommitUnknown] and [ErrNotCommitted].
// The block's own error is returned as it is, and a driver's is kept for [errors.As]. [ErrStaleToken],
// [ErrFenceTimeout] and [ErrFenceRefused] mean that the block did not run.
//
// ctx ends the waits, and is the parent of the block's context. It never cancels the commit. A loss
// of the lease does not cancel the block, because the transaction keeps the successor out: for work
// outside the database, watch the context of [LeaseFromContext]. [AtMost] does cancel the block,
// and the call then rolls back and returns [ErrLeaseLost]. A loss or a failed release after a commit is
// only logged.
//
// The options are those of [Store.With], except [Shared] and a period, and any [TransactionOption].
func (s *Store) Fenced(ctx context.Context, name string, transaction Transaction, options ...Option) error {
	lockOptions, transactionOptions := splitOptions(options)
	settings, err := newSettings(lockOptions)
	if err != nil {
		return err
	}
	return s.fenced(ctx, []Member{{name, settings.mode}}, settings, transaction, transactionOptions)
}

// FencedAll is like [Store.Fenced] for the locks of [Store.AcquireAll]. It checks the fence of each.
func (s *Store) FencedAll(ctx context.Context, members []Member, transaction Transaction, options ...Option) error {
	lockOptions, transactionOptions := splitOptions(options)
	settings, err := newMultiSettings(members, lockOptions)
	if err != nil {
		return err
	}
	return s.fenced(ctx, members, settings, transaction, transactionOptions)
}

// Fenced is like [Store.Fenced], but leaves the lock held. A lease's transactions run one at a time,
// and wait for that without a connection. The block's context is a child of ctx.
//
// [Store.With] and [Lease.Release] can report a loss after this has committed. Read [Error.Committed]
// and [Error.CommitUnknown] of that error before you repeat the work.
func (l *Lease) Fenced(ctx context.Context, transaction Transaction, options ...TransactionOption) error {
	request := fencedRequest{form: C.TENURE_CLIENT_FENCED_ON_LEASE, lease: l.handle}
	steps, err := newStepper(ctx, request, nil, transaction, options)
	if err != nil {
		return err
	}
	return (&fencedCall{steps: steps, client: transaction.newClient(), lease: l}).run(ctx)
}

// Fenced is like [Store.Fenced], for a service that has received the token of the lock name from its
// caller, or has a [Ticket]. Calls for one name wait for each other in this process.
//
// The caller's own reads must be fenced too. Accept tokens only from callers that you trust, because
// the fence keeps the highest one, so that a huge one locks every holder out.
func Fenced(ctx context.Context, name string, token uint64, transaction Transaction, options ...TransactionOption) error {
	if err := load(); err != nil {
		return err
	}

	request := fencedRequest{form: C.TENURE_CLIENT_FENCED_ON_TOKEN, token: C.uint64_t(token)}
	steps, err := newStepper(ctx, request, []Member{{Name: name}}, transaction, options)
	if err != nil {
		return err
	}
	return (&fencedCall{steps: steps, client: transaction.newClient()}).run(ctx)
}

func (s *Store) fenced(
	ctx context.Context, members []Member, settings *settings, transaction Transaction, options []TransactionOption,
) error {
	if err := checkModes(members); err != nil {
		return err
	}

	request := fencedRequest{form: C.TENURE_CLIENT_FENCED_ON_LOCK}
	if settings.schedule != nil {
		request.has_schedule = 1
	}
	steps, err := newStepper(ctx, request, members, transaction, options)
	if err != nil {
		return err
	}

	call := &fencedCall{steps: steps, client: transaction.newClient()}
	call.acquire = func() (*Lease, error) { return s.acquire(ctx, members, settings) }
	defer releaseAfter(call)
	return call.run(ctx)
}

// releaseAfter ends the lease that call has acquired, if any. An error would hide the call's outcome,
// so it is only logged.
func releaseAfter(call *fencedCall) {
	lease := call.lease
	if lease == nil {
		return
	}

	err := lease.free()
	switch {
	case err == nil || errors.Is(err, ErrClosed):
	case !call.hasCommitted:
		_ = lease.logUnconfirmed(err)
	case errors.Is(err, ErrLeaseLost):
		logger().Warn("fenced transaction committed, but its lease was lost", "lock", lease.holdings[0].Name, "error", err)
	default:
		logger().Warn("fenced transaction committed, but its release failed", "lock", lease.holdings[0].Name, "error", err)
	}
}

func splitOptions(options []Option) (ofLock []Option, ofTransaction []TransactionOption) {
	for _, option := range options {
		if own, isOwn := option.(TransactionOption); isOwn {
			ofTransaction = append(ofTransaction, own)
		} else {
			ofLock = append(ofLock, option)
		}
	}
	return ofLock, ofTransaction
}

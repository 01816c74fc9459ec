package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"errors"
	"reflect"
	"time"
)

// A lockStepper is the C library's side of a transaction's lock. It has all the rules, and does no I/O.
type lockStepper struct {
	handle C.tenure_client_transaction_lock
}

// A lockAnswer is the result of a statement. The zero value starts a call.
type lockAnswer struct {
	wasSent         bool
	cell            string
	isInTransaction bool
	isCancelled     bool
	err             error
	// otherDatabase is set if err shows that the server is not PostgreSQL.
	otherDatabase string
}

// newLockStepper takes the value of a [TransactionKey].
func newLockStepper(key reflect.Value, settings *settings, isCancellable, hasStatus bool) (lockStepper, error) {
	if err := load(); err != nil {
		return lockStepper{}, err
	}
	followLogLevel()

	request := C.tenure_client_transaction_lock_request{
		timeout_ms:     settings.timeout,
		shared:         cBool(settings.mode.shared),
		is_cancellable: cBool(isCancellable),
		has_status:     cBool(hasStatus),
	}

	var handle C.tenure_client_transaction_lock
	err := call(func(memory *arena) status {
		switch key.Kind() {
		case reflect.String:
			request.name = memory.text(key.String())
			request.name_length = size(key.String())
		case reflect.Array:
			request.number_count = 2
			request.numbers[0] = C.int64_t(key.Index(0).Int())
			request.numbers[1] = C.int64_t(key.Index(1).Int())
		default:
			request.number_count = 1
			request.numbers[0] = C.int64_t(key.Int())
		}
		return C.tenure_client_transaction_lock_new(&request, &handle)
	})
	return lockStepper{handle}, err
}

// step returns the next statement, or "" once the lock is held.
func (s lockStepper) step(last lockAnswer) (string, error) {
	answer := C.tenure_client_transaction_lock_answer{
		is_in_transaction: cBool(last.isInTransaction),
		is_cancelled:      cBool(last.isCancelled),
	}
	cell := last.cell
	switch {
	case errors.Is(last.err, errTransactionEnded):
		answer.kind = C.TENURE_CLIENT_TRANSACTION_LOCK_ENDED
	case last.otherDatabase != "":
		answer.kind = C.TENURE_CLIENT_TRANSACTION_LOCK_OTHER_DATABASE
		cell = last.otherDatabase
	case last.err != nil:
		answer.kind = C.TENURE_CLIENT_TRANSACTION_LOCK_FAILED
	}

	var next C.tenure_client_transaction_lock_action
	err := call(func(memory *arena) status {
		answer.cell = memory.text(cell)
		return C.tenure_client_transaction_lock_step(s.handle, &answer, &next)
	})
	switch {
	case err != nil:
		return "", err
	case next.kind == C.TENURE_CLIENT_TRANSACTION_LOCK_OWN_ERROR:
		return "", last.err
	default:
		return C.GoString(next.text), nil
	}
}

// free fails only for an invalid handle.
func (s lockStepper) free() {
	_ = call(func(*arena) status { return C.tenure_client_transaction_lock_free(s.handle) })
}

// obstacle returns what was in the way of a call that was cancelled after this answer.
func (a lockAnswer) obstacle() error {
	if !a.wasSent || a.err != nil {
		return a.err
	}
	return newError(ErrBusy, "another session holds the lock")
}

// withCancelGrace returns a context for statements, which ends some time after ctx. Interrupting a
// statement aborts the transaction, so that is only for a server that does not answer.
func withCancelGrace(ctx context.Context) (_ context.Context, stop func()) {
	const grace = C.TENURE_CLIENT_TRANSACTION_LOCK_GRACE_MS * time.Millisecond

	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, func() {
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-timer.C:
			cancel()
		case <-sending.Done():
		}
	})
	return sending, func() {
		detach()
		cancel()
	}
}

func cBool(isSet bool) C.uint32_t {
	if isSet {
		return 1
	}
	return 0
}

package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
)

// The kinds of errors, for [errors.Is]. A call that its context ended matches that context's error
// and its cause instead, and [LastObstacle] says what was in its way.
var (
	// ErrBusy means that the lock had another holder for as long as the caller was willing to wait.
	ErrBusy = errors.New("tenure: the lock is held")
	// ErrStopping means that the grace period has begun: the lease is still held, but about to end.
	ErrStopping = errors.New("tenure: the lease is about to end")
	// ErrLeaseLost means that the lease was lost, and another client may hold the lock.
	ErrLeaseLost = errors.New("tenure: the lease was lost")
	// ErrStaleToken means that a fence has seen a later holder. Do not write, or use what was read.
	ErrStaleToken = errors.New("tenure: the token is stale")
	// ErrFenceTimeout means that another transaction kept the fence locked, so the block did not run.
	ErrFenceTimeout = errors.New("tenure: timed out waiting for the fence")
	// ErrFenceRefused means that a transaction cannot be fenced, so its block did not run: for example
	// if it is nested in another, or its lock is a read lock.
	ErrFenceRefused = errors.New("tenure: the transaction cannot be fenced")
	// ErrNotCommitted means that the block returned nil, but its transaction had failed or ended. That
	// is a fault of the block: it has ignored an error, left rows open, or called Commit or Rollback. Do
	// not repeat the call, because whatever the block has committed itself, or sent afterwards, stays.
	ErrNotCommitted = errors.New("tenure: the fenced transaction ended before its commit")
	// ErrCommitUnknown means that the server or the connection failed during the commit, which may have
	// taken effect. Read the data before you repeat the work.
	ErrCommitUnknown = errors.New("tenure: the outcome of the commit is unknown")
	// ErrUnconfirmed means that the store did not confirm a release. No loss is known, but the lock
	// may stay taken until its TTL has passed.
	ErrUnconfirmed = errors.New("tenure: the release is not confirmed")
	// ErrAlreadyDone means that the job has run in this period, or within its minimum interval.
	ErrAlreadyDone = errors.New("tenure: the job is already done")
	// ErrSkipped means that the job is not due, but may not have run in this period: its record comes
	// from a later period, another schedule or an operator. Treat it as a warning.
	ErrSkipped = errors.New("tenure: the job was skipped")
	// ErrUnreachable means that the server cannot be reached, did not answer in time, or is not ready.
	ErrUnreachable = errors.New("tenure: the store is unreachable")
	// ErrTLS means that the TLS handshake failed.
	ErrTLS = errors.New("tenure: the TLS handshake failed")
	// ErrAuthentication means that the server rejected the credentials, or needs some and got none.
	ErrAuthentication = errors.New("tenure: authentication failed")
	// ErrPermission means that the user lacks a permission.
	ErrPermission = errors.New("tenure: permission denied")
	// ErrNotInitialised means that the store's tables or container do not exist. See [InitStore].
	ErrNotInitialised = errors.New("tenure: the store is not initialised")
	// ErrUnsafeSettings means that the server's configuration would break the lock's guarantees.
	ErrUnsafeSettings = errors.New("tenure: the server's settings are unsafe")
	// ErrInvalidAddress means that the URL is malformed, or names something that does not exist.
	ErrInvalidAddress = errors.New("tenure: invalid address")
	// ErrOverloaded means that the server or this client is at capacity. The call may succeed later.
	ErrOverloaded = errors.New("tenure: overloaded")
	// ErrUnsupported means that the store lacks a feature or a guarantee. It wraps
	// [errors.ErrUnsupported].
	ErrUnsupported = fmt.Errorf("tenure: %w", errors.ErrUnsupported)
	// ErrInvalidArgument means that a name, a number or an option is invalid.
	ErrInvalidArgument = errors.New("tenure: invalid argument")
	// ErrClosed means that the store or observer was closed, or the lease released or detached.
	ErrClosed = errors.New("tenure: closed or released")

	errCancelled = errors.New("tenure: cancelled")
)

var kinds = map[status]error{
	C.TENURE_CLIENT_BUSY:             ErrBusy,
	C.TENURE_CLIENT_CANCELLED:        errCancelled,
	C.TENURE_CLIENT_STOPPING:         ErrStopping,
	C.TENURE_CLIENT_LEASE_LOST:       ErrLeaseLost,
	C.TENURE_CLIENT_STALE_TOKEN:      ErrStaleToken,
	C.TENURE_CLIENT_UNCONFIRMED:      ErrUnconfirmed,
	C.TENURE_CLIENT_ALREADY_DONE:     ErrAlreadyDone,
	C.TENURE_CLIENT_SKIPPED:          ErrSkipped,
	C.TENURE_CLIENT_UNREACHABLE:      ErrUnreachable,
	C.TENURE_CLIENT_TLS:              ErrTLS,
	C.TENURE_CLIENT_AUTHENTICATION:   ErrAuthentication,
	C.TENURE_CLIENT_PERMISSION:       ErrPermission,
	C.TENURE_CLIENT_NOT_INITIALISED:  ErrNotInitialised,
	C.TENURE_CLIENT_UNSAFE_SETTINGS:  ErrUnsafeSettings,
	C.TENURE_CLIENT_INVALID_ADDRESS:  ErrInvalidAddress,
	C.TENURE_CLIENT_OVERLOADED:       ErrOverloaded,
	C.TENURE_CLIENT_UNSUPPORTED:      ErrUnsupported,
	C.TENURE_CLIENT_INVALID_ARGUMENT: ErrInvalidArgument,
	C.TENURE_CLIENT_INVALID_HANDLE:   ErrClosed,
}

// Error has the details of an error. Its message contains no secret. One with an unusual cause
// matches none of the Err variables.
type Error struct {
	kind          error
	message, code string
	commits       *commitTally // nil unless the error reports the end of a lease.
}

// Error returns what failed, and why.
func (e *Error) Error() string { return "tenure: " + e.message + e.commits.read().clause() }

// Code returns the server's own code, such as "WRONGPASS" or "28P01", or "" if it gave none.
func (e *Error) Code() string { return e.code }

// Unwrap returns the kind of the error, such as [ErrBusy], or nil.
func (e *Error) Unwrap() error { return e.kind }

func newError(kind error, message string) error { return &Error{kind: kind, message: message} }

func invalid(format string, arguments ...any) error {
	return newError(ErrInvalidArgument, fmt.Sprintf(format, arguments...))
}

// errorFromC returns nil for success, without asking for the details.
func errorFromC(s status, details func() (message, code *C.char)) error {
	if s == C.TENURE_CLIENT_OK {
		return nil
	}
	message, code := details()
	return &Error{kind: kinds[s], message: C.GoString(message), code: C.GoString(code)}
}

// explainClosed replaces the C library's message about an invalid handle.
func explainClosed(err, explanation error) error {
	// Not errors.Is, because the cause of a caller's context can be another lease's ErrClosed.
	if failure, ok := err.(*Error); ok && failure.kind == ErrClosed {
		return explanation
	}
	return err
}

// contextError matches both the error and the cause of ctx, which has ended.
func contextError(ctx context.Context, message string) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if errors.Is(cause, err) {
		return fmt.Errorf("tenure: %s: %w", message, cause)
	}
	return fmt.Errorf("tenure: %s: %w: %w", message, err, cause)
}

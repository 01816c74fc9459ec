//go:build cgo

package tenure

import (
	"context"
	"errors"
)

// LastObstacle returns what was in the way of a call when its context ended it. The result matches
// [ErrBusy] if the lock was held, and otherwise the store's error, which is [ErrUnreachable] if the
// store had not answered yet, or [ErrOverloaded] if the request was still queued in this client.
// err itself matches only the context's error and its cause.
//
// It returns nil for any other error, and if the context had ended before the call. [Observer.Next]
// and [Lease.WaitLost] wait for an event, and have no obstacle.
func LastObstacle(err error) error {
	var ended *obstructedError
	if errors.As(err, &ended) {
		return ended.obstacle
	}
	return nil
}

var errUnanswered = newError(ErrUnreachable, "the store had not answered yet")

// An obstructedError keeps its obstacle out of the reach of errors.Is and errors.As.
type obstructedError struct {
	error
	obstacle error
}

func (e *obstructedError) Unwrap() error { return e.error }

// cancelledError is the error of a wait or a request that ctx has ended. obstacle can be nil.
func cancelledError(ctx context.Context, what string, obstacle error) error {
	message := what + " was cancelled"
	if details, ok := obstacle.(*Error); ok {
		message += " (" + details.message + ")"
	}
	return &obstructedError{contextError(ctx, message), obstacle}
}

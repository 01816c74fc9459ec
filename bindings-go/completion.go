package tenure

/*
#include <stdlib.h>
#include <tenure_client.h>

extern void tenureGoComplete(void *data, tenure_client_result *result);
*/
import "C"

import (
	"context"
	"errors"
	"runtime/cgo"
	"unsafe"
)

// result is a copy of what an asynchronous function completed with.
type result struct {
	err    error
	lease  C.tenure_client_lease
	leader *Leader
}

// completion holds the last two arguments of an asynchronous function.
type completion struct {
	callback C.tenure_client_completion
	data     unsafe.Pointer
}

// start calls an asynchronous function. The channel receives exactly one result, even if the
// function fails at once.
func start(f func(*arena, completion) status) <-chan result {
	results := make(chan result, 1)
	deliver := func(r result) { results <- r }
	if inBubble() {
		deliver = intoBubble(deliver)
	}
	err := call(func(memory *arena) status {
		// A handle is not a valid pointer, so it travels in C memory.
		data := C.malloc(C.sizeof_uintptr_t)
		*(*cgo.Handle)(data) = cgo.NewHandle(deliver)
		started := f(memory, completion{C.tenure_client_completion(C.tenureGoComplete), data})
		if started != C.TENURE_CLIENT_OK {
			takeReceiver(data)
		}
		return started
	})
	if err != nil {
		deliver(result{err: err})
	}
	return results
}

func takeReceiver(data unsafe.Pointer) func(result) {
	handle := *(*cgo.Handle)(data)
	C.free(data)
	defer handle.Delete()
	return handle.Value().(func(result))
}

// All completions share one thread of the library, so this must not block.
//
//export tenureGoComplete
func tenureGoComplete(data unsafe.Pointer, r *C.tenure_client_result) {
	takeReceiver(data)(result{
		err:    errorFromC(r.status, func() (message, code *C.char) { return r.message, r.code }),
		lease:  r.lease,
		leader: takeLeader(r.leader),
	})
}

// A cancellable calls an asynchronous function that takes a canceller.
type cancellable func(*arena, C.tenure_client_canceller, completion) status

// await calls an asynchronous function, and cancels it if ctx ends. It always waits for the
// completion, so a result that beats the cancellation is returned and not leaked.
func await(ctx context.Context, f cancellable) result {
	if ctx.Err() != nil {
		return result{err: cancelledError(ctx, "the wait", nil)}
	}
	var canceller C.tenure_client_canceller
	if err := call(func(*arena) status { return C.tenure_client_canceller_new(&canceller) }); err != nil {
		return result{err: err}
	}
	// Closing and cancelling fail only for an invalid handle.
	defer call(func(*arena) status { return C.tenure_client_canceller_close(canceller) })
	results := start(func(memory *arena, done completion) status { return f(memory, canceller, done) })
	select {
	case r := <-results:
		return r
	case <-ctx.Done():
	}
	_ = call(func(*arena) status { return C.tenure_client_cancel(canceller) })
	r := <-results
	var failure *Error
	if errors.As(r.err, &failure) && failure.kind == errCancelled {
		obstacle := call(func(*arena) status { return C.tenure_client_last_obstacle(canceller) })
		// The library's message names the obstacle already.
		r.err = &obstructedError{contextError(ctx, failure.message), obstacle}
	}
	return r
}

// awaitGrant is await for an acquire or a campaign, which reads its timeout from settings.
func awaitGrant(ctx context.Context, settings *settings, f cancellable) result {
	followLogLevel()
	if settings.timeout != 0 && inBubble() {
		return grantInBubble(ctx, settings, f)
	}
	return await(ctx, f)
}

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
	err := call(func(memory *arena) status {
		// A handle is not a valid pointer, so it travels in C memory.
		data := C.malloc(C.sizeof_uintptr_t)
		*(*cgo.Handle)(data) = cgo.NewHandle(results)
		started := f(memory, completion{C.tenure_client_completion(C.tenureGoComplete), data})
		if started != C.TENURE_CLIENT_OK {
			takeChannel(data)
		}
		return started
	})
	if err != nil {
		results <- result{err: err}
	}
	return results
}

func takeChannel(data unsafe.Pointer) chan result {
	handle := *(*cgo.Handle)(data)
	C.free(data)
	defer handle.Delete()
	return handle.Value().(chan result)
}

// All completions share one thread of the library, so this must not block.
//
//export tenureGoComplete
func tenureGoComplete(data unsafe.Pointer, r *C.tenure_client_result) {
	takeChannel(data) <- result{
		err:    errorFromC(r.status, func() (message, code *C.char) { return r.message, r.code }),
		lease:  r.lease,
		leader: takeLeader(r.leader),
	}
}

// await calls an asynchronous function, and cancels it if ctx ends. It always waits for the
// completion, so a result that beats the cancellation is returned and not leaked.
func await(ctx context.Context, f func(*arena, C.tenure_client_canceller, completion) status) result {
	if ctx.Err() != nil {
		return result{err: contextError(ctx, "the wait was cancelled")}
	}
	var canceller C.tenure_client_canceller
	if err := call(func(*arena) status { return C.tenure_client_canceller_new(&canceller) }); err != nil {
		return result{err: err}
	}
	// Closing also cancels. It fails only for an invalid handle.
	cancel := func() { _ = call(func(*arena) status { return C.tenure_client_canceller_close(canceller) }) }
	results := start(func(memory *arena, done completion) status { return f(memory, canceller, done) })
	select {
	case r := <-results:
		cancel()
		return r
	case <-ctx.Done():
	}
	cancel()
	r := <-results
	var failure *Error
	if errors.As(r.err, &failure) && failure.kind == errCancelled {
		r.err = contextError(ctx, failure.message)
	}
	return r
}

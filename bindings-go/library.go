package tenure

/*
#cgo pkg-config: tenure-client
#include <stdlib.h>
#include <tenure_client.h>
*/
import "C"

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"unsafe"
)

// load prepares the C library. Every function that needs no handle calls it first.
var load = sync.OnceValue(func() error {
	if linked := C.tenure_client_abi_version(); linked != C.TENURE_CLIENT_ABI_VERSION {
		return newError(ErrUnsupported, fmt.Sprintf(
			"the C library has ABI version %d, but the program was compiled for %d: rebuild it with `go build -a`",
			linked, C.TENURE_CLIENT_ABI_VERSION))
	}
	return installLogger()
})

// status is the result of a function of the C library.
type status = C.tenure_client_status

// A cFunc calls the C library. Its arena is freed when it returns.
type cFunc func(*arena) status

// invoke runs f, and reads the details of an error on the same thread.
func invoke(f cFunc) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var memory arena
	defer memory.free()
	return errorFromC(f(&memory), func() (message, code *C.char) {
		return C.tenure_client_error_message(), C.tenure_client_error_code()
	})
}

// A limiter caps the number of threads that are in the C library at once.
type limiter chan struct{}

func newLimiter() limiter { return make(limiter, 16) }

// Even short calls need a cap: the runtime starts a thread whenever one of them is descheduled.
var shortCalls = make(limiter, 4)

// call runs a function that does not wait for the store.
func call(f cFunc) error {
	shortCalls <- struct{}{}
	defer func() { <-shortCalls }()
	return invoke(f)
}

// blocking runs a function that waits for the store, and returns early if ctx ends. A result that
// arrives after that goes to discard, unless it is nil.
func blocking[T any](ctx context.Context, threads limiter, f func() (T, error), discard func(T)) (T, error) {
	var none T
	if ctx.Err() != nil {
		return none, cancelledError(ctx, "the request", nil)
	}
	select {
	case threads <- struct{}{}:
	case <-ctx.Done():
		return none, cancelledError(ctx, "the request", errUnanswered)
	}
	type outcome struct {
		value T
		err   error
	}
	finished, gone := make(chan outcome), make(chan struct{})
	go func() {
		value, err := f()
		<-threads
		select {
		case finished <- outcome{value, err}:
		case <-gone:
			if err == nil && discard != nil {
				discard(value)
			}
		}
	}()
	select {
	case result := <-finished:
		return result.value, result.err
	case <-ctx.Done():
		close(gone)
		return none, cancelledError(ctx, "the request", errUnanswered)
	}
}

// request is blocking for a function that has no result.
func request(ctx context.Context, threads limiter, f func() error) error {
	_, err := blocking(ctx, threads, func() (struct{}, error) { return struct{}{}, f() }, nil)
	return err
}

// An arena owns C copies of strings. Unlike Go memory, they can be put in a struct that C reads.
type arena []*C.char

// text returns a copy of s, followed by a NUL.
func (a *arena) text(s string) *C.char {
	copied := C.CString(s)
	*a = append(*a, copied)
	return copied
}

func (a *arena) free() {
	for _, text := range *a {
		C.free(unsafe.Pointer(text))
	}
}

func size(s string) C.size_t { return C.size_t(len(s)) }

// checkText rejects a string that C would cut short. The error omits it, as it may be a secret.
func checkText(what, text string) error {
	if strings.ContainsRune(text, 0) {
		return invalid("%s contains a NUL byte", what)
	}
	return nil
}

func goString(data *C.char, length C.size_t) string {
	return string(unsafe.Slice((*byte)(unsafe.Pointer(data)), length))
}

// takeString is goString for memory that the caller must free.
func takeString(data *C.char, length C.size_t) string {
	defer C.free(unsafe.Pointer(data))
	return goString(data, length)
}

// takeText is takeString for a string that ends with a NUL.
func takeText(text *C.char) string {
	defer C.free(unsafe.Pointer(text))
	return C.GoString(text)
}

func lines(text *C.char) []string {
	if text == nil || *text == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(C.GoString(text), "\n"), "\n")
}

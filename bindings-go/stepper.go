package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"database/sql"
	"reflect"
	"slices"
	"time"
	"unsafe"
)

// A stepper is the C library's side of a fenced call. It has all the rules, and does no I/O.
type stepper struct {
	handle C.tenure_client_fenced
}

type fencedRequest = C.tenure_client_fenced_request

// An action is what the stepper wants done next, or its outcome.
type action struct {
	kind          C.uint32_t
	isCancellable bool
	isolation     sql.IsolationLevel
	duration      time.Duration
	queue         uint64
	text          string
	values        []any
}

// An answer is the result of an action. The zero value is a success.
type answer struct {
	kind  C.uint32_t
	cells []string
	lease C.tenure_client_lease
}

// enclosingKey finds the handles of the calls whose blocks a context descends from.
type enclosingKey struct{}

func newStepper(
	ctx context.Context, request fencedRequest, members []Member, transaction Transaction, options []TransactionOption,
) (stepper, error) {
	if transaction.newClient == nil {
		return stepper{}, invalid("the database or the block of the transaction is nil")
	}
	for _, option := range options {
		if option == nil {
			return stepper{}, invalid("an option is nil")
		}
		if err := option.applyToRequest(&request); err != nil {
			return stepper{}, err
		}
	}

	request.server = transaction.server
	request.placeholders = transaction.placeholders
	if database := reflect.ValueOf(transaction.database); database.Kind() == reflect.Pointer {
		request.database = C.uint64_t(database.Pointer())
	}

	var handle C.tenure_client_fenced
	err := call(func(memory *arena) status {
		all := make([]C.tenure_client_member, len(members))
		for i, member := range members {
			all[i] = member.toC(memory)
		}
		request.members = copyToC(memory, all)
		request.member_count = C.size_t(len(all))

		enclosing := enclosingCalls(ctx)
		request.enclosing = copyToC(memory, enclosing)
		request.enclosing_count = C.size_t(len(enclosing))
		return C.tenure_client_fenced_new(&request, &handle)
	})
	return stepper{handle}, explainClosed(err, errReleased)
}

// step returns an error for the outcomes that have a status of their own.
func (s stepper) step(last answer) (action, error) {
	var next C.tenure_client_fenced_action
	err := call(func(memory *arena) status {
		cells := make([]*C.char, len(last.cells))
		for i, cell := range last.cells {
			cells[i] = memory.text(cell)
		}
		given := C.tenure_client_fenced_answer{
			kind: last.kind, cells: copyToC(memory, cells), cell_count: C.uint32_t(len(cells)), lease: last.lease,
		}
		return C.tenure_client_fenced_step(s.handle, &given, &next)
	})
	if err != nil {
		return action{}, err
	}

	values := make([]any, next.value_count)
	for i, value := range unsafe.Slice(next.values, next.value_count) {
		values[i] = C.GoString(value)
	}
	return action{
		kind:          next.kind,
		isCancellable: next.is_cancellable != 0,
		isolation:     isolationLevels[next.isolation],
		duration:      duration(next.duration_ms),
		queue:         uint64(next.queue),
		text:          C.GoString(next.text),
		values:        values,
	}, nil
}

// free fails only for an invalid handle.
func (s stepper) free() {
	_ = call(func(*arena) status { return C.tenure_client_fenced_free(s.handle) })
}

// enclose returns a context for the block, by which the calls inside it know of this one.
func (s stepper) enclose(ctx context.Context) context.Context {
	return context.WithValue(ctx, enclosingKey{}, append(slices.Clip(enclosingCalls(ctx)), s.handle))
}

func enclosingCalls(ctx context.Context) []C.tenure_client_fenced {
	handles, _ := ctx.Value(enclosingKey{}).([]C.tenure_client_fenced)
	return handles
}

// copyToC returns a copy of items, which must not point to Go's memory, or nil if there are none.
func copyToC[T any](memory *arena, items []T) *T {
	if len(items) == 0 {
		return nil
	}
	data := unsafe.Slice((*byte)(unsafe.Pointer(&items[0])), uintptr(len(items))*unsafe.Sizeof(items[0]))
	return (*T)(unsafe.Pointer(memory.text(string(data))))
}

package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"time"
	"unsafe"
)

// A LockStatus says who holds a lock. It may be out of date when it arrives.
type LockStatus struct {
	Name          string
	Holders       []Holder // Empty if the lock is free.
	Shared        bool     // The holders are readers.
	WaitingWriter *Holder  // The writer that new readers wait behind, or nil. List may omit it.
	Warnings      []string // Such as about application data that is in the lock's way.
}

// A Holder is one grant of a lock. What the store does not know is zero, except for Remaining.
type Holder struct {
	Token       uint64
	Remaining   time.Duration // Negative if it is unknown, or the lock has no TTL.
	Description string        // What the store itself knows of the holder.

	// These are recorded for a holder with a [Label], and for long leases: see [Anonymous].
	Host  string
	PID   int // Zero for a detached lease.
	Label string
	Since time.Time
}

// Status reads who holds the lock name.
func (s *Store) Status(ctx context.Context, name string) (LockStatus, error) {
	found, err := s.report(ctx, func(memory *arena, report *C.tenure_client_report) status {
		return C.tenure_client_get_status(s.handle, memory.text(name), size(name), report)
	})
	if err != nil {
		return LockStatus{}, err
	}
	return found.locks[0], nil
}

// List returns the held locks whose names start with prefix. It reads them page by page, so the
// result is not a snapshot.
func (s *Store) List(ctx context.Context, prefix string) ([]LockStatus, error) {
	var locks []LockStatus
	var last page
	seen := map[string]bool{} // A lock can be on two pages.
	for {
		cursor := last.cursor
		var err error
		last, err = s.report(ctx, func(memory *arena, report *C.tenure_client_report) status {
			if cursor == nil {
				return C.tenure_client_list(s.handle, memory.text(prefix), size(prefix), nil, 0, report)
			}
			return C.tenure_client_list(s.handle, memory.text(prefix), size(prefix), memory.text(*cursor), size(*cursor), report)
		})
		if err != nil {
			return nil, err
		}
		for _, lock := range last.locks {
			if !seen[lock.Name] {
				seen[lock.Name] = true
				locks = append(locks, lock)
			}
		}
		if last.cursor == nil {
			return locks, nil
		}
	}
}

// Break frees the grant of the lock name that has token, and reports whether it existed. Its holder
// finds out at its next renewal, so two holders can overlap. For a permit, see [SlotName].
func (s *Store) Break(ctx context.Context, name string, token uint64) (bool, error) {
	defer wakeBubble(lockFreed)
	return blocking(ctx, s.threads, func() (bool, error) {
		var freed C.uint32_t
		err := s.invoke(func(memory *arena) status {
			return C.tenure_client_break_lock(s.handle, memory.text(name), size(name), C.uint64_t(token), &freed)
		})
		return freed != 0, err
	}, nil)
}

// A page is a copy of a report.
type page struct {
	locks  []LockStatus
	cursor *string // nil after the last page.
}

func (s *Store) report(ctx context.Context, read func(*arena, *C.tenure_client_report) status) (page, error) {
	return blocking(ctx, s.threads, func() (page, error) {
		var report C.tenure_client_report
		if err := s.invoke(func(memory *arena) status { return read(memory, &report) }); err != nil {
			return page{}, err
		}
		var copied page
		for _, lock := range unsafe.Slice(report.locks, report.count) {
			copied.locks = append(copied.locks, lockStatusFromC(lock))
		}
		if report.cursor != nil {
			cursor := goString(report.cursor, report.cursor_length)
			copied.cursor = &cursor
		}
		return copied, invoke(func(*arena) status { return C.tenure_client_report_close(report) })
	}, nil)
}

func lockStatusFromC(lock C.tenure_client_lock_status) LockStatus {
	copied := LockStatus{Name: goString(lock.name, lock.name_length), Shared: lock.shared != 0, Warnings: lines(lock.warnings)}
	for _, holder := range unsafe.Slice(lock.holders, lock.holder_count) {
		copied.Holders = append(copied.Holders, holderFromC(holder))
	}
	if lock.waiting_writer != nil {
		writer := holderFromC(*lock.waiting_writer)
		copied.WaitingWriter = &writer
	}
	return copied
}

func holderFromC(holder C.tenure_client_holder) Holder {
	copied := Holder{
		Token:       uint64(holder.token),
		Remaining:   -1,
		Description: C.GoString(holder.description),
		Host:        C.GoString(holder.host),
		PID:         int(holder.pid),
		Label:       C.GoString(holder.label),
	}
	if holder.remaining_ms >= 0 {
		copied.Remaining = duration(holder.remaining_ms)
	}
	if holder.since_ms > 0 {
		copied.Since = time.UnixMilli(int64(holder.since_ms))
	}
	return copied
}

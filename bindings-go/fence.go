package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"math"
)

// InstallFence installs the lease's token at the fence that is named after its lock, in the lock's
// store, so that earlier holders are rejected from then on. Call it once, before reading the protected
// data. It returns [ErrStaleToken] if a later holder has installed its own.
//
// Readers reject earlier writers but not each other, a permit has the fence of its slot, and a
// multi-lock has the fence of each member.
func (l *Lease) InstallFence(ctx context.Context) error {
	return l.request(ctx, func(*arena) status { return C.tenure_client_install_fence(l.handle) })
}

// CheckFence returns [ErrStaleToken] if the same fence has seen a later holder. One can still get in
// between this check and a write; only a check in the write's own transaction prevents that, as in
// [Lease.Fenced].
func (l *Lease) CheckFence(ctx context.Context) error {
	return l.request(ctx, func(*arena) status { return C.tenure_client_check_fence(l.handle) })
}

func (l *Lease) request(ctx context.Context, f cFunc) error {
	select {
	case <-l.ended:
		return errReleased // Clearer than the error of the lease's own context.
	default:
	}
	return request(ctx, l.threads, func() error {
		l.requests.RLock()
		defer l.requests.RUnlock()
		if l.ending {
			return errReleased
		}
		return invoke(f)
	})
}

// FenceAdmit is for a service that receives tokens. It checks a writer's token at the fence resource,
// and raises the fence to it. It returns [ErrStaleToken] if the fence has seen a later reader or writer.
//
// A check and a later write are not atomic: a later holder can still get in between them. Only a check
// in the write's own transaction prevents that, so use [Fenced] for data in a database.
func (s *Store) FenceAdmit(ctx context.Context, resource string, token uint64) error {
	return s.request(ctx, func(memory *arena) status {
		return C.tenure_client_fence_admit(s.handle, memory.text(resource), size(resource), C.uint64_t(token))
	})
}

// FenceInstallRead installs a reader's token at the fence resource, so that earlier writers are
// rejected. It returns [ErrStaleToken] if the fence has seen a later writer.
func (s *Store) FenceInstallRead(ctx context.Context, resource string, readToken uint64) error {
	return s.request(ctx, func(memory *arena) status {
		return C.tenure_client_fence_install_read(s.handle, memory.text(resource), size(resource), C.uint64_t(readToken))
	})
}

// FenceAdmitRead checks an installed reader's token after a read, and changes nothing. It returns
// [ErrStaleToken] if the fence has seen a later writer.
func (s *Store) FenceAdmitRead(ctx context.Context, resource string, readToken uint64) error {
	return s.request(ctx, func(memory *arena) status {
		return C.tenure_client_fence_admit_read(s.handle, memory.text(resource), size(resource), C.uint64_t(readToken))
	})
}

// SlotName returns the name of a slot of the semaphore name. It is the name of that slot's fence, and
// the one for [Store.Status] and [Store.Break].
func SlotName(name string, slot int) (string, error) {
	if err := load(); err != nil {
		return "", err
	}
	if slot < 0 || uint64(slot) > math.MaxUint32 {
		return "", invalid("a slot must be from 0 to 127, but is %d", slot)
	}
	var text *C.char
	var length C.size_t
	err := call(func(memory *arena) status {
		return C.tenure_client_slot_name(memory.text(name), size(name), C.uint32_t(slot), &text, &length)
	})
	if err != nil {
		return "", err
	}
	return takeString(text, length), nil
}

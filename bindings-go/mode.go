package tenure

// #include <tenure_client.h>
import "C"

import "math"

// A Mode says with whom a lock is shared. It is an [Option], and a field of a [Member]. The zero
// Mode is exclusive. Two different modes in one call are an error.
type Mode struct {
	shared, permit, slotsOnly bool
	limit                     int
}

// Shared is a read lock, which readers share and which excludes every other holder. New readers wait
// behind a waiting writer.
func Shared() Mode { return Mode{shared: true} }

// Permit is a permit of a semaphore with at most limit holders, from 1 to 128. It excludes an
// exclusive lock of the same name, and needs a store with a shared mode.
func Permit(limit int) Mode { return Mode{permit: true, limit: limit} }

// SlotsOnly is a [Permit] that does not exclude an exclusive lock of the same name. It also works on
// a store without a shared mode.
func SlotsOnly(limit int) Mode { return Mode{permit: true, slotsOnly: true, limit: limit} }

func (m Mode) apply(s *settings) error {
	if s.mode != (Mode{}) && s.mode != m {
		return invalid("a lock has only one mode: pass one of Shared, Permit and SlotsOnly")
	}
	s.mode = m
	return nil
}

// check rejects a limit that C would take for no limit, or for another number.
func (m Mode) check() error {
	if m.permit && (m.limit < 1 || uint64(m.limit) > math.MaxUint32) {
		return invalid("the limit of a semaphore must be from 1 to 128, but is %d", m.limit)
	}
	return nil
}

// excludes returns whether one holder in this mode leaves no room for another in the mode other.
func (m Mode) excludes(other Mode) bool {
	switch {
	case m.permit && other.permit:
		return m.limit == 1 && other.limit == 1
	case m.slotsOnly || other.slotsOnly:
		return false
	default:
		return m == Mode{} || other == Mode{}
	}
}

// A Member is one of the locks of [Store.WithAll] or [Store.AcquireAll].
type Member struct {
	Name string
	Mode Mode
}

func checkModes(members []Member) error {
	for _, member := range members {
		if err := member.Mode.check(); err != nil {
			return err
		}
	}
	return nil
}

func (m Member) toC(memory *arena) C.tenure_client_member {
	member := C.tenure_client_member{name: memory.text(m.Name), name_length: size(m.Name), limit: C.uint32_t(m.Mode.limit)}
	if m.Mode.shared {
		member.shared = 1
	}
	if m.Mode.slotsOnly {
		member.slots_only = 1
	}
	return member
}

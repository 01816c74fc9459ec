package tenure

// #include <tenure_client.h>
import "C"

import (
	"math"
	"time"
)

// An Option changes how a lock is acquired. If it is given twice, the last one counts. An invalid
// one makes the call that receives it fail with [ErrInvalidArgument].
type Option interface {
	apply(*settings) error
}

type option func(*settings) error

func (o option) apply(s *settings) error { return o(s) }

// settings is the sum of a call's options.
type settings struct {
	options  C.tenure_client_options
	label    *string
	timeout  C.int64_t
	mode     Mode
	schedule *C.tenure_client_schedule
}

func newSettings(options []Option) (*settings, error) {
	s := &settings{timeout: C.TENURE_CLIENT_FOREVER}
	for _, option := range options {
		if option == nil {
			return nil, invalid("an option is nil")
		}
		if err := option.apply(s); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *settings) toC(memory *arena, canceller C.tenure_client_canceller) *C.tenure_client_options {
	options := s.options
	options.canceller = canceller
	if s.label != nil {
		options.label = memory.text(*s.label)
	}
	return &options
}

// milliseconds rejects a duration that would become 0, which C takes for the default.
func milliseconds(name string, d time.Duration) (C.uint64_t, error) {
	if d < time.Millisecond {
		return 0, invalid("%s must be at least 1ms, but is %v", name, d)
	}
	return C.uint64_t(d.Milliseconds()), nil
}

// TTL sets how long the lock outlasts a holder that has crashed. The work may take longer. The
// default is 30 s.
func TTL(d time.Duration) Option {
	return option(func(s *settings) (err error) {
		s.options.ttl_ms, err = milliseconds("TTL", d)
		return err
	})
}

// Grace sets how long before the lease's deadline the work is told to stop. Allow the time that it
// needs for that. The default is a tenth of the TTL, between 100 ms and 5 s.
func Grace(d time.Duration) Option {
	return option(func(s *settings) (err error) {
		s.options.grace_ms, err = milliseconds("Grace", d)
		return err
	})
}

// AtMost ends the lease this long after its grant, even if the work hangs. The work is told to stop
// one grace period earlier.
func AtMost(d time.Duration) Option {
	return option(func(s *settings) (err error) {
		s.options.at_most_ms, err = milliseconds("AtMost", d)
		return err
	})
}

// AttemptTimeout sets the timeout of one request to the store. The default is a sixth of the TTL,
// and at most 5 s.
func AttemptTimeout(d time.Duration) Option {
	return option(func(s *settings) (err error) {
		s.options.attempt_timeout_ms, err = milliseconds("AttemptTimeout", d)
		return err
	})
}

// DriftPPM sets how far the clock rates of this host and the store may differ, in parts per million.
// The default is 1000, and 0 is rounded up to 1.
func DriftPPM(ppm int) Option {
	return option(func(s *settings) error {
		if ppm < 0 {
			return invalid("DriftPPM must not be negative, but is %d", ppm)
		}
		// C takes 0 for the default.
		s.options.drift_ppm = C.uint32_t(min(max(int64(ppm), 1), math.MaxUint32))
		return nil
	})
}

// Timeout limits the wait for the lock, but not the work. The error is then [ErrBusy], or the
// store's if that was the obstacle. By default only the context ends the wait, even while the store
// is unreachable.
//
// If only another waiter's reservation has kept it from a free lock, the wait ends with one try,
// which adds a round trip and at most 1 s.
func Timeout(d time.Duration) Option {
	return option(func(s *settings) error {
		if d < time.Millisecond {
			return invalid("Timeout must be at least 1ms, but is %v: use NoWait to try once", d)
		}
		s.timeout = C.int64_t(d.Milliseconds())
		return nil
	})
}

// NoWait fails with [ErrBusy] at once if the lock is held. It replaces a [Timeout].
func NoWait() Option {
	return option(func(s *settings) error {
		s.timeout = 0
		return nil
	})
}

// Label records the host name, the process ID and label, which may be empty, for [Store.Status].
// That takes one more request.
func Label(label string) Option {
	return option(func(s *settings) error {
		s.label = &label
		return checkText("the label", label)
	})
}

// Anonymous records nothing about the holder in the store, even with a [Label]. By default, up to 64
// leases of a process record their holder after their first renewal, on Redis and in PostgreSQL's
// lease table.
func Anonymous() Option {
	return option(func(s *settings) error {
		s.options.anonymous = 1
		return nil
	})
}

// Require fails with [ErrUnsupported] on a store with weaker guarantees.
func Require(weakest Requirements) Option {
	return option(func(s *settings) error {
		s.options.require_fencing = C.uint32_t(weakest.Fencing)
		s.options.require_tenancy = C.uint32_t(weakest.Tenancy)
		s.options.require_failover = C.uint32_t(weakest.Failover)
		s.options.require_fairness = C.uint32_t(weakest.Fairness)
		return nil
	})
}

package tenure

// #include <tenure_client.h>
import "C"

import "time"

func scheduleOption(set func(*C.tenure_client_schedule) error) Option {
	return option(func(s *settings) error {
		if s.schedule == nil {
			s.schedule = new(C.tenure_client_schedule)
		}
		return set(s.schedule)
	})
}

// OncePer runs a job until it has succeeded once in each period of this length, which must be a
// whole number of seconds. Periods count from 1970 in UTC. The store must have fences.
//
// If the job is not due, the acquire fails with [ErrAlreadyDone] or [ErrSkipped]. [Store.With]
// records a success itself; after [Store.Acquire], call [Lease.Done].
func OncePer(length time.Duration) Option {
	return scheduleOption(func(s *C.tenure_client_schedule) (err error) {
		s.once_per_ms, err = milliseconds("OncePer", length)
		return err
	})
}

// Offset moves the boundaries of [OncePer] later, by a whole number of seconds.
func Offset(d time.Duration) Option {
	return scheduleOption(func(s *C.tenure_client_schedule) (err error) {
		s.offset_ms = 0
		if d != 0 {
			s.offset_ms, err = milliseconds("Offset", d)
		}
		return err
	})
}

// Period is like [OncePer] for one period of your own calendar, such as a month or a local day. Its
// end should be the start of the next one. Times are rounded down to seconds.
func Period(start, end time.Time) Option {
	return scheduleOption(func(s *C.tenure_client_schedule) error {
		s.start, s.end = C.int64_t(start.Unix()), C.int64_t(end.Unix())
		if s.start < 0 || s.end <= s.start {
			return invalid("a Period must start in 1970 or later and end after its start, but is from %v to %v", start, end)
		}
		return nil
	})
}

// AtLeast sets the shortest time between the starts of two runs, successful or not. It takes the
// place of [OncePer].
func AtLeast(interval time.Duration) Option {
	return scheduleOption(func(s *C.tenure_client_schedule) (err error) {
		s.at_least_ms, err = milliseconds("AtLeast", interval)
		return err
	})
}

// Due sets the time for which this run was scheduled, if a delay could move it into the next period.
// The default is the start of a [Period], or else the time of the call.
func Due(t time.Time) Option {
	return scheduleOption(func(s *C.tenure_client_schedule) error {
		if s.due = C.int64_t(t.Unix()); s.due <= 0 {
			return invalid("Due must be after the start of 1970, but is %v", t)
		}
		return nil
	})
}

// NoRetry records the period before the run, so a run that fails is not repeated.
func NoRetry() Option {
	return scheduleOption(func(s *C.tenure_client_schedule) error {
		s.no_retry = 1
		return nil
	})
}

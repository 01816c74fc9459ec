package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"time"
)

// A JobAttempt is one run of a scheduled job that was due, as its process has recorded it.
type JobAttempt struct {
	State   JobState
	Token   uint64
	Host    string
	PID     int
	Label   string
	Started time.Time
	Ended   time.Time // Zero if it is running or was interrupted.
}

// A JobState says whether a [JobAttempt] is running, or how it ended.
type JobState string

// The states of a [JobAttempt].
const (
	JobRunning     JobState = "running" // Its token holds the lock.
	JobSucceeded   JobState = "succeeded"
	JobFailed      JobState = "failed"
	JobStopped     JobState = "stopped"     // It ended after its context was cancelled.
	JobInterrupted JobState = "interrupted" // Its end was not recorded, as when its process is killed.
)

// LastAttempt reads the last run of the scheduled job name that was due, or nil if none is recorded.
// Stores other than Redis, PostgreSQL and files return [ErrUnsupported].
func (s *Store) LastAttempt(ctx context.Context, name string) (*JobAttempt, error) {
	return blocking(ctx, s.threads, func() (*JobAttempt, error) {
		var found C.tenure_client_attempt
		err := s.invoke(func(memory *arena) status {
			return C.tenure_client_get_last_attempt(s.handle, memory.text(name), size(name), &found)
		})
		if err != nil || found.token == 0 {
			return nil, err
		}
		return attemptFromC(&found), nil
	}, nil)
}

func attemptFromC(found *C.tenure_client_attempt) *JobAttempt {
	copied := &JobAttempt{
		State:   JobState(C.GoString(found.state)),
		Token:   uint64(found.token),
		Host:    C.GoString(&found.host[0]),
		PID:     int(found.pid),
		Label:   C.GoString(&found.label[0]),
		Started: time.UnixMilli(int64(found.started_ms)),
	}
	if found.ended_ms > 0 {
		copied.Ended = time.UnixMilli(int64(found.ended_ms))
	}
	return copied
}

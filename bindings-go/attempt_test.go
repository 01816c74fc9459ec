package tenure_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"tenure"
)

func TestLastAttemptSaysWhoRanAJobAndHowItEnded(t *testing.T) {
	onBoth(t, func(f *fixture) {
		period := tenure.Period(time.Unix(86_400, 0), time.Unix(2*86_400, 0))
		last := func() *tenure.JobAttempt {
			attempt, err := f.store.LastAttempt(f.ctx, "job")
			f.ok(err)
			return attempt
		}
		f.require(last() == nil, "a new job has an attempt")

		failure := errors.New("no disk")
		err := f.store.With(f.ctx, "job", func(_ context.Context, lease *tenure.Lease) error {
			f.eventually("the start is recorded", func() bool { return last() != nil })
			running := last()
			f.require(running.State == tenure.JobRunning && running.Token == lease.Token() && running.Ended.IsZero(), "%+v", running)
			return failure
		}, period, tenure.Label("backup"))
		f.require(errors.Is(err, failure), "%v", err)
		host, err := os.Hostname()
		f.ok(err)
		failed := last()
		f.require(failed.State == tenure.JobFailed && !failed.Ended.Before(failed.Started), "%+v", failed)
		f.require(failed.Host == host && failed.PID == os.Getpid() && failed.Label == "backup", "%+v", failed)

		for _, result := range []error{nil, context.Canceled} {
			ctx, cancel := context.WithCancel(f.ctx)
			err = f.store.With(ctx, "job", func(context.Context, *tenure.Lease) error { cancel(); return result }, period)
			cancel()
			f.require(errors.Is(err, context.Canceled) && last().State == tenure.JobStopped, "%v, %+v", err, last())
		}

		f.ok(f.store.With(f.ctx, "job", succeed, period))
		f.require(last().State == tenure.JobSucceeded, "%+v", last())
	})
}

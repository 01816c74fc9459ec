package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"tenure"
)

// meets repeats wait with more time until it ends at an obstacle of this kind.
func (f *fixture) meets(kind error, text string, wait func(context.Context) error) {
	f.Helper()
	for limit := 200 * time.Millisecond; ; limit *= 2 {
		ctx, cancel := context.WithTimeout(background, limit)
		err := fmt.Errorf("wrapped: %w", wait(ctx))
		cancel()
		f.is(err, context.DeadlineExceeded)
		f.require(!errors.Is(err, kind) && !errors.As(err, new(*tenure.Error)), "%v matches its obstacle", err)
		if errors.Is(tenure.LastObstacle(err), kind) && strings.Contains(err.Error(), text) {
			return
		}
		f.require(limit < long/4, "%v has the obstacle %v", err, tenure.LastObstacle(err))
	}
}

func (f *fixture) waitForLock(options ...tenure.Option) func(context.Context) error {
	return func(ctx context.Context) error { return f.store.With(ctx, "lock", succeed, options...) }
}

func (f *fixture) everyWaitMeets(kind error, text string) {
	f.meets(kind, text, f.waitForLock())
	f.meets(kind, text, f.waitForLock(tenure.Shared()))
	f.meets(kind, text, f.waitForLock(tenure.Permit(2)))
	f.meets(kind, text, f.waitForLock(tenure.OncePer(day)))
	f.meets(kind, text, func(ctx context.Context) error { return f.store.WithAll(ctx, members("free", "lock"), succeed) })
	f.meets(kind, text, func(ctx context.Context) error { return f.store.Lead(ctx, "lock", "", succeed) })
}

func TestTheObstacleIsAHolder(t *testing.T) {
	onBoth(t, func(f *fixture) {
		f.take("lock")
		f.everyWaitMeets(tenure.ErrBusy, "held by another client")
	})
}

func TestTheObstacleIsAnOutage(t *testing.T) {
	f := onRedis(t)
	f.freeze()
	f.everyWaitMeets(tenure.ErrUnreachable, "answer")
	f.meets(tenure.ErrUnreachable, "answer", func(ctx context.Context) error { return errorOf(f.store.Status(ctx, "lock")) })
	f.redis.signal(syscall.SIGKILL)
	f.everyWaitMeets(tenure.ErrUnreachable, "failed")
}

func TestTheObstacleIsTheLatestOne(t *testing.T) {
	f := onRedis(t)
	f.take("lock")
	halfway := func(signal syscall.Signal) func(context.Context) error {
		return func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			waiting := spawn(func() error {
				return f.waitForLock(tenure.AttemptTimeout(time.Until(deadline).Abs()/8 + 100*time.Millisecond))(ctx)
			})
			time.Sleep(time.Until(deadline) / 2)
			f.redis.signal(signal)
			return <-waiting
		}
	}
	f.meets(tenure.ErrUnreachable, "failed", func(ctx context.Context) error {
		f.thaw()
		return halfway(syscall.SIGSTOP)(ctx)
	})
	f.meets(tenure.ErrBusy, "held", func(ctx context.Context) error {
		f.freeze()
		return halfway(syscall.SIGCONT)(ctx)
	})
}

func TestOtherErrorsHaveNoObstacle(t *testing.T) {
	f := onFolder(t)
	f.take("lock")
	ended, cancel := context.WithCancel(f.ctx)
	cancel()
	for _, err := range []error{nil, context.Canceled, f.waitForLock()(ended), f.waitForLock(tenure.NoWait())(f.ctx)} {
		f.require(tenure.LastObstacle(err) == nil, "%v has an obstacle", err)
	}
}

// Only the first waiters of a process send requests.
func TestTheObstacleReachesAllWaiters(t *testing.T) {
	f := onRedis(t)
	f.redis.signal(syscall.SIGKILL)
	f.eventually("the server is gone", func() bool { return errorOf(f.store.Status(f.ctx, "lock")) != nil })
	f.meets(tenure.ErrUnreachable, "failed", func(ctx context.Context) error {
		wait := f.waitForLock(tenure.Permit(1))
		first, stop := context.WithCancel(f.ctx)
		defer stop()
		spawn(func() error { return wait(first) })
		time.Sleep(100 * time.Millisecond)
		return wait(ctx)
	})
}

func TestTheObstacleOfAQuorumIsThatOfItsMajority(t *testing.T) {
	t.Parallel()
	a, b, c := startRedis(t), startRedis(t), startRedis(t)
	f := connect(t, "redlock://"+a.address+","+b.address+","+c.address)
	connect(t, f.url).take("lock")
	a.signal(syscall.SIGKILL)
	f.meets(tenure.ErrBusy, "held", f.waitForLock())
	b.signal(syscall.SIGKILL)
	f.meets(tenure.ErrUnreachable, "failed", f.waitForLock())
}

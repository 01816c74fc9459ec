package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"tenure"
)

func TestAFrozenRedisIsNoticedBeforeTheDeadline(t *testing.T) {
	f := onRedis(t)
	const ttl = 30 * time.Second
	began := time.Now()
	err := f.store.With(f.ctx, "lock", func(ctx context.Context, lease *tenure.Lease) error {
		f.freeze()
		f.is(f.cause(ctx), tenure.ErrStopping, "could not be renewed")
		f.ok(errorOf(lease.Remaining()))
		f.require(time.Since(began) < ttl, "told to stop after %v", time.Since(began))
		return nil
	}, tenure.TTL(ttl), tenure.Grace(12*time.Second), tenure.AttemptTimeout(2*time.Second))
	f.require(errors.Is(err, tenure.ErrStopping) || errors.Is(err, tenure.ErrLeaseLost), "With returned %v", err)
}

func TestAnUnconfirmedReleaseIsNotAFailureOfTheWork(t *testing.T) {
	f := onRedis(t)
	lease := f.take("acquired")
	f.ok(f.store.With(f.ctx, "with", func(context.Context, *tenure.Lease) error {
		f.freeze()
		return nil
	}, longTTL))
	f.is(lease.Release(), tenure.ErrUnconfirmed)
}

func TestAttemptTimeoutLimitsARequest(t *testing.T) {
	f := onRedis(t)
	f.freeze()
	began := time.Now()
	err := f.store.With(f.ctx, "lock", succeed, tenure.NoWait(), longTTL, tenure.AttemptTimeout(8*time.Second))
	f.is(err, tenure.ErrUnreachable)
	f.require(time.Since(began) > 7*time.Second, "gave up after %v", time.Since(began))
}

// Without its context, each of these calls would fail with ErrUnreachable.
func TestRequestsToAFrozenRedisEndWithTheirContext(t *testing.T) {
	f := onRedis(t)
	lease := f.take("lock")
	ticket, err := f.take("detached").Detach()
	f.ok(err)
	f.freeze()
	for name, request := range map[string]func(context.Context) error{
		"Connect":       func(ctx context.Context) error { return errorOf(tenure.Connect(ctx, f.url)) },
		"Acquire":       func(ctx context.Context) error { return errorOf(f.store.Acquire(ctx, "other")) },
		"Campaign":      func(ctx context.Context) error { return errorOf(f.store.Campaign(ctx, "office", "")) },
		"Leader":        func(ctx context.Context) error { return errorOf(f.store.Leader(ctx, "office")) },
		"Status":        func(ctx context.Context) error { return errorOf(f.store.Status(ctx, "lock")) },
		"List":          func(ctx context.Context) error { return errorOf(f.store.List(ctx, "")) },
		"Break":         func(ctx context.Context) error { return errorOf(f.store.Break(ctx, "other", 1)) },
		"ExtendTicket":  func(ctx context.Context) error { return errorOf(f.store.ExtendTicket(ctx, ticket, 0)) },
		"ReleaseTicket": func(ctx context.Context) error { return f.store.ReleaseTicket(ctx, ticket) },
		"FenceAdmit":    func(ctx context.Context) error { return f.store.FenceAdmit(ctx, "resource", 1) },
		"InstallFence":  lease.InstallFence,
	} {
		ctx, cancel := context.WithTimeout(f.ctx, 50*time.Millisecond)
		if err := request(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", name, err)
		}
		cancel()
	}
}

func TestAStoreThatConnectsTooLateIsClosed(t *testing.T) {
	f := onRedis(t)
	proxy := startProxy(t, f.redis, "")
	f.freeze()
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	connecting := spawn(func() error { return errorOf(tenure.Connect(ctx, proxy.url)) })
	f.eventually("it connects", func() bool { return proxy.open.Load() > 0 })
	cancel()
	f.is(receive(f, connecting), context.Canceled)
	f.thaw()
	f.eventually("it disconnects", func() bool { return proxy.open.Load() == 0 })
}

// holdAndStall pauses its own process while it holds a lock.
func holdAndStall(ctx context.Context, store *tenure.Store) error {
	var checked, fenced error
	err := store.With(ctx, "stalled", func(work context.Context, lease *tenure.Lease) error {
		if err := lease.InstallFence(work); err != nil {
			return err
		}
		if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
			return err
		}
		<-work.Done()
		checked = lease.Check()
		// The connection may have timed out during the pause.
		for fenced = tenure.ErrUnreachable; errors.Is(fenced, tenure.ErrUnreachable); {
			fenced = lease.CheckFence(ctx)
		}
		return nil
	}, tenure.TTL(12*time.Second))
	if !errors.Is(err, tenure.ErrLeaseLost) || !errors.Is(checked, tenure.ErrLeaseLost) || !errors.Is(fenced, tenure.ErrStaleToken) {
		return fmt.Errorf("With: %v; Check: %v; CheckFence: %v", err, checked, fenced)
	}
	return nil
}

func TestAStalledHolderIsReplacedAndFenced(t *testing.T) {
	f := onRedis(t)
	holder := f.startRole("stall")
	f.eventually("the holder stalls", holder.paused)
	lease := f.take("stalled")
	f.ok(lease.InstallFence(f.ctx))
	holder.signal(syscall.SIGCONT)
	holder.wait(f, 0)
	f.ok(lease.Release())
}
